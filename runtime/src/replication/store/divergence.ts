/**
 * What a follower does about rows that its leader lacks. It saves them in `lost/`, and counts those that it cannot
 * save. It gives them up by itself only if all are saved. Otherwise it stops following, and `repair/rebuild/` decides.
 */

import { describeDamage } from '../../storage/core/damage.ts';
import type { Disk } from '../../storage/disk.ts';
import type { Batch } from '../../storage/wal/core/log-format.ts';
import type { LostOrigin } from '../../storage/wal/core/lost-file.ts';
import { countRows, rowsAfter, rowsOf, without } from '../../storage/wal/core/row-ranges.ts';
import type { TermRun } from '../../storage/wal/core/term-history.ts';
import type { LostRows } from '../../storage/wal/lost-rows.ts';
import type { ReplicaLog } from '../../storage/wal/replica-log.ts';
import { LOG_FOLDER } from '../../storage/wal/replica-log-recovery.ts';
import { salvageBatches } from '../../storage/wal/salvage.ts';
import type { ReplicaStoreOptions } from './replica-store-options.ts';

export interface SavedRows {
  readonly savedRows: number;
  readonly unsavedRows: number;
  /** Whether a WAL segment was found damaged. */
  readonly isDamaged: boolean;
}

/** Why a follower cannot follow the leader of `term` without a new copy of the data. */
export interface Divergence extends SavedRows {
  readonly term: number;
  /** A clause, such as "its WAL is damaged". */
  readonly reason: string;
}

interface Sources extends Pick<ReplicaStoreOptions, 'isUnacknowledged' | 'onHarmlessRows'> {
  readonly disk: Disk;
  readonly log: ReplicaLog;
  readonly lost: LostRows;
  readonly origin: LostOrigin;
}

/** Saves the rows after `fork`. What the WAL does not yield may still be in its cache, or in the rest of a damaged file. */
export async function saveRowsAfter(fork: number, sources: Sources): Promise<SavedRows> {
  const { disk, log, lost } = sources;
  const wanted = rowsAfter(log.history.runs, fork);
  const retained = await log.allBehind(fork).catch((error: unknown) => {
    if (describeDamage(error) === undefined) throw error;
  });
  let batches = retained ?? [];
  if (without(wanted, rowsOf(batches)).length > 0) batches = [...log.allCached(fork), ...batches];
  const missing = without(wanted, rowsOf(batches));
  if (missing.length > 0)
    batches = [...(await salvageBatches(disk, LOG_FOLDER, missing)), ...batches];
  for (const [term, ofTerm] of Map.groupBy(batches, (batch) => batch.term)) {
    const rows = wanted.find((run) => run.term === term);
    await keep(ofTerm, rows, sources);
  }
  const unsavedRows = await lost.giveUp(wanted);
  const savedRows = countRows(wanted) - unsavedRows;
  return { savedRows, unsavedRows, isDamaged: retained === undefined };
}

/** Saves the batches of one term, whose lost rows are `rows`. */
async function keep(
  batches: readonly Batch[],
  rows: TermRun | undefined,
  { lost, origin, isUnacknowledged, onHarmlessRows }: Sources,
): Promise<void> {
  const isWhole = rows !== undefined && without([rows], rowsOf(batches)).length === 0;
  if (!isWhole || (await isUnacknowledged?.({ rows, batches })) !== true)
    return lost.keep(batches, origin);
  const before = lost.describeHarmless(rows.term);
  await lost.keep(batches, { ...origin, unacknowledged: rows });
  const message = lost.describeHarmless(rows.term);
  if (message !== undefined && message !== before) onHarmlessRows?.(message);
}

export function whyUnsaved({ isDamaged }: SavedRows): string {
  return isDamaged
    ? 'some rows that its leader lacks are in a damaged WAL segment'
    : 'its WAL no longer has all the rows that its leader lacks';
}
