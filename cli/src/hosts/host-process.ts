/**
 * A process that `tonearm start` runs on this host: an instance, or the stateboard (the built-in substitute for etcd).
 * Later commands, such as `tonearm stop`, find the process through its PID file and its Unix socket.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, existsSync, mkdirSync, openSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { readBootId } from '@tonearm/runtime/internal/host';
import { processStartTime } from '../embedded/node/processes/start-time.ts';
import { readIfPresent } from '../read-if-present.ts';
import type { Project } from './project.ts';

export interface Launch {
  readonly args: readonly string[];
  readonly environment: NodeJS.ProcessEnv;
}

export type ProcessState = 'running' | 'stopped' | 'not started';

export class HostProcess {
  /** `APP.INSTANCE` or `APP-stateboard`. */
  readonly id: string;
  /** The instance's name, or undefined if this process is the stateboard. */
  readonly instance: string | undefined;
  readonly workdir: string;
  readonly logFile: string;
  readonly socket: string;
  readonly #root: string;
  readonly #pidFile: string;
  /** The file that records the process's start time, which tells it apart from a later process with the same PID. */
  readonly #startFile: string;

  constructor(project: Project, application: string, instance?: string) {
    this.id = instance === undefined ? `${application}-stateboard` : `${application}.${instance}`;
    this.instance = instance;
    this.workdir = path.join(project.dataDir, this.id);
    this.logFile = path.join(project.logDir, `${this.id}.log`);
    this.socket = path.join(project.runDir, `${this.id}.control`);
    this.#root = project.root;
    this.#pidFile = path.join(project.runDir, `${this.id}.pid`);
    this.#startFile = path.join(project.runDir, `${this.id}.started`);
  }

  /** The PID of the running process, or undefined if it is not running. */
  get pid(): number | undefined {
    const pid = Number(readIfPresent(this.#pidFile));
    const birth = pid > 1 ? birthOf(pid) : undefined;
    return birth === readIfPresent(this.#startFile) ? pid : undefined;
  }

  get state(): ProcessState {
    if (this.pid !== undefined) return 'running';
    return existsSync(this.#pidFile) ? 'stopped' : 'not started';
  }

  /** Starts the process in its own process group, so that it keeps running after this command exits. */
  spawn({ args, environment }: Launch): ChildProcess {
    for (const folder of [this.workdir, path.dirname(this.logFile), path.dirname(this.#pidFile)])
      mkdirSync(folder, { recursive: true, mode: 0o700 });
    const log = openSync(this.logFile, 'a', 0o600);
    const child = spawn(process.execPath, args, {
      cwd: this.#root,
      env: environment,
      detached: true,
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    child.unref();
    if (child.pid === undefined) return child;
    writeFileSync(this.#startFile, birthOf(child.pid) ?? '');
    writeFileSync(this.#pidFile, `${child.pid}\n`);
    return child;
  }

  /**
   * Sends a signal. The recorded PID belongs to the launcher, a parent process that runs the instance and forwards
   * SIGTERM to it. SIGKILL cannot be forwarded, so it is sent to the whole process group.
   */
  signal(signal: 'SIGTERM' | 'SIGKILL'): void {
    const { pid } = this;
    try {
      if (pid !== undefined) process.kill(signal === 'SIGKILL' ? -pid : pid, signal);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    }
  }

  /** Deletes the process's data, log and runtime files. Returns whether there was anything to delete. */
  deleteFiles(): boolean {
    const all = [this.workdir, this.logFile, this.socket, this.#pidFile, this.#startFile];
    const present = all.filter((file) => existsSync(file));
    for (const file of present) rmSync(file, { recursive: true, force: true });
    return present.length > 0;
  }
}

let bootId: string | undefined;

function birthOf(pid: number): string | undefined {
  const time = processStartTime(pid);
  bootId ??= readBootId();
  return time === undefined ? undefined : `${bootId} ${time}`;
}
