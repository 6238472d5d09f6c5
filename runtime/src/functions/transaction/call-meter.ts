/**
 * Counts the work of one run of a function, and enforces its budget. `tx` reports to it before each operation and each
 * batch of a scan. Once a limit is exceeded, every report throws and so does `finish`, so catching the error is useless.
 */

import type { RunDetails, SuggestedIndexes } from '../../contract/admin/function-stats.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { ClusterError } from '../../foundation/errors.ts';
import {
  BLAMELESS_BYTES,
  type Budget,
  budgetExceeded,
  CEILING_SHARE,
  type Limit,
  MIB,
} from '../../foundation/guards/budget.ts';
import { joinMarks, NO_SPACES, type SpaceMarks } from '../core/space-marks.ts';

/** What a meter reads from its process. */
export interface Gauges {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** The memory limit of the instance, or Infinity. */
  readonly memoryLimitBytes: number;
  /** Returns a lower bound of the CPU time that has been used since `startedMs`. */
  cpuMsSince(startedMs: number): number;
  residentBytes(): number;
}

export interface MeteredRun {
  readonly fn: string;
  readonly limits: Required<Budget>;
  readonly startedMs: number;
  readonly gauges: Gauges;
  readonly engine: { readonly bufferedBytes: number };
}

/** Reading the CPU time and the memory takes system calls, so it waits for this much time or data. */
const MEASURE_EVERY_MS = 5;
const MEASURE_EVERY_BYTES = 4 * MIB;

/** Until they are sent, written rows and the result are copied twice more: into a WAL batch, and into a message. */
const COPIES = 2;

/**
 * A stack overflow inside the engine would leave an index half changed, so a recursion has to be stopped before that.
 * Passing these arguments throws unless 128 KiB of the stack are free, which lasts until the next probe.
 */
const STACK_PROBE: readonly number[] = Array.from({ length: 16_384 }, () => 0);
const PROBE_EVERY_OPERATIONS = 32;

/** Skipping fewer rows than this is not what makes a run slow. */
const SKIPPED_ROWS_MIN = 100;

/** Names the indexes of one space. */
export interface ScannedSpace {
  readonly name: string;
  readonly view: { declaredIndex(stored: string): string };
}

export class CallMeter {
  operations = 0;
  scannedRows = 0;
  readBytes = 0;
  /** The time that the run took by the clock. `finish` sets it. */
  elapsedMs = 0;
  writtenBytes = 0;
  /** The sharded spaces that the run has opened for its key, and those that its steps for the same key have. */
  spaces: SpaceMarks = NO_SPACES;
  stepSpaces: SpaceMarks = NO_SPACES;
  /** Runs at every report, and may throw to end the run. */
  checkpoint: (() => void) | undefined;
  /** Replaces the usual advice if the run ends for its budget while this is set. */
  advice: string | undefined;
  readonly #run: MeteredRun | undefined;
  readonly #bufferedBefore: number;
  #exceeded: ClusterError | undefined;
  #measureAtMs = MEASURE_EVERY_MS;
  #measureAtBytes = MEASURE_EVERY_BYTES;
  #residentBefore: number | undefined;
  #skipped:
    | Map<string, { readonly suggestion: SuggestedIndexes; readonly rows: number }>
    | undefined;
  #indexes: { readonly space: ScannedSpace; readonly index: string; rows: number }[] | undefined;

  /** Without `run`, the meter only counts. */
  constructor(run?: MeteredRun) {
    this.#run = run;
    this.#bufferedBefore = run?.engine.bufferedBytes ?? 0;
  }

  /** The error of the limit that the run has exceeded, or the one that was passed to `fail`. */
  get exceeded(): ClusterError | undefined {
    return this.#exceeded;
  }

  get timeLimitMs(): number {
    return this.#run?.limits.timeMs ?? Number.POSITIVE_INFINITY;
  }

  /** The suggestion of the scans that have skipped the most rows. */
  get suggestedIndexes(): SuggestedIndexes | undefined {
    if (this.#skipped === undefined) return undefined;
    const [most] = [...this.#skipped.values()].sort((a, b) => b.rows - a.rows);
    return most !== undefined && most.rows >= SKIPPED_ROWS_MIN ? most.suggestion : undefined;
  }

  /** The index in which the run has scanned the most rows. */
  get busiestIndex(): RunDetails['index'] {
    const most = this.#indexes?.reduce((a, b) => (b.rows > a.rows ? b : a));
    return most && { space: most.space.name, name: most.space.view.declaredIndex(most.index) };
  }

  /** Fails the run like an exceeded limit: nothing commits, even if the function catches the error. Returns the error. */
  fail(error: ClusterError): ClusterError {
    this.#exceeded ??= error;
    return this.#exceeded;
  }

  beforeOperation(): void {
    if (++this.operations % PROBE_EVERY_OPERATIONS === 0) this.#probeStack();
    this.#check(0);
  }

  /** Counts the rows that a scan has looked at, whether or not they matched, and the bytes of those it returns. */
  scanned(rows: number, bytes: number): void {
    this.readBytes += bytes;
    this.scannedRows += rows;
    this.#check(0);
  }

  opened(spaces: SpaceMarks): void {
    this.spaces = joinMarks(this.spaces, spaces);
  }

  /** Attributes scanned rows to an index, by its stored name. */
  used(space: ScannedSpace, index: string, rows: number): void {
    const known = this.#indexes?.find((each) => each.space === space && each.index === index);
    if (known !== undefined) known.rows += rows;
    else if (this.#indexes === undefined) this.#indexes = [{ space, index, rows }];
    else this.#indexes.push({ space, index, rows });
  }

  /** Counts the rows that did not match in a scan for which there is a narrower index. */
  skipped(rows: number, suggestion: SuggestedIndexes): void {
    const name = `${suggestion.space}\0${suggestion.names.join()}`;
    this.#skipped ??= new Map();
    this.#skipped.set(name, { suggestion, rows: rows + (this.#skipped.get(name)?.rows ?? 0) });
  }

  /** Throws unless the run may commit, and return a result of this size. */
  finish(resultBytes: number): void {
    const run = this.#run;
    if (run !== undefined && resultBytes > run.limits.resultBytes)
      this.#exceed('resultBytes', run.limits.resultBytes);
    this.#check(resultBytes);
  }

  #check(resultBytes: number): void {
    this.checkpoint?.();
    const run = this.#run;
    if (run === undefined) return;
    this.elapsedMs = run.gauges.clock.monotonicMs() - run.startedMs;
    this.writtenBytes = run.engine.bufferedBytes - this.#bufferedBefore;
    if (this.writtenBytes > run.limits.writtenBytes)
      this.#exceed('writtenBytes', run.limits.writtenBytes);
    if (this.#exceeded !== undefined) throw this.#exceeded;
    const bytes = this.writtenBytes + this.readBytes + resultBytes;
    if (this.elapsedMs < this.#measureAtMs && bytes < this.#measureAtBytes) return;
    this.#measureAtMs = this.elapsedMs + MEASURE_EVERY_MS;
    this.#measureAtBytes = bytes + MEASURE_EVERY_BYTES;
    this.#measure(run, this.writtenBytes + resultBytes);
  }

  #measure({ limits, gauges, startedMs }: MeteredRun, unsentBytes: number): void {
    // The clock also advances while the process is starved or frozen, so only CPU time can fail a run.
    if (this.elapsedMs > limits.timeMs && gauges.cpuMsSince(startedMs) > limits.timeMs)
      this.#exceed('timeMs', limits.timeMs);
    const resident = gauges.residentBytes();
    this.#residentBefore ??= resident;
    const grown = resident - this.#residentBefore;
    if (grown > limits.memoryBytes) this.#exceed('memoryBytes', limits.memoryBytes);
    const coming = COPIES * unsentBytes;
    const isFull = resident + coming > CEILING_SHARE * gauges.memoryLimitBytes;
    if (isFull && grown + coming > BLAMELESS_BYTES)
      this.#exceed('process', gauges.memoryLimitBytes);
    if (this.#exceeded !== undefined) throw this.#exceeded;
  }

  #probeStack(): void {
    try {
      Reflect.apply(ignore, undefined, STACK_PROBE);
    } catch {
      this.#exceed('stack', 0);
    }
  }

  #exceed(limit: Limit, allowed: number): void {
    if (this.#run !== undefined) this.#exceeded ??= budgetExceeded(this.#run.fn, limit, allowed);
  }
}

function ignore(): void {
  return undefined;
}
