/** Decides how many buckets each slice of a sliced `queryAll` reads. */

/** A slice should take this long, or scan this many rows. */
const AIM = { ms: 6, rows: 5000 } as const;

/** A storage abandons a slice of several buckets beyond either limit, and the router sends a smaller one. */
export const SLICE_MAX = { ms: 20, rows: 20_000 } as const;

export const SLICE_BUCKETS_MAX = 4096;

export interface SliceWork {
  readonly buckets: number;
  readonly ms: number;
  readonly rows: number;
}

/** Returns the size of the slice that follows one of `size` buckets. `work` is undefined if that one was abandoned. */
export function nextSliceSize(size: number, work: SliceWork | undefined): number {
  if (work === undefined) return Math.max(1, Math.floor(size / 4));
  const fitting = work.buckets / Math.max(work.ms / AIM.ms, work.rows / AIM.rows, Number.MIN_VALUE);
  return Math.max(1, Math.floor(Math.min(fitting, 2 * size, SLICE_BUCKETS_MAX)));
}
