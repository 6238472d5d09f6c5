/** Lets a test wait for jobs and streams, and move their clock without sleeping. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Clock, systemClock } from '../foundation/clock.ts';
import type { JobServices } from '../instance/wiring/application/job-services.ts';

export interface JobHelpers {
  /** Resolves when no job is running or due, and each stream's handler has all its events or waits for a retry. */
  runDueJobs(): Promise<void>;
  /**
   * Moves the clock of functions, jobs and schedules forward, and runs each job and retry when its time comes. `Date.now()`
   * and timers are not affected.
   */
  advanceTime(durationMs: number): Promise<void>;
}

const IDLE_LIMIT_MS = 30_000;

/** The system clock with a wall time that a test can move forward. */
export class ShiftedClock implements Clock {
  shiftMs = 0;
  readonly monotonicMs = (): number => systemClock.monotonicMs();
  readonly wallMs = (): number => systemClock.wallMs() + this.shiftMs;
  readonly sleep: Clock['sleep'] = (delayMs, signal) => systemClock.sleep(delayMs, signal);
}

export function jobHelpers(
  services: () => Pick<JobServices, 'wake' | 'isIdle' | 'nextAt' | 'visitedBatches'>,
  clock: ShiftedClock,
): JobHelpers {
  const runDueJobs = async (): Promise<void> => {
    let endMs = performance.now() + IDLE_LIMIT_MS;
    let batches = services().visitedBatches;
    services().wake();
    while (!services().isIdle) {
      // A job with `forEach` may take as long as its space is large.
      if (services().visitedBatches > batches) endMs = performance.now() + IDLE_LIMIT_MS;
      batches = services().visitedBatches;
      if (performance.now() > endMs)
        throw new Error(`jobs or stream handlers are still running after ${IDLE_LIMIT_MS} ms`);
      await sleep(1);
    }
  };
  const advanceTime = async (durationMs: number): Promise<void> => {
    if (!Number.isFinite(durationMs) || durationMs < 0)
      throw new TypeError(`advanceTime needs a number of at least 0, not ${String(durationMs)}`);
    await runDueJobs();
    let leftMs = Math.ceil(durationMs);
    while (leftMs > 0) {
      const stepMs = Math.min(leftMs, Math.max(1, services().nextAt - clock.wallMs()));
      clock.shiftMs += stepMs;
      leftMs -= stepMs;
      await runDueJobs();
    }
  };
  return { runDueJobs, advanceTime };
}
