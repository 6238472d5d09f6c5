/**
 * Starts child processes that never outlive this one.
 *
 * Each child has its own process group. Ctrl-C in a terminal therefore reaches only this process, which controls the
 * shutdown order, and killing a group also kills the child's own children. If this process is killed, a watchdog
 * process kills the groups. If the watchdog is killed too, the next `tonearm up` finds the groups in a file of PIDs and
 * start times, and kills them.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';
import { processStartTime } from './start-time.ts';

export interface ProcessSpec {
  readonly command: string;
  readonly args: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  readonly directory: string;
  /** The file that receives stdout and stderr. The log of the previous run is kept as `NAME.previous.log`. */
  readonly logFile: string;
}

export interface ProcessExit {
  readonly exitCode: number;
  readonly signal: NodeJS.Signals | undefined;
  readonly error: Error | undefined;
}

export interface HostedProcess {
  readonly pid: number | undefined;
  readonly exited: Promise<ProcessExit>;
  /** Sends SIGTERM to the process but not to its children, as a container runtime does. */
  terminate(): void;
  /** Sends SIGKILL to the whole process group. */
  kill(): void;
}

interface ProcessRecord {
  readonly pid: number;
  readonly startTime: string;
}

/** A child inherits only these variables from our environment. A real container would inherit none. */
const INHERITED = [
  'PATH',
  'HOME',
  'TMPDIR',
  'TZ',
  'LANG',
  'UV_THREADPOOL_SIZE',
  'NODE_COMPILE_CACHE',
  'NODE_V8_COVERAGE',
  'KEEP_STARTUP_GARBAGE',
];

export class ProcessHost {
  readonly #recordFile: string;
  readonly #records = new Map<number, ProcessRecord>();
  readonly #watchdog: ChildProcess;

  private constructor(recordFile: string, watchdog: ChildProcess) {
    this.#recordFile = recordFile;
    this.#watchdog = watchdog;
  }

  /** Kills the processes that an earlier run left behind, before any new one starts. */
  static open(directory: string): ProcessHost {
    mkdirSync(directory, { recursive: true });
    const recordFile = path.join(directory, 'processes.json');
    endLeftovers(recordFile);
    const script = path.join(import.meta.dirname, `watchdog${path.extname(import.meta.filename)}`);
    const watchdog = spawn(process.execPath, [script], {
      stdio: ['pipe', 'ignore', 'ignore'],
      detached: true,
    });
    // A failed write to a watchdog that has died must not crash this process. Even without a watchdog, the next
    // `tonearm up` kills any leftover processes that are listed in `recordFile`.
    watchdog.stdin.on('error', () => undefined);
    watchdog.on('error', () => undefined);
    watchdog.unref();
    return new ProcessHost(recordFile, watchdog);
  }

  start(spec: ProcessSpec): HostedProcess {
    const log = openLog(spec.logFile);
    const child = spawn(spec.command, spec.args, {
      cwd: spec.directory,
      env: { ...inheritedEnvironment(), ...spec.environment },
      stdio: ['ignore', log, log],
      detached: true,
    });
    closeSync(log);
    const { pid } = child;
    if (pid !== undefined) this.#add(pid);
    const exited = exitOf(child).then((exit) => {
      // As in a container, the process's own children do not outlive it.
      if (pid !== undefined) signalGroup(pid, 'SIGKILL');
      if (pid !== undefined) this.#remove(pid);
      return exit;
    });
    return {
      pid,
      exited,
      terminate: () => child.kill('SIGTERM'),
      kill: () => {
        if (pid !== undefined && this.#records.has(pid)) signalGroup(pid, 'SIGKILL');
      },
    };
  }

  /** Stops the watchdog. Call this only after all child processes have exited. */
  async close(): Promise<void> {
    const gone = new Promise<void>((resolve) => {
      if (this.#watchdog.exitCode !== null || this.#watchdog.signalCode !== null) resolve();
      else this.#watchdog.once('exit', () => resolve());
    });
    this.#watchdog.ref();
    this.#watchdog.stdin?.end();
    await gone;
  }

  #add(pid: number): void {
    this.#records.set(pid, { pid, startTime: processStartTime(pid) ?? '' });
    this.#watchdog.stdin?.write(`+${pid}\n`);
    this.#save();
  }

  #remove(pid: number): void {
    this.#records.delete(pid);
    this.#watchdog.stdin?.write(`-${pid}\n`);
    this.#save();
  }

  #save(): void {
    const temporary = `${this.#recordFile}.new`;
    writeFileSync(temporary, JSON.stringify([...this.#records.values()]));
    renameSync(temporary, this.#recordFile);
  }
}

function openLog(file: string): number {
  mkdirSync(path.dirname(file), { recursive: true });
  if (existsSync(file)) renameSync(file, file.replace(/\.log$/, '.previous.log'));
  return openSync(file, 'a', 0o600);
}

function inheritedEnvironment(): Record<string, string> {
  const values: Record<string, string> = {};
  for (const name of INHERITED) {
    const value = process.env[name];
    if (value !== undefined) values[name] = value;
  }
  return values;
}

function exitOf(child: ChildProcess): Promise<ProcessExit> {
  return new Promise((resolve) => {
    child.once('error', (error) => {
      if (child.pid === undefined) resolve({ exitCode: 127, signal: undefined, error });
    });
    child.once('exit', (code, signal) => {
      const exit = { signal: signal ?? undefined, error: undefined };
      resolve({ exitCode: code ?? 128 + signalNumber(signal), ...exit });
    });
  });
}

function signalNumber(signal: NodeJS.Signals | null): number {
  const numbers: Partial<Record<NodeJS.Signals, number>> = {
    SIGHUP: 1,
    SIGINT: 2,
    SIGABRT: 6,
    SIGKILL: 9,
    SIGSEGV: 11,
    SIGTERM: 15,
  };
  return signal === null ? 0 : (numbers[signal] ?? 0);
}

function signalGroup(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(-pid, signal);
  } catch {
    // No process of the group is left.
  }
}

function endLeftovers(recordFile: string): void {
  if (!existsSync(recordFile)) return;
  for (const record of parseRecords(readFileSync(recordFile, 'utf8'))) {
    const startTime = processStartTime(record.pid);
    if (startTime !== undefined && startTime === record.startTime) {
      signalGroup(record.pid, 'SIGKILL');
    }
  }
}

function parseRecords(text: string): readonly ProcessRecord[] {
  try {
    const records: unknown = JSON.parse(text);
    return Array.isArray(records) ? (records as ProcessRecord[]) : [];
  } catch {
    // The record file is written atomically, so it is unreadable only if the disk is damaged. No leftover process can
    // be identified then.
    return [];
  }
}
