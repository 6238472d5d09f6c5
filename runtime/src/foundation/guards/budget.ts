/** The limits on one run of application code, and the error that a run gets beyond them. */
import { ClusterError } from '../errors.ts';

/** The limits on one run of a function (`docs/reference/functions.md#budgets`). */
export interface Budget {
  /** The CPU time, in milliseconds. */
  readonly timeMs?: number;
  /** The bytes that the run adds to the write-ahead log. */
  readonly writtenBytes?: number;
  /** The bytes by which the run makes the process grow, with the rows that it holds and the objects that it creates. */
  readonly memoryBytes?: number;
  /** The size of the encoded result. */
  readonly resultBytes?: number;
}

/** `process` is the memory limit of the whole instance, and `stack` is the size of the call stack. */
export type Limit = keyof Budget | 'process' | 'stack';

export const MIB = 2 ** 20;

/** A run may fill this share of the instance's memory limit. The rest is for the launcher, and for the time to react. */
export const CEILING_SHARE = 0.9;

/** A run that has taken less memory than this is not blamed for an instance that is close to its memory limit. */
export const BLAMELESS_BYTES = 32 * MIB;

export function showBytes(bytes: number): string {
  return bytes < MIB ? `${Math.round(bytes)} bytes` : `${Math.round(bytes / MIB)} MiB`;
}

const EXCESS: Readonly<Record<Limit, (allowed: number) => string>> = {
  timeMs: (ms) =>
    `ran for longer than its time limit of ${Math.round(ms)} ms. Look for an endless loop, or split the work into several calls.`,
  writtenBytes: (bytes) =>
    `wrote more than its limit of ${showBytes(bytes)}. Write the rows in several calls.`,
  memoryBytes: (bytes) =>
    `took more than its memory limit of ${showBytes(bytes)}. Look for an endless loop, or read with "pairs" or "page" instead of "select".`,
  resultBytes: (bytes) =>
    `returned more than its result limit of ${showBytes(bytes)}. Return the data in pages.`,
  process: (bytes) =>
    `needed more memory than the instance has left of its memory limit of ${showBytes(bytes)}. Split the work into several calls, or raise that limit.`,
  stack: () => 'exceeded the maximum call stack size. Look for an endless recursion.',
};

export function budgetExceeded(
  name: string,
  limit: Limit,
  allowed: number,
  cause?: unknown,
): ClusterError {
  const message = `${name} was stopped, because it ${EXCESS[limit](allowed)}`;
  return new ClusterError('BUDGET_EXCEEDED', { message, details: { fn: name, limit }, cause });
}

/** Returns a `budgetExceeded` with other advice after its first sentence. */
export function withAdvice({ message, details }: ClusterError, advice: string): ClusterError {
  const [reason] = message.split(/\.(?: |$)/);
  return new ClusterError('BUDGET_EXCEEDED', {
    message: `${reason}. ${advice}`,
    ...(details && { details }),
  });
}

/** The time in which stopping a starved run saves the lease, in milliseconds from now. */
export interface StopWindow {
  readonly fromMs: number;
  readonly untilMs: number;
}

/** Routers of every version retry a call after this code, and storages do not record it as an outcome. */
export function starved(name: string): ClusterError {
  const message = `${name} was stopped to keep the leader's lease, because it ran for too long while the instance was short of CPU. Give the instance more CPU, or look for an endless loop.`;
  return new ClusterError('NOT_READY', { message, details: { fn: name, starved: true } });
}

export function isStarved(error: unknown): error is ClusterError {
  return (
    error instanceof ClusterError &&
    error.code === 'NOT_READY' &&
    error.details?.['starved'] === true
  );
}

export function isStackOverflow(error: unknown): boolean {
  return error instanceof RangeError && error.message === 'Maximum call stack size exceeded';
}
