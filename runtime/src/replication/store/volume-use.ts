/** Measures how much of its volume an instance uses, and how much its data needs. Nothing here reads rows. */
import type { Usage } from '../../contract/capacity/capacity.ts';
import { diskUsage } from '../../storage/core/disk-room.ts';
import type { MemoryEngine } from '../../storage/core/memory/memory-engine.ts';
import type { MemorySpace } from '../../storage/core/memory/memory-space.ts';
import type { DiskSpace } from '../../storage/disk.ts';
import type { ReplicaStore } from './replica-store.ts';

export interface VolumeNeed {
  readonly liveBytes: number;
  /** The part of `liveBytes` that would leave with the buckets. */
  readonly shardedBytes: number;
}

/** Returns undefined if the size of the volume is unknown. */
export function volumeUsage(
  { log, snapshots, engine }: ReplicaStore,
  space: DiskSpace,
): Usage | undefined {
  if (!Number.isFinite(space.totalBytes) || space.totalBytes === 0) return undefined;
  const databaseBytes = engine.disk?.stored.store.measure().fileBytes ?? 0;
  return diskUsage(
    space,
    snapshots.all.reduce((sum, { bytes }) => sum + bytes, log.bytes + databaseBytes),
  );
}

/**
 * Returns what the current rows need: their pages in the database of disk spaces, the kept snapshots, and the one that
 * is being written. Unlike the files, this figure falls as soon as rows are deleted or moved away.
 */
export function volumeNeed({ catalog, disk }: MemoryEngine, keptSnapshots: number): VolumeNeed {
  const spaces = catalog.inOrder();
  const storedBytes = spaces.reduce((sum, { overlay }) => sum + (overlay?.stored?.bytes ?? 0), 0);
  const pagesPerByte = (disk?.stored.store.measure().liveBytes ?? 0) / Math.max(1, storedBytes);
  const needOf = ({ overlay, tupleBytes }: MemorySpace): number =>
    overlay === undefined
      ? tupleBytes * (keptSnapshots + 1)
      : Math.max(0, overlay.stored?.bytes ?? 0) * (keptSnapshots + 1 + pagesPerByte);
  const sum = (some: readonly MemorySpace[]): number =>
    Math.round(some.reduce((total, space) => total + needOf(space), 0));
  return {
    liveBytes: sum(spaces),
    shardedBytes: sum(spaces.filter(({ sharding }) => sharding !== undefined)),
  };
}
