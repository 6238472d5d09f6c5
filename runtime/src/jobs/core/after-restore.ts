/**
 * Keeps a restore from making a mutation job take effect twice.
 *
 * A mutation job is stored on one replica set, and takes effect on another, which records that in a receipt. A restore
 * can bring the job back although its effect still exists. Only the receipt then prevents a second effect, and receipts
 * expire soon after their job has ended.
 */
import { z } from 'zod';
import { RESTORED_SECTION } from '../../contract/backup.ts';
import type { Sections } from '../../contract/cluster-config.ts';
import { type SetRestoreRecord, setRestoreRecordsOf } from '../../contract/replica-set-restore.ts';
import { receiptExpiry } from '../../functions/core/attempt-times.ts';
import type { Job } from './job-row.ts';
import { RUNNER_LEASE_MS } from './new-job.ts';
import { pausesAnyJob } from './paused.ts';

/** How long receipts are still kept after jobs were resumed, so that the restored jobs can be sent again. */
const RESUMED_MS = 600_000;
/** No restored row was written later than this after the time of the restore point, even with skewed clocks. */
const CUT_MARGIN_MS = 600_000;

const restoredSchema = z.object({ time: z.string() });
const setRestores = new WeakMap<Sections, readonly SetRestoreRecord[]>();

/**
 * Decides how long a restored cluster keeps the receipts of mutation jobs that came from its backup. By the clock they
 * have long expired, but the replica set of such a job may have been cut just before it recorded the job's end.
 */
export class RestoredReceipts {
  #firstSeenAt: number | undefined;
  #resumedAt: number | undefined;

  /** Returns the latest expiry time of the job receipts that must be kept, or 0 if none must. */
  keptUpTo(sections: Sections, now: number): number {
    const time = Date.parse(restoredSchema.safeParse(sections[RESTORED_SECTION]).data?.time ?? '');
    if (Number.isNaN(time)) return 0;
    this.#firstSeenAt ??= now;
    this.#resumedAt = pausesAnyJob(sections) ? undefined : (this.#resumedAt ?? now);
    if (now - (this.#resumedAt ?? now) > RESUMED_MS) return 0;
    return receiptExpiry(Math.min(time + CUT_MARGIN_MS, this.#firstSeenAt) + RUNNER_LEASE_MS);
  }
}

/**
 * Returns a mutation job as dead if it may have run in the part of its replica set's history that a restore has lost.
 * The other replica sets kept running meanwhile, so the job's receipt is probably gone, and only a person can tell
 * whether it had its effect. A retry gives the job a new due time, so it then passes this check.
 */
export function buriedBySetRestore(
  job: Job,
  sections: Sections,
  replicaSetUuid: string,
): Job | undefined {
  const records = setRestores.get(sections) ?? setRestoreRecordsOf(sections);
  setRestores.set(sections, records);
  const restore = records.find(({ uuid }) => uuid === replicaSetUuid);
  if (restore === undefined || job.dueAt >= Date.parse(restore.restoredAt)) return undefined;
  const error = `This job may already have taken effect: its replica set "${restore.name}" was restored to ${restore.time}, and has lost what happened later. Check the rows of its key. Then cancel the job if it has, or retry it if it has not.`;
  return { ...job, state: 'dead', isInDoubt: false, error };
}
