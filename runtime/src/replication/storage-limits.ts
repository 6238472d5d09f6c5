/** The size limits and intervals of an instance's storage. */

import { TIGHT_LIMIT_BYTES } from '../contract/capacity/memory-limit.ts';
import { defaultIndexBuildLimits, type IndexBuildLimits } from '../storage/index-builds.ts';
import { defaultProgressLimits, type ProgressLimits } from './core/leader-progress.ts';
import type { MoveRowsLimits } from './store/move-disk-rows.ts';
import { defaultSnapshotLimits, type SnapshotLimits } from './store/replica-snapshots.ts';

export interface StorageLimits
  extends ProgressLimits,
    SnapshotLimits,
    IndexBuildLimits,
    MoveRowsLimits {
  readonly segmentBytes: number;
  readonly recentBytes: number;
  /** The payload limit of a pull response and of a snapshot chunk. */
  readonly pullBytes: number;
  /** An empty follower gets a snapshot instead of the WAL if the WAL is larger than this. */
  readonly joinLogBytes: number;
  readonly writeTimeoutMs: number;
  /** How often the leader checks for lagging members, timeouts and lease expiry. */
  readonly tickMs: number;
  /**
   * The interval that replaces `tickMs` while nothing is written but the in-sync set may still change. It must be at
   * most half of `laggardMs`, because the leader treats a longer gap between two checks as a stall of its own process.
   */
  readonly quietTickMs: number;
}

export const defaultStorageLimits: StorageLimits = {
  ...defaultProgressLimits,
  ...defaultSnapshotLimits,
  ...defaultIndexBuildLimits,
  segmentBytes: 16 * 1024 * 1024,
  recentBytes: 16 * 1024 * 1024,
  pullBytes: 1024 * 1024,
  joinLogBytes: 16 * 1024 * 1024,
  writeTimeoutMs: 10_000,
  tickMs: 50,
  quietTickMs: 200,
  moveRowsMs: 20,
  moveRowsSliceMs: 4,
};

/**
 * A WAL segment is read into memory whole, and the newest rows are cached for followers. Under a low container memory
 * limit, both are kept small.
 */
export function walBufferLimits(
  memoryLimitBytes: number,
  wantedBytes: number,
): Pick<StorageLimits, 'segmentBytes' | 'recentBytes'> {
  const isTight = memoryLimitBytes < TIGHT_LIMIT_BYTES;
  const bytes = Math.min(
    wantedBytes,
    isTight ? 4 * 1024 * 1024 : defaultStorageLimits.segmentBytes,
  );
  return { segmentBytes: bytes, recentBytes: bytes };
}
