/** A queue in which each caller gets a turn of the event loop to itself, so that I/O and timers run between them. */
import type { Clock } from '../clock.ts';

export class Turns {
  readonly #clock: Clock;
  #last: Promise<void> = Promise.resolve();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves one event loop turn after the previous caller's promise. */
  next(): Promise<void> {
    this.#last = this.#last.then(() => this.#clock.sleep(0));
    return this.#last;
  }
}
