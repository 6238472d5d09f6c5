/** Measures how much of an engine's data belongs to buckets. */
import type { MemoryRows } from './memory-rows.ts';
import type { MemorySpace } from './memory-space.ts';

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
  const all = catalog.inOrder();
  const sharded = all.filter(
    (space) => space.sharding !== undefined && space.overlay === undefined,
  );
  return sum(sharded) / Math.max(1, sum(all));
}
