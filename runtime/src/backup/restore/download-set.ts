/**
 * Writes a replica set's data from a backup as a snapshot and a WAL, which an instance then recovers from as usual.
 *
 * All rows get term 0. The new cluster's terms start at 1, and every instance of the set writes the same rows.
 */
import type { z } from 'zod';
import type { BucketFix, RestoredSet } from '../../contract/backup.ts';
import { PAYLOAD_HEADROOM } from '../../storage/core/row-writer.ts';
import { type Row, RowCodec } from '../../storage/core/rows.ts';
import type { Disk } from '../../storage/disk.ts';
import { SnapshotFiles } from '../../storage/snapshot/snapshot-files.ts';
import { type Batch, lastSequence } from '../../storage/wal/core/log-format.ts';
import { TermHistory, type TermRun } from '../../storage/wal/core/term-history.ts';
import { ReplicaLog } from '../../storage/wal/replica-log.ts';
import type { Archive } from '../archive.ts';
import { backupDamaged } from '../core/failure.ts';
import { chunkHeaderSchema, pieceHeaderSchema } from '../core/layout.ts';

export interface Download {
  readonly archive: Archive;
  readonly set: RestoredSet;
  /** Empty. */
  readonly disk: Disk;
  readonly onObject: () => void;
}

const SEGMENT_BYTES = 16 * 1024 * 1024;
const BUCKETS_PER_BATCH = 5000;

export async function downloadSet(download: Download): Promise<void> {
  const { set, disk } = download;
  const last = set.snapshotStart.sequence;
  const runs = last === 0 ? [] : [{ term: 0, first: 1, last }];
  if (set.snapshot.length > 0) await writeSnapshot(download, runs);
  const base = new TermHistory(runs);
  const limits = { segmentBytes: SEGMENT_BYTES, recentBytes: 0 };
  const log = new ReplicaLog({ disk, mode: 'write', ...limits, base });
  try {
    await writeWal(download, log);
    await writeBuckets(set, log);
    await log.sync();
  } finally {
    await log.close();
  }
}

async function writeSnapshot(download: Download, runs: readonly TermRun[]): Promise<void> {
  const { set, disk } = download;
  const files = new SnapshotFiles(disk);
  const writing = await files.begin({ term: 0, sequence: set.snapshotStart.sequence }, runs);
  let buffer = new Uint8Array();
  const write = ({ payload, rowCount }: Batch): void => {
    const end = PAYLOAD_HEADROOM + payload.length;
    if (buffer.length < end) buffer = new Uint8Array(2 * end);
    buffer.set(payload, PAYLOAD_HEADROOM);
    writing.block(buffer.subarray(PAYLOAD_HEADROOM, end), rowCount);
  };
  try {
    for await (const { frames } of readAhead(download, set.snapshot, pieceHeaderSchema)) {
      frames.forEach(write);
    }
  } catch (error) {
    await files.abandon(writing);
    throw error;
  }
  await writing.seal({ term: 0, sequence: set.snapshotEnd });
  await files.publish(writing);
}

async function writeWal(download: Download, log: ReplicaLog): Promise<void> {
  const { archive, set } = download;
  for await (const { key, frames } of readAhead(download, set.wal, chunkHeaderSchema)) {
    const after = log.end.sequence;
    const batches = frames
      .filter((batch) => lastSequence(batch) > after && lastSequence(batch) <= set.until)
      .map((batch): Batch => ({ ...batch, term: 0 }));
    if (batches[0] === undefined) continue;
    if (batches[0].firstSequence !== after + 1) {
      throw backupDamaged(`${archive.nameOf(key)} does not continue the WAL after row ${after}.`);
    }
    await log.append(batches);
  }
  if (log.end.sequence === set.until) return;
  throw backupDamaged(
    `The WAL of ${set.name} ends at row ${log.end.sequence}, and not at ${set.until}.`,
  );
}

async function writeBuckets({ bucketSpace, buckets }: RestoredSet, log: ReplicaLog): Promise<void> {
  if (bucketSpace === null) return;
  const codec = new RowCodec();
  const all = bucketRows(bucketSpace, buckets);
  for (;;) {
    const rows: Row[] = [];
    for (let row = all.next(); row.done !== true; row = all.next()) {
      if (rows.push(row.value) === BUCKETS_PER_BATCH) break;
    }
    if (rows.length === 0) return;
    const firstSequence = log.end.sequence + 1;
    await log.append([
      { term: 0, firstSequence, rowCount: rows.length, payload: codec.encode(rows) },
    ]);
  }
}

/** Generations start again, with the owner's above every other copy's. The new leaders collect the garbage. */
function* bucketRows(space: number, fixes: readonly BucketFix[]): Generator<Row, void> {
  for (const [first, last, status] of fixes) {
    for (let id = first; id <= last; id++) {
      const generation = status === 'garbage' ? 1 : 2;
      yield status === 'none'
        ? { kind: 'delete', space, key: [id] }
        : { kind: 'replace', space, tuple: [id, status, generation, null, null] };
    }
  }
}

/** The next object is fetched while one is written. */
async function* readAhead(
  { archive, onObject }: Download,
  keys: readonly string[],
  schema: z.ZodType,
): AsyncGenerator<{ readonly key: string; readonly frames: readonly Batch[] }> {
  let ahead: ReturnType<Archive['read']> | undefined;
  for (const [index, key] of keys.entries()) {
    const reading = ahead ?? archive.read(key, schema);
    const next = keys[index + 1];
    ahead = next === undefined ? undefined : archive.read(next, schema);
    // Its failure is reported when its turn comes.
    ahead?.catch(() => undefined);
    yield { key, frames: (await reading).frames };
    onObject();
  }
}
