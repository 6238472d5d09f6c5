/**
 * A *walk* is a stored mutation job with `forEach`. It is one row of `_job`, which lists the buckets that are left.
 *
 *     leader of the job                              leader of each replica set
 *     claim an attempt ───── visit these buckets ──▶ one transaction for each row, with the bucket's cursor
 *     repeat for a second ◀─ these are finished ────┘
 *     store the progress, and become ready again
 *
 * Only the cursors (`cursors.ts`) decide whether a row is visited. They commit and move with the rows, and outlive the job and
 * each of its attempts. A lost report, a repeated request or two overlapping attempts therefore only cost time.
 *
 * A walk's target has no key. Its progress is a fourth item of that target, because version 0.6.0 keeps a target whole.
 */
import type { WalkProgress } from '../../../contract/admin/jobs.ts';
import type { Job, JobTarget } from '../../core/job-row.ts';
import { BucketSet } from './bucket-set.ts';
import type { WalkReport, WalkState } from './walk-state.ts';

/** How long the end of a walk can be waited for. */
export const WALK_END_MS = 3_600_000;

export function walkTarget(group: string): JobTarget {
  return [group, 1, []];
}

export function isWalk({ target }: Pick<Job, 'target'>): boolean {
  return target?.[2].length === 0;
}

/** Returns undefined until an attempt has reported. */
export function walkStateOf({ target }: Pick<Job, 'target'>): WalkState | undefined {
  return target?.length === 4 ? target[3] : undefined;
}

export function firstWalkState(space: string, bucketCount: number): WalkState {
  const left = BucketSet.upTo(bucketCount).bytes;
  return { space, bucketCount, left, finishedRows: 0, rows: 0, failedAt: null };
}

/** Each row gets all the attempts of the job, so the failures of an earlier row are forgotten. */
export function advanced(job: Job, { state, isPastFailures }: WalkReport, now: number): Job {
  if (job.target === null) return job;
  const [group, bucketId, key] = job.target;
  // The new turn puts the walk behind the others of its name, and keeps it from counting as a backlog.
  const moved: Job = { ...job, target: [group, bucketId, key, state], turn: now * 1000 };
  if (!isPastFailures) return moved;
  return { ...moved, failures: 0, lost: 0, error: null, excused: job.attempt - 1 };
}

export function progressOf(job: Job): WalkProgress {
  const state = walkStateOf(job);
  if (state === undefined) return { rows: 0, percent: 0 };
  const left = new BucketSet(state.left).ids().length;
  // A stored walk is never complete, because the report of its last bucket deletes it.
  return { rows: state.rows, percent: Math.floor(100 * (1 - left / state.bucketCount)) };
}
