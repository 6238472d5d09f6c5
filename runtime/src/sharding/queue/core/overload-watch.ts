const WINDOW_MS = 1000;
const WINDOWS_LEAST = 2;
const EXCESS_LEAST = 1.25;

/**
 * Tells a lasting overload from a burst. A window is strained if a call was rejected in it, and clearly more calls
 * arrived than were started. The overload is lasting after two such windows in a row.
 */
export class OverloadWatch {
  arrived = 0;
  started = 0;
  rejected = 0;
  /** When the last window of a lasting overload ended. */
  lastedMs = Number.NEGATIVE_INFINITY;
  #sinceMs = Number.NEGATIVE_INFINITY;
  #strained = 0;

  get isLasting(): boolean {
    return this.#strained >= WINDOWS_LEAST;
  }

  /** Ends the current window if it is over. `isIdle` says that no call is waiting. */
  advance(nowMs: number, isIdle: boolean): void {
    const elapsedMs = nowMs - this.#sinceMs;
    if (elapsedMs < WINDOW_MS) return;
    const hasPaused = isIdle && elapsedMs >= 2 * WINDOW_MS;
    const isStrained = this.rejected > 0 && this.arrived > EXCESS_LEAST * this.started;
    this.#strained = isStrained && !hasPaused ? this.#strained + 1 : 0;
    if (this.isLasting) this.lastedMs = nowMs;
    this.#sinceMs = nowMs;
    this.arrived = this.started = this.rejected = 0;
  }
}
