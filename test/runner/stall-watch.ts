/**
 * Watches a worker from the outside. A test's timeout is a timer, which never fires while the test blocks the event loop
 * or spins in microtasks. The worker's heartbeats stop then too, and its last one names the test.
 */
import type { ChildProcess } from 'node:child_process';
import { processTable } from '../support/process-table.ts';

export interface Heartbeat {
  /** The file that is running, as a path from the repository's root. */
  readonly file: string;
  /** The names of the running test and of those that contain it, outermost first. */
  readonly running: readonly string[];
}

export interface StallLimits {
  /** How long a test or a hook may take. */
  readonly testLimitMs: number;
  /** How much CPU time a worker may use between two heartbeats. A busy machine does not add to CPU time. */
  readonly spinLimitMs: number;
}

const CHECKS_PER_LIMIT = 10;
/** A healthy worker on a busy machine can be silent for longer than a very short test timeout. */
const SILENCE_MS_MIN = 60_000;

export class StallWatch implements Disposable {
  last: Heartbeat | undefined;
  /** Why the worker was killed, if it was. */
  verdict: string | undefined;
  readonly #child: ChildProcess;
  readonly #limits: StallLimits;
  readonly #timer: NodeJS.Timeout;
  /** The times of the first check after the last heartbeat. */
  #silentSince: { readonly wallMs: number; readonly cpuMs: number } | undefined;

  constructor(child: ChildProcess, limits: StallLimits) {
    this.#child = child;
    this.#limits = limits;
    this.#timer = setInterval(() => this.#check(), limits.spinLimitMs / CHECKS_PER_LIMIT);
  }

  hear(heartbeat: Heartbeat): void {
    this.last = heartbeat;
    this.#silentSince = undefined;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }

  #check(): void {
    const own = processTable.times().find(({ pid }) => pid === this.#child.pid);
    if (this.last === undefined || own === undefined || this.verdict !== undefined) return;
    const now = { wallMs: performance.now(), cpuMs: own.cpuMs };
    const since = (this.#silentSince ??= now);
    const { testLimitMs, spinLimitMs } = this.#limits;
    if (now.cpuMs - since.cpuMs > spinLimitMs)
      this.verdict = `blocked its event loop for ${spinLimitMs / 1000} s of CPU time`;
    else if (now.wallMs - since.wallMs > Math.max(testLimitMs, SILENCE_MS_MIN))
      this.verdict = `blocked its event loop for ${Math.round((now.wallMs - since.wallMs) / 1000)} s`;
    // The worker's handler of SIGTERM would need the event loop.
    if (this.verdict !== undefined) this.#child.kill('SIGKILL');
  }
}
