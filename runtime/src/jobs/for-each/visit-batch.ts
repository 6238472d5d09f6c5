/**
 * Visits rows for one request of a walk, without yielding. Each row has a transaction of its own, so a failure undoes no other
 * row, and a run that waits for a step is repeated like any mutation. The transactions share a WAL batch and its acknowledgement.
 */
import { ClusterError } from '../../foundation/errors.ts';
import { callKeyOf, showKey } from '../../functions/core/call-key.ts';
import type { FunctionStorage } from '../../functions/storage/function-storage.ts';
import { isOfTheStorage } from '../../functions/storage/storage-errors.ts';
import { SpaceLayout } from '../../functions/transaction/space-layout.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import type { Tuple } from '../../net/core/values/values.ts';
import type { RoleContext } from '../../roles/api/role-context.ts';
import type { DefinedSpace } from '../../roles/api/spaces/defined-space.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { locateField, MISSING } from '../../storage/core/memory/tuples/raw-values.ts';
import { describeFailure, type RunnableJob, servedJob } from '../job-run.ts';
import { recordCause } from '../record-cause.ts';
import { type WorkHost, wasInterrupted } from '../work-host.ts';
import type { BucketSet } from './core/bucket-set.ts';
import { Cursor, type Step } from './core/cursors.ts';
import type { VisitFailure, VisitReply, VisitRequest } from './core/visit-messages.ts';
import type { RowPlace } from './core/walk-state.ts';

export interface VisitBatchOptions {
  readonly host: WorkHost;
  readonly functions: Pick<FunctionStorage, 'runIn'>;
  readonly context: RoleContext;
  readonly job: RunnableJob;
  readonly space: DefinedSpace;
  readonly request: VisitRequest;
  /** An empty set, which receives the finished buckets. */
  readonly finished: BucketSet;
}

export type BatchResult = Pick<
  VisitReply,
  'finishedRows' | 'unfinishedRows' | 'hasMoved' | 'failure'
>;

/** A batch ends after this time, or this many transactions. */
const BATCH_MS = 5;
const BATCH_STEPS = 500;

export class VisitBatch {
  readonly #options: VisitBatchOptions;
  readonly #served: ReturnType<typeof servedJob>;
  readonly #result = { finishedRows: 0, unfinishedRows: 0, hasMoved: false };
  /** The transactions that have committed. */
  readonly #written: Promise<unknown>[] = [];
  /** The row of the latest transaction, if it has got as far as reading one. */
  #current:
    | { row?: unknown; key?: unknown; readonly primaryKey: Uint8Array; readonly place: RowPlace }
    | undefined;
  #hasCause = false;

  constructor(options: VisitBatchOptions) {
    const { job, context, request, space } = options;
    this.#options = options;
    this.#served = servedJob(job, context, request, {
      by: () => this.#current?.key,
      argumentsOf: (tx, input, own) => {
        // Opening the space records it for the jobs that the run enqueues, and checks that it fits its declaration.
        tx(space);
        return [tx, this.#current?.row, input, own];
      },
    });
  }

  /** Works through these buckets of this replica set in ascending order. Only the acknowledgements are asynchronous. */
  run(own: BucketSet): Promise<BatchResult> {
    const { host, finished } = this.#options;
    const endMs = ownMs(host) + BATCH_MS;
    let checkAtMs = host.clock.monotonicMs() + BATCH_MS;
    let id = own.first();
    while (id < Infinity && this.#written.length < BATCH_STEPS) {
      if (!this.#isOpen(id)) {
        id = own.first(id + 1);
        continue;
      }
      const { step, written } = this.#start(id);
      if (step === undefined) return this.#end({ bucketId: id, written });
      this.#written.push(written);
      this.#count(step);
      // A locked bucket may hold a row that has committed, although it looks empty.
      for (; id < (step.finishedBelow ?? 0); id = own.first(id + 1))
        if (this.#isOpen(id)) finished.add(id);
      // Reading the own time takes a system call.
      if (host.clock.monotonicMs() < checkAtMs) continue;
      const leftMs = endMs - ownMs(host);
      if (leftMs <= 0) break;
      checkAtMs = host.clock.monotonicMs() + leftMs;
    }
    return this.#end(undefined);
  }

  /** The request has waited in the line of its own bucket. In any other, it must not overtake the calls that wait. */
  #isOpen(bucketId: number): boolean {
    const { host, request } = this.#options;
    if (!host.storage().buckets.takesWrites(bucketId)) return false;
    const locks = host.locks();
    if (bucketId === request.bucketId) return locks.holderOf(bucketId) === undefined;
    return locks.isFree(bucketId);
  }

  /** `step` is undefined if the transaction has failed, or waits for a step on another replica set. */
  #start(bucketId: number): { readonly step: Step | undefined; readonly written: Promise<Step> } {
    let step: Step | undefined;
    const written = this.#options.host.storage().write((rows) => {
      step = this.#step(rows, bucketId);
      return step;
    });
    return { step, written };
  }

  /** It may run again much later, so it relies on nothing but the transaction. */
  #step(rows: MemoryTransaction, bucketId: number): Step {
    const { host, functions, job, space, request } = this.#options;
    this.#current = undefined;
    if (!host.storage().buckets.isWritable(bucketId)) throw new ClusterError('BUCKET_MOVING');
    const layout = SpaceLayout.of(rows, space);
    const refusal = layout.refusal(rows);
    if (refusal !== undefined) throw refusal;
    const cursor = new Cursor(rows, layout.stored.definition, bucketId, request.id);
    return cursor.step((tuple, primaryKey, before) => {
      this.#current = { primaryKey, place: [bucketId, before] };
      const parts = layout.keyFields.map((field) => fieldOf(tuple, field));
      if (parts.includes(null)) throw withoutKey();
      const key = [...callKeyOf(parts, this.#served.fn)];
      const row = layout.decoder.decode(tuple, 0, key[0]);
      const misfit = layout.decoder.misfitIn(row);
      if (misfit !== undefined) throw misfit;
      Object.assign(this.#current, { row, key });
      functions.runIn(this.#served, { input: job.input, user: request.user, key, bucketId }, rows);
      if (!this.#hasCause) recordCause(host, rows, bucketId, request.cause);
      this.#hasCause = true;
    });
  }

  #count({ visited, finishedBelow }: Step): void {
    const result = this.#result;
    result.hasMoved = true;
    result.unfinishedRows = finishedBelow === undefined ? visited : 0;
    if (finishedBelow !== undefined) result.finishedRows += visited;
  }

  /** Rejects unless all that the result reports is acknowledged. `last` is a transaction that has not committed at once. */
  async #end(
    last: { readonly bucketId: number; readonly written: Promise<Step> } | undefined,
  ): Promise<BatchResult> {
    const { host, finished } = this.#options;
    const [[ending]] = await Promise.all([
      Promise.allSettled(last === undefined ? [] : [last.written]),
      Promise.all(this.#written),
    ]);
    if (last === undefined || ending === undefined) return { ...this.#result, failure: null };
    if (ending.status === 'fulfilled') {
      this.#count(ending.value);
      if (ending.value.finishedBelow !== undefined) finished.add(last.bucketId);
      return { ...this.#result, failure: null };
    }
    const thrown: unknown = ending.reason;
    if (!isOfTheStorage(thrown) && !wasInterrupted(host, thrown, last.bucketId))
      return { ...this.#result, failure: this.#failureOf(thrown) };
    if (!this.#result.hasMoved) throw thrown;
    return { ...this.#result, failure: null };
  }

  #failureOf(thrown: unknown): VisitFailure {
    const { host, context, job, request, space } = this.#options;
    const current = this.#current;
    const row = current && showKey(decode(current.primaryKey) as Tuple);
    const prefix = row === undefined ? '' : `Row ${row} of "${space.name}" failed: `;
    const failed = { ...request, name: job.definition.name, prefix, isAwaited: true };
    return { ...describeFailure(host, context, failed, thrown), place: current?.place ?? null };
  }
}

/** Returns a time that stands still while other processes have the CPU. A rest for that time would only leave more to them. */
export function ownMs({ clock, coreWaitMs }: WorkHost): number {
  return clock.monotonicMs() - (coreWaitMs?.() ?? 0);
}

function fieldOf(tuple: Uint8Array, field: number): unknown {
  const at = locateField(tuple, 0, field);
  return at === MISSING ? null : decode(tuple, at);
}

function withoutKey(): ClusterError {
  return new ClusterError('WRONG_SHARDING_KEY', {
    message: 'Its sharding key is null, so no transaction can run on it. Delete the row with crud.',
  });
}
