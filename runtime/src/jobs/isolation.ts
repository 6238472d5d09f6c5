/**
 * Decides when the handlers of jobs and streams may start on one instance, so that a suspect runs alone.
 *
 * A suspect is work that was running when earlier processes died or hung. If this process is lost too, no other work is
 * blamed for it. Handlers can run for hours, so each keeps others waiting only for its first seconds. Two suspects never overlap.
 */
import type { Clock } from '../foundation/clock.ts';

/** Must be called once, when the admitted work has ended. */
export type Leave = () => void;

/** Work that was not admitted asks again after this time. */
export const ASK_AGAIN_MS = 100;
const ALONE_MS = 10_000;
/** No other work starts for this long after a suspect has asked or ended, so that the next suspect gets its turn. */
const RESERVED_MS = 500;

export class Isolation {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #running = new Set<{ readonly startedMs: number }>();
  #hasSuspect = false;
  #reservedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Returns undefined if the work must wait. */
  admit(isSuspect: boolean): Leave | undefined {
    const nowMs = this.#clock.monotonicMs();
    if (isSuspect) return this.#admitSuspect(nowMs);
    if (nowMs < this.#reservedUntilMs) return undefined;
    const work = { startedMs: nowMs };
    this.#running.add(work);
    return () => void this.#running.delete(work);
  }

  #admitSuspect(nowMs: number): Leave | undefined {
    if (this.#hasSuspect) return undefined;
    const mustWait = [...this.#running].some(({ startedMs }) => startedMs > nowMs - ALONE_MS);
    this.#reservedUntilMs = nowMs + (mustWait ? RESERVED_MS : ALONE_MS);
    if (mustWait) return undefined;
    this.#hasSuspect = true;
    return () => {
      this.#hasSuspect = false;
      this.#reservedUntilMs = this.#clock.monotonicMs() + RESERVED_MS;
    };
  }
}
