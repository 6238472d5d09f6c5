/** Implements `tonearm stop`, `status` and `clean` for the processes that `tonearm start` runs on this host. */
import { existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { describeWork } from '@tonearm/runtime/internal';
import { isTooOld } from '@tonearm/runtime/internal/contract';
import { DirectoryLockedError, lockDirectory } from '@tonearm/runtime/internal/host';
import { CommandError } from '../command-error.ts';
import { describeTooOld } from '../connection/admin-client.ts';
import { type ProcessStatus, statusOf } from '../connection/process-status.ts';
import { type Console, notify } from '../console.ts';
import { issueLines, issuesIn } from '../progress/issue-lines.ts';
import { columns, printable } from '../terminal/columns.ts';
import { openApplication, type SelectionOptions, selectProcesses } from './application.ts';
import type { HostProcess } from './host-process.ts';
import { socketTarget } from './host-target.ts';
import { POLL_MS } from './logs.ts';

export interface LifecycleOptions extends SelectionOptions {
  readonly output: 'table' | 'json';
}

export interface StopOptions extends LifecycleOptions {
  readonly force?: boolean;
  /** The timeout in milliseconds. 0 means no limit. */
  readonly timeout: number;
}

export interface Outcome {
  readonly name: string;
  readonly result: string;
}

export async function stopInstances(
  names: readonly string[],
  options: StopOptions,
  console: Console,
): Promise<void> {
  const processes = selectProcesses(openApplication(options, names), names, options);
  const running = processes.filter(({ pid }) => pid !== undefined);
  for (const one of processes.filter((other) => !running.includes(other))) {
    if ((await statusOf(socketTarget(one.socket))) !== undefined)
      throw new CommandError(
        `${one.id} was not started by "tonearm start": stop it with its service manager`,
      );
  }
  if (running.length > 0) notify(`Stopping ${running.map(({ id }) => id).join(', ')}`);
  const left = await stopAll(
    running,
    options.force === true ? 'SIGKILL' : 'SIGTERM',
    options.timeout,
  );
  const resultOf = (one: HostProcess): string => {
    if (!running.includes(one)) return 'not running';
    return left.includes(one) ? 'still running' : 'stopped';
  };
  printOutcomes(
    processes.map((one) => ({ name: one.id, result: resultOf(one) })),
    options,
    console,
  );
  if (left.length > 0)
    throw new CommandError('not everything stopped in time: wait, or pass --force');
}

/**
 * Stops the processes, and returns those that are still running at the timeout. The stateboard stops last, because the
 * instances need it to release their leadership.
 */
export async function stopAll(
  processes: readonly HostProcess[],
  signal: 'SIGTERM' | 'SIGKILL',
  timeoutMs: number,
): Promise<readonly HostProcess[]> {
  const endMs = performance.now() + (timeoutMs || Infinity);
  const runs = ({ pid }: HostProcess): boolean => pid !== undefined;
  for (const isInstance of [true, false]) {
    const group = processes.filter(({ instance }) => (instance !== undefined) === isInstance);
    for (const one of group) one.signal(signal);
    while (group.some(runs) && performance.now() < endMs) await delay(POLL_MS);
    if (group.some(runs)) break;
  }
  return processes.filter(runs);
}

export async function printInstances(
  names: readonly string[],
  options: LifecycleOptions,
  console: Console,
): Promise<void> {
  const processes = selectProcesses(openApplication(options, names), names, options);
  // The socket is queried even without a PID file, because an instance that systemd started has none.
  const statuses = await Promise.all(processes.map((one) => statusOf(socketTarget(one.socket))));
  const instances = processes.map((one, at) => describeProcess(one, statuses[at]));
  const issues = issuesIn(statuses);
  if (options.output === 'json') console.line(JSON.stringify({ instances, issues }, undefined, 2));
  else {
    const rows = instances.map(({ name, process, pid, state, isLeader, uri, httpUri }) =>
      [name, process, pid, state, isLeader === true ? 'yes' : null, uri, httpUri].map((cell) =>
        String(cell ?? '-'),
      ),
    );
    for (const line of columns(['NAME', 'PROCESS', 'PID', 'STATE', 'LEADER', 'URI', 'HTTP'], rows))
      console.line(line);
    for (const one of instances)
      if ('progress' in one) console.line(`${one.name}: ${one.progress}`);
    if (issues.length > 0) console.line(`\n${console.bold('Warnings')}`);
    for (const line of issueLines(issues)) console.line(`  ${printable(line)}`);
    for (const { name, error } of instances)
      if (error !== null) console.problem(`${name}: ${error}`);
  }
  if (instances.every((one) => one.process !== 'running'))
    throw new CommandError('nothing runs: run "tonearm start -d" or "tonearm up"');
}

export async function cleanInstances(
  names: readonly string[],
  options: LifecycleOptions,
  console: Console,
): Promise<void> {
  const processes = selectProcesses(openApplication(options, names), names, options);
  for (const one of processes) await (await lockStopped(one))?.release();
  const outcomes = processes.map((one) => ({
    name: one.id,
    result: one.deleteFiles() ? 'deleted' : 'nothing to delete',
  }));
  printOutcomes(outcomes, options, console);
}

/**
 * Takes the lock on a stopped process's data directory, or returns undefined if there is no data. Throws if the process
 * is running, even if something other than `tonearm start` started it.
 */
export async function lockStopped(
  one: HostProcess,
): Promise<{ release(): Promise<void> } | undefined> {
  const running = new CommandError(`${one.id} is running, so nothing was changed: stop it first`);
  if (one.pid !== undefined || (await statusOf(socketTarget(one.socket))) !== undefined)
    throw running;
  try {
    return existsSync(one.workdir) ? await lockDirectory(one.workdir) : undefined;
  } catch (error) {
    throw error instanceof DirectoryLockedError ? running : error;
  }
}

export function printOutcomes(
  outcomes: readonly Outcome[],
  { output }: Pick<LifecycleOptions, 'output'>,
  console: Console,
): void {
  const rows = outcomes.map(({ name, result }) => [name, result]);
  if (output === 'json') console.line(JSON.stringify({ results: outcomes }, undefined, 2));
  else for (const line of columns(['NAME', 'RESULT'], rows)) console.line(line);
}

const SILENT = { state: null, error: null, uri: null, httpUri: null, isLeader: null };

function describeProcess(one: HostProcess, status: ProcessStatus | undefined) {
  const facts = { name: one.id, process: status ? 'running' : one.state, pid: one.pid ?? null };
  if (status === undefined) return { ...facts, ...SILENT };
  const { state, uri, httpUri, replicaSet, capabilities } = status;
  const error = status.error ?? (isTooOld(capabilities) ? describeTooOld('it') : null);
  const progress = describeWork(status.work);
  const isLeader = replicaSet?.writable === true;
  return { ...facts, state, error, uri, httpUri, isLeader, ...(progress && { progress }) };
}
