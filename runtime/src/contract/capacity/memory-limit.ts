/**
 * Defines how a container's memory limit is divided between stored rows and everything else: the launcher process, the
 * JavaScript heap, buffers and threads. The operator uses these numbers to reject a limit that is too low, and
 * instances use them to size `memtx_memory`, the memory for rows. They were measured with `test/bench/storage/memory.ts`.
 */
const MIB = 2 ** 20;

/** The minimum value of `memtx_memory`. */
export const ROW_MEMORY_MIN_BYTES = 32 * MIB;

/** The smallest usable container memory limit. Below it, an instance is OOM-killed under load even with few rows. */
export const MEMORY_LIMIT_MIN_BYTES = 192 * MIB;

/** Below this container memory limit, the launcher trades some throughput for a smaller JavaScript heap. */
export const TIGHT_LIMIT_BYTES = 1024 * MIB;

/** Up to this container memory limit, rows get only `ROW_MEMORY_MIN_BYTES`. */
const BASE_BYTES = 224 * MIB;

/**
 * The share of the memory above `BASE_BYTES` that goes to rows. The rest is headroom for the application, and for rows
 * that are stored even when `memtx_memory` is full, such as those that a follower replicates.
 */
const ROW_SHARE = 0.8;

/** Returns the default `memtx_memory` for a memory limit, in bytes, rounded down to a multiple of 1 MiB. */
export function rowMemoryFor(limitBytes: number): number {
  const spare = Math.max(0, limitBytes - BASE_BYTES);
  return ROW_MEMORY_MIN_BYTES + Math.floor((spare * ROW_SHARE) / MIB) * MIB;
}

/**
 * Returns the lower of the declared memory limit and the cgroup limit, or Infinity if there is neither. Two values mean
 * "no limit": 0, and the huge number that an unlimited cgroup reports.
 */
export function effectiveMemoryLimit(declaredBytes: number, cgroupBytes: number): number {
  return Math.min(...[declaredBytes, cgroupBytes].filter((bytes) => bytes > 0 && bytes < 2 ** 50));
}
