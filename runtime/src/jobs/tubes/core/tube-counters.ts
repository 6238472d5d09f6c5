/** The `calls` of `queue.statistics`. Each storage leader counts them in memory, so they cost no writes. */
import type { Job } from '../../core/job-row.ts';
import type { JobAction } from '../../core/messages.ts';
import type { Next } from '../../core/transitions.ts';
import { isTubeJob } from './tube-task.ts';

export const NO_CALLS = {
  ...{ put: 0, take: 0, ack: 0, release: 0, touch: 0 },
  ...{ bury: 0, kick: 0, delete: 0, truncate: 0, done: 0 },
};
export type TubeCalls = Readonly<typeof NO_CALLS>;

const CALL_OF_ACTION: Partial<Record<JobAction['kind'], keyof TubeCalls>> = {
  finish: 'ack',
  fail: 'release',
  touch: 'touch',
  bury: 'bury',
  retry: 'kick',
};

/** Every method takes the name of a job, or a job, and ignores those that belong to no tube. */
export class TubeCounters {
  readonly #calls = new Map<string, typeof NO_CALLS>();

  of(name: string): TubeCalls {
    return this.#calls.get(name) ?? NO_CALLS;
  }

  add(name: string, call: keyof TubeCalls, count = 1): void {
    if (count === 0 || !isTubeJob(name)) return;
    const calls = this.#calls.get(name) ?? { ...NO_CALLS };
    calls[call] += count;
    this.#calls.set(name, calls);
  }

  /** Counts a change of a job. `action` is undefined if a timer has made the change. */
  changed({ name }: Job, next: Next, action?: JobAction['kind']): void {
    const call = action && CALL_OF_ACTION[action];
    if (call !== undefined) this.add(name, call);
    if (next?.name === name) return;
    this.add(name, 'done');
    if (action !== 'finish') this.add(name, 'delete');
    if (next !== null) this.add(next.name, 'put');
  }

  reset(name: string): void {
    this.#calls.delete(name);
  }
}
