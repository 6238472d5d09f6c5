/** Decides in which order test jobs start, and which may run at the same time. */
import type { Times } from './times.ts';

/**
 * The kinds of job, in the order in which they start. The order keeps the jobs that cause bursts of load away from those
 * that have short leases.
 * - `background` is pure computation without timeouts. It takes no slot, and gets only the CPU time that others leave.
 * - `demanding` keeps two cores busy or depends on a short lease, and takes two slots. These start while there is still
 *   background work for the other core.
 * - `kubernetes` is a lane. Linux shares the CPU among sessions, so `tonearm up`, which has one for each pod, would starve
 *   it, and it would starve other clusters.
 * - `operator` runs `tonearm up`. A third one would fill the cores, but gain nothing: clients and polls cost CPU time for as
 *   long as a test lasts.
 * - `installation` mostly unpacks and packs files.
 * - `cluster` is any other suite that starts instances.
 * - `computing` is a batch of unit tests, or a build. The quickest come last, so that all cores finish at about the same time.
 */
const KINDS = [
  'background',
  'demanding',
  'kubernetes',
  'operator',
  'installation',
  'cluster',
  'computing',
] as const;
export type Kind = (typeof KINDS)[number];

/**
 * These jobs cost about the same CPU time however long they last. Once the background work is used up, one of them for
 * every two slots therefore runs without a slot, and uses the time in which the clusters wait.
 */
const FIXED_WORK: readonly Kind[] = ['installation', 'computing'];

export interface Job {
  /** The job's test files, which run one after the other in one process. */
  readonly files: readonly string[];
  /** A script and its arguments, to run instead of test files. `files` then has only a name for the report. */
  readonly program?: readonly string[];
  /** A job that runs for more than this many minutes counts as hung. */
  readonly limitMinutes: number;
  /** A test or hook that runs for more than this many minutes fails. Default: `limitMinutes`. */
  readonly testMinutes?: number;
  readonly kind: Kind;
  /** The Node that runs the files. Default: that of this process. */
  readonly node?: string | undefined;
  /** Whether the worker exits after its last test even if connections are still open. */
  readonly isForcedToExit?: boolean;
}

type Needs = Pick<Job, 'kind'>;

/** The CPU seconds that are assumed for a file without a recorded time. */
const UNLISTED_SECONDS = 0.3;

export function cpuSecondsOf(files: readonly string[], times: Times): number {
  return files.reduce((sum, file) => sum + (times[file] ?? UNLISTED_SECONDS), 0);
}

/** Orders the jobs by their kind, and within a kind by their recorded CPU time, with the longest first. */
export function schedule<T extends Pick<Job, 'kind' | 'files'>>(
  jobs: readonly T[],
  times: Times,
): readonly T[] {
  return jobs.toSorted(
    (a, b) =>
      KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind) ||
      cpuSecondsOf(b.files, times) - cpuSecondsOf(a.files, times),
  );
}

/** A job that needs more slots than the run has runs alone. */
function slotsOf({ kind }: Needs, slots: number): number {
  if (kind === 'background' && slots > 1) return 0;
  return Math.min(kind === 'demanding' ? 2 : 1, slots);
}

function canStart(job: Needs, running: readonly Needs[], slots: number): boolean {
  const all = [job, ...running];
  const has = (...kinds: readonly Kind[]): boolean => all.some(({ kind }) => kinds.includes(kind));
  if (has('kubernetes') && has('operator', 'installation', 'cluster')) return false;
  const spare = has('background', 'demanding', 'kubernetes') ? 0 : Math.floor(slots / 2);
  const fixed = all.filter(({ kind }) => FIXED_WORK.includes(kind)).length;
  return all.reduce((sum, one) => sum + slotsOf(one, slots), 0) <= slots + Math.min(spare, fixed);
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
