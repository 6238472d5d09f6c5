/** Shortens a listing of WAL chunks for a reader that asks which times can be restored, and downloads no rows. */
import type { Chunk } from './layout.ts';
import { samePosition } from './wal-chain.ts';

/** A longer step between two chunks may be a jump of the clocks, whose exact start a gap must report. */
const STEP_MS_MAX = 120_000;

/**
 * Replaces the inside of each unbroken run of ordinary chunks with one chunk that has all their rows, and the key of the
 * first. The ends of a run stay as they are, because other objects and messages name them.
 */
export function condenseChunks(chunks: readonly Chunk[]): readonly Chunk[] {
  const condensed: Chunk[] = [];
  let wasInside = false;
  for (const [at, chunk] of chunks.entries()) {
    const isInside = follows(chunks[at - 1], chunk) && follows(chunk, chunks[at + 1]);
    const earlier = isInside && wasInside ? condensed.pop() : undefined;
    condensed.push(earlier === undefined ? chunk : { ...earlier, to: chunk.to, atMs: chunk.atMs });
    wasInside = isInside;
  }
  return condensed;
}

function follows(first: Chunk | undefined, second: Chunk | undefined): boolean {
  if (first === undefined || second === undefined) return false;
  if (first.isNotable || second.isNotable || first.to.term !== second.to.term) return false;
  const stepMs = second.atMs - first.atMs;
  return samePosition(first.to, second.from) && stepMs >= 0 && stepMs <= STEP_MS_MAX;
}
