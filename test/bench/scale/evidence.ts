/** Collects what is needed to explain a slow or failed run: CPU use over time, logs and CPU profiles. */
import { existsSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { LocalInstance } from '../../support/clusters/local-instance.ts';
import { waitUntil } from '../../support/wait-until.ts';
import type { Session } from '../session.ts';
import { cpuBetween, cpuTimesOf } from './usage.ts';

const PROFILED = ['router-0', 'storage-1-0'];
const SAVE_MS = 10_000;
const REPORT_MS = 10_000;
const MESSAGES_SHOWN = 8;

/** Returns the environment variables that make this instance write a CPU profile into `keep`, if it is one that should. */
export function profileEnvironment(name: string, keep: string | undefined): Record<string, string> {
  if (keep === undefined || !PROFILED.includes(name)) return {};
  mkdirSync(keep, { recursive: true });
  rmSync(profileFile(keep, name), { force: true });
  return {
    NODE_OPTIONS: `--import=${new URL('profile-hook.ts', import.meta.url).href}`,
    BENCH_PROFILE: profileFile(keep, name),
  };
}

function profileFile(keep: string, name: string): string {
  return path.resolve(keep, `${name}.cpuprofile`);
}

/** Makes the profiled instances write their profiles. An instance that fails to is left out. */
export async function saveProfiles(
  session: Session,
  running: readonly LocalInstance[],
): Promise<void> {
  const { keep } = session.options;
  if (keep === undefined) return;
  const save = async ({ name, dataPid }: LocalInstance): Promise<void> => {
    process.kill(dataPid, 'SIGUSR2');
    await waitUntil(
      `${name} has saved its profile`,
      () => existsSync(profileFile(keep, name)),
      SAVE_MS,
    );
  };
  await Promise.allSettled(running.filter(({ name }) => PROFILED.includes(name)).map(save));
}

/** Prints the CPU use of the instances periodically, until the result is disposed. */
export function reportCpu(session: Session, running: () => readonly LocalInstance[]): Disposable {
  let last = { atMs: performance.now(), times: cpuTimesOf([]) };
  const report = (): void => {
    const next = { atMs: performance.now(), times: cpuTimesOf(running()) };
    const { mean, max } = cpuBetween(last.times, next.times);
    const percent = (seconds: number): string =>
      ((1e5 * seconds) / (next.atMs - last.atMs)).toFixed(0);
    session.say(
      `  CPU: ${percent(mean * next.times.size)}% of a core in all, at most ${percent(max)}% each`,
    );
    last = next;
  };
  return setInterval(() => {
    try {
      report();
    } catch {
      // A process has exited while it was being read. The next report covers this interval too.
    }
  }, REPORT_MS).unref();
}

/** Makes a new instance log straight into `keep`, so that the log remains even if the benchmark is killed. */
export function keepLog({ name, workdir }: LocalInstance, keep: string | undefined): void {
  if (keep === undefined) return;
  const file = path.resolve(keep, `${name}.log`);
  for (const folder of [keep, workdir]) mkdirSync(folder, { recursive: true });
  writeFileSync(file, '');
  symlinkSync(file, `${workdir}.log`);
}

/** Prints the most frequent warnings and errors of the instances. */
export function reportWarnings(session: Session, instances: readonly LocalInstance[]): void {
  const counts = new Map<string, number>();
  for (const instance of instances) {
    const log = instance.log();
    for (const [, message = ''] of log.matchAll(/^\{"level":"(?:warn|error)".*"msg":"(.*)"\}$/gm))
      counts.set(message, (counts.get(message) ?? 0) + 1);
  }
  const frequent = [...counts].toSorted(([, a], [, b]) => b - a).slice(0, MESSAGES_SHOWN);
  for (const [message, count] of frequent) session.say(`logged ${count} times: ${message}`);
}
