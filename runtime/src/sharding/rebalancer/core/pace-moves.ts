/**
 * Paces bucket transfers so that they run as fast as possible without affecting request latency.
 *
 * A bucket is not writable while it is in transit, so transfers are small and short. Between steps, an instance
 * measures its event loop delay, and pauses to leave time for requests.
 */

/**
 * The largest share of a replica set's buckets that may be in transit at once. Writes to those buckets must wait. With
 * a share well below 1%, fewer than 1% of writes wait, so the 99th percentile of latency is unaffected.
 */
const SHARE_AT_ONCE = 0.004;
/** The target number of chunks per transfer. Each costs the destination about half a millisecond. */
const CHUNKS_AT_ONCE = 24;
const FIRST_BUCKETS = 4;

/** The size of the previous transfer. */
export interface TransferPace {
  readonly buckets: number;
  readonly chunks: number;
}

/**
 * Returns the number of buckets for the next transfer, given `here` local buckets and `transfers` concurrent transfers.
 * It aims at `CHUNKS_AT_ONCE` chunks, judging by the size of the last transfer. A slow transfer does not make the next
 * one smaller, because its time is mostly network round trips, which would take just as long with fewer buckets.
 */
export function transferSize(last: TransferPace | undefined, here: number, transfers = 1): number {
  const most = Math.max(1, Math.floor((here * SHARE_AT_ONCE) / transfers));
  if (last === undefined) return Math.min(most, FIRST_BUCKETS);
  const fitting = Math.floor((last.buckets * CHUNKS_AT_ONCE) / Math.max(1, last.chunks));
  return Math.max(1, Math.min(most, 2 * last.buckets, fitting));
}

/**
 * A transfer stops pausing between chunks once its buckets have rejected writes for this long. The waiting writes would
 * otherwise reach their deadlines, which is worse than a higher latency of other requests.
 */
export const PACED_MS_MAX = 1000;

const PAUSE_MS_MAX = 40;

/**
 * Returns how long to pause after the next step of a transfer, given the previous pause and the measured event loop
 * delay `lateMs`. The pause is three times the delay, up to a limit, and at least half the previous pause. A pause
 * below 1 ms, too short for a timer, becomes 0.
 */
export function nextPause(pauseMs: number, lateMs: number): number {
  const nextMs = Math.min(PAUSE_MS_MAX, Math.max(3 * lateMs, pauseMs / 2));
  return nextMs < 1 ? 0 : nextMs;
}

/**
 * Chooses the buckets to send. The highest ids go first, so that the remaining range stays contiguous. Buckets for
 * which `isBusy` is true are skipped. If all are busy, the result is the single bucket that was tried least recently.
 */
export function chooseBuckets(
  active: readonly number[],
  count: number,
  isBusy: (id: number) => boolean,
  triedMs: (id: number) => number = () => 0,
): readonly number[] {
  const chosen: number[] = [];
  for (let index = active.length - 1; index >= 0 && chosen.length < count; index--) {
    const id = active[index] as number;
    if (!isBusy(id)) chosen.push(id);
  }
  if (chosen.length > 0 || count <= 0) return chosen.toReversed();
  const earliestMs = active.reduce((least, id) => Math.min(least, triedMs(id)), Infinity);
  return active.filter((id) => triedMs(id) === earliestMs).slice(-1);
}
