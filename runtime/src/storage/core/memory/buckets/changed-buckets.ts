/**
 * Lists the buckets in which a write may have changed the result of a keyed query. Routers follow the list to run live
 * queries again. Each entry has a cause: the name of the written space, or the browser client that has taken a turn.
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
/** A write is compared with at most this many entries, to list a transaction's writes to one space only once. */
const COMPARED_MAX = 16;

/** The cause of a change that concerns every query of its bucket. */
export const ANY_CAUSE: string = BUCKET_SPACE;

/** A space with the same name would only cause needless runs. */
export function causeOfClient(client: string): string {
  return `client:${client}`;
}

export class ChangedBuckets {
  readonly id: string;
  readonly #arena: Arena;
  /** The spaces that keyed queries have read. Writes to others, such as those of receipts and jobs, are not listed. */
  readonly #queried = new Set<number>();
  #entries: number[] = [];
  #causes: string[] = [];
  #start = 0;
  /** The bucket of the newest entries, unless a reader has seen them, and the position of the first of those. */
  #unread = 0;
  #unreadFrom = 0;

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
      (from === 0 || this.add(this.#bucketOf(space, from), space.name)) &&
      (to === 0 || this.add(this.#bucketOf(space, to), space.name))
    );
  }

  /** Returns the buckets of each cause from a position on, or undefined if those entries are no longer kept. */
  since(position: number): ReadonlyMap<string, ReadonlySet<number>> | undefined {
    this.#unread = 0;
    if (position < this.#start || position > this.end) return undefined;
    const byCause = new Map<string, Set<number>>();
    for (let at = position - this.#start; at < this.#entries.length; at++) {
      const cause = this.#causes[at] as string;
      const buckets = byCause.get(cause) ?? new Set<number>();
      byCause.set(cause, buckets.add(this.#entries[at] as number));
    }
    return byCause;
  }

  #bucketOf(space: MemorySpace, handle: number): number {
    if (space.name !== BUCKET_SPACE) return space.sharding?.bucketAt(handle) ?? 0;
    const bytes = this.#arena.chunkOf(handle);
    return integerAt(bytes, locateField(bytes, this.#arena.startOf(handle), 0));
  }

  add(bucketId: number, cause: string): boolean {
    if (bucketId === 0) return false;
    if (bucketId !== this.#unread || this.end - this.#unreadFrom > COMPARED_MAX) {
      this.#unread = bucketId;
      this.#unreadFrom = this.end;
    } else if (this.#causes.includes(cause, this.#unreadFrom - this.#start)) return true;
    this.#causes.push(cause);
    if (this.#entries.push(bucketId) < 2 * KEPT) return true;
    this.#entries = this.#entries.slice(KEPT);
    this.#causes = this.#causes.slice(KEPT);
    this.#start += KEPT;
    return true;
  }
}
