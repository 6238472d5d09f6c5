/** Estimates how much memory the rows need, as opposed to the memory that is allocated for them. */
import type { MemoryRows } from '../memory-rows.ts';

/** The bytes that a row takes in the tree and the hash table of a primary index. */
const PRIMARY_ENTRY_BYTES = 33;

/**
 * Returns the memory that the current rows and indexes need. Deleted rows leave holes in pages and indexes, which stay
 * allocated until they are refilled or compacted, and are not counted here.
 */
export function liveMemoryBytes({ memory, catalog }: MemoryRows): number {
  const { arena, budget } = memory;
  let holes = arena.usedBytes - arena.liveBytes;
  for (const { indexes } of catalog.withTotals()) {
    for (const index of indexes) holes += index.reclaimableBytes;
  }
  return budget.usedBytes - holes;
}

/**
 * Returns how much more than the live bytes the data took at its peak since `Arena.resetPeak`. A replay of the WAL
 * passes through that peak again. Only primary indexes count, because the others are built after the replay.
 */
export function bytesBelowPeak({ memory }: MemoryRows): number {
  const { bytes, count } = memory.arena.belowPeak;
  return bytes + count * PRIMARY_ENTRY_BYTES;
}
