/** A `--timeout` that starts over whenever a recovery, a join, a restore or an index build advances. */
import { listAt, textAt } from '../embedded/api/json.ts';

export class ProgressDeadline {
  readonly #timeoutMs: number;
  readonly #seen = new Set<string>();
  #sinceMs = performance.now();

  /** A timeout of 0 means no limit. */
  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs || Infinity;
  }

  get hasPassed(): boolean {
    return performance.now() - this.#sinceMs >= this.#timeoutMs;
  }

  /** Starts the time over, unless this point of the work has been reached before. */
  reached(point: string | undefined): void {
    if (point === undefined || this.#seen.has(point)) return;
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
