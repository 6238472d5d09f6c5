import { ClusterError } from '../errors.ts';

/** Callers write "for ever" as a time of years, or as Infinity: timers take neither. */
const TIMEOUT_MS_MAX = 86_400_000;

/** How long a call may take, of what its caller has given. */
export function callTimeoutMs(given: unknown): number {
  if (typeof given === 'number' && given >= 0) return Math.min(given, TIMEOUT_MS_MAX);
  throw new ClusterError('REQUEST_INVALID', {
    field: 'timeoutMs',
    message: `timeoutMs must be a number of milliseconds, not ${String(given)}.`,
  });
}
