/** Time, as services see it. Core code gets `nowMs` as an argument instead. */
export interface Clock {
  /** Milliseconds from an arbitrary start; never goes back. Every timeout is measured on it. */
  monotonicMs(): number;
  /** For people to read, in logs and status. Never compare it with anything. */
  wallTime(): Date;
  /**
   * Resolves after `delayMs`; rejects with the signal's reason if that aborts first. 0 waits for no time: all that is
   * due by now gets its turn before.
   */
  sleep(delayMs: number, signal?: AbortSignal): Promise<void>;
}

export const systemClock: Clock = {
  monotonicMs: () => performance.now(),
  wallTime: () => new Date(),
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
