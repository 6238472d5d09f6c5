/**
 * How the memory limit of a container is divided between rows and everything else: the launcher, the JavaScript heap,
 * buffers and threads. The operator rejects limits by these numbers, and instances size `memtx_memory` by them. They
 * come from `test/bench/memory.ts`.
 */
const MIB = 2 ** 20;

/** The least that `memtx_memory` may be. */
export const ROW_MEMORY_MIN_BYTES = 32 * MIB;

/** Below this an instance is killed under load, however few rows it has. */
export const MEMORY_LIMIT_MIN_BYTES = 192 * MIB;

/** Below this the launcher trades some throughput for a smaller heap. */
export const TIGHT_LIMIT_BYTES = 1024 * MIB;

/** Up to this limit, rows get the least that they may. */
const BASE_BYTES = 224 * MIB;

/** Of each byte beyond the base; the rest is headroom for the application and for rows that are not checked. */
const ROW_SHARE = 0.8;

/** The default of `memtx_memory` under a limit, in whole MiB. */
export function rowMemoryFor(limitBytes: number): number {
  const spare = Math.max(0, limitBytes - BASE_BYTES);
  return ROW_MEMORY_MIN_BYTES + Math.floor((spare * ROW_SHARE) / MIB) * MIB;
}

/**
 * The lower of the declared limit and that of the cgroup; Infinity when there is neither. Both are 0 when absent, and a
 * cgroup without a limit reports a huge number.
 */
export function effectiveMemoryLimit(declaredBytes: number, cgroupBytes: number): number {
  return Math.min(...[declaredBytes, cgroupBytes].filter((bytes) => bytes > 0 && bytes < 2 ** 50));
}
