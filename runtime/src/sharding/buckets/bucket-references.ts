/**
 * The functions that run for buckets now. A writing one keeps its bucket from being sent; a reading one keeps the rows of
 * its bucket until it has ended, even if the bucket has gone meanwhile. They die with the leadership of their instance.
 */

import type { Clock } from '../../foundation/clock.ts';
import { MoveTurns } from '../rebalancer/core/move-turns.ts';

/** A function that takes longer does not keep rows any more: its answer is refused, and the call repeated elsewhere. */
const READING_MS_MAX = 60_000;

export interface BucketReading {
  readonly bucketId: number;
  readonly sinceMs: number;
  /** It may have seen only some of the rows of its bucket. */
  isBroken: boolean;
}

export class BucketReferences {
  /** Between moves, and functions that read all buckets. */
  readonly #turns = new MoveTurns();
  readonly #clock: Clock;
  readonly #writers = new Map<number, number>();
  readonly #readings = new Set<BucketReading>();
  /** Buckets that are about to be sent: no other writing function is let in. */
  readonly #closed = new Set<number>();
  #changed: (() => void)[] = [];
  #isBeginning = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** A function that reads all buckets begins; its end is told whether they had changed meanwhile. */
  readAll(): (wasInVain: boolean) => void {
    const end = this.#turns.begin(this.#clock.monotonicMs());
    return (wasInVain) => end(this.#clock.monotonicMs(), wasInVain);
  }

  /** A function that writes to all buckets could not begin, and is about to be tried again. */
  wroteInVain(): void {
    this.#turns.wroteInVain(this.#clock.monotonicMs());
  }

  /** May a move begin now? */
  get mayMove(): boolean {
    return this.#turns.mayMove(this.#clock.monotonicMs());
  }

  isClosed(id: number): boolean {
    return this.#closed.has(id);
  }

  isWritten(id: number): boolean {
    return this.#writers.has(id);
  }

  /** Gives what ends it. */
  write(id: number): () => void {
    this.#writers.set(id, (this.#writers.get(id) ?? 0) + 1);
    return () => {
      const left = (this.#writers.get(id) ?? 0) - 1;
      if (left > 0) this.#writers.set(id, left);
      else this.#writers.delete(id);
      if (left === 0) this.#tell();
    };
  }

  read(bucketId: number): BucketReading {
    const reading = { bucketId, sinceMs: this.#clock.monotonicMs(), isBroken: false };
    this.#readings.add(reading);
    return reading;
  }

  end(reading: BucketReading): void {
    this.#readings.delete(reading);
  }

  /** Must the rows of this bucket stay for somebody? */
  isRead(id: number): boolean {
    const sinceMs = this.#clock.monotonicMs() - READING_MS_MAX;
    for (const reading of this.#readings) {
      if (reading.bucketId !== id) continue;
      if (reading.sinceMs > sinceMs) return true;
      reading.isBroken = true;
    }
    return false;
  }

  /** Runs a function up to where it first waits: what is read there is read for it. */
  begin<T>(work: () => T): T {
    this.#isBeginning = true;
    try {
      return work();
    } finally {
      this.#isBeginning = false;
    }
  }

  /**
   * A role reads rows, and not by the context of a call: it may be for any function that runs, and what has gone is not
   * seen in that way.
   */
  readAside(hasGone: (id: number) => boolean): void {
    if (this.#isBeginning) return;
    for (const reading of this.#readings) if (hasGone(reading.bucketId)) reading.isBroken = true;
  }

  /** Lets no other writing function in for these buckets, until `open`. */
  close(ids: readonly number[]): void {
    for (const id of ids) this.#closed.add(id);
  }

  open(ids: readonly number[]): void {
    for (const id of ids) this.#closed.delete(id);
  }

  /** Resolves when no writing function runs for these, which should be closed. */
  async written(ids: readonly number[]): Promise<void> {
    while (ids.some((id) => this.#writers.has(id))) {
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
