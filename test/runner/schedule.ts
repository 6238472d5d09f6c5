/** Decides which test jobs may run at the same time. */

export interface Job {
  /** The job's test files, which run one after the other in one process. */
  readonly files: readonly string[];
  /**
   * Whether the job is pure computation without timeouts. Such a job runs at the lowest CPU priority, and does not
   * count toward the limit on parallel jobs.
   */
  readonly isBackground?: boolean;
  /** How many parallel slots the job occupies. Default: 1. A job that needs more slots than the run has runs alone. */
  readonly slots?: number;
  /** Whether the worker exits after its last test even if connections are still open. */
  readonly isForcedToExit?: boolean;
}

type Needs = Omit<Job, 'files'>;

function slotsOf(job: Needs, slots: number): number {
  return job.isBackground === true && slots > 1 ? 0 : Math.min(job.slots ?? 1, slots);
}

function canStart(job: Needs, running: readonly Needs[], slots: number): boolean {
  return [job, ...running].reduce((sum, one) => sum + slotsOf(one, slots), 0) <= slots;
}

/** Runs all jobs. Whenever a job ends, each waiting job starts, in order, if enough slots are free. */
export async function runJobs<T extends Needs>(
  jobs: readonly T[],
  slots: number,
  run: (job: T) => Promise<void>,
): Promise<void> {
  const waiting = new Set(jobs);
  const running = new Map<T, Promise<unknown>>();
  while (waiting.size + running.size > 0) {
    for (const job of waiting) {
      if (!canStart(job, [...running.keys()], slots)) continue;
      waiting.delete(job);
      running.set(
        job,
        run(job).finally(() => running.delete(job)),
      );
    }
    await Promise.race(running.values());
  }
}
