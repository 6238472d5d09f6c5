/**
 * Reads the instance's identity from `instance.json`, and updates its restart counters. The new identity is on disk
 * before any other code sees it.
 */
import type { InstanceIdentity } from '../../contract/identity.ts';
import { DamageError } from '../../storage/core/damage.ts';
import type { Disk } from '../../storage/disk.ts';
import { identityFile } from '../../storage/small-files/identity-file.ts';
import { isReseedMarked, removeUnfinished } from '../../storage/snapshot/snapshot-switch.ts';
import { LOG_FOLDER, segmentNames, syncSegment } from '../../storage/wal/replica-log-recovery.ts';
import { endsBefore } from '../../storage/wal/short-wal.ts';
import { readWalEnd, writeWalEnd } from '../../storage/wal/wal-end.ts';
import { mayHaveLostPower, planIdentity, type StartFacts } from '../core/plan-identity.ts';

export type OpenedIdentity =
  | { readonly kind: 'opened'; readonly identity: InstanceIdentity; readonly isNew: boolean }
  | { readonly kind: 'failed'; readonly reason: string };

export async function openIdentity(
  disk: Disk,
  facts: Omit<StartFacts, 'isReseeding'>,
): Promise<OpenedIdentity> {
  let found: InstanceIdentity | undefined;
  try {
    found = await identityFile.read(disk);
  } catch (error) {
    if (error instanceof DamageError) return { kind: 'failed', reason: error.message };
    throw error;
  }
  const walEnd = await readWalEnd(disk, found);
  const start = { ...facts, hasStoppedInOrder: walEnd.isFinal };
  const isInDoubt = found?.logMode === 'fsync' && mayHaveLostPower(found, start);
  const plan = planIdentity(found, {
    ...start,
    hasLostSyncedRows: isInDoubt && (await endsBefore(disk, walEnd.sequence)),
    isReseeding: await isReseedMarked(disk),
  });
  if (plan.kind === 'foreign') return { kind: 'failed', reason: plan.reason };
  await removeUnfinished(disk);
  // In WAL mode `fsync`, the WAL is trusted to survive a machine crash. Segments that were written in mode `write` may
  // not be on disk yet, so they are synced before the new mode is recorded.
  if (facts.logMode === 'fsync' && found?.logMode !== 'fsync')
    for (const name of await segmentNames(disk)) await syncSegment(disk, `${LOG_FOLDER}/${name}`);
  await identityFile.write(disk, plan.identity);
  // The record passes to this process only after its identity is stored, so that no other process can get that name.
  if (found !== undefined) await writeWalEnd(disk, plan.identity, walEnd);
  return { kind: 'opened', identity: plan.identity, isNew: plan.isNew };
}
