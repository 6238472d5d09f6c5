/**
 * Writes a replica set's data from a backup as a snapshot and a WAL, which an instance then recovers from as usual.
 *
 * Every instance of the replica set writes the same rows. In a restore into a new cluster, all rows get term 0. The new
 * cluster's leaders start at term 1, and the terms in a WAL must never decrease. In a restore into the original
 * cluster, the rows keep their terms, so that WAL archiving can continue from the last restored row.
 */
import type { z } from 'zod';
import type { RestoredSet } from '../../contract/recovery/backup.ts';
import { PAYLOAD_HEADROOM } from '../../storage/core/row-writer.ts';
import { type Row, RowCodec } from '../../storage/core/rows.ts';
import type { Disk } from '../../storage/disk.ts';
import { SnapshotFiles } from '../../storage/snapshot/snapshot-files.ts';
import { type Batch, lastSequence } from '../../storage/wal/core/log-format.ts';
import { TermHistory } from '../../storage/wal/core/term-history.ts';
import { ReplicaLog } from '../../storage/wal/replica-log.ts';
import type { Archive } from '../archive.ts';
import { backupDamaged } from '../core/failure.ts';
import { chunkHeaderSchema, pieceHeaderSchema } from '../core/layout.ts';
import type { Continuation } from './core/set-download.ts';

export interface Download {
  readonly archive: Archive;
  readonly set: RestoredSet;
  /** The new term and bucket rows to append. It is set only for a restore into the cluster that wrote the backup. */
  readonly continuation?: Continuation | undefined;
  /** The directory to write to, which must be empty. */
  readonly disk: Disk;
  readonly onObject: () => void;
}

type SetSource = Pick<Download, 'archive' | 'set' | 'onObject'>;

const SEGMENT_BYTES = 16 * 1024 * 1024;
const BUCKETS_PER_BATCH = 5000;

export async function downloadSet(download: Download): Promise<void> {
  const { set, disk, continuation } = download;
  const { term, sequence: last } = set.snapshotStart;
  const runs = last === 0 ? [] : [{ term: termOf(download, term), first: 1, last }];
  const limits = { segmentBytes: SEGMENT_BYTES, recentBytes: 0 };
  const log = new ReplicaLog({ disk, mode: 'write', ...limits, base: new TermHistory(runs) });
  try {
    await writeWal(download, log);
    // The snapshot is written after the WAL, because only the WAL shows in which term the snapshot ends.
    if (set.snapshot.length > 0) await writeSnapshot(download, log.history);
    const added = continuation === undefined ? settledRows(set) : continuingRows(set, continuation);
    await appendRows(log, continuation?.term ?? 0, added);
    await log.sync();
  } finally {
    await log.close();
  }
}

function termOf({ continuation }: Download, archivedTerm: number): number {
  return continuation === undefined ? 0 : archivedTerm;
}

async function writeSnapshot(download: Download, history: TermHistory): Promise<void> {
  const { set, disk } = download;
  const files = new SnapshotFiles(disk);
  const before = new TermHistory(history.runs);
  before.truncate(set.snapshotStart.sequence);
  const writing = await files.begin(before.end, before.runs);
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
      await writing.keepUp();
    }
  } catch (error) {
    await files.abandon(writing);
    throw error;
  }
  await writing.seal({ term: history.at(set.snapshotEnd).term, sequence: set.snapshotEnd });
  await files.publish(writing);
}

async function writeWal(download: Download, log: ReplicaLog): Promise<void> {
  for await (const batches of walBatches(download))
    await log.append(batches.map((batch) => ({ ...batch, term: termOf(download, batch.term) })));
}

/** Yields the batches of the snapshot, and then those of the WAL. */
export async function* batchesOf(source: SetSource): AsyncGenerator<Batch> {
  for await (const { frames } of readAhead(source, source.set.snapshot, pieceHeaderSchema))
    yield* frames;
  for await (const batches of walBatches(source)) yield* batches;
}

/** Yields the WAL from the start of the snapshot to the last restored row, and throws at a gap. */
async function* walBatches(source: SetSource): AsyncGenerator<readonly Batch[]> {
  const { archive, set } = source;
  let end = set.snapshotStart.sequence;
  for await (const { key, frames } of readAhead(source, set.wal, chunkHeaderSchema)) {
    const after = end;
    const batches = frames.filter(
      (batch) => lastSequence(batch) > after && lastSequence(batch) <= set.until,
    );
    const last = batches.at(-1);
    if (last === undefined) continue;
    if (batches[0]?.firstSequence !== after + 1) {
      throw backupDamaged(`${archive.nameOf(key)} does not continue the WAL after row ${after}.`);
    }
    end = lastSequence(last);
    yield batches;
  }
  if (end === set.until) return;
  throw backupDamaged(`The WAL of ${set.name} ends at row ${end}, and not at ${set.until}.`);
}

async function appendRows(log: ReplicaLog, term: number, all: Iterator<Row>): Promise<void> {
  const codec = new RowCodec();
  for (;;) {
    const rows: Row[] = [];
    for (let row = all.next(); row.done !== true; row = all.next()) {
      if (rows.push(row.value) === BUCKETS_PER_BATCH) break;
    }
    if (rows.length === 0) return;
    const firstSequence = log.end.sequence + 1;
    await log.append([{ term, firstSequence, rowCount: rows.length, payload: codec.encode(rows) }]);
  }
}

/**
 * Yields the `_bucket` rows for a restore into a new cluster. Bucket generations (transfer counts) start afresh: the
 * owner's copy gets 2, so that it outranks any other copy, which gets 1. The other copies are also marked as garbage,
 * so that the new leaders delete the data in them.
 */
function* settledRows({ bucketSpace: space, buckets }: RestoredSet): Generator<Row, void> {
  if (space === null) return;
  for (const [first, last, status] of buckets) {
    for (let id = first; id <= last; id++) {
      const generation = status === 'garbage' ? 1 : 2;
      yield status === 'none'
        ? { kind: 'delete', space, key: [id] }
        : { kind: 'replace', space, tuple: [id, status, generation, null, null] };
    }
  }
}

/**
 * Yields the rows for a restore into the same cluster. The first row only records the new term, so that the WAL has
 * that term even if no `_bucket` rows follow. Every later leader then gets a term above it.
 */
function* continuingRows(
  { bucketSpace: space }: RestoredSet,
  { replicaSetUuid, buckets }: Continuation,
): Generator<Row, void> {
  yield { kind: 'begin-term', leader: replicaSetUuid };
  if (space === null) return;
  for (const [first, last, ...fields] of buckets) {
    for (let id = first; id <= last; id++) yield { kind: 'replace', space, tuple: [id, ...fields] };
  }
}

/** Yields the objects in order, and fetches the next one while the caller writes the current one. */
async function* readAhead(
  { archive, onObject }: SetSource,
  keys: readonly string[],
  schema: z.ZodType,
): AsyncGenerator<{ readonly key: string; readonly frames: readonly Batch[] }> {
  let ahead: ReturnType<Archive['read']> | undefined;
  for (const [index, key] of keys.entries()) {
    const reading = ahead ?? archive.read(key, schema);
    const next = keys[index + 1];
    ahead = next === undefined ? undefined : archive.read(next, schema);
    // This only prevents an unhandled rejection. A failed prefetch throws when the next iteration awaits it.
    ahead?.catch(() => undefined);
    yield { key, frames: (await reading).frames };
    onObject();
  }
}
