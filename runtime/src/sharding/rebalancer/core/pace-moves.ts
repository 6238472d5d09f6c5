/**
 * How fast buckets move: as fast as nobody notices. Pure.
 *
 * A bucket takes no writes while it is on its way, so few are at once, and not for long. Between steps of its work an
 * instance looks how late its event loop is, and leaves the time to those who wait for it.
 */

/** Of all buckets here: well below a hundredth, so that it leaves room in the 99th percentile. */
const SHARE_AT_ONCE = 0.004;
/** Of rows, each of which is about half a millisecond of work for the destination. */
const CHUNKS_AT_ONCE = 24;
const FIRST_BUCKETS = 4;

/** What the last transfer was like. */
export interface TransferPace {
  readonly buckets: number;
  readonly chunks: number;
}

/**
 * How many buckets go next, of `here`, when `transfers` are under way at once. How long the last ones took does not count:
 * most of it are answers that are waited for, and fewer buckets would wait just as long.
 */
export function transferSize(last: TransferPace | undefined, here: number, transfers = 1): number {
  const most = Math.max(1, Math.floor((here * SHARE_AT_ONCE) / transfers));
  if (last === undefined) return Math.min(most, FIRST_BUCKETS);
  const fitting = Math.floor((last.buckets * CHUNKS_AT_ONCE) / Math.max(1, last.chunks));
  return Math.max(1, Math.min(most, 2 * last.buckets, fitting));
}

const PAUSE_MS_MAX = 40;

/**
 * How long to leave the loop to others after the next step, when it was `lateMs` late after this one, be it for this step
 * or for what others do: three times as long, unless that is less than any timer takes.
 */
export function nextPause(pauseMs: number, lateMs: number): number {
  const nextMs = Math.min(PAUSE_MS_MAX, Math.max(3 * lateMs, pauseMs / 2));
  return nextMs < 1 ? 0 : nextMs;
}

/**
 * Which buckets go: the last ones, so that what is left stays in one piece, and those without a running function first.
 * When nobody else is left, one of the others goes alone: the one that was tried the longest ago.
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
