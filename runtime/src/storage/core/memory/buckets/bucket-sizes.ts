/** Measures how much of an engine's data belongs to buckets, in total and for each bucket. */

import type { MemoryRows } from '../memory-rows.ts';
import type { MemorySpace } from '../memory-space.ts';
import { walkBucket } from './bucket-walk.ts';

/** Roughly what a row takes beyond its tuple: once for its block, and once for each index entry. */
const OVERHEAD_BYTES = 12;

/**
 * Estimates the share of the live memory that would leave with the buckets, without reading any row. The rest belongs
 * to unsharded spaces, and to the rows that disk spaces keep in memory for a while.
 */
export function shardedShare({ catalog }: Pick<MemoryRows, 'catalog'>): number {
  const bytesOf = ({ tupleBytes, size, indexes, overlay }: MemorySpace): number =>
    tupleBytes + (overlay === undefined ? size * OVERHEAD_BYTES * (1 + indexes.length) : 0);
  const sum = (spaces: readonly MemorySpace[]): number =>
    spaces.reduce((total, space) => total + bytesOf(space), 0);
  const all = catalog.withTotals();
  const sharded = all.filter(
    (space) => space.sharding !== undefined && space.overlay === undefined,
  );
  return sum(sharded) / Math.max(1, sum(all));
}

export interface BucketSize {
  readonly id: number;
  readonly rows: number;
  /** The size of the tuples in all sharded spaces, without indexes. */
  readonly bytes: number;
}

export interface SizeCursor {
  readonly bucketId: number;
  /** The space in which the previous slice ended, and the last tuple that it counted there. */
  readonly within?: { readonly space: number; readonly after: Uint8Array } | undefined;
}

export interface SizeSlice {
  /** The first and the last entry may cover only a part of their bucket. */
  readonly sizes: BucketSize[];
  /** Where the next slice begins, or null after the last bucket. */
  readonly next: SizeCursor | null;
}

/** The work of one slice, and the cost of its other steps, in units of reading one row from memory. */
const SLICE_COST = 5000;
const DISK_ROW_COST = 10;
const SEEK_COST = 20;

/**
 * Measures the next few thousand rows of the readable buckets up to `lastId`. Rows may change between slices, so the
 * sum of a bucket's parts is only approximate under writes.
 */
export function measureBuckets(
  { catalog, memory: { arena }, buckets }: Pick<MemoryRows, 'catalog' | 'memory' | 'buckets'>,
  from: SizeCursor,
  lastId: number,
): SizeSlice {
  const spaces = catalog.inOrder().filter(({ sharding }) => sharding !== undefined);
  const sizes: BucketSize[] = [];
  let cost = 0;
  for (let bucketId = from.bucketId; bucketId <= lastId; bucketId++) {
    if (!buckets.isReadable(bucketId)) continue;
    if (cost >= SLICE_COST) return { sizes, next: { bucketId } };
    const size = { id: bucketId, rows: 0, bytes: 0 };
    sizes.push(size);
    const begun = bucketId === from.bucketId ? from.within : undefined;
    for (const space of spaces.filter(({ id }) => id >= (begun?.space ?? 0))) {
      const ended: { after?: Uint8Array } = {};
      const after = space.id === begun?.space ? begun.after : undefined;
      cost += SEEK_COST;
      walkBucket(space, { bucketId, after }, (handle) => {
        size.rows += 1;
        size.bytes += arena.sizeOf(handle);
        cost += space.overlay === undefined ? 1 : DISK_ROW_COST;
        if (cost < SLICE_COST) return true;
        const start = arena.startOf(handle);
        ended.after = arena.chunkOf(handle).slice(start, start + arena.sizeOf(handle));
        return false;
      });
      if (ended.after !== undefined)
        return { sizes, next: { bucketId, within: { space: space.id, after: ended.after } } };
    }
  }
  return { sizes, next: null };
}
