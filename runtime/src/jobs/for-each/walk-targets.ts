/**
 * Serves the requests of walks (`core/walk.ts`) on a storage, and paces them.
 *
 * After each batch, all walks of the instance rest for three times as long as it took, so other calls keep most of the time.
 * A suspect's batch is preceded by an acknowledged mark. A mark of another process proves that it was lost in such a batch.
 */
import { ClusterError } from '../../foundation/errors.ts';
import { isTooLate } from '../../functions/core/attempt-times.ts';
import type { FunctionStorage } from '../../functions/storage/function-storage.ts';
import type { RoleContext } from '../../roles/api/role-context.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import type { JobCatalog } from '../job-catalog.ts';
import { whenFree } from '../job-locks.ts';
import { runnableJob } from '../job-run.ts';
import type { JobStorage } from '../job-storage.ts';
import { ownCause } from '../record-cause.ts';
import type { WorkHost } from '../work-host.ts';
import { BucketSet } from './core/bucket-set.ts';
import { hasCursors, markRunning, runningMarks, unmarkRunning } from './core/cursors.ts';
import type { VisitFailure, VisitReply, VisitRequest } from './core/visit-messages.ts';
import { type BatchResult, ownMs, VisitBatch } from './visit-batch.ts';

export interface WalkTargetsOptions {
  readonly host: WorkHost;
  readonly catalog: JobCatalog;
  readonly storage: Pick<JobStorage, 'isPaused'>;
  readonly functions: Pick<FunctionStorage, 'runIn'>;
}

const REST_FACTOR = 3;
/** A request waits this long for the end of a rest. It is then sent back, because it delays moves and switchovers. */
const HELD_MS = 100;
/** The pause after a request that could do nothing. */
const IDLE_MS = 20;
const NO_WORK: BatchResult = { finishedRows: 0, unfinishedRows: 0, hasMoved: false, failure: null };

export class WalkTargets {
  /** The number of batches that have made progress on this instance. */
  batches = 0;
  readonly #options: WalkTargetsOptions;
  #process: string | undefined;
  /** The buckets of this replica set, as of a version of its table. */
  #owned: { readonly table: object; readonly version: number; readonly set: BucketSet } | undefined;
  #restsUntilMs = Number.NEGATIVE_INFINITY;

  constructor(options: WalkTargetsOptions) {
    this.#options = options;
  }

  /** Rejects if the batch has no outcome, as when this storage cannot run the job now. */
  async visit(context: RoleContext, request: VisitRequest): Promise<VisitReply> {
    const { host, catalog, functions, storage } = this.#options;
    const job = runnableJob(catalog, request, request.space);
    const space = job.definition.forEach as NonNullable<typeof job.definition.forEach>;
    const buckets = new BucketSet(request.buckets);
    const finished = buckets.blank();
    let elsewhere = buckets.blank();
    const batch = new VisitBatch({ host, functions, context, job, space, request, finished });
    const work = async (): Promise<BatchResult> => {
      if (isTooLate(request.deadline, host.clock.wallMs()))
        throw new ClusterError('REQUEST_EXPIRED');
      const startedMs = ownMs(host);
      elsewhere = buckets.copy();
      elsewhere.remove(this.#ownedLike(buckets));
      const own = buckets.copy();
      own.remove(elsewhere);
      if (this.#restMs() > 0 || storage.isPaused(request.name)) return NO_WORK;
      const result = batch.run(own);
      this.#restsUntilMs = host.clock.monotonicMs() + REST_FACTOR * (ownMs(host) - startedMs);
      return result;
    };
    const paced = async (): Promise<BatchResult> => {
      await this.#rest();
      return whenFree(host, request.bucketId, work);
    };
    const result = await (request.isSuspect ? this.#marked(context, request, paced) : paced());
    if (result.hasMoved) this.batches += 1;
    const restMs = Math.max(this.#restMs(), result.hasMoved ? 0 : IDLE_MS);
    const sets = { finished: finished.bytes, elsewhere: elsewhere.bytes };
    return { ...result, ...sets, restMs, cause: ownCause(host) };
  }

  /** Returns the buckets that this replica set owns, in a set of this size. */
  #ownedLike(like: BucketSet): BucketSet {
    const { buckets: table } = this.#options.host.storage();
    const { version } = table;
    if (this.#owned?.table === table && this.#owned.version === version) return this.#owned.set;
    const set = like.blank();
    for (let id = 1; id < 8 * set.bytes.length; id++) if (table.isReadable(id)) set.add(id);
    this.#owned = { table, version, set };
    return set;
  }

  #restMs(): number {
    return Math.max(0, Math.floor(this.#restsUntilMs - this.#options.host.clock.monotonicMs()));
  }

  async #rest(): Promise<void> {
    const { clock } = this.#options.host;
    const untilMs = clock.monotonicMs() + HELD_MS;
    while (this.#restMs() > 0 && this.#restsUntilMs < untilMs) await clock.sleep(this.#restMs());
  }

  async #marked(
    { logger }: RoleContext,
    { id, name, bucketId, space }: VisitRequest,
    work: () => Promise<BatchResult>,
  ): Promise<BatchResult> {
    const { host } = this.#options;
    this.#process ??= host.random.uuid();
    const process = this.#process;
    const mark = (rows: MemoryTransaction): VisitFailure | undefined => {
      if (!hasCursors(rows)) throw new ClusterError('NOT_READY');
      const { buckets } = host.storage();
      const marks = runningMarks(rows, id).filter((one) => buckets.takesWrites(one.bucketId));
      for (const one of marks) unmarkRunning(rows, id, one.bucketId);
      if (marks.some((one) => one.process !== process)) {
        const error = `A storage died or hung while it visited rows of "${space}".`;
        return { error, isFinal: false, harm: 'lost', place: null };
      }
      markRunning(rows, id, { bucketId, process });
      return undefined;
    };
    const write = <T>(change: (rows: MemoryTransaction) => T): Promise<T> =>
      whenFree(host, bucketId, () => host.storage().write(change));
    const failure = await write(mark);
    if (failure !== undefined) {
      logger.error({ job: name, id }, 'a storage was lost while it ran a job');
      return { ...NO_WORK, failure };
    }
    try {
      return await work();
    } finally {
      await write((rows) => unmarkRunning(rows, id, bucketId)).catch(() => undefined);
    }
  }
}
