/**
 * Keeps one line for each bucket, in which calls, steps and jobs wait in the order of their arrival, and reports when buckets
 * are locked and unlocked. `core/line-load.ts` decides whom a line admits.
 *
 * A bucket is *taken* while it has an intent, or while an attempt has reserved it as its home. An intent is a row, and
 * makes the engine reject writes. A reservation exists only in this leader's memory, and only makes calls wait.
 */
import type { Clock } from '../../foundation/clock.ts';
import type { Value } from '../../net/core/values/values.ts';
import type { Hold } from '../../storage/core/buckets/lock-spaces.ts';
import type { LockTable } from '../../storage/core/memory/buckets/lock-table.ts';
import { type Admission, type Applicant, LineLoad } from './core/line-load.ts';

/** The attempt that has taken a bucket. */
export type Holder = Pick<Hold, 'attemptId' | 'deadline' | 'fn'>;

export interface Reserver extends Holder {
  /** The sharding key of the mutation. */
  readonly key?: readonly Value[];
}

export interface Waiter {
  /** The function that waits. The line learns which functions take the bucket, to estimate its length. */
  readonly fn?: string;
  /** Puts the waiter ahead of all who are not, because it continues a call that has had its turn. */
  readonly isAhead?: boolean;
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
  /** Returns whether a move waits for the bucket, which is then not locked again. Default: false. */
  readonly isClosed?: (bucketId: number) => boolean;
}

interface Place {
  readonly waiter: Waiter;
  readonly timer: AbortController;
}

/** A set keeps the order of insertion. */
type Line = readonly [ahead: Set<Place>, others: Set<Place>];

/** Receives the bucket's hold, or undefined if the bucket has been unlocked. */
type LockListener = (bucketId: number, hold: Hold | undefined) => void;

/** Waiters start for at most this long in one turn of the event loop. */
const SLICE_MS = 10;

export class BucketLocks {
  readonly #options: BucketLocksOptions;
  readonly #reserved = new Map<number, Reserver>();
  /** No line is empty. */
  readonly #lines = new Map<number, Line>();
  /** An estimate outlives its line while the bucket is taken, and while calls are booked. */
  readonly #loads = new Map<number, LineLoad>();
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

  isClosed(bucketId: number): boolean {
    return this.#options.isClosed?.(bucketId) === true;
  }

  /** Decides whether a call that has found its bucket taken should wait in the line. */
  admit(bucketId: number, applicant: Applicant): Admission {
    return this.#loadOf(bucketId).admit(applicant, this.#options.clock.monotonicMs());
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
    if (!this.#lines.has(bucketId)) this.#loadOf(bucketId).formed();
    const line = this.#lines.get(bucketId) ?? [new Set(), new Set()];
    this.#lines.set(bucketId, line);
    line[waiter.isAhead === true ? 0 : 1].add(place);
    this.#loadOf(bucketId).count(waiter.fn ?? '', 1);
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
      for (const place of [...line[0], ...line[1]])
        if (this.#leave(bucketId, place)) place.waiter.giveUp();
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

  #loadOf(bucketId: number): LineLoad {
    const load = this.#loads.get(bucketId) ?? new LineLoad();
    this.#loads.set(bucketId, load);
    return load;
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
    for (const [bucketId, load] of this.#loads)
      if (this.isFree(bucketId) && load.isIdle(this.#options.clock.monotonicMs()))
        this.#loads.delete(bucketId);
    if (this.#lines.size === 0 || this.#isServingDue) return;
    this.#isServingDue = true;
    void this.#options.clock.sleep(0).then(this.#serveAll);
  };

  readonly #serveAll = (): void => {
    this.#isServingDue = false;
    const untilMs = this.#options.clock.monotonicMs() + SLICE_MS;
    for (const [bucketId, line] of [...this.#lines]) {
      if (!line.some((places) => this.#serve(bucketId, places, untilMs))) continue;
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
  #serve(bucketId: number, places: Set<Place>, untilMs: number): boolean {
    let holder = this.holderOf(bucketId);
    for (const place of places) {
      const { waiter } = place;
      if (holder === undefined || waiter.mayPass?.() === true) {
        const nowMs = this.#options.clock.monotonicMs();
        if (nowMs > untilMs) return true;
        this.#leave(bucketId, place);
        waiter.start();
        if (holder !== undefined) continue;
        holder = this.holderOf(bucketId);
        this.#loadOf(bucketId).served(waiter.fn ?? '', holder !== undefined, nowMs);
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
    if (line?.some((places) => places.delete(place)) !== true) return false;
    if (line[0].size + line[1].size === 0) this.#lines.delete(bucketId);
    this.#loadOf(bucketId).count(place.waiter.fn ?? '', -1);
    place.timer.abort('the wait has ended');
    return true;
  }
}
