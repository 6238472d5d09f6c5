/**
 * Counts the runs of the application's functions on this instance, and keeps the last slow and failed runs of each.
 * Recording a fast, successful run only increments counters.
 */
import {
  type InstanceFunctions,
  type NotableRun,
  type RunDetails,
  SLOW_RUN_MS,
} from '../contract/admin/function-stats.ts';
import type { Clock } from '../foundation/clock.ts';
import { asClusterError } from '../net/internal-calls.ts';
import { codeOf, isServerError } from './core/describe-failure.ts';
import type { FailureLog } from './failure-log.ts';

/** The upper bounds of the histogram's buckets. */
export const RUN_BOUNDS_MS: readonly number[] = [0.1, 0.25, 1, 2.5, 10, 50, 250, 1000, 5000];

/** Runs are kept for each function, so that one that keeps failing does not push out the others. */
const RUNS_KEPT = 5;

interface Options {
  readonly clock: Clock;
  readonly failures: FailureLog;
}

export class FunctionCounters {
  readonly name: string;
  readonly kind: string;
  calls = 0;
  rejected = 0;
  failed = 0;
  totalMs = 0;
  maxMs = 0;
  scannedRows = 0;
  /** The number of runs in each bucket of `RUN_BOUNDS_MS`, and then the number of slower ones. */
  readonly buckets = new Float64Array(RUN_BOUNDS_MS.length + 1);
  readonly slowRuns: NotableRun[] = [];
  readonly failedRuns: NotableRun[] = [];
  readonly #options: Options;

  constructor(kind: string, name: string, options: Options) {
    this.kind = kind;
    this.name = name;
    this.#options = options;
  }

  returned(elapsedMs: number, scannedRows: number, details?: RunDetails): void {
    this.#count(elapsedMs, scannedRows);
    if (elapsedMs >= SLOW_RUN_MS)
      keep(this.slowRuns, this.#describe(elapsedMs, scannedRows, details));
  }

  /** Also logs an error with status 500, except that of a job, which is logged with the job's ID. */
  threw(elapsedMs: number, scannedRows: number, thrown: unknown, details?: RunDetails): void {
    this.#count(elapsedMs, scannedRows);
    const error = asClusterError(thrown);
    // Status 503 means that the call is repeated elsewhere or later, as when its bucket is moving.
    const isFailure = error.status >= 500 && error.status !== 503;
    if (isFailure) this.failed++;
    else this.rejected++;
    if (!isFailure && elapsedMs < SLOW_RUN_MS) return;
    const isLogged = this.kind !== 'job' && isServerError(error);
    const reference = isLogged ? this.#options.failures.record({ fn: this.name }, thrown) : null;
    const run = {
      ...this.#describe(elapsedMs, scannedRows, details),
      error: codeOf(thrown),
      reference,
    };
    if (isFailure) keep(this.failedRuns, run);
    if (elapsedMs >= SLOW_RUN_MS) keep(this.slowRuns, run);
  }

  #count(elapsedMs: number, scannedRows: number): void {
    this.calls++;
    this.totalMs += elapsedMs;
    this.scannedRows += scannedRows;
    if (elapsedMs > this.maxMs) this.maxMs = elapsedMs;
    let at = 0;
    while (at < RUN_BOUNDS_MS.length && elapsedMs > (RUN_BOUNDS_MS[at] as number)) at++;
    (this.buckets[at] as number)++;
  }

  #describe(elapsedMs: number, scannedRows: number, details?: RunDetails): NotableRun {
    const { name, kind } = this;
    const at = this.#options.clock.wallMs();
    return { name, kind, at, elapsedMs, scannedRows, error: null, reference: null, ...details };
  }
}

export class FunctionStats {
  readonly #options: Options;
  readonly #byKind = new Map<string, Map<string, FunctionCounters>>();

  constructor(options: Options) {
    this.#options = options;
  }

  get all(): readonly FunctionCounters[] {
    return [...this.#byKind.values()].flatMap((named) => [...named.values()]);
  }

  /** `name` must come from the application's code and not from a caller, because it becomes the value of a label. */
  of(kind: string, name: string): FunctionCounters {
    const known = this.#byKind.get(kind)?.get(name);
    if (known !== undefined) return known;
    const added = new FunctionCounters(kind, name, this.#options);
    const named = this.#byKind.get(kind) ?? new Map<string, FunctionCounters>();
    this.#byKind.set(kind, named.set(name, added));
    return added;
  }

  report(): InstanceFunctions {
    const { all } = this;
    return {
      functions: all.map(({ name, kind, calls, rejected, failed, totalMs, maxMs, scannedRows }) => {
        return { name, kind, calls, rejected, failed, totalMs, maxMs, scannedRows };
      }),
      slow: all.flatMap(({ slowRuns }) => slowRuns),
      failed: all.flatMap(({ failedRuns }) => failedRuns),
    };
  }
}

function keep(runs: NotableRun[], run: NotableRun): void {
  if (runs.push(run) > RUNS_KEPT) runs.shift();
}
