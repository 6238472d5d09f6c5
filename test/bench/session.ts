/** Holds the state of one suite run: the participating servers, their data folders, progress output, and notes. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { loadavg, tmpdir } from 'node:os';
import path from 'node:path';
import { findPostgres } from '../support/servers/postgres.ts';
import type { BenchOptions, Competitor } from './arguments.ts';
import { Client, type KeyKind, type Operation } from './client.ts';
import { SlowDisk } from './slow-disk.ts';
import { Subject } from './subject.ts';
import type { Target } from './targets/target.ts';

export interface Machine {
  readonly tarantool: string | undefined;
  readonly redis: string | undefined;
  readonly postgresql: string | undefined;
}

/** If the one-minute load average before the run exceeds this value, something else is using the machine. */
const LOAD_MAX = 0.5;

export class Session implements AsyncDisposable {
  readonly options: BenchOptions;
  readonly client: Client;
  readonly versions: Machine;
  /** The resources to release when the session ends, even if a signal ends it. */
  readonly resources = new AsyncDisposableStack();
  /** It is undefined if no server syncs its commits. */
  readonly disk: SlowDisk | undefined;
  readonly #folder: string;
  readonly #open = new Set<Subject>();
  readonly #notes = new Set<string>();
  #folders = 0;

  private constructor(options: BenchOptions, client: Client) {
    this.options = options;
    this.client = client;
    this.versions = {
      tarantool: versionOf('tarantool'),
      redis: versionOf('redis-server'),
      postgresql: versionOf(path.join(findPostgres() ?? '', 'postgres')),
    };
    if (options.syncMs !== undefined) this.disk = this.resources.use(new SlowDisk(options.syncMs));
    const parent = options.folder ?? tmpdir();
    mkdirSync(parent, { recursive: true });
    this.#folder = mkdtempSync(path.join(parent, 'tonearm-bench-'));
    const [load = 0] = loadavg();
    if (load > LOAD_MAX)
      this.note(
        `the machine was busy before (load ${load.toFixed(1)}): the figures may be disturbed`,
      );
  }

  static async start(options: BenchOptions): Promise<Session> {
    return new Session(options, await Client.build());
  }

  /** Notes on what was not measured, and why. */
  get notes(): readonly string[] {
    return [...this.#notes];
  }

  takesPart(competitor: Competitor): boolean {
    if (!this.options.competitors.includes(competitor)) return false;
    if (competitor === 'tonearm' || this.versions[competitor] !== undefined) return true;
    const hint = competitor === 'tarantool' ? '' : '; --install installs it';
    this.note(`${competitor} is not installed, and was left out${hint}`);
    return false;
  }

  note(text: string): void {
    this.#notes.add(text);
    this.say(text);
  }

  say(text: string): void {
    process.stderr.write(`${new Date().toTimeString().slice(0, 8)} ${text}\n`);
  }

  /** Returns the path of a folder that does not exist yet. */
  newFolder(): string {
    this.#folders++;
    return path.join(this.#folder, String(this.#folders));
  }

  /** Starts a target and waits until it responds. If that fails, it adds a note and resolves with undefined. */
  async open(target: Target, loadsWith?: Operation, kind?: KeyKind): Promise<Subject | undefined> {
    const subject = new Subject(target, this.client, loadsWith, kind);
    this.#open.add(subject);
    this.say(`${target.name} is started`);
    try {
      await subject.open();
      return subject;
    } catch (error) {
      await this.close(subject);
      this.note(`${target.name} was not measured: ${describe(error)}`);
      return undefined;
    }
  }

  async close(subject: Subject): Promise<void> {
    await subject.close();
    this.#open.delete(subject);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.resources.disposeAsync();
    for (const subject of this.#open) await this.close(subject);
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

export function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const stderr = 'stderr' in error ? String(error.stderr).trim() : '';
  const own = stderr === '' ? error.message : stderr;
  return error.cause === undefined ? own : `${own} (${describe(error.cause)})`;
}

function versionOf(program: string): string | undefined {
  try {
    return execFileSync(program, ['--version'], { encoding: 'utf8' }).split('\n')[0];
  } catch {
    return undefined; // The program is not installed.
  }
}
