/** A background job gets only the CPU time that other tests leave, so it may stand nearly still for most of a whole run. */
import { constants, getPriority } from 'node:os';

export const BACKGROUND_LIMIT_MINUTES = 80;

/** Returns the time after which a computation counts as hung. At the lowest priority, that is the timeout of the whole test. */
export function hangLimitMs(usualMs: number): number {
  const isInBackground = getPriority() >= constants.priority.PRIORITY_LOW;
  return isInBackground ? Math.max(usualMs, BACKGROUND_LIMIT_MINUTES * 60_000) : usualMs;
}
