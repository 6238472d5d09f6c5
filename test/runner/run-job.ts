/** Runs one job (a list of test files) in a worker process. If the worker crashes or hangs, the job fails. */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { constants, setPriority } from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { emptyResult, type FileResult } from './results.ts';
import type { Job, Kind } from './schedule.ts';
import { type Heartbeat, type StallLimits, StallWatch } from './stall-watch.ts';

export interface JobOptions {
  readonly root: string;
  readonly limitMs: number;
  /** Whether to show the worker's output as it arrives, instead of collecting it. */
  readonly isLive: boolean;
}

export interface JobOutcome {
  readonly results: readonly FileResult[];
  readonly output: string;
}

const WORKER = path.join(import.meta.dirname, 'worker.ts');
const GRACE_MS = 5000;

export async function runJob(
  job: Pick<Job, 'files' | 'isForcedToExit' | 'node'> & { readonly kind?: Kind },
  { root, limitMs, isLive, testLimitMs, spinLimitMs }: JobOptions & StallLimits,
): Promise<JobOutcome> {
  const startedMs = performance.now();
  const files = job.files.map((file) => path.resolve(root, file));
  const stdio = isLive ? 'inherit' : 'pipe';
  const env = { ...process.env, TONEARM_FORCE_EXIT: String(job.isForcedToExit === true) };
  const detached = job.kind === 'background';
  const child = fork(WORKER, files, {
    ...{ cwd: root, env, detached, execPath: job.node ?? process.execPath },
    // Node applies this to each test and hook that has no timeout of its own, but not to a suite as a whole.
    execArgv: [...process.execArgv, `--test-timeout=${testLimitMs}`],
    stdio: ['ignore', stdio, stdio, 'ipc'],
  });
  if (detached && child.pid !== undefined) lowerPriority(child.pid);
  const reports: FileResult[][] = [];
  using watch = new StallWatch(child, { testLimitMs, spinLimitMs });
  child.on('message', (message: FileResult[] | Heartbeat) => {
    if (Array.isArray(message)) reports.push(message);
    else watch.hear(message);
  });
  const output = await awaitEnd(child, limitMs);
  const [results] = reports;
  const ending = watch.verdict ?? abnormalEnding(child, results, limitMs);
  const reported = results ?? [];
  if (ending === undefined) return { results: reported, output };
  const broken = { ...blame(job.files, watch.last, ending), wallMs: performance.now() - startedMs };
  return { results: [...reported, broken], output };
}

/** Names the test that was running when the worker ended, if there was one. */
function blame(files: readonly string[], last: Heartbeat | undefined, ending: string): FileResult {
  if (last !== undefined && last.running.length > 0) {
    const failure = `${last.running.join(' > ')}: the worker process ${ending}`;
    return { ...emptyResult(last.file), failures: [failure] };
  }
  const others = files.length > 1 ? ` of this file and ${files.length - 1} more` : '';
  return { ...emptyResult(files[0] ?? ''), failures: [`the worker process${others} ${ending}`] };
}

/** Linux may share the CPU among sessions first. A background job has a session of its own, whose priority is lowered too. */
function lowerPriority(pid: number): void {
  setPriority(pid, constants.priority.PRIORITY_LOW);
  try {
    writeFileSync(`/proc/${pid}/autogroup`, String(constants.priority.PRIORITY_LOW));
  } catch {
    // Where the file is missing, sessions play no part in scheduling.
  }
}

/** Waits until the child has exited, stops it after `limitMs`, and resolves with its output. */
export async function awaitEnd(child: ChildProcess, limitMs: number): Promise<string> {
  const chunks: Buffer[] = [];
  const streams = [child.stdout, child.stderr].filter((stream) => stream !== null);
  for (const stream of streams) stream.on('data', (chunk: Buffer) => chunks.push(chunk));
  const timers = [
    setTimeout(() => child.kill('SIGTERM'), limitMs),
    setTimeout(() => child.kill('SIGKILL'), limitMs + GRACE_MS),
  ];
  const closed = new Promise((resolve) => child.once('close', resolve));
  await once(child, 'exit');
  for (const timer of timers) clearTimeout(timer);
  // A process that a test left behind can keep the child's pipes open forever, so this waits only for `GRACE_MS`.
  await Promise.race([closed, sleep(GRACE_MS, undefined, { ref: false })]);
  for (const stream of streams) stream.destroy();
  return Buffer.concat(chunks).toString();
}

function abnormalEnding(
  child: ChildProcess,
  results: readonly FileResult[] | undefined,
  limitMs: number,
): string | undefined {
  if (child.killed) return `did not end within ${limitMs / 1000} s`;
  const isExplained = results?.some(({ failures }) => failures.length > 0) === true;
  if (results !== undefined && (child.exitCode === 0 || isExplained)) return undefined;
  return `ended unexpectedly (${child.signalCode ?? `exit code ${child.exitCode ?? '?'}`})`;
}
