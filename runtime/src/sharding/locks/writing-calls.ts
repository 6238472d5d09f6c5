/**
 * Keeps a step from cutting a `callrw` in half.
 *
 * Such a call waits in its bucket's line before it starts, but it is not one transaction, and a step may lock the bucket
 * between two of its writes. Its further writes and calls for that bucket therefore wait for the present holder only, ahead
 * of the line. No step waits for the call itself, so a slow one stalls nobody, and no call that it makes can deadlock.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Completion } from '../../foundation/async/completion.ts';
import { keepContext } from '../../foundation/async/keep-context.ts';
import type { Clock } from '../../foundation/clock.ts';
import { type BucketStorage, viewOf } from '../buckets/bucket-storage.ts';
import type { BucketLocks } from './bucket-locks.ts';

interface WritingCall {
  /** It is cleared when the call ends, because a timer that the call started can outlive it. */
  bucketId: number | undefined;
  readonly untilMs: number;
  waitingWrites: number;
}

/** A write stops waiting this long before its call's deadline, so that its error still reaches the caller. */
const REPLY_MS = 100;
const WAIT_MS_MAX = 60_000;

const calls = new AsyncLocalStorage<WritingCall>();

/** Whether the running code belongs to a `callrw` for this bucket. */
export function isWritingTo(bucketId: number): boolean {
  return calls.getStore()?.bucketId === bucketId;
}

/** Starts a `callrw`, which ends with the completion that `start` gets. */
export function startWritingCall(
  { bucketId, deadlineMs }: { readonly bucketId: number; readonly deadlineMs: number },
  start: (done: Completion<unknown>) => void,
  done: Completion<unknown>,
): void {
  const call: WritingCall = { bucketId, untilMs: deadlineMs - REPLY_MS, waitingWrites: 0 };
  calls.run(call, start, {
    resolve(value) {
      call.bucketId = undefined;
      done.resolve(value);
    },
    reject(error) {
      call.bucketId = undefined;
      done.reject(error);
    },
  });
}

/** Returns a view of the storage in which the writes of a `callrw` wait while its bucket is locked. */
export function waitingForLocks(
  storage: BucketStorage,
  locks: BucketLocks,
  clock: Clock,
): BucketStorage {
  return viewOf(storage, {
    write(work, options) {
      const call = calls.getStore();
      if (call?.bucketId === undefined) return storage.write(work, options);
      const { bucketId } = call;
      const isUnlocked = (): boolean => !storage.buckets.locks.has(bucketId);
      if (isUnlocked() && call.waitingWrites === 0) return storage.write(work, options);
      call.waitingWrites++;
      return new Promise((resolve) => {
        const write = keepContext(() => {
          call.waitingWrites--;
          resolve(Promise.try(() => storage.write(work, options)));
        });
        const timeoutMs = Math.min(call.untilMs - clock.monotonicMs(), WAIT_MS_MAX);
        // A write that gives up is made all the same, so that the engine rejects it.
        const waiter = { timeoutMs, mayPass: isUnlocked, start: write, giveUp: write };
        locks.wait(bucketId, { ...waiter, isAhead: true });
      });
    },
  });
}
