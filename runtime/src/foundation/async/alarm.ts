import type { Clock } from '../clock.ts';

/** A one-shot timer that fires at the earliest of the times that it has been set to. */
export class Alarm {
  readonly #clock: Clock;
  readonly #ring: () => void;
  #atMs = Number.POSITIVE_INFINITY;
  #sleep = new AbortController();

  constructor(clock: Clock, ring: () => void) {
    this.#clock = clock;
    this.#ring = ring;
  }

  /** Sets the alarm for `atMs` on the monotonic clock, unless it is already set for an earlier time. */
  set(atMs: number): void {
    if (atMs >= this.#atMs) return;
    this.clear();
    this.#atMs = atMs;
    const sleep = new AbortController();
    this.#sleep = sleep;
    this.#clock.sleep(Math.max(1, atMs - this.#clock.monotonicMs()), sleep.signal).then(
      () => {
        this.#atMs = Number.POSITIVE_INFINITY;
        this.#ring();
      },
      () => undefined,
    );
  }

  /** Fires immediately if the alarm is set, and otherwise does nothing. */
  ringNow(): void {
    if (this.#atMs === Number.POSITIVE_INFINITY) return;
    this.clear();
    this.#ring();
  }

  clear(): void {
    this.#atMs = Number.POSITIVE_INFINITY;
    this.#sleep.abort('not needed any more');
  }
}
