/** Runs the real `tonearm up` command in its own folder, and kubectl against it, as a user does. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { accessSync, constants, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { killAtExit } from './processes.ts';
import { waitUntil } from './wait-until.ts';

const root = path.resolve(import.meta.dirname, '../..');
const MAIN = path.join(root, 'cli/src/main.ts');
const PATIENCE_MS = 120_000;

const hasKubectl = (process.env['PATH'] ?? '')
  .split(path.delimiter)
  .some((folder) => isExecutable(path.join(folder, 'kubectl')));

/** Skips a suite if kubectl is missing, because `npm test` must pass on a laptop that has only Node. */
export const needsKubectl = { skip: !hasKubectl && 'no kubectl on the PATH' };

export class TonearmUp {
  readonly folder = mkdtempSync(path.join(tmpdir(), 'tonearm-employees-'));
  #child: ChildProcess | undefined;
  #output = '';
  readonly #command: readonly [string, ...string[]];

  /** `command` is how `tonearm` is run in `folder`. By default it runs from source. */
  constructor(
    command: readonly [string, ...string[]] = [process.execPath, '--conditions=source', MAIN],
  ) {
    this.#command = command;
  }

  start(...args: readonly string[]): void {
    this.#output = '';
    const [program, ...flags] = [...this.#command, 'up', '--state', this.#state, ...args];
    const child = spawn(program, flags, {
      cwd: this.folder,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk: Buffer) => {
        this.#output += chunk.toString();
      });
    }
    killAtExit(child);
    this.#child = child;
  }

  /** Returns the address of a Service, which the command prints once the cluster is serving. */
  async address(service: string): Promise<string> {
    const line = new RegExp(`${service} +(http://\\S+)`);
    return this.wait(`the address of ${service}`, () => line.exec(this.#output)?.[1]);
  }

  get output(): string {
    return this.#output;
  }

  /** Whether the command has exited by itself, and `output` is complete. */
  get hasExited(): boolean {
    const child = this.#child;
    if (child === undefined || (child.exitCode ?? child.signalCode) === null) return false;
    return child.stdout?.closed === true && child.stderr?.closed === true;
  }

  async said(words: RegExp): Promise<void> {
    await this.wait(`the words ${String(words)}`, () => words.test(this.#output));
  }

  /** Stops the command as Ctrl-C does, and resolves with its exit code. */
  async stop(): Promise<number | null> {
    const child = this.#child;
    if (child === undefined) return null;
    this.#child = undefined;
    // The command may have exited already, for example by refusing to start.
    if (child.exitCode !== null || child.signalCode !== null) return child.exitCode;
    const closed = once(child, 'close');
    child.kill('SIGINT');
    await closed;
    return child.exitCode;
  }

  async kubectl(...args: readonly string[]): Promise<string> {
    const { stdout } = await promisify(execFile)('kubectl', args, {
      cwd: this.folder,
      // A separate home keeps kubectl's discovery cache private to this test.
      env: { ...process.env, KUBECONFIG: path.join(this.#state, 'kubeconfig'), HOME: this.folder },
    });
    return stdout;
  }

  /** Runs another `tonearm` command against this cluster. */
  async tonearm(...args: readonly string[]): Promise<string> {
    const [program, ...flags] = [...this.#command, ...args, '--state', this.#state];
    const { stdout } = await promisify(execFile)(program, flags, {
      cwd: this.folder,
      env: {
        ...process.env,
        KUBECONFIG: path.join(this.#state, 'kubeconfig'),
        KUBECACHEDIR: path.join(this.folder, 'kube-cache'),
      },
    });
    return stdout;
  }

  async get<T>(...args: readonly string[]): Promise<T> {
    return JSON.parse(await this.kubectl('get', ...args, '-o', 'json')) as T;
  }

  /** Works like `waitUntil`, but a timeout error includes everything that the command has printed. */
  async wait<T>(
    what: string,
    probe: () => Promise<T | undefined | false> | T | undefined | false,
  ): Promise<T> {
    try {
      return await waitUntil(what, probe, PATIENCE_MS);
    } catch (error) {
      throw new Error(`${(error as Error).message}; "tonearm up" said:\n${this.#output}`, {
        cause: error,
      });
    }
  }

  remove(): void {
    this.#child?.kill('SIGKILL');
    rmSync(this.folder, { recursive: true, force: true });
  }

  get #state(): string {
    return path.join(this.folder, 'state');
  }
}

function isExecutable(file: string): boolean {
  try {
    accessSync(file, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
