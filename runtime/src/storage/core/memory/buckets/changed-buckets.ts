/**
 * Lists the buckets in which a write may have changed the result of a keyed query. Routers follow the list to run live
 * queries again.
 *
 * A write is listed when it is applied, so the list can name a bucket whose write is later rolled back. It never lacks
 * one: after any change that it cannot attribute to a bucket, the engine discards the whole list.
 */
import { BUCKET_SPACE } from '../../buckets/bucket-row.ts';
import type { Arena } from '../allocation/arena.ts';
import type { MemorySpace } from '../memory-space.ts';
import { integerAt, locateField } from '../tuples/raw-values.ts';

/** The list keeps at least this many entries, and at most twice as many. */
const KEPT = 32_768;

export class ChangedBuckets {
  readonly id: string;
  readonly #arena: Arena;
  /** The spaces that keyed queries have read. Writes to others, such as those of receipts and jobs, are not listed. */
  readonly #queried = new Set<number>();
  #entries: number[] = [];
  #start = 0;
  /** The newest entry, unless a reader has seen it. */
  #unread = 0;

  constructor(id: string, arena: Arena) {
    this.id = id;
    this.#arena = arena;
  }

  /** The position after the newest entry. */
  get end(): number {
    return this.#start + this.#entries.length;
  }

  queried(spaces: Iterable<number>): void {
    for (const id of spaces) this.#queried.add(id);
  }

  /** Lists the buckets of a write's old and new tuple. Returns false if the write may concern every bucket. */
  written(space: MemorySpace, from: number, to: number): boolean {
    if (!this.#queried.has(space.id) && space.name !== BUCKET_SPACE) return true;
    return (
      (from === 0 || this.add(this.#bucketOf(space, from))) &&
      (to === 0 || this.add(this.#bucketOf(space, to)))
    );
  }

  /** Returns the buckets that were listed from a position on, or undefined if those entries are no longer kept. */
  since(position: number): readonly number[] | undefined {
    this.#unread = 0;
    if (position < this.#start || position > this.end) return undefined;
    return [...new Set(this.#entries.slice(position - this.#start))];
  }

  #bucketOf(space: MemorySpace, handle: number): number {
    if (space.name !== BUCKET_SPACE) return space.sharding?.bucketAt(handle) ?? 0;
    const bytes = this.#arena.chunkOf(handle);
    return integerAt(bytes, locateField(bytes, this.#arena.startOf(handle), 0));
  }

  add(bucketId: number): boolean {
    if (bucketId === 0) return false;
    if (bucketId === this.#unread) return true;
    this.#unread = bucketId;
    if (this.#entries.push(bucketId) < 2 * KEPT) return true;
    this.#entries = this.#entries.slice(KEPT);
    this.#start += KEPT;
    return true;
  }
}
