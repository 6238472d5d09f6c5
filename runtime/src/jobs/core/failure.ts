/** Describes whatever a handler has thrown, in a bounded size. */
import { AppError, isOwnError } from '../../foundation/app-error.ts';
import { obstacleOf } from '../../foundation/errors.ts';
import { isStarved } from '../../foundation/guards/budget.ts';
import { isLockRefusal } from '../../storage/core/buckets/lock-spaces.ts';

export interface Failure {
  /** The message, followed by those of its causes. */
  readonly error: string;
  /** The stack, followed by those of its causes. It is null if nothing that was thrown has one. */
  readonly stack: string | null;
  readonly isFinal: boolean;
}

export const ERROR_LENGTH_MAX = 1000;
export const STACK_LENGTH_MAX = 4000;
const CAUSES_MAX = 5;
/** A text is scrubbed before it gets its final length, because the cut could leave a part of a secret. */
const SCRUBBED_LENGTH_MAX = 65_536;
const TOO_MANY_REQUESTS = 429;

/** It never throws. An application's own rejection would only be repeated, so it ends the job's attempts. */
export function failureOf(thrown: unknown, scrub = (text: string): string => text): Failure {
  const join = (parts: readonly string[], separator: string, lengthMax: number): string => {
    // Each part gets a share, so that a long message does not push out its cause.
    const share = Math.floor((lengthMax + separator.length) / parts.length) - separator.length;
    const cut = (part: string): string => scrub(part.slice(0, SCRUBBED_LENGTH_MAX)).slice(0, share);
    return parts.map(cut).join(separator).toWellFormed();
  };
  try {
    const chain = withCauses(thrown);
    const messages = chain.map(messageOf);
    const news = messages.filter((message, at) => messages[at - 1]?.includes(message) !== true);
    const stacks = chain
      .map((one) => fieldOf(one, 'stack'))
      .filter((one) => typeof one === 'string');
    return {
      error: join(news, '; caused by: ', ERROR_LENGTH_MAX),
      stack: stacks.length === 0 ? null : join(stacks, '\nCaused by: ', STACK_LENGTH_MAX),
      isFinal: thrown instanceof AppError && isRejection(thrown as AppError),
    };
  } catch {
    return { error: 'The thrown value cannot be read.', stack: null, isFinal: false };
  }
}

/** Returns whether the code of that name has blocked its instance, or filled its memory, until it was stopped. */
export function wasStopped(thrown: unknown, name: string): boolean {
  if (!isOwnError(thrown, 'BUDGET_EXCEEDED')) return false;
  const { fn, limit } = thrown.details ?? {};
  return fn === name && (limit === 'timeMs' || limit === 'memoryBytes' || limit === 'process');
}

/** Returns whether the error, or one of its causes, says that a storage was unavailable. It never throws. */
export function isUnavailability(thrown: unknown): boolean {
  try {
    return withCauses(thrown).some(isUnavailable);
  } catch {
    return false;
  }
}

/** Returns whether the error, or one of its causes, comes from a locked bucket. It never throws. */
export function wasLockedOut(thrown: unknown): boolean {
  try {
    return withCauses(thrown).some(isLockRefusal);
  } catch {
    return false;
  }
}

/** A starved handler has blocked its instance for seconds, so it is repeated far less often than one that has failed. */
export const STARVED_BACKOFF = { firstMs: 5000, maxMs: 60_000 } as const;

/** Returns whether the code of that name was stopped within its budget, to save the lease. That counts as no failure. */
export function wasStarved(thrown: unknown, name: string): boolean {
  return isStarved(thrown) && thrown.details?.['fn'] === name;
}

function isUnavailable(error: unknown): boolean {
  const obstacle = obstacleOf(error);
  return obstacle === 'routing' || obstacle === 'instance' || isOwnError(error, 'READ_ONLY');
}

function isRejection({ status }: AppError): boolean {
  return status < 500 && status !== TOO_MANY_REQUESTS;
}

function withCauses(thrown: unknown): readonly unknown[] {
  const chain = new Set([thrown]);
  for (const one of chain) {
    const causes: unknown[] = one instanceof AggregateError ? one.errors : [fieldOf(one, 'cause')];
    for (const cause of causes) if (cause != null && chain.size < CAUSES_MAX) chain.add(cause);
  }
  return [...chain];
}

function messageOf(value: unknown): string {
  if (typeof value !== 'object' || value === null) return String(value);
  const [message, code] = [fieldOf(value, 'message'), fieldOf(value, 'code')];
  if (typeof message !== 'string') return asJson(value);
  if (value instanceof Error && !(value instanceof AppError)) return message || value.name;
  const hasCode = (typeof code === 'string' || typeof code === 'number') && code !== message;
  return hasCode ? `${code}: ${message}` : message;
}

function asJson(value: object): string {
  const seen = new Set<unknown>();
  return JSON.stringify(value, (_key, member: unknown) => {
    if (typeof member === 'bigint') return String(member);
    if (typeof member !== 'object' || member === null) return member;
    if (seen.has(member) || seen.size >= ERROR_LENGTH_MAX || ArrayBuffer.isView(member)) return '…';
    seen.add(member);
    return Array.isArray(member) ? (member as unknown[]).slice(0, ERROR_LENGTH_MAX) : member;
  });
}

function fieldOf(value: unknown, name: string): unknown {
  return typeof value === 'object' && value !== null ? Reflect.get(value, name) : undefined;
}
