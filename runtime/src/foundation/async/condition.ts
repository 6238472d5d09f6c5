import type { Clock } from '../clock.ts';

/**
 * A condition variable. Tasks wait for a predicate on some state, and the owner of that state calls `notify` after it
 * may have changed. A predicate is also checked before the wait begins, so a notification is never missed.
 */
export class Condition {
  readonly #clock: Clock;
  readonly #checks = new Set<() => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Checks the predicates of all waiting tasks, which must therefore be cheap and must not throw. */
  notify(): void {
    for (const check of this.#checks) check();
  }

  /** Waits until `isMet` returns true, `limitMs` has passed, or the signal aborts. An infinite limit sets no timer. */
  until(
    isMet: () => boolean,
    signal: AbortSignal,
    limitMs = Number.POSITIVE_INFINITY,
  ): Promise<void> {
    if (signal.aborted || limitMs <= 0 || isMet()) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = Number.isFinite(limitMs) ? new AbortController() : undefined;
      const end = (): void => {
        this.#checks.delete(check);
        signal.removeEventListener('abort', end);
        timer?.abort('the wait has ended');
        resolve();
      };
      const check = (): void => {
        if (isMet()) end();
      };
      this.#checks.add(check);
      signal.addEventListener('abort', end, { once: true });
      if (timer !== undefined) this.#clock.sleep(limitMs, timer.signal).then(end, () => undefined);
    });
  }
}
