/**
 * A job's compensation is a mutation job that is enqueued in the transaction that marks the job dead.
 *
 * It is worked out when the job is enqueued, and stored in the job's row. So a death runs no application code and cannot
 * fail, and a leader with other code enqueues the same compensation. The dead job can never run again, because it could
 * then have both its effect and its compensation.
 */
import { encode } from '../../net/core/msgpack/encode.ts';
import { ERROR_LENGTH_MAX } from './failure.ts';
import { type Compensation, type Job, jobId } from './job-row.ts';
import type { NewJob } from './messages.ts';
import { RUNNER_LEASE_MS } from './new-job.ts';

const TAG_PREFIX = 'undo_';
const NO_INPUT = encode(null);

/** Returns the compensation that this change of a job must enqueue, if any. */
export function compensationDue(before: Job, after: Job): Compensation | null {
  return before.state !== 'dead' && after.state === 'dead' && !after.isInDoubt
    ? after.onDead
    : null;
}

/** It gets the key and the input of the dead job. */
export function compensationJob(
  { key, input, priority }: Job,
  [name, target, mark, failuresMax, order]: Compensation,
): NewJob {
  return {
    ...{ name, target, mark, failuresMax, order, key, input, priority },
    ...{ delayMs: 0, at: null, ttlMs: null, whenExhausted: 'bury', leaseMs: RUNNER_LEASE_MS },
  };
}

export function compensationTag({ tag }: Job): string {
  return TAG_PREFIX + tag;
}

/**
 * A compensation counts as due since its job first was. After the restore of one replica set, `after-restore.ts` then
 * holds back any compensation that may have run in the lost history.
 */
export function compensationDueAt({ turn }: Job, now: number): number {
  return Math.min(now, Math.floor(turn / 1000));
}

/**
 * Returns a dead job once its compensation is stored. It leaves its order, which it would otherwise block for good.
 * Without `keepsInput`, only the compensation has the input, so that a death takes almost no memory.
 */
export function compensated(dead: Job, compensation: Job, keepsInput: boolean): Job {
  const compensationId = jobId(compensation);
  const note = ` (Compensated by job ${compensationId}, so it must not run again.)`;
  const error = (dead.error ?? '').slice(0, ERROR_LENGTH_MAX).toWellFormed() + note;
  const input = keepsInput ? dead.input : NO_INPUT;
  return { ...dead, onDead: null, order: null, compensationId, error, input };
}
