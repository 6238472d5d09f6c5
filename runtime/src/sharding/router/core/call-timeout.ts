import { ClusterError } from '../../../foundation/errors.ts';

/** Callers write "for ever" as a time of years, or as Infinity: timers take neither. */
const TIMEOUT_MS_MAX = 86_400_000;

const ATTEMPT_MS_MIN = 50;

/**
 * May what was refused be sent again, with so much of its time left? With less there may be no answer in time: then a
 * write that was certainly not done would end with an unknown outcome.
 */
export function isWorthRepeating(
  leftMs: number,
  timeoutMs: number,
  leastMs = ATTEMPT_MS_MIN,
): boolean {
  return leftMs > Math.min(leastMs, timeoutMs / 2);
}

/** How long a call may take, of what its caller has given. */
export function callTimeoutMs(given: unknown): number {
  if (typeof given === 'number' && given >= 0) return Math.min(given, TIMEOUT_MS_MAX);
  throw new ClusterError('REQUEST_INVALID', {
    field: 'timeoutMs',
    message: `timeoutMs must be a number of milliseconds, not ${String(given)}.`,
  });
}
