/** Finds out before recovery whether a disk has lost rows that it had reported as synced. */
import type { Disk } from '../disk.ts';
import { SNAPSHOT_FOLDER } from '../snapshot/snapshot-files.ts';
import { lastSequence, validBatches } from './core/log-format.ts';
import { firstOf, LOG_FOLDER, segmentNames } from './replica-log-recovery.ts';
import { readAroundDamage } from './salvage.ts';

/** Returns whether the WAL ends before a row. It reads only the segment that should have that row. */
export async function endsBefore(disk: Disk, sequence: number): Promise<boolean> {
  if (sequence === 0) return false;
  const name = (await segmentNames(disk)).findLast((one) => firstOf(one) <= sequence);
  if (name === undefined) {
    // A segment is removed only once a snapshot has its rows.
    const snapshots = (await disk.list(SNAPSHOT_FOLDER)).filter((one) => one.endsWith('.snap'));
    return !snapshots.some((one) => firstOf(one) >= sequence);
  }
  const bytes = (await readAroundDamage(disk, `${LOG_FOLDER}/${name}`)) ?? new Uint8Array();
  return !validBatches(bytes).some((batch) => lastSequence(batch) >= sequence);
}
