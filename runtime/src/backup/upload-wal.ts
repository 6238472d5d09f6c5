/** Uploads a range of an instance's WAL in chunks, for a backup and for the continuous archive. */

import type { Position } from '../contract/instance-status.ts';
import { CALL_RECEIPTS } from '../functions/storage/receipts.ts';
import { JOB_SPACE } from '../jobs/core/job-row.ts';
import type { ReplicaStore } from '../replication/store/replica-store.ts';
import { BUCKET_SPACE } from '../storage/core/buckets/bucket-row.ts';
import { isOwnSpace } from '../storage/core/spaces/own-spaces.ts';
import { type Batch, lastSequence } from '../storage/wal/core/log-format.ts';
import type { Archive } from './archive.ts';
import { bucketChangesOf, toRuns } from './core/bucket-changes.ts';
import { backupFailed } from './core/failure.ts';
import { type BucketRuns, type ChunkHeader, chunkKey } from './core/layout.ts';
import type { Marks } from './core/marks.ts';

/** The size of the rows in one object, before compression. It bounds memory use and event loop delays. */
export const OBJECT_BYTES = 4 * 1024 * 1024;

import { INTENT_SPACE } from '../storage/core/buckets/lock-spaces.ts';

export interface WalUpload {
  readonly archive: Archive;
  readonly store: ReplicaStore;
  readonly prefix: string;
  readonly from: Position;
  /** The key of the archived chunk that ends at `from`, or null if there is none. */
  readonly previous: string | null;
  /** The last row to upload. It was acknowledged at `untilMs` or earlier. */
  readonly until: Position;
  readonly untilMs: number;
  readonly marks?: Marks;
  /** No row after `from` was acknowledged before this time. */
  readonly sinceMs?: number;
  /** If `from` is the start of a new, empty WAL, this is the key of the previous WAL's last chunk. */
  readonly supersedes?: string | undefined;
}

export async function* uploadWal(
  upload: WalUpload,
): AsyncGenerator<{ readonly key: string; readonly to: Position; readonly bytes: number }> {
  const { archive, store, prefix, until, untilMs, marks, sinceMs = 0 } = upload;
  let { from, previous, supersedes } = upload;
  while (from.sequence < until.sequence) {
    const { batches, to } = await readChunk(store, from, until);
    const bucketSpace = bucketSpaceOf(store);
    const header: ChunkHeader = {
      previous,
      ...datesOf(marks, from, to, sinceMs),
      bucketSpace,
      bucketChanges: bucketChangesOf(batches, bucketSpace),
      ...receiptSpaceOf(store),
      ...(supersedes !== undefined && { supersedes }),
    };
    const atMs = marks?.timeOf(to.sequence) ?? untilMs;
    const isNotable =
      header.bucketChanges.length > 0 || (header.undated ?? supersedes) !== undefined;
    const key = chunkKey(prefix, { from, to, atMs, isNotable });
    yield { key, to, bytes: await archive.write(key, header, batches) };
    from = to;
    previous = key;
    supersedes = undefined;
  }
}

/** Reads the rows for the next chunk: those after `from`, up to the size limit, that are all of one term. */
async function readChunk(
  store: ReplicaStore,
  from: Position,
  until: Position,
): Promise<{ readonly batches: readonly Batch[]; readonly to: Position }> {
  const read = (await store.log.behind(from.sequence, OBJECT_BYTES)) ?? [];
  const batches = read.filter(
    (batch) => batch.term === read[0]?.term && lastSequence(batch) <= until.sequence,
  );
  const last = batches.at(-1);
  const continues = batches[0]?.firstSequence === from.sequence + 1;
  if (last === undefined || !continues || !store.history.has(until)) {
    throw backupFailed(`The WAL after row ${from.sequence} is no longer on this instance.`);
  }
  return { batches, to: { term: last.term, sequence: lastSequence(last) } };
}

function datesOf(
  marks: Marks | undefined,
  { sequence: after }: Position,
  { sequence: until }: Position,
  sinceMs: number,
): Pick<ChunkHeader, 'marks' | 'undated'> {
  const undated = marks?.undated(after, until, sinceMs) ?? [];
  return { marks: marks?.between(after, until) ?? [], ...(undated.length > 0 && { undated }) };
}

function receiptSpaceOf({ engine: { catalog } }: ReplicaStore): Pick<ChunkHeader, 'receiptSpace'> {
  const hasCauses = catalog.find(JOB_SPACE) ?? catalog.find(INTENT_SPACE);
  const receipts = hasCauses && catalog.find(CALL_RECEIPTS);
  return receipts === undefined ? {} : { receiptSpace: receipts.id };
}

export function bucketSpaceOf(store: ReplicaStore): number | null {
  return store.engine.catalog.find(BUCKET_SPACE)?.id ?? null;
}

export function bucketRunsOf(store: ReplicaStore): BucketRuns {
  const { buckets } = store.usableEngine();
  const ids = buckets.idsOf('active', 'pinned', 'sending', 'gone').concat(buckets.hiddenIds());
  return toRuns(ids.flatMap((id) => buckets.row(id) ?? []));
}

/** Returns whether there is anything to back up. A router without application spaces has nothing. */
export function hasData(store: ReplicaStore): boolean {
  const spaces = store.engine.catalog.inOrder();
  return spaces.some(({ name }) => name === BUCKET_SPACE || !isOwnSpace(name));
}
