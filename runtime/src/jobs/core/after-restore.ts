/**
 * Keeps the restore of one replica set from making a mutation job take effect twice, or a job with `atMostOnce` start twice.
 *
 * A mutation job is stored on one replica set, and takes effect on another, which records that in a receipt. The restore
 * can bring the job back although its effect still exists. Only the receipt then prevents a second effect, and receipts
 * expire soon after their job has ended. The restore of a whole cluster cannot do this; see `causes.ts`.
 */
import type { Sections } from '../../contract/cluster-config.ts';
import {
  type SetRestoreRecord,
  setRestoreRecordsOf,
} from '../../contract/recovery/replica-set-restore.ts';
import { isWalk } from '../for-each/core/walk.ts';
import type { Job } from './job-row.ts';

const setRestores = new WeakMap<Sections, readonly SetRestoreRecord[]>();

/**
 * Returns a job as dead if it may have run in the part of its replica set's history that a restore has lost.
 * The other replica sets kept running meanwhile, so a mutation job's receipt is probably gone, and only a person can tell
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
  const what = job.onDead === null ? 'This job' : 'This job, or its compensation,';
  const hasKey = job.target !== null && !isWalk(job);
  const check = hasKey ? 'Check the rows of its key' : 'Check its effects';
  const error = `${what} may already have taken effect: its replica set "${restore.name}" was restored to ${restore.time}, and has lost what happened later. ${check}. Then cancel the job if it has, or retry it if it has not.`;
  return { ...job, state: 'dead', isInDoubt: false, error };
}
