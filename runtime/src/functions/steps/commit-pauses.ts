/**
 * Keeps a leader from committing mutations across keys while a `queryAll` reads, and shares the time between the two. A
 * pause only helps a read to succeed. No result depends on it, so it exists only in memory, and may expire at any moment.
 */
import { Alarm } from '../../foundation/async/alarm.ts';
import { Condition } from '../../foundation/async/condition.ts';
import type { Clock } from '../../foundation/clock.ts';

const NEVER_ABORTED = new AbortController().signal;

export class CommitPauses {
  readonly #clock: Clock;
  readonly #alarm: Alarm;
  readonly #changed: Condition;
  /** When the pause of each read expires. */
  readonly #untilMs = new Map<string, number>();
  /** The reads that wait for the next turn, and the lengths of their pauses. */
  readonly #queued = new Map<string, number>();
  #pausedSinceMs: number | undefined;
  #nextTurnMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#alarm = new Alarm(clock, () => this.#update());
    this.#changed = new Condition(clock);
  }

  get isPaused(): boolean {
    return this.#untilMs.size > 0;
  }

  /** Resolves when commits may go on, or after `limitMs`. */
  resumed(limitMs: number): Promise<void> {
    return this.#changed.until(() => !this.isPaused, NEVER_ABORTED, limitMs);
  }

  pause(readId: string, forMs: number): void {
    this.#untilMs.set(readId, this.#clock.monotonicMs() + forMs);
    this.#update();
  }

  /**
   * Pauses commits once they have run for as long as they were last paused. All reads that wait for that begin together.
   * Resolves with false if the turn has not come within `waitMs`.
   */
  async pauseInTurn(readId: string, forMs: number, waitMs: number): Promise<boolean> {
    this.#queued.set(readId, forMs);
    this.#update();
    await this.#changed.until(() => !this.#queued.has(readId), NEVER_ABORTED, waitMs);
    this.#queued.delete(readId);
    return this.#untilMs.has(readId);
  }

  resume(readId: string): void {
    if (this.#untilMs.delete(readId) || this.#queued.delete(readId)) this.#update();
  }

  #update(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [readId, untilMs] of this.#untilMs)
      if (untilMs <= nowMs) this.#untilMs.delete(readId);
    if (!this.isPaused && this.#pausedSinceMs !== undefined) {
      this.#nextTurnMs = nowMs + Math.max(1, nowMs - this.#pausedSinceMs);
      this.#pausedSinceMs = undefined;
    }
    if (!this.isPaused && nowMs >= this.#nextTurnMs) {
      for (const [readId, forMs] of this.#queued) this.#untilMs.set(readId, nowMs + forMs);
      this.#queued.clear();
    }
    if (this.isPaused) {
      this.#pausedSinceMs ??= nowMs;
      this.#alarm.set(this.#untilMs.values().reduce((one, other) => Math.min(one, other)));
    } else if (this.#queued.size > 0) this.#alarm.set(this.#nextTurnMs);
    else this.#alarm.clear();
    this.#changed.notify();
  }
}
