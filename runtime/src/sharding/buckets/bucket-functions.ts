/**
 * Runs role functions for buckets that may move while the function runs.
 *
 * While a write function runs, its bucket cannot move. A read function does not block a move. If its bucket moves away,
 * it still sees the bucket's rows, but only through the `RoleContext` that was passed to it. If it may have missed
 * rows, its result is discarded and the router calls the bucket's new owner.
 */

import { kindOf } from '../../contract/call-kinds.ts';
import { type Completion, completeWith } from '../../foundation/async/completion.ts';
import { ClusterError } from '../../foundation/errors.ts';
import {
  outcomeUnknown,
  RolledBack,
  thrownBefore,
  thrownWithin,
  withoutMark,
} from '../../net/core/execution-proof.ts';
import { PeerError } from '../../net/peers.ts';
import type { RoleContext } from '../../roles/api/role-context.ts';
import type { RoleCall } from '../../roles/role-host.ts';
import type { MapResponse } from '../../storage/core/buckets/bucket-cover.ts';
import { bucketRefusal } from '../../storage/core/buckets/bucket-refusal.ts';
import { isLockRefusal } from '../../storage/core/buckets/lock-spaces.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import type { RowGuard } from '../spaces/atomic-rows.ts';
import type { BucketGuards } from '../spaces/bucket-guards.ts';
import { atomic, openSpace, type SpaceStorage } from '../spaces/space-access.ts';
import type { BucketReferences } from './bucket-references.ts';
import type { BucketStorage } from './bucket-storage.ts';
import { covered } from './covered-answer.ts';
import { FunctionSideEffects } from './function-side-effects.ts';

export interface BucketFunctionsOptions {
  readonly storage: BucketStorage;
  readonly references: BucketReferences;
  readonly guards: BucketGuards;
  /** Throws unless this instance still leads the given replica set. */
  readonly requireWritable: (replicaSetUuid: string) => void;
}

export interface BucketCall {
  readonly replicaSetUuid: string;
  /** The bucket that the function is called for, or 0 for a call on all buckets of the replica set. */
  readonly bucketId: number;
  readonly mode: 'read' | 'write';
  readonly role: string;
  readonly fn: string;
  readonly args: readonly unknown[];
}

export class BucketFunctions {
  /**
   * The storage that roles share. It does not show the rows of buckets that have moved away. A read function that is
   * called for one bucket gets its own wrapper instead, which keeps showing that bucket's rows.
   */
  readonly storage: SpaceStorage;
  readonly #options: BucketFunctionsOptions;

  constructor(options: BucketFunctionsOptions) {
    this.#options = options;
    const { storage, references, guards } = options;
    this.storage = reading(storage, guards.outsideCalls, () => {
      references.readAside((id) => !storage.buckets.isReadable(id));
    });
  }

  /** Runs a mutation or query before it returns, and then holds only the reply. It never throws. */
  run(call: BucketCall, fn: RoleCall, done: Completion<unknown>): void {
    const { references, requireWritable } = this.#options;
    const { bucketId, mode, args } = call;
    if (bucketId === 0) completeWith(this.#runForAll(call, fn), done);
    else if (fn.start === undefined) completeWith(this.#runRpc(call, fn), done);
    else if (mode === 'read') fn.start(args, new QueryEnd(call, requireWritable, done));
    else fn.start(args, new MutationEnd(references.write(bucketId), done));
  }

  #runRpc(call: BucketCall, fn: RoleCall): Promise<unknown> {
    if (call.mode === 'read') return this.#runReading(call, fn);
    const release = this.#options.references.write(call.bucketId);
    return this.#execute(call, fn).finally(release);
  }

  async #runForAll(call: BucketCall, fn: RoleCall): Promise<MapResponse> {
    const end = this.#options.references.readAll();
    let wasInVain = false;
    try {
      const answer = await covered(this.#options.storage, () => this.#execute(call, fn));
      wasInVain = answer.cover === null;
      return answer;
    } finally {
      end(wasInVain);
    }
  }

  async #runReading(call: BucketCall, { call: fn, context }: RoleCall): Promise<unknown> {
    const { storage, references, guards } = this.#options;
    const { bucketId } = call;
    const own = reading(storage, guards.forCall(call), (reader) => {
      reader.seen = bucketId;
    });
    const ownContext: RoleContext = {
      ...context,
      space: (name) => openSpace(own, name),
      atomic: (work, options) => atomic(own, work, options),
    };
    const running = references.read(bucketId);
    const outcome = await this.#execute(call, { call: fn, context: ownContext }).then(
      (value) => ({ value }),
      (error: unknown) => ({ error }),
    );
    references.end(running);
    if (running.isBroken) throw bucketRefusal(bucketId, storage.buckets.row(bucketId));
    if ('error' in outcome) throw outcome.error;
    return outcome.value;
  }

  async #execute(call: BucketCall, { call: fn, context, start }: RoleCall): Promise<unknown> {
    const { references, requireWritable } = this.#options;
    const run = (own: RoleContext): Promise<unknown> =>
      references.begin(async () => fn(own, ...(call.args as never[])));
    if (call.mode === 'write' && (start !== undefined || kindOf(call) !== 'rpc'))
      return run(context).catch(throwAsTransaction);
    if (call.mode === 'write') return this.#write(call, run, context);
    const result = await run(context).catch(throwAsRead);
    // Leadership is checked again after the read. If another instance became leader during the call, it may have
    // accepted writes that this result lacks.
    requireWritable(call.replicaSetUuid);
    return result;
  }

  async #write(
    call: BucketCall,
    run: (own: RoleContext) => Promise<unknown>,
    context: RoleContext,
  ): Promise<unknown> {
    const sideEffects = new FunctionSideEffects(
      context,
      this.storage,
      this.#options.guards.forCall(call),
    );
    try {
      return await run(sideEffects.context);
    } catch (error) {
      if (sideEffects.isRejectedWrite(error))
        throw writeRejected(call, error, sideEffects.hasActed);
      if (sideEffects.isWrongKey(error) && sideEffects.hasActed) throw partlyDone(error);
      if (sideEffects.isNothingDone(error)) throw error;
      throw error instanceof PeerError ? outcomeUnknown(error) : thrownWithin(error, 'write');
    }
  }
}

/** A mutation keeps its bucket from moving until its reply is released. */
class MutationEnd implements Completion<unknown> {
  readonly #release: () => void;
  readonly #done: Completion<unknown>;

  constructor(release: () => void, done: Completion<unknown>) {
    this.#release = release;
    this.#done = done;
  }

  resolve(outcome: unknown): void {
    this.#release();
    this.#done.resolve(outcome);
  }

  reject(error: unknown): void {
    this.#release();
    // The bucket was locked while the mutation waited for something else, such as its turn.
    if (isLockRefusal(error)) return this.#done.reject(thrownBefore(error));
    this.#done.reject(errorOfTransaction(error));
  }
}

/** A query has read all its rows when it returns, so its bucket may move while the reply waits. */
class QueryEnd implements Completion<unknown> {
  readonly #call: BucketCall;
  readonly #requireWritable: BucketFunctionsOptions['requireWritable'];
  readonly #done: Completion<unknown>;

  constructor(
    call: BucketCall,
    requireWritable: BucketFunctionsOptions['requireWritable'],
    done: Completion<unknown>,
  ) {
    this.#call = call;
    this.#requireWritable = requireWritable;
    this.#done = done;
  }

  resolve(result: unknown): void {
    try {
      this.#requireWritable(this.#call.replicaSetUuid);
    } catch (error) {
      return this.#done.reject(error);
    }
    this.#done.resolve(result);
  }

  reject(error: unknown): void {
    this.#done.reject(thrownWithin(error, 'read'));
  }
}

function throwAsRead(error: unknown): never {
  throw thrownWithin(error, 'read');
}

function throwAsTransaction(error: unknown): never {
  throw errorOfTransaction(error);
}

/** The runtime's own functions write in one transaction, so the effect of their error is that of the whole call. */
function errorOfTransaction(error: unknown): unknown {
  if (error instanceof PeerError) return outcomeUnknown(error);
  return error instanceof RolledBack ? error : withoutMark(error);
}

/**
 * Builds the error for a function that tried to write to a bucket that is moving or owned by another replica set. A
 * router resends a call if the error is marked as "not executed". This error is not, because the function has run.
 */
function writeRejected(call: BucketCall, cause: ClusterError, hasActed: boolean): ClusterError {
  const what = `"${call.role}.${call.fn}" wrote to a bucket that this replica set cannot write, and that transaction was rolled back.`;
  const earlier = hasActed ? 'Its earlier writes and calls stand.' : 'Nothing was applied.';
  const advice = isLockRefusal(cause)
    ? ''
    : ' A function should write only rows of the bucket that it is called for.';
  const message = `${what} ${earlier}${advice} ${cause.message}`;
  return new ClusterError(hasActed ? 'PARTLY_DONE' : cause.code, { message, cause });
}

function partlyDone(cause: ClusterError): ClusterError {
  const message = `A statement or transaction of the function was rejected, but its earlier writes and calls stand. ${cause.message}`;
  return new ClusterError('PARTLY_DONE', { message, cause });
}

/** Wraps the storage so that `prepare` runs at the start of every read and every transaction. */
function reading(
  storage: BucketStorage,
  guard: RowGuard,
  prepare: (reader: MemoryTransaction) => void,
): SpaceStorage {
  return {
    guard,
    write: (work, options) =>
      storage.write((transaction) => {
        prepare(transaction);
        return work(transaction);
      }, options),
    makeReady: (space, plan) => storage.makeReady(space, plan),
    read: (work, options) =>
      storage.read((reader) => {
        prepare(reader);
        return work(reader);
      }, options),
  };
}
