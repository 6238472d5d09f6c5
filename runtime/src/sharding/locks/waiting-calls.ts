/** Makes the calls of routers wait for a bucket that is taken. A call that gives up is reported as not executed. */
import type { Completion } from '../../foundation/async/completion.ts';
import { keepContext } from '../../foundation/async/keep-context.ts';
import { thrownBefore } from '../../net/core/execution-proof.ts';
import { lockRefusal } from '../../storage/core/buckets/lock-spaces.ts';
import type { LockTable } from '../../storage/core/memory/buckets/lock-table.ts';
import type { BucketRequest } from '../peer-methods.ts';
import type { CallQueue } from '../queue/call-queue.ts';
import type { BucketLocks } from './bucket-locks.ts';
import { queriedKey, waitsForBucket } from './core/lock-rules.ts';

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

  constructor(options: WaitingCallsOptions) {
    this.#options = options;
  }

  /** Takes over the call that the queue has just started, and returns true, unless it need not wait. */
  holdBack(call: Call, done: Completion<unknown>): boolean {
    const { locks, queue, table, isStandby, refusalOf, start } = this.#options;
    const { bucketId } = call;
    const key = queriedKey(call);
    const mayPass = (): boolean =>
      key === undefined ? !waitsForBucket(call) : !table().holdsKey(bucketId, key) || isStandby();
    if (mayPass() || refusalOf(call) !== undefined) return false;
    const run = keepContext(() => start(call, done));
    const aside = queue.setAside(call, run, done);
    if (aside === undefined) return true;
    locks.wait(bucketId, {
      timeoutMs: aside.timeoutMs,
      start: aside.resume,
      giveUp: () => aside.reject(refusalOf(call) ?? thrownBefore(lockRefusal(bucketId))),
      ...(key !== undefined && { mayPass }),
    });
    return true;
  }
}
