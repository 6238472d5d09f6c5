/** The followers' pulls that wait for the leader's next rows. They share one timer, which an append does not touch. */
import { Alarm } from '../../foundation/async/alarm.ts';
import type { Clock } from '../../foundation/clock.ts';

interface Waiting {
  readonly untilMs: number;
  readonly resume: () => void;
}

export class WaitingPulls {
  readonly #clock: Clock;
  readonly #alarm: Alarm;
  #waiting: Waiting[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#alarm = new Alarm(clock, () => this.#expire());
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /** Calls `resume` at the next `wake`, or after `waitMs` at the latest. It must not throw. */
  add(waitMs: number, resume: () => void): void {
    if (waitMs <= 0) return resume();
    const untilMs = this.#clock.monotonicMs() + waitMs;
    this.#waiting.push({ untilMs, resume });
    this.#alarm.set(untilMs);
  }

  /** Resumes all pulls before it returns. */
  wake(): void {
    const all = this.#waiting;
    if (all.length === 0) return;
    this.#waiting = [];
    for (const { resume } of all) resume();
  }

  #expire(): void {
    const nowMs = this.#clock.monotonicMs();
    const due = this.#waiting.filter(({ untilMs }) => untilMs <= nowMs);
    this.#waiting = this.#waiting.filter(({ untilMs }) => untilMs > nowMs);
    this.#alarm.set(Math.min(...this.#waiting.map(({ untilMs }) => untilMs)));
    for (const { resume } of due) resume();
  }
}
