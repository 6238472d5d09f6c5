/** Time, as services see it. Core code gets `nowMs` as an argument instead. */
export interface Clock {
  /** Milliseconds from an arbitrary start; never goes back. Every timeout is measured on it. */
  monotonicMs(): number;
  /** Since 1970; it may jump. For people to read, and to notice that the machine was suspended: never for a timeout. */
  wallMs(): number;
  /**
   * Resolves after `delayMs`; rejects with the signal's reason if that aborts first. 0 waits for no time: all that is
   * due by now gets its turn before.
   */
  sleep(delayMs: number, signal?: AbortSignal): Promise<void>;
}

/** The global one is a getter, and the time is asked for with each request. */
const { performance } = globalThis;

export const systemClock: Clock = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  // Not `node:timers/promises`: most sleeps are ended early, and it makes an error with a stack for each of those.
  sleep: (delayMs, signal) =>
    new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const abort = (): void => {
        timer[Symbol.dispose]();
        reject(signal?.reason as Error);
      };
      const wake = (): void => {
        signal?.removeEventListener('abort', abort);
        resolve();
      };
      // The shortest timer takes a whole millisecond.
      const timer = delayMs <= 0 ? setImmediate(wake) : setTimeout(wake, delayMs);
      signal?.addEventListener('abort', abort, { once: true });
    }),
};
