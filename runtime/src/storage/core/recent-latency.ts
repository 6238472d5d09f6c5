/** Tells a disk that stays slow from one that had a slow moment. It takes at most one sample per second. */

/** A latency is sustained if `NEEDED` of the last `KEPT` samples reach it. */
const KEPT = 7;
const NEEDED = 5;
const MAX_AGE_MS = 15_000;
/** A long operation counts once per second that it took, but is never enough alone: the process may have been paused. */
const WEIGHT_MAX = 3;

export class RecentLatency {
  #samples: readonly { readonly ms: number; readonly atMs: number }[] = [];

  add(ms: number, nowMs: number): void {
    const length = Math.min(WEIGHT_MAX, Math.max(1, Math.floor(ms / 1000)));
    const added = Array.from({ length }, () => ({ ms, atMs: nowMs }));
    this.#samples = [...this.#samples, ...added].slice(-KEPT);
  }

  latestMs(nowMs: number): number {
    return this.#recent(nowMs).at(-1) ?? 0;
  }

  sustainedMs(nowMs: number): number {
    return this.#recent(nowMs).toSorted((a, b) => b - a)[NEEDED - 1] ?? 0;
  }

  /** Returns the higher of the latest and the sustained latency, so that a disk that has just slowed down counts as slow. */
  currentMs(nowMs: number): number {
    return Math.max(this.latestMs(nowMs), this.sustainedMs(nowMs));
  }

  #recent(nowMs: number): readonly number[] {
    return this.#samples.filter(({ atMs }) => nowMs - atMs <= MAX_AGE_MS).map(({ ms }) => ms);
  }
}
