import type { Clock } from '../foundation/clock.ts';

interface Timer {
  readonly dueMs: number;
  readonly fire: () => void;
}

export interface SimulatedClockOptions {
  /**
   * Set this if the code under test waits only for this clock and for promises, and never for real I/O. The clock then
   * yields to the event loop only occasionally instead of before every timer, which is faster. An unhandled rejection
   * still ends the process as it would in production, at the latest when the clock next yields.
   */
  readonly isAlone?: boolean;
}

/** With `isAlone`, the clock yields to the event loop once per this many events. */
const EVENTS_IN_A_TURN = 16;
/** After this many timers at one instant, the code under test is taken to be in an endless loop. */
const TIMERS_AT_ONCE_MAX = 1_000_000;

/** A clock that advances only on request. The same sleeps end in the same order in every run. */
export class SimulatedClock implements Clock {
  readonly #eventsInTurn: number;
  #nowMs = 0;
  #events = 0;
  #firedAtOnce = 0;
  /** Its stack shows who keeps the clock from advancing. */
  #standstill: Error | undefined;
  /** Timers are kept in creation order, so that the older one fires first when two are due at the same time. */
  readonly #timers: Timer[] = [];

  constructor({ isAlone = false }: SimulatedClockOptions = {}) {
    this.#eventsInTurn = isAlone ? EVENTS_IN_A_TURN : 1;
  }

  monotonicMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return Math.trunc(1_700_000_000_000 + this.#nowMs);
  }

  sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    if (this.#firedAtOnce >= TIMERS_AT_ONCE_MAX && delayMs <= 0)
      this.#standstill = new Error(
        `The simulated clock is stuck at ${this.#nowMs} ms, because a loop keeps sleeping for ${delayMs} ms.`,
      );
    return new Promise((resolve, reject) => {
      if (signal?.aborted === true) {
        reject(signal.reason as Error);
        return;
      }
      const timer: Timer = {
        dueMs: this.#nowMs + Math.max(0, delayMs),
        fire,
      };
      const abort = (): void => {
        this.#remove(this.#timers.indexOf(timer));
        reject(signal?.reason as Error);
      };
      function fire(): void {
        signal?.removeEventListener('abort', abort);
        resolve();
      }
      signal?.addEventListener('abort', abort, { once: true });
      this.#timers.push(timer);
    });
  }

  /**
   * Lets pending work run, and then jumps to the next timer and fires it. Resolves with false if there is none. Rejects
   * if an endless series of sleeps without a delay keeps the time from advancing.
   */
  async next(): Promise<boolean> {
    await this.#settled();
    if (this.#standstill !== undefined) throw this.#standstill;
    const index = this.#soonest();
    const timer = this.#timers[index];
    if (timer === undefined) return false;
    this.#remove(index);
    this.#firedAtOnce = timer.dueMs > this.#nowMs ? 0 : this.#firedAtOnce + 1;
    this.#nowMs = Math.max(this.#nowMs, timer.dueMs);
    timer.fire();
    return true;
  }

  /** Advances the clock by `durationMs`, and fires every timer that becomes due on the way. */
  async advance(durationMs: number): Promise<void> {
    const endMs = this.#nowMs + durationMs;
    for (;;) {
      await new Promise((resolve) => setImmediate(resolve));
      const due = this.#timers.some((timer) => timer.dueMs <= endMs);
      if (!due) break;
      await this.next();
    }
    if (endMs > this.#nowMs) this.#firedAtOnce = 0;
    this.#nowMs = endMs;
    await new Promise((resolve) => setImmediate(resolve));
  }

  /**
   * Waits until all pending promise callbacks have run. `setImmediate` guarantees that, but costs a turn of the event
   * loop. `nextTick` is cheaper, and is enough if the caller has already awaited something. The caller then runs as a
   * promise callback itself, and Node runs all other promise callbacks before it returns to the `nextTick` queue.
   */
  #settled(): Promise<void> {
    this.#events += 1;
    const isTurn = this.#events % this.#eventsInTurn === 0;
    return new Promise((resolve) => (isTurn ? setImmediate(resolve) : process.nextTick(resolve)));
  }

  #soonest(): number {
    let soonest = 0;
    for (let index = 1; index < this.#timers.length; index++) {
      if (this.#dueMs(index) < this.#dueMs(soonest)) soonest = index;
    }
    return soonest;
  }

  #dueMs(index: number): number {
    return this.#timers[index]?.dueMs ?? Number.POSITIVE_INFINITY;
  }

  #remove(index: number): void {
    if (index >= 0) this.#timers.splice(index, 1);
  }
}
