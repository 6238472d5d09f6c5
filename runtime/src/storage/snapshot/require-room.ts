/**
 * A snapshot must not use up the disk space that the WAL needs, because an instance can run without a new snapshot but
 * not without its WAL. Writing a snapshot therefore fails as soon as the free space falls below a reserve. The reserve
 * lets the WAL keep growing until the partial snapshot file has been removed.
 */
import { ClusterError } from '../../foundation/errors.ts';
import type { Disk } from '../disk.ts';

const RESERVE_BYTES = 64 * 1024 * 1024;
/** On a small volume, the free space that is reserved for the WAL is limited to this fraction of the volume. */
const RESERVE_SHARE = 1 / 8;

/** Throws if the disk's free space is below the reserve for the WAL. Call it before writing each part of a snapshot. */
export function requireRoom(disk: Disk): void {
  if (roomForSnapshots(disk) >= 0) return;
  const { freeBytes } = disk.space();
  throw new ClusterError('STORAGE_FAILED', {
    message: `The disk is nearly full: the last ${Math.ceil(freeBytes / 1024 ** 2)} MiB are reserved for the WAL`,
  });
}

/** Returns the free bytes above the reserve for the WAL. The result is negative if the reserve is in use. */
export function roomForSnapshots(disk: Disk): number {
  const { freeBytes, totalBytes } = disk.space();
  return freeBytes - Math.min(RESERVE_BYTES, totalBytes * RESERVE_SHARE);
}
