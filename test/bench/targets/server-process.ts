/** Starts and stops one process of a measured server, and reads its resource use from procfs (Linux only). */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, mkdirSync, openSync, readdirSync, readFileSync } from 'node:fs';
import { killAtExit } from '../../support/processes.ts';

export interface Command {
  readonly file: string;
  readonly arguments: readonly string[];
  readonly environment?: NodeJS.ProcessEnv;
  /** The folder is created if it does not exist. */
  readonly folder: string;
  readonly logFile: string;
}

/** Linux reports CPU time to user space in hundredths of a second, regardless of the kernel's tick rate. */
const TICKS_PER_SECOND = 100;
const LOG_BYTES_SHOWN = 2000;

export class ServerProcess {
  readonly #child: ChildProcess;
  readonly #command: Command;
  readonly #ended: Promise<void>;

  private constructor(child: ChildProcess, command: Command) {
    this.#child = child;
    this.#command = command;
    this.#ended = new Promise((resolve) => {
      child.once('exit', () => resolve());
      child.once('error', () => resolve());
    });
  }

  static start(command: Command): ServerProcess {
    mkdirSync(command.folder, { recursive: true });
    const log = openSync(command.logFile, 'a');
    const child = spawn(command.file, command.arguments, {
      cwd: command.folder,
      stdio: ['ignore', log, log],
      ...(command.environment === undefined ? {} : { env: command.environment }),
    });
    closeSync(log);
    killAtExit(child);
    return new ServerProcess(child, command);
  }

  get pid(): number {
    if (this.#child.pid === undefined)
      throw new Error(`${this.#command.file} cannot be started; is it installed?`);
    return this.#child.pid;
  }

  get isRunning(): boolean {
    const { pid, exitCode, signalCode } = this.#child;
    return pid !== undefined && exitCode === null && signalCode === null;
  }

  /** Throws an error with the end of the process's log if it has exited. */
  assertRunning(): void {
    if (this.isRunning) return;
    const log = readFileSync(this.#command.logFile, 'utf8').slice(-LOG_BYTES_SHOWN);
    throw new Error(`${this.#command.file} has ended by itself; the end of its log:\n${log}`);
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  /** Sends the signal, and resolves when the process has exited. */
  async end(signal: NodeJS.Signals): Promise<void> {
    if (this.isRunning) this.#child.kill(signal);
    await this.#ended;
  }
}

/** Returns the CPU time of all threads of a process, and of the exited children that it has waited for. */
export function cpuSecondsOf(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  // The second field is the command name in parentheses, which may itself contain spaces and parentheses. So only the
  // text after the last `)` is split, and `fields[0]` is the third field.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return fields.slice(11, 15).reduce((sum, field) => sum + Number(field), 0) / TICKS_PER_SECOND;
}

export function cpuOfFamily(parent: number): number {
  let seconds = cpuSecondsOf(parent);
  for (const child of childrenOf(parent)) {
    try {
      seconds += cpuSecondsOf(child);
    } catch {
      // The child, such as an autovacuum worker, has just exited.
    }
  }
  return seconds;
}

/** Returns the CPU time of a process's living threads. The scheduler counts it in nanoseconds. */
export function threadSecondsOf(pid: number): number {
  const nanoseconds = readdirSync(`/proc/${pid}/task`).map((thread) => {
    try {
      return Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8'), 10);
    } catch {
      return 0; // The thread has just ended.
    }
  });
  return nanoseconds.reduce((sum, each) => sum + each, 0) / 1e9;
}

/** Returns the bytes that a process has written to its sockets and files. */
export function writtenBytesOf(pid: number): number {
  return Number(/^wchar: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1]);
}

export function familyOf(pid: number): readonly number[] {
  return [pid, ...childrenOf(pid)];
}

export function residentBytesOf(pid: number): number {
  const kibibytes = /VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1];
  return Number(kibibytes) * 1024;
}

export function childrenOf(pid: number): readonly number[] {
  const text = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim();
  return text === '' ? [] : text.split(' ').map(Number);
}
