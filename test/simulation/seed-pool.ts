/**
 * A pool of worker processes that each play one seed at a time. Runs are isolated from each other: if a worker exits or
 * hangs, its seed fails and a new worker takes over.
 */

import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { hangLimitMs } from '../support/hang-limit.ts';

export interface SeedTask {
  /** The name of a scenario or of a planted bug. */
  readonly subject: string;
  readonly seed: number;
  readonly script?: string | undefined;
}

export interface SeedOutcome {
  readonly violations: readonly string[];
  readonly counts: Readonly<Record<string, number>>;
  readonly reached?: readonly string[];
  /** A digest of the trace, which is equal for identical runs. */
  readonly digest: string;
}

export interface SeedPoolOptions {
  readonly jobs: number;
  /** Lets tests replace the worker program. */
  readonly program?: URL;
  /** A run that takes longer than this counts as hung. */
  readonly limitMs?: number;
}

/** A worker is replaced after this many seeds, so that leaks cannot accumulate during a long run. */
const SEEDS_OF_A_PROCESS = 2000;
export const RUN_LIMIT_MS = hangLimitMs(300_000);
const PROGRAM = new URL('seed-worker.ts', import.meta.url);

export class SeedPool {
  readonly #options: SeedPoolOptions;
  readonly #waiting: { task: SeedTask; resolve: (outcome: SeedOutcome) => void }[] = [];
  #idle: SeedProcess[] = [];
  #busy = 0;

  constructor(options: SeedPoolOptions) {
    this.#options = options;
  }

  /** Plays a seed as soon as a worker is free, in call order. The promise never rejects. */
  play(task: SeedTask): Promise<SeedOutcome> {
    return new Promise((resolve) => {
      this.#waiting.push({ task, resolve });
      this.#next();
    });
  }

  /** Adapts the pool to the interface that `runSeeds` and `findBug` expect. */
  subject(name: string): { run: (seed: number) => Promise<SeedOutcome> } {
    return { run: (seed) => this.play({ subject: name, seed }) };
  }

  /** Stops the idle workers. Call it only when no seed is running. */
  close(): void {
    for (const one of this.#idle) one.close();
    this.#idle = [];
  }

  #next(): void {
    if (this.#busy >= this.#options.jobs) return;
    const next = this.#waiting.shift();
    if (next === undefined) return;
    const { program = PROGRAM, limitMs = RUN_LIMIT_MS } = this.#options;
    const chosen = this.#idle.pop() ?? new SeedProcess(program, limitMs);
    this.#busy += 1;
    void chosen.play(next.task).then((outcome) => {
      this.#busy -= 1;
      if (chosen.isUsable) this.#idle.push(chosen);
      else chosen.close();
      next.resolve(outcome);
      this.#next();
    });
  }
}

class SeedProcess {
  readonly #child: ChildProcess;
  /** Resolves when the worker reports that it has loaded its program. */
  readonly #ready: Promise<unknown>;
  readonly #ended: Promise<string>;
  readonly #limitMs: number;
  #seedsLeft = SEEDS_OF_A_PROCESS;

  constructor(program: URL, limitMs: number) {
    this.#limitMs = limitMs;
    this.#child = fork(fileURLToPath(program), {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    });
    // If the worker fails to start, `#ready` stays pending forever, and `#ended` reports the failure instead.
    this.#ready = once(this.#child, 'message').catch(() => new Promise<never>(() => undefined));
    this.#ended = once(this.#child, 'exit').then(
      ([code, signal]: readonly unknown[]) => `its process ended with ${String(signal ?? code)}`,
      (error: unknown) => `it has no process: ${String(error)}`,
    );
  }

  get isUsable(): boolean {
    return this.#seedsLeft > 0 && this.#child.connected && this.#child.exitCode === null;
  }

  async play(task: SeedTask): Promise<SeedOutcome> {
    this.#seedsLeft -= 1;
    await Promise.race([this.#ready, this.#ended]);
    const given = new AbortController();
    const answered = once(this.#child, 'message', { signal: given.signal }).then(
      ([outcome]: unknown[]) => outcome as SeedOutcome,
      (error: unknown) => `its process could not be asked: ${String(error)}`,
    );
    let late = '';
    const limit = setTimeout(() => {
      late = `, after ${this.#limitMs} ms without an end`;
      this.#child.kill('SIGKILL');
    }, this.#limitMs);
    this.#child.send(task, () => undefined);
    const outcome = await Promise.race([answered, this.#ended]);
    clearTimeout(limit);
    if (typeof outcome !== 'string') return outcome;
    this.#seedsLeft = 0;
    given.abort('nobody will answer');
    return { violations: [outcome + late], counts: {}, digest: '' };
  }

  close(): void {
    if (this.#child.connected) this.#child.disconnect();
  }
}
