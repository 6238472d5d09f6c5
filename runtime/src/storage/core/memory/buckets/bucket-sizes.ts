/** Measures how much of an engine's data belongs to buckets, in total and for each bucket. */

import { isOwnSpace } from '../../spaces/own-spaces.ts';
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

/** The size of the application's rows. Memory includes the indexes, and disk does not. */
export interface StoredBytes {
  readonly memory: number;
  readonly disk: number;
}

/** Receipts, jobs and events are left out. They come and go within minutes, and buckets would follow them. */
function isWeighed({ sharding, name }: MemorySpace): boolean {
  return sharding !== undefined && !isOwnSpace(name);
}

function storedBytesOf(space: MemorySpace, rows: number, bytes: number): StoredBytes {
  if (space.overlay !== undefined) return { memory: 0, disk: bytes };
  return { memory: bytes + rows * OVERHEAD_BYTES * (1 + space.indexes.length), disk: 0 };
}

/** Returns the size of all buckets, whatever their status, without reading any row. */
export function totalStoredBytes({ catalog }: Pick<MemoryRows, 'catalog'>): StoredBytes {
  const total = { memory: 0, disk: 0 };
  for (const space of catalog.inOrder().filter(isWeighed)) {
    const { overlay, size, tupleBytes } = space;
    const bytes = overlay === undefined ? tupleBytes : Math.max(0, overlay.stored?.bytes ?? 0);
    const { memory, disk } = storedBytesOf(space, size, bytes);
    total.memory += memory;
    total.disk += disk;
  }
  return total;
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

export interface SizeSlice<Size = BucketSize> {
  /** The first and the last entry may cover only a part of their bucket. */
  readonly sizes: (Size & { readonly id: number })[];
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
export function measureBuckets(engine: Measured, from: SizeCursor, lastId: number): SizeSlice {
  const spaces = engine.catalog.inOrder().filter(({ sharding }) => sharding !== undefined);
  function* readable(): Generator<number> {
    for (let id = from.bucketId; id <= lastId; id++) if (engine.buckets.isReadable(id)) yield id;
  }
  const { sizes, next } = measureSlice(engine, spaces, readable(), from);
  return { sizes: sizes.map(({ id, rows, bytes }) => ({ id, rows, bytes })), next };
}

/** Like `measureBuckets`, for the application's rows in these buckets. `within` continues the first of them. */
export function weighBuckets(
  engine: Measured,
  ids: readonly number[],
  within: SizeCursor['within'],
): SizeSlice<StoredBytes> {
  const spaces = engine.catalog.inOrder().filter((one) => isWeighed(one) && one.roughSize > 0);
  return measureSlice(engine, spaces, ids, { bucketId: ids[0] ?? 0, within });
}

type Measured = Pick<MemoryRows, 'catalog' | 'memory' | 'buckets'>;

function measureSlice(
  { memory: { arena } }: Measured,
  spaces: readonly MemorySpace[],
  ids: Iterable<number>,
  from: SizeCursor,
): SizeSlice<BucketSize & StoredBytes> {
  const sizes: (BucketSize & StoredBytes)[] = [];
  let cost = 0;
  for (const bucketId of ids) {
    if (cost >= SLICE_COST) return { sizes, next: { bucketId } };
    const size = { id: bucketId, rows: 0, bytes: 0, memory: 0, disk: 0 };
    sizes.push(size);
    const begun = bucketId === from.bucketId ? from.within : undefined;
    for (const space of spaces.filter(({ id }) => id >= (begun?.space ?? 0))) {
      const ended: { after?: Uint8Array } = {};
      const after = space.id === begun?.space ? begun.after : undefined;
      const { rows, bytes } = size;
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
      const { memory, disk } = storedBytesOf(space, size.rows - rows, size.bytes - bytes);
      size.memory += memory;
      size.disk += disk;
      if (ended.after !== undefined)
        return { sizes, next: { bucketId, within: { space: space.id, after: ended.after } } };
    }
  }
  return { sizes, next: null };
}
