/** `tonearm start`: runs the instances of `instances.yml` as processes of this host. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { describeWork } from '@tonearm/runtime/internal';
import { requireUnix } from '@tonearm/runtime/internal/platform';
import { CommandError } from '../command-error.ts';
import { shareCompileCache } from '../compile-cache.ts';
import { statusOf } from '../connection/process-status.ts';
import { type Console, notify, relative } from '../console.ts';
import { conditions, runtimeFile } from '../embedded/node/pods/images.ts';
import { warmUpInstances } from '../embedded/warm-up.ts';
import { ProgressDeadline, type Timeout } from '../progress/progress-deadline.ts';
import { LOCAL_COOKIE_FILE, writeLocalCookie } from '../project/local-cookie.ts';
import { requireProjectRuntime } from '../project/project-runtime.ts';
import { type Application, openApplication, selectProcesses } from './application.ts';
import { checkInstances, checkPorts } from './check-instances.ts';
import { entryOf } from './entry-file.ts';
import type { HostProcess, Launch } from './host-process.ts';
import { socketTarget } from './host-target.ts';
import { type ConfiguredInstance, hostOf, isLoopback } from './instances-file.ts';
import { type LifecycleOptions, type Outcome, printOutcomes, stopAll } from './lifecycle.ts';
import { LogReader } from './log-reader.ts';
import { logPrinter, POLL_MS } from './logs.ts';
import { type PlannedStateboard, planStateboard } from './stateboard-launch.ts';

export interface StartOptions extends LifecycleOptions {
  readonly daemonize?: boolean;
  readonly timeout: Timeout;
  readonly logPrefix: boolean;
  readonly allowUnknown?: boolean;
}

const FAILED = 'failed';
const LAST_LINES = 12;
/**
 * An instance in one of `STARTED_STATES` has started. One in `WAITING_STATES` may be unable to continue until other
 * instances are running, so it also counts as started once the command has waited for `PEERS_WAIT_MS`.
 */
const STARTED_STATES = ['Unconfigured', 'RolesConfigured'];
const WAITING_STATES = ['ConnectingFullmesh', 'ConfiguringRoles'];
const PEERS_WAIT_MS = 10_000;

export async function startInstances(
  names: readonly string[],
  options: StartOptions,
  console: Console,
): Promise<void> {
  requireUnix();
  const application = openApplication(options, names);
  const instances = checkInstances(application, options.allowUnknown === true);
  const processes = selectProcesses(application, names, options, [...instances.keys()]);
  const stopped = processes.filter(({ pid }) => pid === undefined);
  const launches = await planLaunches(application, stopped, instances);
  if (stopped.length > 0) notify(`Starting ${stopped.map(({ id }) => id).join(', ')}`);
  if (shareCompileCache(process.env).isEmpty && stopped.length > 1) await warmUpInstances();
  if (options.daemonize !== true && stopped.length > 0)
    return runInForeground(launches, options, console);
  const outcomes = await Promise.all(
    processes.map(async (one): Promise<Outcome> => {
      const launch = launches.get(one);
      const result = launch
        ? await startOne(one, launch, options.timeout, console)
        : 'already running';
      return { name: one.id, result };
    }),
  );
  printOutcomes(outcomes, options, console);
  const failed = outcomes.filter(({ result }) => result === FAILED).map(({ name }) => name);
  if (failed.length > 0)
    throw new CommandError(`${failed.join(', ')} did not start: see "tonearm logs"`);
}

async function planLaunches(
  application: Application,
  processes: readonly HostProcess[],
  instances: ReadonlyMap<string, ConfiguredInstance>,
): Promise<ReadonlyMap<HostProcess, Launch>> {
  const launches = new Map<HostProcess, Launch>();
  const starting: ConfiguredInstance[] = [];
  let stateboard: PlannedStateboard | undefined;
  for (const one of processes) {
    const instance = instances.get(one.instance ?? '');
    if (instance === undefined) {
      stateboard = planStateboard(application, one);
      launches.set(one, stateboard.launch);
    } else {
      starting.push(instance);
      launches.set(one, instanceLaunch(application, one, instance));
    }
  }
  await checkPorts(application, starting, stateboard);
  keepLocalCookie(application, [...instances.values()]);
  const notes = [
    ...application.project.warnings,
    ...(stateboard?.warnings ?? []),
    ...starting.flatMap((one) => notesOn(application, one)),
  ];
  for (const note of new Set(notes)) notify(note);
  return launches;
}

/** A fresh clone of a project has no cookie file. A cluster with instances elsewhere needs the cookie that those have. */
function keepLocalCookie({ project }: Application, instances: readonly ConfiguredInstance[]): void {
  const isLocal = ({ options }: ConfiguredInstance): boolean =>
    options.clusterCookieFile === LOCAL_COOKIE_FILE && isLoopback(hostOf(options.uri));
  if (instances.length === 0 || !instances.every(isLocal)) return;
  if (existsSync(path.join(project.root, LOCAL_COOKIE_FILE))) return;
  writeLocalCookie(project.root);
  notify(`Wrote a random cluster cookie to ${LOCAL_COOKIE_FILE}`);
}

function notesOn(
  { name, file, project }: Application,
  instance: ConfiguredInstance,
): readonly string[] {
  const note = (option: string, text: string): string =>
    file.describe(name, instance.name, option, text);
  const port = `127.0.0.1:${instance.options.httpPort}`;
  return [
    ...(instance.given.has('workdir')
      ? [note('workdir', `is not used; the data is in ${relative(project.dataDir)}`)]
      : []),
    ...(instance.overrides.size > 0
      ? [note('http_enabled', `peers need HTTP, so it is served on ${port} only`)]
      : []),
  ];
}

function instanceLaunch(
  application: Application,
  one: HostProcess,
  instance: ConfiguredInstance,
): Launch {
  const options = {
    ...Object.fromEntries(instance.overrides),
    app_name: application.name,
    instance_name: instance.name,
    cfg: application.project.cfg,
    workdir: one.workdir,
    console_sock: one.socket,
  };
  const variables = Object.entries(options).map(
    ([key, value]) => [`TONEARM_${key.toUpperCase()}`, value] as const,
  );
  const entry = entryOf(application);
  requireProjectRuntime(entry);
  return {
    args: [...conditions(), runtimeFile('launcher/main'), entry],
    environment: { ...process.env, TONEARM_TOKEN: undefined, ...Object.fromEntries(variables) },
  };
}

async function startOne(
  one: HostProcess,
  launch: Launch,
  timeout: Timeout,
  console: Console,
): Promise<string> {
  const log = new LogReader(one.logFile);
  const lines: string[] = [];
  const fail = (why: string): string => {
    const last = [...lines, ...log.next()].slice(-LAST_LINES).map((line) => `\n  ${line}`);
    console.problem(`${one.id} ${why}${last.join('')}`);
    return FAILED;
  };
  one.spawn(launch).once('error', (error) => lines.push(error.message));
  const startMs = performance.now();
  const deadline = new ProgressDeadline(timeout);
  while (!deadline.hasPassed) {
    await delay(POLL_MS);
    lines.push(...log.next());
    if (one.pid === undefined) return fail('has exited:');
    const progress = await checkStartup(one, lines, performance.now() - startMs, deadline);
    if (progress !== undefined)
      return progress.error === null
        ? progress.result
        : fail(`runs, but failed: ${progress.error}`);
  }
  await stopAll([one], 'SIGKILL', 0);
  return fail(
    `was not ready within ${deadline.limitMs / 1000} s, and was killed. A longer --timeout may help.`,
  );
}

async function checkStartup(
  one: HostProcess,
  lines: readonly string[],
  waitedMs: number,
  deadline: ProgressDeadline,
): Promise<{ readonly result: string; readonly error: string | null } | undefined> {
  const started = { result: 'started', error: null };
  if (one.instance === undefined)
    return lines.some((line) => line.includes('the stateboard listens')) ? started : undefined;
  const status = await statusOf(socketTarget(one.socket));
  if (status === undefined) return undefined;
  deadline.reached(describeWork(status.work));
  if (status.error !== null || STARTED_STATES.includes(status.state))
    return { ...started, error: status.error };
  const waits = waitedMs > PEERS_WAIT_MS && WAITING_STATES.includes(status.state);
  return waits ? { result: `started, still in state ${status.state}`, error: null } : undefined;
}

/**
 * Runs the processes and prints their logs until all have exited. A signal such as Ctrl-C stops them, and a second
 * signal kills them.
 */
async function runInForeground(
  launches: ReadonlyMap<HostProcess, Launch>,
  options: StartOptions,
  console: Console,
): Promise<void> {
  const processes = [...launches.keys()];
  const printNew = logPrinter(processes, { lines: 0, logPrefix: options.logPrefix }, console);
  const failed: string[] = [];
  const left = new Set(processes);
  let signalMs: number | undefined;
  const stop = (): void => {
    signalMs ??= performance.now();
    // Under npm, one Ctrl-C arrives twice: from the terminal, and forwarded by npm. A repeated signal therefore
    // escalates to SIGKILL only if it comes more than a second after the first.
    void stopAll([...left], performance.now() - signalMs > 1000 ? 'SIGKILL' : 'SIGTERM', 0);
  };
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, stop);
  process.once('exit', () => {
    for (const one of left) one.signal('SIGTERM');
  });
  for (const [one, launch] of launches) {
    const ended = (code: unknown): void => {
      left.delete(one);
      if (code !== 0 && signalMs === undefined) failed.push(one.id);
    };
    one.spawn(launch).once('exit', ended).once('error', ended);
  }
  while (left.size > 0) {
    await delay(POLL_MS);
    printNew();
  }
  if (failed.length > 0) throw new CommandError(`${failed.join(', ')} ended with an error`);
}
