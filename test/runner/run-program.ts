/** Runs a job that is a script instead of test files. It is reported as one file, which passes if the script succeeds. */
import { spawn } from 'node:child_process';
import { processTable } from '../support/process-table.ts';
import { CpuMeter, SAMPLE_EVERY_MS } from './cpu-meter.ts';
import { emptyResult } from './results.ts';
import { awaitEnd, type JobOptions, type JobOutcome } from './run-job.ts';

export async function runProgram(
  name: string,
  args: readonly string[],
  { root, limitMs }: JobOptions,
): Promise<JobOutcome> {
  const startedMs = performance.now();
  const child = spawn(process.execPath, [...process.execArgv, ...args], {
    cwd: root,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const stop = (): void => void child.kill();
  process.once('exit', stop);
  const meter = new CpuMeter(child.pid ?? -1);
  const sampler = setInterval(() => meter.observe(processTable.times()), SAMPLE_EVERY_MS);
  const output = await awaitEnd(child, limitMs);
  clearInterval(sampler);
  process.off('exit', stop);
  // A script that runs tests ends with the runner's closing line.
  const passed = Number([...output.matchAll(/^(\d+) passed, \d+ failed/gm)].at(-1)?.[1] ?? 0);
  const result = {
    ...emptyResult(name),
    passed,
    failures: failuresOf(child, passed, limitMs),
    wallMs: Math.round(performance.now() - startedMs),
    cpuMs: meter.observe(processTable.times()),
  };
  return { results: [result], output };
}

function failuresOf(
  { killed, exitCode, signalCode }: ReturnType<typeof spawn>,
  passed: number,
  limitMs: number,
): readonly string[] {
  if (killed) return [`it did not end within ${limitMs / 1000} s`];
  if (exitCode !== 0) return [`it failed (${signalCode ?? `exit code ${exitCode ?? '?'}`})`];
  return passed === 0 ? ['it ran no test'] : [];
}
