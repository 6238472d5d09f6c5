/** Runs long work in time slices, so that requests, heartbeats and lease renewals never wait for long. */
import type { Clock } from '../clock.ts';

export interface SliceOptions {
  readonly clock: Clock;
  /** How long to work before pausing. */
  readonly sliceMs: number;
  /** The length of a pause relative to the work before it. A ratio of 1 leaves half of the time to other tasks. */
  readonly pauseRatio: number;
  readonly signal?: AbortSignal | undefined;
}

/** Calls `step` until it returns false. A step should take much less time than a slice. */
export async function inSlices(step: () => boolean, options: SliceOptions): Promise<void> {
  const { clock, sliceMs, pauseRatio, signal } = options;
  for (;;) {
    const beganMs = clock.monotonicMs();
    for (;;) {
      if (!step()) return;
      if (clock.monotonicMs() - beganMs >= sliceMs) break;
    }
    await clock.sleep(pauseRatio * (clock.monotonicMs() - beganMs), signal);
  }
}
