import type { Clock } from '../../foundation/clock.ts';
import { bucketIdStrCrc32 } from '../core/bucket-id.ts';

const SENDERS = 2 ** 30;
const STEP_MS = 100;

/**
 * Identifies this process's monotonic clock to the storages. The id changes when that clock shifts against the wall clock,
 * as after a restart or a suspension, because its calls would otherwise seem delayed.
 */
export class Sender {
  readonly #own: number;
  readonly #clock: Clock;
  #step: number;

  constructor(instanceUuid: string, clock: Clock) {
    this.#own = bucketIdStrCrc32(instanceUuid, SENDERS);
    this.#clock = clock;
    this.#step = Math.round(this.#steps(clock.monotonicMs()));
  }

  /** The id of the latest call. It suffices for a call that carries no time. */
  get last(): number {
    return (this.#own + this.#step) % SENDERS;
  }

  /** Returns the id for a call that is sent at this monotonic time. */
  at(sentMs: number): number {
    // Calls keep their order only under one id, so neither rounding nor a pause between the two readings may change it.
    if (this.#isShifted(sentMs) && this.#isShifted(this.#clock.monotonicMs()))
      this.#step = Math.round(this.#steps(this.#clock.monotonicMs()));
    return this.last;
  }

  #isShifted(monotonicMs: number): boolean {
    return Math.abs(this.#steps(monotonicMs) - this.#step) >= 1;
  }

  #steps(monotonicMs: number): number {
    return (this.#clock.wallMs() - monotonicMs) / STEP_MS;
  }
}
