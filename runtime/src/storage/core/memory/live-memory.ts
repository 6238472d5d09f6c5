import type { Arena } from './arena.ts';
import type { MemoryBudget } from './memory-budget.ts';

/**
 * What the present rows need. The budget hardly falls when rows are deleted or moved away, because they leave holes in
 * pages and indexes; but new rows fill those holes. Tuples are counted exactly. Indexes keep the size that they had at
 * the peak, so their share is estimated from how far the tuples have shrunk since.
 */
export function liveMemoryBytes({
  arena,
  budget,
}: {
  readonly arena: Arena;
  readonly budget: MemoryBudget;
}): number {
  const indexBytes = budget.usedBytes - arena.usedBytes;
  return Math.round(arena.liveBytes + indexBytes * arena.shareOfPeak);
}
