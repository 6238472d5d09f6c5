import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { processTable } from '../support/process-table.ts';
import { CpuMeter, SAMPLE_EVERY_MS } from './cpu-meter.ts';
import { emptyResult, type FileResult } from './results.ts';

/** Runs a script that is not a test file, and reports it as one test that passes if the script succeeds. */
export async function runProgram(name: string, args: readonly string[]): Promise<FileResult> {
  const startedMs = performance.now();
  const child = spawn(process.execPath, [...process.execArgv, ...args], { stdio: 'inherit' });
  const stop = (): void => void child.kill();
  process.once('exit', stop);
  const meter = new CpuMeter(child.pid ?? -1);
  const sampler = setInterval(() => meter.observe(processTable.times()), SAMPLE_EVERY_MS);
  await once(child, 'exit');
  clearInterval(sampler);
  process.off('exit', stop);
  return {
    ...emptyResult(name),
    ...(child.exitCode === 0 ? { passed: 1 } : { failures: [name] }),
    wallMs: Math.round(performance.now() - startedMs),
    cpuMs: meter.observe(processTable.times()),
  };
}
