/** Reads the steps of mutation jobs from the end of the WAL that a restore would apply to a replica set. */
import { CAUSE_MS } from '../../jobs/core/causes.ts';
import type { Archive } from '../archive.ts';
import { isDamage } from '../core/failure.ts';
import { chunkHeaderSchema } from '../core/layout.ts';
import { type CausedSet, type Step, stepsIn } from '../core/settle-causes.ts';
import type { CutSet } from './cut-set.ts';

export type CausedCut = CutSet & CausedSet;

export async function withSteps(
  archive: Archive,
  set: CutSet,
  uuid: string,
  atMs: number,
): Promise<CausedCut> {
  const { chunks, floor, until, restored } = set;
  const recent = chunks.filter(
    (chunk) =>
      chunk.from.sequence < until && chunk.to.sequence > floor && chunk.atMs >= atMs - CAUSE_MS,
  );
  const parts: Step[][] = [];
  for (const { key } of restored.isStorage ? recent.toReversed() : []) {
    // A damaged chunk fails the restore when it is downloaded.
    const read = await archive.read(key, chunkHeaderSchema).catch((error: unknown) => {
      if (!isDamage(error)) throw error;
    });
    if (read?.header.receiptSpace === undefined) break;
    parts.push(stepsIn(read.frames, read.header.receiptSpace));
  }
  const termAt = (sequence: number): number =>
    (chunks.findLast(({ from }) => from.sequence < sequence)?.to ?? restored.snapshotStart).term;
  return { ...set, uuid, termAt, steps: parts.flat() };
}
