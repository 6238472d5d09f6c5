/** Lets an attempt wait for a bucket by the rules of `core/conflicts.ts`. */
import { keepContext } from '../../foundation/async/keep-context.ts';
import type { Holder } from '../../sharding/locks/bucket-locks.ts';
import { mustGiveWay, type Rank } from './core/conflicts.ts';
import { GRACE_MS } from './core/limits.ts';
import type { StepHost } from './step-host.ts';

export interface BucketWait {
  readonly bucketId: number;
  readonly fn: string;
  readonly rank: Rank;
  readonly hasLocks: boolean;
  readonly timeoutMs: number;
  /** Returns whether the attempt may go on although the bucket is taken. */
  readonly mayPass: () => boolean;
  /** One of the two is called, once. Neither may throw. */
  readonly start: () => void;
  readonly giveUp: () => void;
}

export function awaitBucket(host: StepHost, wait: BucketWait): void {
  const { bucketId, fn, rank, hasLocks, timeoutMs, mayPass } = wait;
  const locks = host.locks();
  if (locks.isFree(bucketId) || mayPass()) return wait.start();
  let state: 'waiting' | 'in grace' | 'over' = 'waiting';
  const end = (then: () => void): void => {
    if (state === 'over') return;
    state = 'over';
    then();
  };
  const giveUp = (): void => end(wait.giveUp);
  const endGrace = (): void => {
    const holder = locks.holderOf(bucketId);
    if (holder !== undefined && mustGiveWay(rank, hasLocks, holder) && !mayPass()) giveUp();
    else if (state === 'in grace') state = 'waiting';
  };
  const mayWaitFor = (holder: Holder): boolean => {
    if (state === 'waiting' && mustGiveWay(rank, hasLocks, holder)) {
      state = 'in grace';
      void host.clock.sleep(GRACE_MS).then(endGrace);
    }
    return state !== 'over';
  };
  const start = keepContext(() => end(wait.start));
  locks.wait(bucketId, { fn, timeoutMs, mayPass, mayWaitFor, giveUp, start });
}
