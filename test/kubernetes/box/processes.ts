/**
 * Starts and stops the processes of the Kubernetes tests: short commands, and daemons with a log and a PID file.
 *
 * A daemon is identified by its PID together with its start time, so that a PID which the kernel has reused for another
 * process is never signalled.
 */
import { execFile, spawn } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';

/**
 * The daemons, kubectl and Helm are written in Go. They use less CPU time if they collect garbage less often, and if they
 * do not wake a second thread for each request.
 */
export const FRUGAL_GO = { GOGC: '400', GOMAXPROCS: '1' };

export interface RunOptions {
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string>>;
  readonly input?: string;
  readonly deadlineMs?: number;
}

/** Identifies a process uniquely, which a PID alone does not because PIDs are reused. */
export interface ProcessIdentity {
  readonly pid: number;
  readonly startTime: string;
}

/** Runs a command and returns its output. If it fails, the error includes the command and the end of its output. */
export async function run(
  command: string,
  args: readonly string[],
  options: RunOptions = {},
): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = execFile(
      command,
      args,
      {
        cwd: options.cwd,
        env: { ...process.env, ...FRUGAL_GO, ...options.env },
        maxBuffer: 64 * 1024 * 1024,
        timeout: options.deadlineMs ?? 180_000,
        killSignal: 'SIGKILL',
      },
      (error, stdout, stderr) => {
        if (error === null) {
          resolve(stdout);
          return;
        }
        const words = `${stdout.slice(-2000)}${stderr.slice(-4000)}`.trim();
        const why = error.killed === true ? 'it did not end in time' : `exit ${error.code ?? '?'}`;
        const line = [command, ...args].join(' ');
        reject(new Error(`\`${line}\` failed (${why}): ${words}`, { cause: error }));
      },
    );
    // A command may exit before reading its input. Its exit code decides whether that is an error.
    child.stdin?.on('error', () => undefined);
    child.stdin?.end(options.input ?? '');
  });
}

/** Starts a process in its own session, so that Ctrl-C in the terminal does not reach it. */
export function startDaemon(command: readonly string[], log: string): ProcessIdentity {
  const [program = '', ...args] = command;
  const output = openSync(log, 'a');
  const env = { ...process.env, ...FRUGAL_GO };
  const child = spawn(program, args, { env, detached: true, stdio: ['ignore', output, output] });
  closeSync(output);
  child.unref();
  // The error is ignored, because the code that waits for the daemon reports its failure in more detail.
  child.on('error', () => undefined);
  if (child.pid === undefined) throw new Error(`${program} could not be started`);
  return identify(child.pid) ?? { pid: child.pid, startTime: 'ended' };
}

/** Returns the identity of a live process, or undefined if it has exited or is a zombie. */
export function identify(pid: number): ProcessIdentity | undefined {
  let stat: string;
  try {
    stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  } catch {
    // The process does not exist.
    return undefined;
  }
  // The process name in parentheses may contain spaces, so parsing starts after it. `fields[0]` is the state (field 3
  // of the file), and `fields[19]` is the start time (field 22).
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const startTime = fields[19];
  // A zombie counts as gone only once its other threads have exited, because they keep the process's ports open.
  const isGone = fields[0] === 'Z' && Number(fields[17]) <= 1;
  if (isGone || startTime === undefined) return undefined;
  return { pid, startTime };
}

export function isAlive(identity: ProcessIdentity): boolean {
  return identify(identity.pid)?.startTime === identity.startTime;
}

/** Signals a process, kills it if it has not exited after ten seconds, and waits until it is gone. */
export async function endProcess(
  identity: ProcessIdentity,
  signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM',
): Promise<void> {
  signalProcess(identity, signal);
  const patience = Date.now() + 10_000;
  while (isAlive(identity)) {
    if (Date.now() > patience) signalProcess(identity, 'SIGKILL');
    await delay(20);
  }
}

function signalProcess(identity: ProcessIdentity, signal: 'SIGTERM' | 'SIGKILL'): void {
  if (!isAlive(identity)) return;
  try {
    process.kill(identity.pid, signal);
  } catch {
    // The process exited after the check.
  }
}
