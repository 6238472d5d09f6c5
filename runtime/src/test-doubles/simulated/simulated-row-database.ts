/** Keeps the rows of disk spaces in memory, in key order. They survive when a simulated process is killed. */

import { assert } from '../../foundation/assert.ts';
import { textOf } from '../../storage/core/disk/index-keys.ts';
import type { OrderedRange, StoreSize } from '../../storage/core/disk/ordered-store.ts';
import type { RowDatabase } from '../../storage/row-database.ts';

interface Entry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The offset in the value of a bit that `flipBit` has flipped. */
  readonly flippedAt?: number;
}

export class SimulatedRowDatabase implements RowDatabase {
  readonly keyBytesMax = 1978;
  readonly #entries = new Map<string, Entry>();
  /** The keys of `#entries`, in order. */
  #sorted: string[] = [];
  #bytes = 0;
  #isDamaged = false;
  /** While `change` runs, this holds the old value of each modified entry, to be restored if the work throws. */
  #before: Map<string, Entry | undefined> | undefined;

  get size(): number {
    return this.#entries.size;
  }

  get bytes(): number {
    return this.#bytes;
  }

  measure(): StoreSize {
    return { fileBytes: this.#bytes, liveBytes: this.#bytes };
  }

  entries(): readonly Entry[] {
    return this.#sorted.map((key) => this.#entries.get(key) as Entry);
  }

  /** Replaces the content with what `entries` has returned earlier. */
  restore(entries: readonly Entry[]): void {
    this.#entries.clear();
    this.#sorted = [];
    this.#bytes = 0;
    for (const entry of entries) this.#set(textOf(entry.key), entry);
  }

  flipBit({ key, value }: Entry, bit: number): void {
    const flipped = value.map((byte, at) => (at === bit >> 3 ? byte ^ (1 << (bit & 7)) : byte));
    this.#set(textOf(key), { key, value: flipped, flippedAt: bit >> 3 });
  }

  /** Simulates a machine crash. Unsynced data could be arbitrarily corrupt, so all rows are discarded. */
  crash(): void {
    this.restore([]);
  }

  async open(): Promise<void> {
    if (this.#isDamaged) this.crash();
    this.#isDamaged = false;
  }

  markDamaged(): void {
    this.#isDamaged = true;
  }

  async wipe(): Promise<void> {
    this.crash();
  }

  async close(): Promise<void> {
    // There is nothing to flush.
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return this.#entries.get(textOf(key))?.value;
  }

  walk(
    { from, to, isDownward = false }: OrderedRange,
    visit: (key: Uint8Array, value: Uint8Array) => boolean,
  ): void {
    const [first, end] = [this.#indexOf(textOf(from)), this.#indexOf(textOf(to))];
    for (let step = 0; step < end - first; step++) {
      const text = this.#sorted[isDownward ? end - 1 - step : first + step] as string;
      const { key, value } = this.#entries.get(text) as Entry;
      if (!visit(key, value)) return;
    }
  }

  change(work: () => void): void {
    assert(this.#before === undefined, 'one change at a time');
    this.#before = new Map();
    try {
      work();
    } catch (error) {
      for (const [key, entry] of this.#before) this.#set(key, entry);
      throw error;
    } finally {
      this.#before = undefined;
    }
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.#change(textOf(key), { key: new Uint8Array(key), value: new Uint8Array(value) });
  }

  remove(key: Uint8Array): void {
    this.#change(textOf(key), undefined);
  }

  #change(key: string, entry: Entry | undefined): void {
    assert(this.#before !== undefined, 'entries must be modified inside a change');
    if (key.length > this.keyBytesMax) throw new Error(`a key has ${key.length} bytes`);
    if (!this.#before.has(key)) this.#before.set(key, this.#entries.get(key));
    this.#set(key, entry);
  }

  #set(key: string, entry: Entry | undefined): void {
    const old = this.#entries.get(key);
    this.#bytes += bytesOf(entry) - bytesOf(old);
    this.#sorted.splice(this.#indexOf(key), old ? 1 : 0, ...(entry ? [key] : []));
    if (entry === undefined) this.#entries.delete(key);
    else this.#entries.set(key, entry);
  }

  /** Returns the index of the first key that is not below `key`. */
  #indexOf(key: string): number {
    let [low, high] = [0, this.#sorted.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#sorted[middle] as string) < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function bytesOf(entry: Entry | undefined): number {
  return entry === undefined ? 0 : entry.key.length + entry.value.length;
}
