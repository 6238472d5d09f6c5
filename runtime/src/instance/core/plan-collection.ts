/** Decides when a process near its memory limit collects garbage early. */

const MIB = 1024 * 1024;
/**
 * V8 lets buffers of this size die before it collects them, because it knows nothing of the container's limit. The
 * figure also leaves room for the launcher, which shares that limit.
 */
const NEAR_BYTES = 160 * MIB;
/** The least growth of buffers that is worth a collection. More is allowed while there is more room. */
const GROWTH_BYTES_MIN = 8 * MIB;
const GROWTH_SHARE = 1 / 6;
/** The process is checked often enough for buffers that are allocated at this rate. */
const BYTES_PER_MS = MIB / 2;
const CHECK_MS = { least: 50, most: 2000 };

export interface MemoryReading {
  readonly limitBytes: number;
  readonly residentBytes: number;
  /** How much the buffers that V8 tracks have grown since their low point after the last collection. */
  readonly grownBytes: number;
}

export interface CollectionPlan {
  readonly collects: boolean;
  readonly nextCheckMs: number;
}

export function planCollection(reading: MemoryReading): CollectionPlan {
  const room = reading.limitBytes - reading.residentBytes;
  const allowed = Math.max(GROWTH_BYTES_MIN, GROWTH_SHARE * room);
  const waitMs = (room - NEAR_BYTES / 2) / BYTES_PER_MS;
  return {
    collects: room < NEAR_BYTES && reading.grownBytes >= allowed,
    nextCheckMs: Math.min(CHECK_MS.most, Math.max(CHECK_MS.least, waitMs)),
  };
}
