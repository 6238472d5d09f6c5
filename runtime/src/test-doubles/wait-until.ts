/**
 * Waits for a condition. An error ends a wait at once unless the test has named it with `despite`, because a wait that
 * retried every error would let an intermittent fault pass.
 */
import { AssertionError } from 'node:assert';
import { setTimeout as sleep } from 'node:timers/promises';
import { isErrorCode } from '../foundation/errors.ts';

export type Probe<T> = () => Promise<T | undefined | false> | T | undefined | false;

/** Nothing listens on the port, or the process ended while it had the request. */
export const UNREACHABLE = /\b(ECONNREFUSED|ECONNRESET|EPIPE|UND_ERR_SOCKET)\b/;
/** The test's own request timed out, as it does when the process is frozen or cut off. */
export const UNANSWERED =
  /\b(TimeoutError|ETIMEDOUT|ERR_CONNECT_TIMEOUT|UND_ERR_(CONNECT|HEADERS)_TIMEOUT)\b/;
/** The instance is starting or changing its role, so it did not run the request. */
export const NOT_RUN =
  /\b(NOT_READY|NO_LEADER|NOT_LEADER|PEER_UNREACHABLE|WRONG_BUCKET|BUCKET_MOVING)\b/;
/** The file or the Kubernetes object does not exist. */
export const NOT_FOUND = /\b(ENOENT|NotFound)\b/;

const CODE = /\b[A-Z][A-Z_]+\b/g;
/** An attempt may outlast the timeout of its wait by this much, so that a slow request can fail with its own error. */
const PROBE_GRACE_MS = 60_000;

/** Carries an error that the test expects from a probe to the wait that called it. */
class Expected extends Error {}

/**
 * Returns whether a pattern matches the name, code or message of the error or of one of its causes. An error that has one
 * of Tonearm's codes does not match by another code that it mentions, and an internal error matches only as `INTERNAL`.
 */
export function isOneOf(patterns: readonly RegExp[], error: unknown): boolean {
  return textsOf(error).some((text) => patterns.some((pattern) => pattern.test(text)));
}

function textsOf(error: unknown): readonly string[] {
  if (!(error instanceof Error)) return [];
  const { code = '' } = error as NodeJS.ErrnoException;
  const texts = [`${error.name} ${code} ${error.message}`, ...textsOf(error.cause)];
  // An error without a code of its own may quote a response or the output of a command.
  if ([code, ...(error.message.match(CODE) ?? [])].find(isErrorCode) === 'INTERNAL')
    return ['INTERNAL'];
  const isBug = error instanceof TypeError || error instanceof ReferenceError;
  if (!isErrorCode(code) && !isBug) return texts;
  return texts.map((text) =>
    text.replaceAll(CODE, (word) => (word !== code && isErrorCode(word) ? '' : word)),
  );
}

/** Wraps the probe of a wait, so that the wait retries it after the named errors. */
export function despite<T>(
  patterns: readonly RegExp[],
  probe: () => Promise<T> | T,
): () => Promise<T> {
  return expecting((error) => isOneOf(patterns, error), probe);
}

/** Returns a handler for `catch` that turns the named errors into undefined, and throws all others. */
export function ignoring(...patterns: readonly RegExp[]): (error: unknown) => undefined {
  return (error) => {
    if (!isOneOf(patterns, error)) throw error;
    return undefined;
  };
}

function expecting<T>(
  isExpected: (error: unknown) => boolean,
  probe: () => Promise<T> | T,
): () => Promise<T> {
  return async () => {
    try {
      return await probe();
    } catch (error) {
      throw isExpected(error) ? new Expected(String(error), { cause: error }) : error;
    }
  };
}

async function within<T>(limitMs: number, probe: Probe<T>): Promise<T | undefined | false> {
  let timer: NodeJS.Timeout | undefined;
  const overdue = new Promise<never>((_, reject) => {
    const giveUp = (): void => reject(new Error(`one attempt did not end within ${limitMs} ms`));
    timer = setTimeout(giveUp, limitMs);
  });
  try {
    return await Promise.race([probe(), overdue]);
  } finally {
    clearTimeout(timer);
  }
}

/** Resolves with the first value of `probe` that is neither undefined nor false. */
export async function waitUntil<T>(
  what: string,
  probe: Probe<T>,
  timeoutMs = 60_000,
  everyMs = 50,
): Promise<T> {
  const deadline = Date.now() + timeoutMs;
  let last: unknown;
  for (;;) {
    try {
      const value = await within(timeoutMs + PROBE_GRACE_MS, probe);
      if (value !== undefined && value !== false) return value;
      // An earlier attempt's error would point to the wrong cause.
      last = undefined;
    } catch (error) {
      if (!(error instanceof Expected))
        throw new Error(`an unexpected error in the wait: ${what}`, { cause: error });
      last = error.cause;
    }
    if (Date.now() > deadline)
      throw new Error(`not within ${timeoutMs} ms: ${what}`, { cause: last });
    await sleep(everyMs);
  }
}

/**
 * Repeats `check` until its assertions hold, and reports the last failure after the timeout. Use it for effects that
 * appear some time after the request that causes them, such as a change in a resource's status. `check` must have no
 * side effects, and must not assert what has to hold on every attempt, such as the status of a response.
 */
export async function eventually<T = void>(
  what: string,
  check: () => Promise<T> | T,
  timeoutMs?: number,
  everyMs = 200,
): Promise<T> {
  const holds = async (): Promise<{ value: T }> => ({ value: await check() });
  const probe = expecting((error) => error instanceof AssertionError, holds);
  return (await waitUntil(what, probe, timeoutMs, everyMs)).value;
}
