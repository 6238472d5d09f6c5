import { WakeUp } from '../foundation/async/wake-up.ts';
import type { Clock } from '../foundation/clock.ts';

/** The wall clock may be stepped, so a long wait is made in parts. */
const SLEEP_MS_MAX = 60_000;
const IDLE_MS = 3_600_000;

/** Wakes everything that waits for a change of the jobs, or of the streams. */
export class Notifier {
  /** Increases with each notification. */
  version = 0;
  readonly #clock: Clock;
  readonly #waiting = new Set<WakeUp>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  notify(): void {
    this.version += 1;
    for (const wakeUp of this.#waiting) wakeUp.wake();
  }

  /** Waits for at most `waitMs`, which may be infinite, unless there has been a notification since the version `seen`. */
  async wait(seen: number, waitMs: number, signal: AbortSignal): Promise<void> {
    if (seen === this.version && waitMs > 0) {
      const wakeUp = new WakeUp(this.#clock);
      this.#waiting.add(wakeUp);
      await wakeUp.sleep(
        Number.isFinite(waitMs) ? Math.min(waitMs, SLEEP_MS_MAX) : IDLE_MS,
        signal,
      );
      this.#waiting.delete(wakeUp);
    }
    // The other requests of this tick come first, so that one pass serves them all.
    await this.#clock.sleep(0);
  }

  /** Resolves with true as soon as `isMet` does, and with false after `waitMs`. It is checked only after a notification. */
  async until(
    isMet: () => Promise<boolean>,
    waitMs: number,
    signal: AbortSignal,
  ): Promise<boolean> {
    const deadlineMs = this.#clock.monotonicMs() + waitMs;
    for (;;) {
      const seen = this.version;
      if (await isMet()) return true;
      const leftMs = deadlineMs - this.#clock.monotonicMs();
      if (leftMs <= 0 || signal.aborted) return false;
      await this.wait(seen, leftMs, signal);
    }
  }
}
