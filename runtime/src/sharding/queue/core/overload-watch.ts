const WINDOW_MS = 1000;
const WINDOWS_LEAST = 2;
const EXCESS_LEAST = 1.25;
/** A pause of this length is a stall, and not the other work of a turn. */
export const STALL_MS = 200;
/** With an empty queue, only a pause that is shorter than this can be the work of receiving the next call. */
const IDLE_MS = 10;
/** A call may have been stalled if it takes this many times as long as its function usually does. */
const UNUSUAL_TIMES = 4;
const WORKING_SHARE_LEAST = 0.5;

/**
 * Tells a lasting overload from a burst, and from stalls. A window is strained if a call was rejected in it, the storage
 * worked on calls for most of it, and calls arrived clearly faster than it started them while it worked. The overload is
 * lasting after two such windows in a row.
 */
export class OverloadWatch {
  arrived = 0;
  started = 0;
  rejected = 0;
  /** When the last window of a lasting overload ended. */
  lastedMs = Number.NEGATIVE_INFINITY;
  #sinceMs = Number.NEGATIVE_INFINITY;
  #strained = 0;
  readonly #cpuMs: () => number;
  #cpuBeforeMs = 0;
  #seenMs = 0;
  /** The time between calls in which the storage was idle or stalled. */
  #pausedMs = 0;
  /** The time in calls that took unusually long. */
  #unusualMs = 0;

  constructor(cpuMs: () => number) {
    this.#cpuMs = cpuMs;
  }

  get isLasting(): boolean {
    return this.#strained >= WINDOWS_LEAST;
  }

  /** Records that a call has run until now. */
  ran(nowMs: number, usualMs: number): void {
    const ms = nowMs - this.#seenMs;
    this.#seenMs = nowMs;
    if (ms >= STALL_MS && ms > UNUSUAL_TIMES * usualMs) this.#unusualMs += ms;
  }

  /** Records the time since the last call, and ends the current window if it is over. `isIdle` says that no call is waiting. */
  advance(nowMs: number, isIdle: boolean): void {
    const pauseMs = nowMs - this.#seenMs;
    this.#seenMs = nowMs;
    if (pauseMs >= (isIdle ? IDLE_MS : STALL_MS)) this.#pausedMs += pauseMs;
    if (nowMs - this.#sinceMs >= WINDOW_MS) this.#endWindow(nowMs);
  }

  #endWindow(nowMs: number): void {
    const elapsedMs = nowMs - this.#sinceMs;
    const cpuMs = this.#cpuMs();
    // A long call was stalled only for as long as the process did not compute.
    const stalledMs = Math.max(0, this.#unusualMs - (cpuMs - this.#cpuBeforeMs));
    const workingShare = 1 - (this.#pausedMs + stalledMs) / elapsedMs;
    const isStrained =
      this.rejected > 0 &&
      workingShare > WORKING_SHARE_LEAST &&
      workingShare * this.arrived > EXCESS_LEAST * this.started;
    this.#strained = isStrained ? this.#strained + 1 : 0;
    if (this.isLasting) this.lastedMs = nowMs;
    this.#sinceMs = nowMs;
    this.#cpuBeforeMs = cpuMs;
    this.arrived = this.started = this.rejected = this.#pausedMs = this.#unusualMs = 0;
  }
}
