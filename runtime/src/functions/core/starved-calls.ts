/**
 * Remembers the calls that were stopped to save the lease. Each pauses before its next run, and for longer after each
 * stop, so that the retries of an endless function leave time for other calls.
 */

/** The routers need about a second to return to a leader that was silent. */
const PAUSE_MS = 2000;
const PAUSE_GROWTH = 4;
const PAUSE_MS_MAX = 30_000;
const KEEP_MS = 60_000;

interface Pause {
  readonly ms: number;
  readonly untilMs: number;
}

export class StarvedCalls {
  readonly #pauses = new Map<string, Pause>();

  /** Returns when the call may run again, or undefined if it was not stopped recently. */
  pausedUntilMs(fn: string, fingerprint: number, nowMs: number): number | undefined {
    if (this.#pauses.size === 0) return undefined;
    for (const [call, { untilMs }] of this.#pauses)
      if (nowMs > untilMs + KEEP_MS) this.#pauses.delete(call);
    return this.#pauses.get(`${fingerprint} ${fn}`)?.untilMs;
  }

  stopped(fn: string, fingerprint: number, nowMs: number): void {
    const call = `${fingerprint} ${fn}`;
    const last = this.#pauses.get(call);
    const ms = last === undefined ? PAUSE_MS : Math.min(PAUSE_GROWTH * last.ms, PAUSE_MS_MAX);
    this.#pauses.set(call, { ms, untilMs: nowMs + ms });
  }
}
