/** Node keeps a timer's delay in 32 bits, which is 24.8 days, and fires a longer timer after one millisecond. */
export const TIMER_MS_MAX = 2 ** 31 - 1;

/**
 * Returns a delay that every timer accepts. `AbortSignal.timeout` also rejects fractions, negative numbers and NaN.
 * The cap suits the timeout of a request. A wait that must last its whole time uses `Clock.sleep`.
 */
export function timerMs(delayMs: number): number {
  return delayMs > 0 ? Math.min(Math.ceil(delayMs), TIMER_MS_MAX) : 0;
}
