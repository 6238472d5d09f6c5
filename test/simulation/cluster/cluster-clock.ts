/**
 * Simulates the wall clock and the monotonic clock of one machine, which run slightly faster or slower than true time.
 * As on Linux, the monotonic clock stops while the machine is suspended.
 */
import type { Clock } from '../../../runtime/src/foundation/clock.ts';

export class MachineClock implements Clock {
  readonly #world: Clock;
  readonly #rate: number;
  readonly #startMs: number;
  #suspendedMs = 0;

  constructor(world: Clock, rate: number, startMs: number) {
    this.#world = world;
    this.#rate = rate;
    this.#startMs = startMs;
  }

  monotonicMs(): number {
    return this.#startMs + this.#world.monotonicMs() * this.#rate - this.#suspendedMs;
  }

  wallMs(): number {
    return Math.trunc(1_700_000_000_000 + this.#world.monotonicMs() * this.#rate);
  }

  sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    return this.#world.sleep(delayMs / this.#rate, signal);
  }

  /** Records that the machine has resumed after a suspension of `suspendedMs`. */
  resumed(suspendedMs: number): void {
    this.#suspendedMs += suspendedMs * this.#rate;
  }
}
