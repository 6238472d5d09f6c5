/** Decides which test jobs may run at the same time. */

export interface Job {
  /** They run one after the other in one process. */
  readonly files: readonly string[];
  /** Only computes and has no deadlines: it runs at the lowest priority and takes no slot. */
  readonly isBackground?: boolean;
  /** How many slots it takes, 1 by default. A job that needs more than there are runs alone. */
  readonly slots?: number;
  /** Jobs that name the same lock never overlap. */
  readonly lock?: string;
}

type Needs = Omit<Job, 'files'>;

function slotsOf(job: Needs, slots: number): number {
  return job.isBackground === true && slots > 1 ? 0 : Math.min(job.slots ?? 1, slots);
}

function canStart(job: Needs, running: readonly Needs[], slots: number): boolean {
  if (job.lock !== undefined && running.some(({ lock }) => lock === job.lock)) return false;
  return [job, ...running].reduce((sum, one) => sum + slotsOf(one, slots), 0) <= slots;
}

/** Whenever a job ends, starts the first waiting ones that fit. */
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
