/**
 * Limits how many scans continue past their first slice at the same time. The others wait in order. Without a limit,
 * all scans would advance together, none would end in time, and their slices would add up to one long turn.
 */

import { within } from '../../foundation/async/within.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';

export const LONG_SCANS_MAX = 16;
const WAITING_MAX = 10_000;
const WAIT_MS_MAX = 600_000;

export class LongScans {
  readonly #clock: Clock;
  readonly #waiting = new Set<() => void>();
  #running = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs the rest of a scan that has `leftMs` to end. It is rejected if it must wait for over half of that time. */
  async run<T>(leftMs: number, rest: () => Promise<T>): Promise<T> {
    if (this.#running < LONG_SCANS_MAX) this.#running++;
    else await this.#wait(Math.min(leftMs / 2, WAIT_MS_MAX));
    try {
      return await rest();
    } finally {
      const [next] = this.#waiting;
      if (next === undefined) this.#running--;
      else if (this.#waiting.delete(next)) next();
    }
  }

  async #wait(limitMs: number): Promise<void> {
    if (this.#waiting.size < WAITING_MAX) {
      let wake = (): void => undefined;
      const woken = new Promise<void>((resolve) => {
        wake = resolve;
      });
      this.#waiting.add(wake);
      await within(this.#clock, limitMs, woken);
      if (!this.#waiting.delete(wake)) return;
    }
    throw new ClusterError('OVERLOADED', {
      message: `The storage is overloaded: it is running ${LONG_SCANS_MAX} long scans, and this one could not continue in time. Try again in 1 s, or use an index.`,
      details: { retryAfter: 1 },
    });
  }
}
