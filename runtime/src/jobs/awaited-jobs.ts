/**
 * The storage's side of `waitFor: 'mutationJobs'`.
 *
 * A transaction that is awaited marks the mutation jobs that it enqueues, and its receipt lists them. The target of a marked
 * job awaits that job's transaction in the same way, and reports the list. The job's own replica set stores it in a receipt
 * of the job's end, which lasts as long as the mutation's receipt. A waiter follows these lists (see `job-waiter.ts`).
 *
 * Only that receipt proves a success. So if a record is lost, the wait fails.
 */

import { WakeUp } from '../foundation/async/wake-up.ts';
import { ClusterError } from '../foundation/errors.ts';
import { isReferenceKey } from '../functions/core/call-key.ts';
import type { Receipts } from '../functions/storage/receipts.ts';
import type { MemoryTransaction } from '../storage/core/memory/memory-transaction.ts';
import { AWAITED_MAX, isConclusive, type JobProgress, jobProgressOf } from './core/job-progress.ts';
import { JOB_SPACE, type Job, jobId, readJobId } from './core/job-row.ts';
import type { ProgressRequest } from './core/messages.ts';
import { pausedBy } from './core/paused.ts';
import { isWalk, WALK_END_MS } from './for-each/core/walk.ts';
import type { JobCatalog } from './job-catalog.ts';
import { JobTable } from './job-table.ts';
import type { WorkHost } from './work-host.ts';

const HELD_MAX = 50_000;

export class AwaitedJobs {
  readonly #host: WorkHost;
  readonly #catalog: JobCatalog;
  readonly #receipts: Receipts;
  /** The requests that are held, by the bucket of their jobs. */
  readonly #held = new Map<number, Map<WakeUp, ReadonlySet<string>>>();
  #heldCount = 0;
  /** It is set while an awaited transaction runs. */
  #tracked: { readonly until: number; readonly ids: Set<string> } | undefined;

  constructor(host: WorkHost, catalog: JobCatalog, receipts: Receipts) {
    this.#host = host;
    this.#catalog = catalog;
    this.#receipts = receipts;
  }

  /** Runs the synchronous `work`, and also returns the IDs of the awaited jobs that it has enqueued. */
  track<T>(until: number, work: () => T): readonly [result: T, jobs: readonly string[]] {
    const ids = new Set<string>();
    this.#tracked = { until, ids };
    try {
      const result = work();
      // One more than the limit is enough for the waiter to give up.
      return [result, [...ids].slice(0, AWAITED_MAX + 1)];
    } finally {
      this.#tracked = undefined;
    }
  }

  /** The `awaitedUntil` of a mutation job that the running transaction enqueues. */
  get until(): number | null {
    return this.#tracked?.until ?? null;
  }

  enqueued(job: Job): void {
    if (job.awaitedUntil !== null) this.#tracked?.ids.add(jobId(job));
  }

  adopt(ids: readonly string[]): void {
    for (const id of ids) this.#tracked?.ids.add(id);
  }

  /** Must be called in the transaction in which an awaited job succeeds, dies or is deleted. */
  readonly ended = (job: Job): void => {
    const id = jobId(job);
    // A job that is cancelled by the transaction that enqueued it has never existed.
    this.#tracked?.ids.delete(id);
    for (const [wakeUp, ids] of this.#held.get(job.bucketId) ?? []) if (ids.has(id)) wakeUp.wake();
  };

  recordSuccess(rows: MemoryTransaction, job: Job, enqueued: readonly string[]): void {
    const now = Math.floor(this.#host.clock.wallMs());
    const expires = Math.max(job.awaitedUntil ?? 0, isWalk(job) ? now + WALK_END_MS : 0);
    if (expires < now) return;
    const end = { bucketId: job.bucketId, jobId: jobId(job), expires };
    const [group, , key = []] = job.target ?? [];
    this.#receipts.recordJobEnd(rows, end, enqueued, isReferenceKey(key) ? group : undefined);
  }

  /** Ends the held requests that another instance must serve now. */
  recheck(): void {
    for (const [bucketId, held] of this.#held) {
      const { isWritable, buckets } = this.#host.storage();
      if (!isWritable || !buckets.isReadable(bucketId))
        for (const wakeUp of held.keys()) wakeUp.wake();
    }
  }

  /** Reports on the jobs as soon as all are done or one has failed, and at the latest after `waitMs`. It holds no bucket. */
  async wait({ bucketId, ids, waitMs }: ProgressRequest): Promise<readonly JobProgress[]> {
    if (this.#heldCount >= HELD_MAX) throw new ClusterError('OVERLOADED');
    const { clock, signal } = this.#host;
    const deadlineMs = clock.monotonicMs() + waitMs;
    const wakeUp = new WakeUp(clock);
    const held = this.#held.get(bucketId) ?? new Map<WakeUp, ReadonlySet<string>>();
    this.#held.set(bucketId, held.set(wakeUp, new Set(ids)));
    this.#heldCount += 1;
    try {
      for (;;) {
        const jobs = await this.read({ bucketId, ids });
        const leftMs = deadlineMs - clock.monotonicMs();
        if (isConclusive(jobs) || leftMs <= 0) return jobs;
        if (signal().aborted) throw new ClusterError('NO_LEADER');
        await wakeUp.sleep(leftMs, signal());
      }
    } finally {
      this.#heldCount -= 1;
      held.delete(wakeUp);
      if (held.size === 0) this.#held.delete(bucketId);
    }
  }

  read({ bucketId, ids }: Omit<ProgressRequest, 'waitMs'>): Promise<readonly JobProgress[]> {
    const storage = this.#host.storage();
    const read = (rows: MemoryTransaction): JobProgress[] => {
      if (!storage.buckets.isReadable(bucketId)) throw new ClusterError('WRONG_BUCKET');
      const hasJobs = rows.space(JOB_SPACE) !== undefined;
      return ids.map((id) => (hasJobs ? this.#readJobProgress(rows, id) : { kind: 'missing', id }));
    };
    return storage.read(read, { consistency: 'acknowledged' });
  }

  #readJobProgress(rows: MemoryTransaction, id: string): JobProgress {
    const { storage, sections, clock } = this.#host;
    const ref = readJobId(id);
    const end = this.#receipts.findJobEnd(rows, ref.bucketId, id);
    if (end !== undefined) return { kind: 'done', id, ...end };
    const job = new JobTable(rows, storage().buckets, clock.wallMs()).get(ref);
    // The job of a committed step has no row until the held writes are applied, which can happen after the reply.
    if (job === undefined && rows.isLocked(ref.bucketId))
      return { kind: 'pending', id, name: null, state: null };
    if (job === undefined) return { kind: 'missing', id };
    const isPaused = pausedBy(sections(), 'jobs', this.#catalog.namesOf(job.name)) !== null;
    return jobProgressOf(id, { ...job, name: this.#catalog.currentName(job.name) }, isPaused);
  }
}
