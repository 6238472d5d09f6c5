/**
 * The router's side of `waitFor: 'mutationJobs'`. It follows the lists of jobs that `awaited-jobs.ts` records, from the
 * mutation's receipt downwards, and succeeds only once it has seen the record of every job's success.
 *
 * A wait only reads, so it can be repeated anywhere. It has one request at a time, which a leader holds until it has news.
 */

import { resultInJson } from '../crud/json/result-in-json.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { Logger } from '../foundation/logger.ts';
import type { AppliedMutation, JobWaits } from '../functions/router/function-router.ts';
import type { RouterService } from '../sharding/router/router-service.ts';
import {
  AWAITED_MAX,
  type JobProgress,
  type PendingJob,
  type Unfinished,
  unfinishedError,
} from './core/job-progress.ts';
import { groupOfTag, readJobId } from './core/job-row.ts';
import { PROGRESS, STORAGE_ROLE } from './core/messages.ts';
import { jobMethods } from './peer-methods.ts';

export interface JobWaiterOptions {
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'warn'>;
  readonly router: Pick<RouterService, 'ask' | 'call' | 'ownerOf'>;
}

/** The pending jobs of one transaction. They share a bucket. */
type Siblings = readonly [PendingJob, ...PendingJob[]];

export const WAITS_MAX = 10_000;
/** How long a leader holds a request. The transactions of a wait share this time, so that a death is noticed within it. */
const HOLD_MS = 2000;
const HOLD_MS_MIN = 100;
/** How long a request may take apart from being held. */
const REPLY_MS = 2000;
/** With less time left, no reply could arrive. */
const LEFT_MS_MIN = 10;
const RETRY_DELAY_MS = 20;
const RETRY_DELAY_MS_MAX = 1000;

export class JobWaiter implements JobWaits {
  readonly #options: JobWaiterOptions;
  #count = 0;
  #hasWarned = false;
  #isClosed = false;

  constructor(options: JobWaiterOptions) {
    this.#options = options;
  }

  after(
    fn: string,
    deadlineMs: number,
    mutate: () => Promise<AppliedMutation>,
    referenceGroups?: Set<string>,
  ): Promise<Uint8Array> {
    this.#requireRoom(fn);
    const applied = mutate();
    this.#count += 1;
    this.#warnNearLimit();
    return applied
      .then(async ({ result, jobs }) => {
        const why = await this.#outcomeOf(jobs, deadlineMs, referenceGroups);
        if (why !== undefined) throw unfinishedError(fn, resultInJson(result), why);
        return result;
      })
      .finally(() => {
        this.#count -= 1;
      });
  }

  /** Resolves once a job with `forEach` is done. With `names`, a job of any other name counts as missing. */
  async untilDone(id: string, timeoutMs: number, names?: readonly string[]): Promise<void> {
    this.#requireRoom('the wait');
    this.#count += 1;
    try {
      const why = await this.#outcomeOf(
        [id],
        this.#options.clock.monotonicMs() + timeoutMs,
        undefined,
      );
      if (why === undefined) return;
      const name = 'name' in why ? why.name : null;
      const isOther = name !== null && names?.includes(name) === false;
      throw unfinishedError('The enqueue', undefined, isOther ? { kind: 'missing', id } : why);
    } finally {
      this.#count -= 1;
    }
  }

  #requireRoom(fn: string): void {
    if (this.#count < WAITS_MAX) return;
    const message = `${WAITS_MAX} calls on this instance are already waiting for their jobs, so ${fn} was not run. Look for paused or late jobs with "tonearm job list", or add routers.`;
    throw new ClusterError('OVERLOADED', { message, details: { retryAfter: 1 } });
  }

  /** Each wait ends after its current request, as it would at its deadline. */
  close(): void {
    this.#isClosed = true;
  }

  #warnNearLimit(): void {
    if (this.#count < WAITS_MAX / 2) this.#hasWarned = false;
    if (this.#hasWarned || this.#count < 0.8 * WAITS_MAX) return;
    this.#hasWarned = true;
    const fields = { calls: this.#count, limit: WAITS_MAX };
    this.#options.logger.warn(fields, 'many calls are waiting for their jobs');
  }

  async #outcomeOf(
    ids: readonly string[] | undefined,
    deadlineMs: number,
    referenceGroups: Set<string> | undefined,
  ): Promise<Unfinished | undefined> {
    if (ids === undefined) return { kind: 'unrecorded' };
    const why = await this.#follow(ids, deadlineMs, referenceGroups);
    if (why?.kind !== 'dead' || why.compensationId === null) return why;
    const left = await this.#follow([why.compensationId], deadlineMs);
    return { ...why, isCompensated: left === undefined };
  }

  /** Resolves with undefined once these jobs, and all that they have enqueued, are done. */
  async #follow(
    roots: readonly string[],
    deadlineMs: number,
    referenceGroups?: Set<string>,
  ): Promise<Unfinished | undefined> {
    const { clock } = this.#options;
    const open = siblingsOf(roots.map(unseen));
    let count = roots.length;
    let failures = 0;
    for (let jobs = open.shift(); jobs !== undefined; jobs = open.shift()) {
      if (count > AWAITED_MAX) return { kind: 'too-many' };
      if (this.#isClosed || deadlineMs - clock.monotonicMs() < LEFT_MS_MIN)
        return [jobs, ...open].flat().find(({ state }) => state !== null) ?? jobs[0];
      const holdMs = Math.max(HOLD_MS_MIN, HOLD_MS / (open.length + 1));
      const held = await this.#ask(jobs, holdMs, deadlineMs).catch(() => undefined);
      failures = held === undefined ? failures + 1 : 0;
      const reports = held ?? (await this.#search(jobs, failures, deadlineMs));
      for (const report of reports) {
        if (report.kind === 'missing') return report;
        if (report.kind === 'dead') return { ...report, isCompensated: false };
        if (report.kind !== 'done') continue;
        noteReferenceGroup(report, referenceGroups);
        count += report.enqueued.length;
        open.push(...siblingsOf(report.enqueued.map(unseen)));
      }
      open.push(...siblingsOf(reports.filter((report) => report.kind === 'pending')));
    }
    return undefined;
  }

  async #ask(jobs: Siblings, holdMs: number, deadlineMs: number): Promise<readonly JobProgress[]> {
    const { clock, router } = this.#options;
    const { group, bucketId, ids } = addressOf(jobs);
    const owner = router.ownerOf(bucketId, group);
    if (owner === undefined) throw new ClusterError('WRONG_BUCKET');
    const leftMs = deadlineMs - clock.monotonicMs();
    // The reply must arrive before the deadline, because the error names the state of a job.
    const waitMs = Math.min(holdMs, 0.8 * leftMs);
    const timeoutMs = Math.ceil(Math.min(waitMs + REPLY_MS, leftMs));
    return router.ask(owner, jobMethods.progress, { bucketId, ids, waitMs }, timeoutMs);
  }

  /** Reads by bucket, which waits for a leader and follows a move. If that fails too, the jobs stay pending. */
  async #search(
    jobs: Siblings,
    failures: number,
    deadlineMs: number,
  ): Promise<readonly JobProgress[]> {
    const { clock, router } = this.#options;
    const { group, bucketId, ids } = addressOf(jobs);
    const leftMs = (): number => Math.max(0, Math.floor(deadlineMs - clock.monotonicMs()));
    const delayMs = Math.min(RETRY_DELAY_MS * (2 ** (failures - 1) - 1), RETRY_DELAY_MS_MAX);
    await clock.sleep(Math.min(delayMs, leftMs()));
    const timeoutMs = Math.min(REPLY_MS, leftMs());
    if (timeoutMs < LEFT_MS_MIN) return jobs;
    const call = { group, bucketId, role: STORAGE_ROLE, fn: PROGRESS, timeoutMs };
    try {
      const args = [{ bucketId, ids }];
      return (await router.call({ ...call, mode: 'read', args })) as readonly JobProgress[];
    } catch {
      return jobs;
    }
  }
}

function noteReferenceGroup(
  { referenceGroup }: Extract<JobProgress, { kind: 'done' }>,
  groups: Set<string> | undefined,
): void {
  if (referenceGroup != null) groups?.add(referenceGroup);
}

function unseen(id: string): PendingJob {
  return { kind: 'pending', id, name: null, state: null };
}

function siblingsOf([first, ...rest]: readonly PendingJob[]): Siblings[] {
  return first === undefined ? [] : [[first, ...rest]];
}

function addressOf(jobs: Siblings): { group: string; bucketId: number; ids: string[] } {
  const { bucketId, tag } = readJobId(jobs[0].id);
  return { group: groupOfTag(tag), bucketId, ids: jobs.map(({ id }) => id) };
}
