import type { Clock } from '../../foundation/clock.ts';
import { nextPause } from './core/pace-moves.ts';

/**
 * Steps of long work, of which many may be under way: one after another, with a turn for everybody else between them, and
 * more time the busier they are.
 */
export class Pace {
  readonly #clock: Clock;
  #pauseMs = 0;
  #last: Promise<void> = Promise.resolve();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves when the next step may run, which must not wait for anything. */
  turn(signal?: AbortSignal): Promise<void> {
    const turn = this.#last.then(() => this.#rest(signal));
    this.#last = turn.catch(() => undefined);
    return turn;
  }

  async #rest(signal: AbortSignal | undefined): Promise<void> {
    const beganMs = this.#clock.monotonicMs();
    await this.#clock.sleep(this.#pauseMs, signal);
    // The step before was made in this time.
    const lateMs = this.#clock.monotonicMs() - beganMs - this.#pauseMs;
    this.#pauseMs = nextPause(this.#pauseMs, lateMs);
  }
}
