/**
 * Corrects the timers of jobs that a clock has set while it was ahead, as on a leader that had just started.
 *
 * A claim, a renewal and a delayed retry each begin a lease, so a lease that begins in the future proves the error and gives
 * its size. A job that was enqueued with a delay keeps its time, because its row does not say whether that was given as `at`.
 */
import type { Job } from './job-row.ts';
import { SETTLE_MS, scheduled } from './transitions.ts';

/** The previous leader's clock may have been this far ahead. */
export const SKEW_MS = 10_000;

/** Returns the corrected job, or undefined if its timer is right. `now` must be a time that is not in doubt. */
export function redated(job: Job, now: number): Job | undefined {
  const { state, dueAt, enqueuedAt } = job;
  const latest = now + SKEW_MS;
  if (state === 'done') return dueAt > latest + SETTLE_MS ? { ...job, dueAt: now } : undefined;
  if (state === 'delayed' && job.attempt === 0 && dueAt === enqueuedAt && dueAt > latest)
    return scheduled(job, now, now);
  const leasedAt = job.leaseUntil - job.leaseMs;
  return leasedAt > latest ? withLeaseRedated(job, leasedAt, now) : undefined;
}

function withLeaseRedated(job: Job, leasedAt: number, now: number): Job | undefined {
  const { state, dueAt } = job;
  // The lease of a mutation job never shrinks: a target accepts an attempt until then, so the receipt must last as long.
  const isMutation = job.target !== null;
  const leaseUntil = isMutation ? job.leaseUntil : now + job.leaseMs;
  if (state === 'running') return isMutation ? { ...job, state: 'ready' } : { ...job, leaseUntil };
  if (state !== 'delayed' || dueAt < leasedAt) return undefined;
  return scheduled({ ...job, leaseUntil }, now + dueAt - leasedAt, now);
}
