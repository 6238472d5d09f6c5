/**
 * Decides how much WAL is worth a snapshot. A snapshot rewrites all rows, so a fixed amount would make the cost of each
 * write grow with the data.
 */
import { CAPACITY_WARNING_SHARE } from '../../../contract/capacity/capacity.ts';
import { diskUsage } from '../../core/disk-room.ts';

/** Snapshots write this many bytes for each byte of WAL. */
const AMPLIFICATION = 2;
/** The WAL is planned to stay this far below what fits, because it goes on growing during a snapshot. */
const WAL_MARGIN = 0.1;
const SHRUNK_PAUSE_MS = 5000;
/** The pause before a snapshot of data that has shrunk, as a multiple of the time that the last snapshot took. */
const SHRUNK_PAUSE_FACTOR = { earned: 10, unearned: 100 };

export interface SnapshotCost {
  /** The size that a snapshot would have now. */
  readonly snapshotBytes: number;
  /** The WAL since the last snapshot began. */
  readonly walBytes: number;
  /** Less WAL than this never causes a snapshot. */
  readonly leastWalBytes: number;
}

export interface Volume {
  readonly freeBytes: number;
  readonly totalBytes: number;
  /** The size of all snapshots and WAL files. */
  readonly ownBytes: number;
  /** The number of snapshots that are kept. */
  readonly count: number;
}

/** Returns why the WAL calls for a snapshot now, if it does. */
export function whyWalIsDue(cost: SnapshotCost, measure: () => Volume): string | undefined {
  const { snapshotBytes, walBytes, leastWalBytes } = cost;
  if (walBytes < leastWalBytes) return undefined;
  if (AMPLIFICATION * walBytes >= snapshotBytes) return 'the WAL has grown';
  return walBytes >= fittingWalBytes(snapshotBytes, measure()) ? 'the disk is short' : undefined;
}

/**
 * Returns how much WAL fits between two snapshots. The volume is fullest just before a snapshot is complete, with one
 * more snapshot than is kept and the WAL after each kept one. A longer WAL must not raise the volume's warning even then.
 */
function fittingWalBytes(snapshotBytes: number, volume: Volume): number {
  const { freeBytes, ownBytes, count } = volume;
  const { limit } = diskUsage(volume, (count + 1 + count / AMPLIFICATION) * snapshotBytes);
  const usableBytes = freeBytes + ownBytes - (1 - CAPACITY_WARNING_SHARE) * limit;
  return ((1 - WAL_MARGIN) * (usableBytes - (count + 1) * snapshotBytes)) / count;
}

/**
 * Returns how long after the last snapshot one may begin because `freedBytes` of memory were freed. A queue that fills and
 * drains all day must cause few snapshots, and fewer still beside much data that does not change.
 */
export function shrunkPauseMs(cost: SnapshotCost, freedBytes: number, lastTookMs: number): number {
  const changedBytes = Math.max(cost.leastWalBytes, cost.walBytes, freedBytes);
  const kind = AMPLIFICATION * changedBytes >= cost.snapshotBytes ? 'earned' : 'unearned';
  return Math.max(SHRUNK_PAUSE_MS, SHRUNK_PAUSE_FACTOR[kind] * lastTookMs);
}
