/** Reads the system's process table in two ways, because macOS has no procfs and slim Linux images have no `ps`. */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';

export type Environment = Readonly<Record<string, string>>;

export interface ProcessTimes {
  readonly pid: number;
  readonly parent: number;
  readonly cpuMs: number;
  /** The CPU time of the children that the process has reaped, or 0 if the system does not report it. */
  readonly reapedMs: number;
}

export interface ProcessTable {
  /** Returns the process's state letter, or undefined if there is no such process. */
  stateOf(pid: number): string | undefined;
  childrenOf(pid: number): readonly number[];
  environmentOf(pid: number): Environment;
  /** Returns the processes that have the text in their environment or arguments. */
  mentioning(text: string): readonly number[];
  times(): readonly ProcessTimes[];
}

/** Linux reports CPU time in ticks of this length, whatever the kernel's own tick rate is. */
const TICK_MS = 10;

export const procfsTable: ProcessTable = {
  stateOf: (pid) => /^.*\) (\S)/s.exec(readProcfs(pid, 'stat'))?.[1],
  childrenOf: (pid) => (readProcfs(pid, `task/${pid}/children`).match(/\d+/g) ?? []).map(Number),
  environmentOf: (pid) => parseVariables(readProcfs(pid, 'environ').split('\0')),
  mentioning: (text) =>
    procfsPids().filter((pid) =>
      ['environ', 'cmdline'].some((file) => readProcfs(pid, file).includes(text)),
    ),
  times: () =>
    procfsPids().flatMap((pid) => {
      const fields = /^.*\) (.*)/s.exec(readProcfs(pid, 'stat'))?.[1]?.split(' ');
      if (fields === undefined) return [];
      const ms = (at: number): number => (Number(fields[at]) + Number(fields[at + 1])) * TICK_MS;
      return { pid, parent: Number(fields[1]), cpuMs: ms(11), reapedMs: ms(13) };
    }),
};

/** The options have no dash, because only then does `e` mean "with the environment" to both macOS and procps. */
export const psTable: ProcessTable = {
  stateOf: (pid) => ps('ww', 'state', pid)[0]?.value[0],
  childrenOf: (parent) =>
    ps('ax', 'ppid')
      .filter(({ value }) => Number(value) === parent)
      .map(({ pid }) => pid),
  environmentOf: (pid) => {
    const [command = '', both = ''] = ['ww', 'eww'].map((how) => ps(how, 'command', pid)[0]?.value);
    // `ps` joins the variables with spaces, so a value that itself contains " NAME=" is cut there.
    return parseVariables(both.slice(command.length).split(/ (?=\w+=)/));
  },
  mentioning: (text) =>
    ps('axeww', 'command')
      .filter(({ value }) => value.includes(text))
      .map(({ pid }) => pid),
  times: () => {
    const parents = new Map(ps('ax', 'ppid').map(({ pid, value }) => [pid, Number(value)]));
    return ps('ax', 'time').map(({ pid, value }) => {
      // The format is `MM:SS.ss` on macOS, and `[DD-]HH:MM:SS` on Linux.
      const [seconds = 0, minutes = 0, hours = 0, days = 0] = value
        .split(/[-:]/)
        .map(Number)
        .reverse();
      const cpuMs = Math.round(1000 * (seconds + 60 * (minutes + 60 * (hours + 24 * days))));
      return { pid, parent: parents.get(pid) ?? 0, cpuMs, reapedMs: 0 };
    });
  },
};

export const processTable = existsSync('/proc/self/stat') ? procfsTable : psTable;

function procfsPids(): readonly number[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number);
}

/** Returns an empty string if the process has exited or belongs to another user. */
function readProcfs(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'utf8');
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (['ENOENT', 'ESRCH', 'EACCES', 'EPERM'].includes(code)) return '';
    throw error;
  }
}

/** Returns one column for the selected processes, without `ps` itself. */
function ps(options: string, column: string, only?: number): { pid: number; value: string }[] {
  const selection = only === undefined ? [] : ['-p', String(only)];
  const args = [options, '-o', 'pid=', '-o', `${column}=`, ...selection];
  const run = spawnSync('ps', args, { encoding: 'utf8', maxBuffer: 2 ** 28 });
  if (run.error !== undefined) throw run.error;
  // `ps` also exits with an error code when it finds no process, but then it prints no message.
  if (run.status !== 0 && run.stderr !== '') throw new Error(`ps failed: ${run.stderr}`);
  return [...run.stdout.matchAll(/^ *(\d+) +(.*)$/gm)]
    .map(([, pid, value = '']) => ({ pid: Number(pid), value: value.trimEnd() }))
    .filter(({ pid }) => pid !== run.pid);
}

function parseVariables(entries: readonly string[]): Environment {
  const variables: Record<string, string> = {};
  for (const entry of entries) {
    const at = entry.indexOf('=');
    if (at > 0) variables[entry.slice(0, at)] = entry.slice(at + 1);
  }
  return variables;
}
