/**
 * Decides which of two attempts gives way (wait-die). The one with the earlier deadline is *older*.
 *
 * - An attempt may wait for the lock of a younger one for as long as it has time.
 * - An attempt that holds locks waits for an older one only briefly. It then releases them and starts again, with the same
 *   deadline. One without locks may wait for anybody.
 * - A step passes the reservation of a younger attempt's home, which that attempt reads again anyway. So an attempt can
 *   keep its reservation when it starts again, and later calls for its key cannot overtake it.
 *
 * Every cycle of waits therefore has an attempt that holds locks and waits for an older one, and the oldest never gives way.
 */
import { TIMEOUT_MS_DEFAULT } from '../../core/attempt-times.ts';

export interface Rank {
  readonly deadline: number;
  /** The attempts of one call share the start of their IDs, so they all compare alike with those of another call. */
  readonly attemptId: string;
}

export function isOlder(one: Rank, other: Rank): boolean {
  if (one.deadline !== other.deadline) return one.deadline < other.deadline;
  return one.attemptId < other.attemptId;
}

export function mustGiveWay(own: Rank, hasLocks: boolean, holder: Rank): boolean {
  return hasLocks && isOlder(holder, own);
}

/**
 * A long timeout counts as a series of default ones. Its call would otherwise lose every conflict until its time is nearly
 * up. The series is counted back from the deadline, so that a call keeps its rank when its router repeats it.
 */
export function rankingDeadline(deadline: number, now: number): number {
  if (!Number.isFinite(deadline)) return now + TIMEOUT_MS_DEFAULT;
  const later = Math.max(0, Math.ceil((deadline - now) / TIMEOUT_MS_DEFAULT) - 1);
  return deadline - later * TIMEOUT_MS_DEFAULT;
}
