/**
 * Makes the calls of routers wait for a bucket that is taken. A call that cannot get its turn in time gets OVERLOADED.
 *
 * A read needs no lock, and passes the line. But the calls for one key keep their order, so it does not pass an earlier
 * call of its key from the same router, or a mutation of its key that waits for its steps.
 */

import { nameOf } from '../../contract/call-kinds.ts';
import type { Completion } from '../../foundation/async/completion.ts';
import { keepContext } from '../../foundation/async/keep-context.ts';
import type { LockTable } from '../../storage/core/memory/buckets/lock-table.ts';
import type { BucketRequest } from '../peer-methods.ts';
import type { CallQueue } from '../queue/call-queue.ts';
import { KeyOrder } from '../queue/core/key-order.ts';
import { keyHashOf, orderOf } from '../queue/core/queued-call.ts';
import type { BucketLocks } from './bucket-locks.ts';
import { noTurn, queriedKey, waitsForBucket } from './core/lock-rules.ts';
import { isWritingTo } from './writing-calls.ts';

type Call = BucketRequest<'call'>;

export interface WaitingCallsOptions {
  readonly locks: BucketLocks;
  readonly queue: CallQueue;
  readonly table: () => LockTable;
  /** A standby settles its intents only after its promotion, so its queries must not wait for that. */
  readonly isStandby: () => boolean;
  /** Returns the error for a call that this instance does not accept now, whatever its bucket. */
  readonly refusalOf: (call: Call) => unknown;
  readonly start: (call: Call, done: Completion<unknown>) => void;
}

export class WaitingCalls {
  readonly #options: WaitingCallsOptions;
  /** The waiting calls that have a key. */
  readonly #order = new KeyOrder();

  constructor(options: WaitingCallsOptions) {
    this.#options = options;
  }

  /** Takes over the call that the queue has just started, and returns true, unless it need not wait. */
  holdBack(call: Call, done: Completion<unknown>): boolean {
    const { locks, queue, refusalOf, start } = this.#options;
    const { bucketId } = call;
    const isWrite = waitsForBucket(call);
    const { line, keyHash } = orderOf(call);
    const ordered = { line: keyHash === undefined ? undefined : line, keyHash };
    const mayRead = (): boolean => !isWrite && !this.#awaitsWrites(call, keyHash);
    if ((mayRead() && !this.#order.blocks(ordered)) || refusalOf(call) !== undefined) return false;
    const run = keepContext(() => start(call, done));
    const aside = queue.setAside(call, run, done);
    if (aside === undefined) return true;
    const { timeoutMs } = aside;
    const isAhead = call.isNested === true || isWritingTo(bucketId);
    const admission = isWrite && !isAhead && locks.admit(bucketId, { leftMs: timeoutMs });
    if (admission && admission.kind === 'reject') {
      aside.reject(this.#noTurn(call, admission.waitMs));
      return true;
    }
    const place = this.#order.join(ordered);
    locks.wait(bucketId, {
      fn: call.fn,
      isAhead,
      timeoutMs,
      mayPass: () => mayRead() && place.isFirst(),
      start: () => {
        place.leave();
        aside.resume();
      },
      giveUp: () => {
        place.leave();
        aside.reject(refusalOf(call) ?? this.#noTurn(call, 0));
      },
    });
    return true;
  }

  #noTurn(call: Call, waitMs: number): Error {
    const { bucketId } = call;
    const holder = this.#options.locks.holderOf(bucketId)?.fn ?? 'another mutation';
    const why = `${nameOf(call)} cannot get its turn in time, because bucket ${bucketId} is locked by ${holder}.`;
    return noTurn(why, waitMs);
  }

  /** Whether a read would miss the writes of a mutation that has already started. */
  #awaitsWrites(call: Call, keyHash: number | undefined): boolean {
    const { locks, table, isStandby } = this.#options;
    const reserved = keyHash === undefined ? undefined : locks.reservedKey(call.bucketId);
    if (reserved !== undefined && keyHashOf(reserved) === keyHash) return true;
    const key = queriedKey(call);
    return key !== undefined && table().holdsKey(call.bucketId, key) && !isStandby();
  }
}
