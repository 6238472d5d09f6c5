/** Selects the backup objects and WAL rows that restore one replica set to a given time. */
import type { RestoredSet } from '../../contract/recovery/backup.ts';
import { BEFORE_ALL } from '../../storage/wal/core/term-history.ts';
import type { Archive } from '../archive.ts';
import { bucketChangesIn, type SetEvidence } from '../core/evidence.ts';
import { type Chunk, chunkHeaderSchema, chunksOf } from '../core/layout.ts';
import type { SetHistory } from '../core/settle-buckets.ts';
import type { WalSegment } from '../core/wal-segments.ts';

export interface CutSet extends SetHistory {
  readonly restored: Omit<RestoredSet, 'until' | 'buckets' | 'wal'>;
  readonly chunks: readonly Chunk[];
}

/**
 * Empty values that are used if the backup has no data of a replica set. Such a replica set is restored from its
 * archived WAL alone, starting at the first row.
 */
const NO_PART = {
  ...{ snapshot: [], snapshotStart: BEFORE_ALL, snapshotEnd: 0, floor: 0 },
  ...{ wal: [], end: BEFORE_ALL, bucketSpace: null },
};

/**
 * Returns the objects and the last WAL row that restore a replica set to `atMs`. If `atMs` is undefined, the replica
 * set is restored to the end of the backup.
 */
export async function cutSet(
  archive: Archive,
  { set, runs, headers }: SetEvidence,
  { part, chain }: WalSegment,
  atMs: number | undefined,
): Promise<CutSet> {
  const { snapshot, snapshotStart, snapshotEnd, floor, wal, end, ...copied } = part ?? NO_PART;
  const archived = atMs === undefined ? NOTHING : await cutChain(archive, chain.chunks, atMs);
  const chunks = [...chunksOf(wal), ...archived.chunks];
  const spaces = chunks.flatMap(({ key }) => headers.get(key)?.header?.bucketSpace ?? []);
  const { name, group, isStorage } = set;
  const bucketSpace = copied.bucketSpace ?? spaces.at(-1) ?? null;
  return {
    restored: { name, group, isStorage, snapshot, snapshotStart, snapshotEnd, bucketSpace },
    chunks,
    changes: bucketChangesIn(chunks, headers).map(({ change }) => change),
    until: Math.max(end.sequence, archived.until),
    runs: part === undefined ? [] : runs,
    floor,
  };
}

/** Returns the objects that are needed to restore the replica set up to row `until`. */
export function restoredUpTo(
  { restored, chunks }: CutSet,
  until: number,
): Omit<RestoredSet, 'buckets'> {
  const wal = chunks.filter(({ from }) => from.sequence < until).map(({ key }) => key);
  return { ...restored, wal, until };
}

const NOTHING = { until: 0, chunks: [] };

/** Returns the last row that is known to have been written by `atMs`, and the WAL chunks up to that row. */
async function cutChain(
  archive: Archive,
  chunks: readonly Chunk[],
  atMs: number,
): Promise<{ readonly until: number; readonly chunks: readonly Chunk[] }> {
  const whole = chunks.findLastIndex((chunk) => chunk.atMs <= atMs) + 1;
  const partial = chunks[whole];
  const marks = partial && (await archive.read(partial.key, chunkHeaderSchema)).header.marks;
  const marked = marks?.findLast(([markMs]) => markMs <= atMs)?.[1] ?? 0;
  const until = Math.max(chunks[whole - 1]?.to.sequence ?? 0, marked);
  return { until, chunks: chunks.slice(0, whole + 1) };
}
