/**
 * Serves the requests with which a user repairs a bucket that two replica sets own. The leader of each set can export
 * its copy of the bucket, keep that copy, or drop it.
 *
 * A copy is dropped only if it has not changed since it was exported. A repair first keeps one copy, and then drops the
 * other. Keeping a copy changes it, by raising its generation (a counter in its `_bucket` row). If two concurrent
 * repairs choose opposite copies, at least one drop therefore fails, and the bucket survives.
 */
import { type BucketVersion } from '../../contract/admin/repair.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { crc32 } from '../../foundation/node/native-bytes.ts';
import { serve } from '../../net/peer-method.ts';
import type { InternalHandlers } from '../../net/peers.ts';
import type { BucketRow } from '../../storage/core/buckets/bucket-row.ts';
import type { RowsOfSpace } from '../../storage/core/memory/buckets/moving-rows.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import type { BucketRequest, BucketResult } from '../peer-methods.ts';
import { bucketMethods } from '../peer-methods.ts';
import type { BucketReferences } from './bucket-references.ts';
import { type AwaitCopies, applyChange, type BucketStorage } from './bucket-storage.ts';

export interface BucketRepairOptions {
  readonly storage: BucketStorage;
  readonly references: BucketReferences;
  readonly awaitCopies?: AwaitCopies;
  readonly requireLeader: (replicaSetUuid: string) => void;
  readonly onDropped: () => void;
}

/** The size limit of an exported bucket, which is half of the size limit of a call between instances. */
const EXPORT_MIB_MAX = 32;

export function bucketRepairHandlers(options: BucketRepairOptions): InternalHandlers {
  return new Map([
    serve(bucketMethods.export, async (request) => exportCopy(options, request)),
    serve(bucketMethods.keep, async (request) => keepCopy(options, request)),
    serve(bucketMethods.drop, async (request) => dropCopy(options, request)),
  ]);
}

function exportCopy(
  { storage, requireLeader }: BucketRepairOptions,
  { replicaSetUuid, id }: BucketRequest<'export'>,
): Promise<BucketResult<'export'>> {
  requireLeader(replicaSetUuid);
  return storage.read((reader) => readCopy(reader, ownedRow(storage, id)), {
    consistency: 'local',
  });
}

/**
 * Keeps this replica set's copy of the bucket, and raises its generation (its transfer counter) above that of the copy
 * to be dropped. The replica set that drops its copy remembers that copy's generation, and accepts only higher ones
 * from then on. Without the raise, the bucket could never be moved there again.
 */
async function keepCopy(
  { storage, requireLeader, awaitCopies }: BucketRepairOptions,
  { replicaSetUuid, id, above }: BucketRequest<'keep'>,
): Promise<BucketResult<'keep'>> {
  requireLeader(replicaSetUuid);
  await storage.write((transaction) => {
    const row = ownedRow(storage, id);
    const kept = { ...row, generation: Math.max(row.generation, above) + 1 };
    const other = row.status === 'active' ? 'pinned' : 'active';
    passThrough(storage, transaction, [{ ...kept, status: other }, kept]);
    // The consumers of change streams may have got the rows and the event numbers of the other copy.
    transaction.restartStreamsOf(id);
  });
  await awaitCopies?.();
  return {};
}

async function dropCopy(
  { storage, references, requireLeader, onDropped }: BucketRepairOptions,
  { replicaSetUuid, id, keeper, version }: BucketRequest<'drop'>,
): Promise<BucketResult<'drop'>> {
  requireLeader(replicaSetUuid);
  await storage.write((transaction) => {
    const row = ownedRow(storage, id);
    const now = readCopy(transaction, row).version;
    const keys = ['generation', 'rowCount', 'checksum'] as const;
    if (references.isWritten(id) || keys.some((key) => now[key] !== version[key])) {
      throw forbidden(`Bucket ${id} has changed since it was saved. Stop writing to it and retry.`);
    }
    const path = (['active', 'sending', 'sent', 'garbage'] as const)
      .filter((status) => status !== row.status)
      .map((status) => ({ ...row, status, peer: keeper, transfer: null }));
    passThrough(storage, transaction, path);
  });
  onDropped();
  return {};
}

/**
 * Writes each of these states of a `_bucket` row in turn, because a bucket's status may change only by the allowed
 * transitions. All writes are in one transaction, so only the last state is ever visible.
 */
function passThrough(
  { buckets }: BucketStorage,
  transaction: MemoryTransaction,
  rows: readonly BucketRow[],
): void {
  for (const row of rows) applyChange(buckets, transaction, { ids: [row.id], change: () => row });
}

function ownedRow({ buckets }: BucketStorage, id: number): BucketRow {
  const row = buckets.row(id);
  if (row?.status === 'active' || row?.status === 'pinned') return row;
  throw forbidden(`This replica set does not own bucket ${id}: it is ${row?.status ?? 'absent'}.`);
}

function readCopy(
  { moving }: MemoryTransaction,
  { id, generation }: BucketRow,
): { readonly version: BucketVersion; readonly parts: readonly RowsOfSpace[] } {
  const limits = { bytes: EXPORT_MIB_MAX * 2 ** 20, rows: Number.MAX_SAFE_INTEGER };
  const { parts, rowCount, next } = moving.take([id], undefined, limits);
  if (next !== undefined) {
    throw forbidden(`Bucket ${id} has more than ${EXPORT_MIB_MAX} MiB of rows, too many to save.`);
  }
  const checksum = parts.reduce((sum, { rows }) => (sum + crc32(rows)) >>> 0, 0);
  return { version: { generation, rowCount, checksum }, parts };
}

function forbidden(message: string): ClusterError {
  return new ClusterError('STATE_FORBIDS', { message });
}
