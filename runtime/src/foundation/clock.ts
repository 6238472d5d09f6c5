import { TIMER_MS_MAX, timerMs } from './timer-delay.ts';

/** The source of time for services, which tests replace. Pure code takes `nowMs` as an argument instead. */
export interface Clock {
  /** Milliseconds since an arbitrary start. It never goes backwards, and every timeout is measured with it. */
  monotonicMs(): number;
  /**
   * Milliseconds since 1970. It can jump, so use it for display and for detecting a suspend, but never for a timeout.
   */
  wallMs(): number;
  /**
   * Resolves after `delayMs`, or rejects with the signal's reason if that aborts first. A delay of 0 only yields to the
   * work that is already due. The delay may have any length, and an infinite one ends only with the signal.
   */
  sleep(delayMs: number, signal?: AbortSignal): Promise<void>;
}

/** `globalThis.performance` is a getter, and every request reads the time, so it is looked up only once. */
const { performance } = globalThis;

export const systemClock: Clock = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  // `node:timers/promises` is avoided: it creates an error with a stack for every aborted sleep, and most are aborted.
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
      const start = (leftMs: number): NodeJS.Timeout =>
        leftMs > TIMER_MS_MAX
          ? setTimeout(() => (timer = start(leftMs - TIMER_MS_MAX)), TIMER_MS_MAX)
          : setTimeout(wake, timerMs(leftMs));
      // A delay of 0 uses `setImmediate`, because `setTimeout` waits for at least a millisecond.
      let timer = delayMs <= 0 ? setImmediate(wake) : start(delayMs);
      signal?.addEventListener('abort', abort, { once: true });
    }),
};
