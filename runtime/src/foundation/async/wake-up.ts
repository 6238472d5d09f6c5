import type { Clock } from '../clock.ts';

/** An interruptible sleep. A wake-up that arrives between sleeps ends the next sleep immediately. */
export class WakeUp {
  readonly #clock: Clock;
  #pending = false;
  #end: (() => void) | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  wake(): void {
    this.#pending = true;
    this.#end?.();
  }

  /** Resolves after `delayMs`, on a wake-up, or when the signal aborts. An infinite delay sets no timer. */
  async sleep(delayMs: number, signal: AbortSignal): Promise<void> {
    if (!this.#pending && !signal.aborted) {
      const { done, end } = this.#begin(delayMs);
      this.#end = end;
      // A plain listener is used instead of `AbortSignal.any`, which would cost more CPU than the sleep itself. A
      // combined signal would also stay in memory for as long as it has a listener.
      signal.addEventListener('abort', end, { once: true });
      await done;
      signal.removeEventListener('abort', end);
      this.#end = undefined;
    }
    this.#pending = false;
  }

  #begin(delayMs: number): { readonly done: Promise<void>; readonly end: () => void } {
    if (delayMs === Number.POSITIVE_INFINITY) {
      let end = (): void => undefined;
      const done = new Promise<void>((resolve) => {
        end = resolve;
      });
      return { done, end };
    }
    const ended = new AbortController();
    const done = this.#clock.sleep(delayMs, ended.signal).catch(() => undefined);
    return { done, end: () => ended.abort('woken') };
  }
}
