import type { Clock } from './clock.ts';

/**
 * A clock whose wall time does not follow a jump of the machine's clock. It goes on from the time before the jump, at the
 * pace of the monotonic clock, until its owner decides which time is right. Every reading checks for a jump, so no caller
 * sees one first.
 *
 * An offset is a wall time minus the monotonic time.
 */
export class SteadyClock implements Clock {
  readonly monotonicMs: Clock['monotonicMs'];
  readonly sleep: Clock['sleep'];
  readonly #machine: Clock;
  readonly #stepMaxMs: number;
  readonly #onJump: () => void;
  #machineMs = Number.NaN;
  #machineOffsetMs: number;
  #heldOffsetMs: number | undefined;

  /** Steps of up to `stepMaxMs` are followed. `onJump` is called inside a reading, so it must only take note. */
  constructor(machine: Clock, stepMaxMs: number, onJump: () => void) {
    this.monotonicMs = machine.monotonicMs.bind(machine);
    this.sleep = machine.sleep.bind(machine);
    this.#machine = machine;
    this.#stepMaxMs = stepMaxMs;
    this.#onJump = onJump;
    this.#machineOffsetMs = machine.wallMs() - machine.monotonicMs();
  }

  readonly wallMs = (): number => {
    const wallMs = this.#machine.wallMs();
    if (wallMs !== this.#machineMs) this.#check(wallMs);
    const heldMs = this.#heldOffsetMs;
    return heldMs === undefined ? wallMs : Math.floor(this.monotonicMs() + heldMs);
  };

  /** The offsets of the machine's clock, and of the time that `wallMs` returns. */
  offsets(): { readonly machineMs: number; readonly usedMs: number } {
    this.wallMs();
    const machineMs = this.#machineOffsetMs;
    return { machineMs, usedMs: this.#heldOffsetMs ?? machineMs };
  }

  /** Goes by the time with this offset from now on, or by the machine's clock if it is undefined. */
  use(offsetMs: number | undefined): void {
    this.#heldOffsetMs = offsetMs;
  }

  #check(wallMs: number): void {
    const beforeMs = this.#machineOffsetMs;
    this.#machineMs = wallMs;
    this.#machineOffsetMs = wallMs - this.monotonicMs();
    if (Math.abs(this.#machineOffsetMs - beforeMs) <= this.#stepMaxMs) return;
    // A process that is paused between the two readings sees a jump too, but not in a second pair.
    this.#machineOffsetMs = this.#machine.wallMs() - this.monotonicMs();
    if (Math.abs(this.#machineOffsetMs - beforeMs) <= this.#stepMaxMs) return;
    this.#heldOffsetMs ??= beforeMs;
    this.#onJump();
  }
}
