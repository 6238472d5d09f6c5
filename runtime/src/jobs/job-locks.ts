/**
 * Keeps the locks of buckets from harming jobs. The jobs of a locked bucket are not changed, so the reports and renewals
 * of their attempts wait. If a lock lasts long, as while its home has no leader, their leases end through no fault of theirs.
 * Jobs that are due in a locked bucket take a place in its line, so that steps cannot keep them from starting.
 */
import { keepContext } from '../foundation/async/keep-context.ts';
import type { Holder } from '../sharding/locks/bucket-locks.ts';
import type { Hold } from '../storage/core/buckets/lock-spaces.ts';
import type { Job } from './core/job-row.ts';
import type { WorkHost } from './work-host.ts';

/** The jobs of a bucket as its holder. No step passes or overtakes a holder with the earliest deadline. */
const JOBS: Holder = { attemptId: '', deadline: Number.NEGATIVE_INFINITY, fn: 'its jobs' };
/** A shorter lock delays a report no more than a busy instance does. */
const LONG_MS = 250;
/** After a long lock, the reports that have waited get this much time before any lease of the bucket expires. */
const GRACE_MS = 1000;
/** How long a write of this instance waits for its job's bucket. */
const WAIT_MS = 5000;

/** How long the jobs of a bucket keep it reserved when their turn has come, if neither the runner nor a worker comes for them. */
const TURN_MS = 250;

/** Starts a write once a job's bucket is free. If that takes too long, it starts anyway, and is rejected. */
export function whenFree<T>(host: WorkHost, bucketId: number, write: () => Promise<T>): Promise<T> {
  const locks = host.locks();
  if (locks.isFree(bucketId)) return write();
  return new Promise((resolve) => {
    const attempt = async (): Promise<T> => write();
    const start = keepContext(() => resolve(attempt()));
    locks.wait(bucketId, { timeoutMs: WAIT_MS, start, giveUp: start });
  });
}

export class JobLocks {
  readonly #host: WorkHost;
  readonly #wake: () => void;
  readonly #lockedSince = new Map<number, number>();
  /** When the last long lock of each bucket ended, on the wall clock. */
  readonly #longLockEnds = new Map<number, number>();
  readonly #inGrace = new Set<number>();
  /** The buckets in whose lines the jobs wait, and those that they have reserved, with the function that ends the turn. */
  readonly #turns = new Map<number, (() => void) | undefined>();
  #stopFollowing = (): void => undefined;

  constructor(host: WorkHost, wake: () => void) {
    this.#host = host;
    this.#wake = wake;
  }

  /** Starts following the locks of the replica set that the instance has joined. It may be called again. */
  follow(): void {
    const locks = this.#host.locks();
    this.#stopFollowing();
    this.#stopFollowing = locks.onChange((bucketId, hold) => this.#changed(bucketId, hold));
    for (const hold of locks.holds()) this.#changed(hold.bucketId, hold);
  }

  /** Whether the runner and workers may claim and wake the jobs of a bucket. */
  takesWrites(bucketId: number): boolean {
    if (this.#inGrace.size > 0 && this.#inGrace.has(bucketId)) return false;
    const { buckets } = this.#host.storage();
    if (!buckets.takesWrites(bucketId)) {
      if (buckets.locks.has(bucketId) && !this.#turns.has(bucketId)) this.#joinLine(bucketId);
      return false;
    }
    // The next waiter starts only after the transaction that asks.
    if (this.#turns.size > 0) this.#turns.get(bucketId)?.();
    return true;
  }

  #joinLine(bucketId: number): void {
    const giveUp = (): void => void this.#turns.delete(bucketId);
    const start = (): void => this.#takeTurn(bucketId);
    this.#turns.set(bucketId, undefined);
    this.#host.locks().wait(bucketId, { fn: JOBS.fn, timeoutMs: WAIT_MS, start, giveUp });
  }

  /** The runner may still await the acknowledgement of its last claims, so the bucket is kept for it. */
  #takeTurn(bucketId: number): void {
    const release = this.#host.locks().reserve(bucketId, JOBS);
    const ended = new AbortController();
    const end = (): void => {
      this.#turns.delete(bucketId);
      ended.abort('the turn has ended');
      release?.();
    };
    this.#turns.set(bucketId, end);
    this.#host.clock.sleep(TURN_MS, ended.signal).then(end, () => undefined);
    this.#wake();
  }

  /** Whether a long lock has taken up part of a job's last lease. */
  excusesLease({ bucketId, leaseUntil, leaseMs }: Job): boolean {
    return leaseUntil - leaseMs < (this.#longLockEnds.get(bucketId) ?? Number.NEGATIVE_INFINITY);
  }

  #changed(bucketId: number, hold: Hold | undefined): void {
    const { clock } = this.#host;
    const now = clock.wallMs();
    const since = this.#lockedSince.get(bucketId);
    if (hold !== undefined) {
      this.#lockedSince.set(bucketId, since ?? now);
      return;
    }
    this.#lockedSince.delete(bucketId);
    if (now - (since ?? now) < LONG_MS) return this.#wake();
    this.#longLockEnds.set(bucketId, now);
    this.#inGrace.add(bucketId);
    void clock.sleep(GRACE_MS).then(() => {
      this.#inGrace.delete(bucketId);
      this.#wake();
    });
  }
}
