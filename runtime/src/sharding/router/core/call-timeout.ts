import { ClusterError } from '../../../foundation/errors.ts';

/** Timeouts are capped at one day, because callers write "no timeout" as years or Infinity. */
const TIMEOUT_MS_MAX = 86_400_000;

const ATTEMPT_MS_MIN = 50;

/**
 * Returns whether enough time remains to retry a rejected call. With less, the response might not arrive in time, and a
 * write that certainly had no effect would end with an unknown outcome.
 */
export function isWorthRepeating(
  leftMs: number,
  timeoutMs: number,
  leastMs = ATTEMPT_MS_MIN,
): boolean {
  return leftMs > Math.min(leastMs, timeoutMs / 2);
}

/** Validates a caller's timeout, and caps it at one day. */
export function callTimeoutMs(given: unknown): number {
  if (typeof given === 'number' && given >= 0) return Math.min(given, TIMEOUT_MS_MAX);
  throw new ClusterError('REQUEST_INVALID', {
    field: 'timeoutMs',
    message: `timeoutMs must be a number of milliseconds, not ${String(given)}.`,
  });
}
