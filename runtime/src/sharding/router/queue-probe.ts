/**
 * Tells a router whether calls are waiting in a leader's queue. An unanswered mutation may then be one of them, and
 * sending it again would only add to the load. All calls share one request at a time.
 */
import type { Clock } from '../../foundation/clock.ts';

const INTERVAL_MS = 100;

export class QueueProbe {
  readonly #clock: Clock;
  readonly #isBusy: () => Promise<boolean>;
  #nextMs = Number.NEGATIVE_INFINITY;
  #busyMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, isBusy: () => Promise<boolean>) {
    this.#clock = clock;
    this.#isBusy = isBusy;
  }

  /** Returns how long ago the leader last reported waiting calls, and asks it again in the background. */
  readonly busyAgoMs = (): number => {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs >= this.#nextMs) void this.#ask();
    return nowMs - this.#busyMs;
  };

  async #ask(): Promise<void> {
    this.#nextMs = Number.POSITIVE_INFINITY;
    const isBusy = await this.#isBusy().catch(() => false);
    const nowMs = this.#clock.monotonicMs();
    if (isBusy) this.#busyMs = nowMs;
    this.#nextMs = nowMs + INTERVAL_MS;
  }
}
