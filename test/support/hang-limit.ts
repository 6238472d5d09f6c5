/** A background job gets only the CPU time that other tests leave, so it may stand nearly still for most of a whole run. */
import { constants, getPriority } from 'node:os';

/** On a slow machine, the tests of a whole run take over 80 minutes, and the simulation is among the last to end. */
export const BACKGROUND_LIMIT_MINUTES = 100;

/** Returns the time after which a computation counts as hung. At the lowest priority, that is the timeout of the whole test. */
export function hangLimitMs(usualMs: number): number {
  const isInBackground = getPriority() >= constants.priority.PRIORITY_LOW;
  return isInBackground ? Math.max(usualMs, BACKGROUND_LIMIT_MINUTES * 60_000) : usualMs;
}
