/**
 * Decides what the free space of the data volume allows. As it shrinks, an instance first raises a warning, then stops
 * taking snapshots (`snapshot/require-room.ts`), and then stops accepting rows. The space that is left at that point is
 * for the writes in flight, the config and the instance's own state.
 */
import type { Usage } from '../../contract/capacity/capacity.ts';

interface Space {
  readonly freeBytes: number;
  readonly totalBytes: number;
}

const MIB = 1024 * 1024;
/** Both are half of what a snapshot leaves free, so a snapshot in progress never makes writes fail. */
const FLOOR_BYTES = 32 * MIB;
const FLOOR_SHARE = 1 / 16;
/** A full disk needs this multiple of the floor to accept rows again, so that it does not alternate with each write. */
const RESUME_FACTOR = 1.5;

const RESERVE_BYTES = 8 * MIB;
/** A volume with more free space than `AMPLE_BYTES` rarely fills between two checks, so it gets a small reserve. */
const AMPLE_BYTES = 16 * 1024 * MIB;
const SMALL_RESERVE_BYTES = MIB / 4;

/** The checks assume that a volume fills no faster than this. */
const FILL_BYTES_PER_MS = MIB;
const CHECK_MS_MAX = 1000;
const FULL_CHECK_MS = 100;

const COUNTED_BYTES_MIN = 10 * 1024 * MIB;
const COUNTED_PER_OWN_BYTE = 5;

function floorOf({ totalBytes }: Space): number {
  return Math.min(FLOOR_BYTES, totalBytes * FLOOR_SHARE);
}

/**
 * A follower goes on to half of a leader's floor. On volumes of the same size the leader therefore stops first, and its
 * followers stay in sync.
 */
export function isDiskFull(
  space: Space,
  { isLeader, wasFull }: { readonly isLeader: boolean; readonly wasFull: boolean },
): boolean {
  const floor = floorOf(space) / (isLeader ? 1 : 2);
  return space.freeBytes < floor * (wasFull ? RESUME_FACTOR : 1);
}

/** Returns the size to which the reserve file should grow. It is 0 if growing could bring the volume near its floor. */
export function wantedReserveBytes(space: Space): number {
  if (space.freeBytes > AMPLE_BYTES) return SMALL_RESERVE_BYTES;
  const floor = floorOf(space);
  const bytes = Math.floor(Math.min(RESERVE_BYTES, floor));
  return space.freeBytes - bytes >= floor * RESUME_FACTOR ? bytes : 0;
}

/** Returns how long a measurement may be relied on. */
export function nextCheckMs(space: Space, isFull: boolean): number {
  if (isFull) return FULL_CHECK_MS;
  const untilFullMs = (space.freeBytes - floorOf(space)) / FILL_BYTES_PER_MS;
  return Math.max(1, Math.min(CHECK_MS_MAX, untilFullMs));
}

/**
 * Returns how full the volume is for an instance whose own files take `ownBytes`. Of a large disk that mostly
 * holds other files, such as a laptop's, only a part counts, because its last tenth is plenty for a small instance.
 */
export function diskUsage({ freeBytes, totalBytes }: Space, ownBytes: number): Usage {
  const limit = Math.min(totalBytes, Math.max(COUNTED_BYTES_MIN, COUNTED_PER_OWN_BYTE * ownBytes));
  return { used: Math.max(0, limit - freeBytes), limit };
}
