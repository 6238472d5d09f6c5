/**
 * Lets calls wait for a bucket in the order of their arrival, and reports when buckets are locked and unlocked.
 *
 * A bucket is *taken* while it has an intent, or while an attempt has reserved it as its home. An intent is a row, and
 * makes the engine reject writes. A reservation exists only in this leader's memory, and only makes calls wait.
 */
import type { Clock } from '../../foundation/clock.ts';
import type { Value } from '../../net/core/values/values.ts';
import type { Hold } from '../../storage/core/buckets/lock-spaces.ts';
import type { LockTable } from '../../storage/core/memory/buckets/lock-table.ts';

/** The attempt that has taken a bucket. */
export type Holder = Pick<Hold, 'attemptId' | 'deadline' | 'fn'>;

export interface Reserver extends Holder {
  /** The sharding key of the mutation. */
  readonly key?: readonly Value[];
}

export interface Waiter {
  readonly timeoutMs: number;
  /** Runs when the waiter's turn comes. It must not throw, and must take the bucket before it returns if it wants it. */
  start(): void;
  /** Runs instead of `start` once the time is up, `mayWaitFor` returns false, or `dismiss` is called. It must not throw. */
  giveUp(): void;
  /** Is asked about the present holder and each later one. Default: always true. */
  mayWaitFor?(holder: Holder): boolean;
  /** Lets a reader start out of turn, even while the bucket is taken. */
  mayPass?(): boolean;
}

export interface BucketLocksOptions {
  readonly clock: Clock;
  /** Returns the current table, which a reload of the data replaces. */
  readonly table: () => LockTable;
}

interface Place {
  readonly waiter: Waiter;
  readonly timer: AbortController;
}

/** Receives the bucket's hold, or undefined if the bucket has been unlocked. */
type LockListener = (bucketId: number, hold: Hold | undefined) => void;

/** Waiters start for at most this long in one turn of the event loop. */
const SLICE_MS = 10;

export class BucketLocks {
  readonly #options: BucketLocksOptions;
  readonly #reserved = new Map<number, Reserver>();
  /** A set keeps the order of insertion. No line is empty. */
  readonly #lines = new Map<number, Set<Place>>();
  readonly #listeners = new Set<LockListener>();
  /** The hold IDs that the listeners have been told of. */
  readonly #reported = new Map<number, string>();
  /** Is false while no bucket is taken or awaited, so that a call checks nothing else. */
  #isInUse = true;
  #isDue = false;
  #isServingDue = false;

  constructor(options: BucketLocksOptions) {
    this.#options = options;
    options.table().signals.onChange(this.#schedule);
    this.#schedule();
  }

  /** Whether a call that arrives now may start: nobody has taken the bucket, and nobody waits for it. */
  isFree(bucketId: number): boolean {
    return !this.#isInUse || !(this.#isTaken(bucketId) || this.#lines.has(bucketId));
  }

  holderOf(bucketId: number): Holder | undefined {
    return this.#options.table().holdOf(bucketId) ?? this.#reserved.get(bucketId);
  }

  /** Returns the key of the mutation that has started in this bucket, and has not committed yet. */
  reservedKey(bucketId: number): Reserver['key'] {
    return this.#reserved.get(bucketId)?.key;
  }

  /** Returns the holds of all locked buckets. */
  holds(): readonly Hold[] {
    const table = this.#options.table();
    return table.ids().flatMap((id) => table.holdOf(id) ?? []);
  }

  /**
   * Makes other calls for a home bucket wait, until the returned function is called. It returns undefined if the bucket
   * is taken, which can happen to a call that has waited for something else since it started.
   */
  reserve(bucketId: number, holder: Reserver): (() => void) | undefined {
    if (this.#isTaken(bucketId)) return undefined;
    const own = { ...holder };
    this.#reserved.set(bucketId, own);
    this.#schedule();
    return () => {
      if (this.#reserved.get(bucketId) !== own) return;
      this.#reserved.delete(bucketId);
      this.#schedule();
    };
  }

  /** Starts the waiter before it returns if the bucket is free, and otherwise puts it at the end of the bucket's line. */
  wait(bucketId: number, waiter: Waiter): void {
    if (this.isFree(bucketId)) return waiter.start();
    const holder = this.holderOf(bucketId);
    if (holder !== undefined && waiter.mayWaitFor?.(holder) === false) return waiter.giveUp();
    const place = { waiter, timer: new AbortController() };
    const line = this.#lines.get(bucketId) ?? new Set();
    this.#lines.set(bucketId, line.add(place));
    this.#options.clock.sleep(Math.max(0, waiter.timeoutMs), place.timer.signal).then(
      () => {
        if (!this.#leave(bucketId, place)) return;
        waiter.giveUp();
        // A reader may have waited only for this call.
        this.#schedule();
      },
      () => undefined,
    );
  }

  /** Makes every waiter give up, because this instance no longer serves calls. */
  dismiss(): void {
    for (const [bucketId, line] of [...this.#lines])
      for (const place of [...line]) if (this.#leave(bucketId, place)) place.waiter.giveUp();
  }

  /**
   * Calls `listener` soon after a bucket is locked, locked by another hold, or unlocked, and never inside a transaction.
   * This works on leaders and followers, and across reloads of the data. A change that is rolled back is not reported, and
   * a reported one may not be acknowledged yet. `holds` returns the locks that exist already.
   */
  onChange(listener: LockListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #isTaken(bucketId: number): boolean {
    return this.#options.table().has(bucketId) || this.#reserved.has(bucketId);
  }

  readonly #schedule = (): void => {
    this.#isInUse = true;
    if (this.#isDue) return;
    this.#isDue = true;
    void Promise.resolve().then(this.#advance);
  };

  readonly #advance = (): void => {
    this.#isDue = false;
    this.#report();
    this.#isInUse = this.#options.table().count + this.#reserved.size + this.#lines.size > 0;
    if (this.#lines.size === 0 || this.#isServingDue) return;
    this.#isServingDue = true;
    // The listeners get to use a bucket before the next waiter locks it, or a busy bucket would never run its jobs.
    void this.#options.clock.sleep(0).then(this.#serveAll);
  };

  readonly #serveAll = (): void => {
    this.#isServingDue = false;
    const untilMs = this.#options.clock.monotonicMs() + SLICE_MS;
    for (const [bucketId, line] of [...this.#lines]) {
      if (!this.#serve(bucketId, line, untilMs)) continue;
      // The other lines go first in the next turn.
      this.#lines.delete(bucketId);
      this.#lines.set(bucketId, line);
      return this.#schedule();
    }
  };

  #report(): void {
    const table = this.#options.table();
    for (const bucketId of new Set([...this.#reported.keys(), ...table.ids()])) {
      const hold = table.holdOf(bucketId);
      if (hold?.holdId === this.#reported.get(bucketId)) continue;
      if (hold === undefined) this.#reported.delete(bucketId);
      else this.#reported.set(bucketId, hold.holdId);
      for (const listener of this.#listeners) listener(bucketId, hold);
    }
  }

  /** Starts the waiters that may start, and returns whether it has stopped for lack of time. */
  #serve(bucketId: number, line: Set<Place>, untilMs: number): boolean {
    let holder = this.holderOf(bucketId);
    for (const place of line) {
      const { waiter } = place;
      if (holder === undefined || waiter.mayPass?.() === true) {
        if (this.#options.clock.monotonicMs() > untilMs) return true;
        this.#leave(bucketId, place);
        waiter.start();
        holder ??= this.holderOf(bucketId);
      } else if (waiter.mayWaitFor?.(holder) === false) {
        this.#leave(bucketId, place);
        waiter.giveUp();
      }
    }
    return false;
  }

  /** Returns false if the waiter has left before. */
  #leave(bucketId: number, place: Place): boolean {
    const line = this.#lines.get(bucketId);
    if (line?.delete(place) !== true) return false;
    if (line.size === 0) this.#lines.delete(bucketId);
    place.timer.abort('the wait has ended');
    return true;
  }
}
