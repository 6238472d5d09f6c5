/**
 * Keeps a leader from committing mutations across keys while a `queryAll` reads, and shares the time between the two. A
 * pause only helps a read to succeed. No result depends on it, so it exists only in memory, and may expire at any moment.
 */
import { Alarm } from '../../foundation/async/alarm.ts';
import { Condition } from '../../foundation/async/condition.ts';
import type { Clock } from '../../foundation/clock.ts';

const NEVER_ABORTED = new AbortController().signal;
/** After a pause for watches, the next one waits this many times as long. Watches repeat for ever, and no caller waits for them. */
const WATCH_REST = 4;

export class CommitPauses {
  readonly #clock: Clock;
  readonly #alarm: Alarm;
  readonly #changed: Condition;
  /** When the pause of each read expires. */
  readonly #untilMs = new Map<string, number>();
  /** The reads that wait for the next turn, and the lengths of their pauses. */
  readonly #queued = new Map<string, { readonly forMs: number; readonly isWatched: boolean }>();
  /** The reads of watches that have paused commits since `#pausedSinceMs`, until the last of them has ended. */
  #watched: string[] = [];
  #pausedSinceMs: number | undefined;
  #nextTurnMs = Number.NEGATIVE_INFINITY;
  #nextWatchTurnMs = Number.NEGATIVE_INFINITY;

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
   * Pauses commits once they have run for as long as they were last paused. All reads that wait for that begin together,
   * except that watches take at most a fifth of the time. Resolves with false if the turn has not come within `waitMs`.
   */
  async pauseInTurn(
    readId: string,
    forMs: number,
    waitMs: number,
    isWatched = false,
  ): Promise<boolean> {
    this.#queued.set(readId, { forMs, isWatched });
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
    if (this.#pausedSinceMs !== undefined)
      this.#rest(nowMs, Math.max(1, nowMs - this.#pausedSinceMs));
    if (!this.isPaused && nowMs >= this.#nextTurnMs) this.#beginTurn(nowMs);
    if (this.isPaused) {
      this.#pausedSinceMs ??= nowMs;
      this.#alarm.set(this.#untilMs.values().reduce((one, other) => Math.min(one, other)));
    } else if (this.#queued.size > 0) this.#alarm.set(this.#dueMs());
    else this.#alarm.clear();
    this.#changed.notify();
  }

  /** Sets the times of the next turns, as far as the present one has ended. */
  #rest(nowMs: number, pausedMs: number): void {
    if (this.#watched.length > 0 && !this.#watched.some((readId) => this.#untilMs.has(readId))) {
      this.#nextWatchTurnMs = nowMs + WATCH_REST * pausedMs;
      this.#watched = [];
    }
    if (this.isPaused) return;
    this.#nextTurnMs = nowMs + pausedMs;
    this.#pausedSinceMs = undefined;
  }

  #beginTurn(nowMs: number): void {
    for (const [readId, { forMs, isWatched }] of this.#queued) {
      if (isWatched && nowMs < this.#nextWatchTurnMs) continue;
      if (isWatched) this.#watched.push(readId);
      this.#untilMs.set(readId, nowMs + forMs);
      this.#queued.delete(readId);
    }
  }

  /** Returns when the first of the waiting reads may begin. */
  #dueMs(): number {
    const areAllWatched = this.#queued.values().every(({ isWatched }) => isWatched);
    return Math.max(this.#nextTurnMs, areAllWatched ? this.#nextWatchTurnMs : -Infinity);
  }
}
