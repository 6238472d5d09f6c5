/** Runs jobs from one queue, and prints each result as it arrives. */
import { failMissingTests } from './missing-tests.ts';
import { type FileResult, fileLine } from './results.ts';
import { type JobOutcome, runJob } from './run-job.ts';
import { runProgram } from './run-program.ts';
import { type Job, runJobs, schedule } from './schedule.ts';
import { failUnexpectedSkips } from './skips.ts';
import { readTimes } from './times.ts';

export interface QueueOptions {
  readonly root: string;
  readonly slots: number;
  readonly isVerbose?: boolean;
  /** Whether no further job starts once one has failed. */
  readonly stopsAtFailure?: boolean;
  /** Multiplies the time limits of the jobs. Default: 1. */
  readonly patience?: number;
}

/** No test computes for nearly this long without yielding. */
const SPIN_LIMIT_MS = 120_000;

export function print(text: string): void {
  process.stdout.write(`${text}\n`);
}

export async function runQueue(
  jobs: readonly Job[],
  { root, slots, isVerbose = false, stopsAtFailure = false, patience = 1 }: QueueOptions,
): Promise<readonly FileResult[]> {
  const results: FileResult[] = [];
  await runJobs(schedule(jobs, readTimes()), slots, async (job) => {
    if (stopsAtFailure && hasFailure(results)) return;
    const limitMs = job.limitMinutes * 60_000 * patience;
    const testLimitMs = (job.testMinutes ?? job.limitMinutes) * 60_000 * patience;
    const spinLimitMs = SPIN_LIMIT_MS * patience;
    const options = { root, limitMs, testLimitMs, spinLimitMs, isLive: jobs.length === 1 };
    const outcome =
      job.program === undefined
        ? await runJob(job, options)
        : await runProgram(job.files.join(), job.program, options);
    const judged = process.env['CI'] === 'true' ? judgeForCi(job, outcome) : outcome.results;
    results.push(...judged);
    process.stdout.write(isVerbose ? outcome.output : excerptOf(outcome, job));
    for (const result of judged) print(fileLine(result));
  });
  return results;
}

/** A program that runs test files does so with this runner, which judges them there. */
function judgeForCi(job: Job, { results }: JobOutcome): readonly FileResult[] {
  if (job.program !== undefined) return results;
  return failMissingTests(job.files, results.map(failUnexpectedSkips));
}

function hasFailure(results: readonly FileResult[]): boolean {
  return results.some(({ failures }) => failures.length > 0);
}

/** Returns the output of a job that has failed without its passed tests, and otherwise only the files of a program. */
function excerptOf({ results, output }: JobOutcome, job: Job): string {
  if (hasFailure(results)) return output.replaceAll(/^ *[✔▶] .*\n/gm, '');
  const lines = job.program === undefined ? [] : (output.match(/^✔ .* s CPU .*\n/gm) ?? []);
  return lines.length > 1 ? lines.map((line) => `    ${line}`).join('') : '';
}
