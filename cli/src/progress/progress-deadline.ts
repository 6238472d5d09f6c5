/** The deadline of a command that waits. By default, it starts over whenever a recovery, a join, a restore or an index build advances. */
import { listAt, textAt } from '../embedded/api/json.ts';

/** A `--timeout` that the user gives is a total in milliseconds, where 0 means no limit. */
export type Timeout = number | { readonly withoutProgressMs: number };

export class ProgressDeadline {
  readonly limitMs: number;
  readonly #isTotal: boolean;
  readonly #seen = new Set<string>();
  #sinceMs = performance.now();

  constructor(timeout: Timeout) {
    this.#isTotal = typeof timeout === 'number';
    this.limitMs = typeof timeout === 'number' ? timeout || Infinity : timeout.withoutProgressMs;
  }

  get hasPassed(): boolean {
    return performance.now() - this.#sinceMs >= this.limitMs;
  }

  /** Starts the time over, unless this point of the work has been reached before. */
  reached(point: string | undefined): void {
    if (this.#isTotal || point === undefined || this.#seen.has(point)) return;
    this.#seen.add(point);
    this.#sinceMs = performance.now();
  }

  /** Takes the progress that the operator has recorded in a Cluster. */
  follow(cluster: unknown): void {
    for (const pod of listAt(cluster, 'status', 'work'))
      this.reached(textAt(pod, 'lastProgressTime'));
  }
}

/** Appends the percentage of the Cluster's running work to a message. */
export function withProgress(message: string, cluster: unknown): string {
  const progress = textAt(cluster, 'status', 'progress');
  return progress === '' ? message : `${message} [${progress}]`;
}
