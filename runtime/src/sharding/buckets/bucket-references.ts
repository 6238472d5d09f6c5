/**
 * Tracks the role functions that are running for each bucket. A write function keeps its bucket from being sent. A read
 * function keeps its bucket's rows from being deleted, even if the bucket has moved. This state exists only in the
 * leader's memory.
 */

import type { Clock } from '../../foundation/clock.ts';
import { MoveTurns } from '../rebalancer/core/move-turns.ts';

/**
 * How long a read function keeps its bucket's rows from being deleted. If the rows are deleted after that, the
 * function's result is rejected and the call is retried.
 */
const READING_MS_MAX = 60_000;

export interface BucketReading {
  readonly bucketId: number;
  readonly sinceMs: number;
  /** True if the function may have missed some of its bucket's rows. */
  isBroken: boolean;
}

export class BucketReferences {
  /** Decides when bucket transfers must pause for map calls (calls on all buckets), so that neither starves. */
  readonly #turns = new MoveTurns();
  readonly #clock: Clock;
  /** The number of write functions by bucket id. A `Map` would cost each mutation several cache misses. */
  #writers = new Int32Array(0);
  readonly #readings = new Set<BucketReading>();
  /** The buckets that are about to be sent. No new write function may start for them. */
  readonly #closed = new Set<number>();
  #changed: (() => void)[] = [];
  #isBeginning = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Registers a map read (a read of all local buckets), and returns a function to call when the read ends. The argument
   * of that function is true if buckets arrived or left during the read, which invalidates its result.
   */
  readAll(): (wasInVain: boolean) => void {
    const end = this.#turns.begin(this.#clock.monotonicMs());
    return (wasInVain) => end(this.#clock.monotonicMs(), wasInVain);
  }

  /**
   * Records that a write to many buckets could not start, because some were in transit. New transfers then pause, so
   * that a retry of the write can succeed.
   */
  wroteInVain(): void {
    this.#turns.wroteInVain(this.#clock.monotonicMs());
  }

  /** Whether a new transfer may start now. */
  get mayMove(): boolean {
    return this.#turns.mayMove(this.#clock.monotonicMs());
  }

  isClosed(id: number): boolean {
    return this.#closed.has(id);
  }

  isWritten(id: number): boolean {
    return (this.#writers[id] ?? 0) > 0;
  }

  /** Registers a write function for the bucket, and returns a function that releases it. */
  write(id: number): () => void {
    if (id >= this.#writers.length) this.#makeRoomFor(id);
    (this.#writers[id] as number) += 1;
    return () => {
      const left = (this.#writers[id] as number) - 1;
      this.#writers[id] = Math.max(0, left);
      if (left === 0) this.#tell();
    };
  }

  #makeRoomFor(id: number): void {
    const writers = new Int32Array(2 * id + 1);
    writers.set(this.#writers);
    this.#writers = writers;
  }

  read(bucketId: number): BucketReading {
    const reading = { bucketId, sinceMs: this.#clock.monotonicMs(), isBroken: false };
    this.#readings.add(reading);
    return reading;
  }

  end(reading: BucketReading): void {
    this.#readings.delete(reading);
  }

  /**
   * Returns whether a running read function still needs the bucket's rows. A function that has run for longer than
   * `READING_MS_MAX` no longer protects them. It is marked with `isBroken`, so that its result is discarded.
   */
  isRead(id: number): boolean {
    const sinceMs = this.#clock.monotonicMs() - READING_MS_MAX;
    for (const reading of this.#readings) {
      if (reading.bucketId !== id) continue;
      if (reading.sinceMs > sinceMs) return true;
      reading.isBroken = true;
    }
    return false;
  }

  /**
   * Runs a role function up to its first `await`. No other function can run in that time, so every read comes from this
   * one, whose bucket has had no time to move. `readAside` therefore ignores those reads.
   */
  begin<T>(work: () => T): T {
    this.#isBeginning = true;
    try {
      return work();
    } finally {
      this.#isBeginning = false;
    }
  }

  /**
   * Records a read that did not go through the `RoleContext` of a call. Such a read misses the rows of buckets that
   * have moved away. It is not known which of the running functions made it. Every read function whose bucket has moved
   * is therefore marked with `isBroken`, so that its result is discarded.
   */
  readAside(hasGone: (id: number) => boolean): void {
    if (this.#isBeginning) return;
    for (const reading of this.#readings) if (hasGone(reading.bucketId)) reading.isBroken = true;
  }

  /** Keeps new write functions from starting for these buckets, until `open` is called. */
  close(ids: readonly number[]): void {
    for (const id of ids) this.#closed.add(id);
  }

  open(ids: readonly number[]): void {
    for (const id of ids) this.#closed.delete(id);
  }

  /**
   * Resolves when no write function is running for these buckets. Call `close` first, or newly started write functions
   * could delay the promise forever.
   */
  async written(ids: readonly number[]): Promise<void> {
    while (ids.some((id) => this.isWritten(id))) {
      await new Promise<void>((resolve) => this.#changed.push(resolve));
    }
  }

  #tell(): void {
    if (this.#changed.length === 0) return;
    const waiting = this.#changed;
    this.#changed = [];
    for (const resolve of waiting) resolve();
  }
}
