/** Compiles the load generator `client.c`, caches it by content, and runs it against one port. */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { despite, waitUntil } from '../support/wait-until.ts';

const run = promisify(execFile);

export type Operation =
  | 'ping'
  | 'get'
  | 'insert'
  | 'mix'
  | 'select'
  | 'crud-get'
  | 'crud-insert'
  | `ycsb-${'load' | 'a' | 'b' | 'c' | 'e'}`
  | `key-${'insert' | 'select'}`
  | 'redis-get'
  | 'redis-set';

/** The forms of primary keys in `keys.h`. */
export type KeyKind =
  | ('hex' | 'customer' | 'uuid-text' | 'uuid' | 'url' | 'email')
  | ('datetime' | 'nanoseconds' | 'decimal' | 'tenant' | 'ready');

export interface Load {
  readonly operation: Operation;
  /** The form of the primary keys. Default: `hex`. Operations on employees support only `hex` and `customer`. */
  readonly kind?: KeyKind;
  readonly connections: number;
  readonly depth: number;
  /**
   * The duration of the measurement, excluding the warm-up. A load sets either this or `count`, a number of requests.
   */
  readonly seconds?: number;
  readonly count?: number;
  /** The number of existing keys. Keys are numbered from 0, and `get` operations choose among them. */
  readonly keys?: number;
  /** The number of the first key to insert. Later inserts count up from it. */
  readonly next?: number;
}

/** A server's loopback port, and the credentials for it. */
export interface Address {
  readonly port: number;
  readonly user?: string;
  readonly password?: string;
  readonly space?: number;
}

export interface LoadResult {
  readonly opsPerSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** The number of responses in the whole run, including the warm-up. */
  readonly answers: number;
  readonly errors: number;
  readonly firstError: string;
  readonly clientCpuSeconds: number;
  readonly seconds: number;
  /** The first key that has not been inserted. */
  readonly next: number;
}

/** The retry interval while waiting for a server. It is short because recovery times are reported to 0.01 s. */
const ASK_EVERY_MS = 5;
/** What the load generator reports while a server is starting, or is still loading its rows. */
const STARTING = /no connection|the server closed|AUTH|no answer for|answers to .* are wrong/;

export class Client {
  readonly #binary: string;

  private constructor(binary: string) {
    this.#binary = binary;
  }

  /** Compiles the program into the user's own cache directory, where other users cannot replace it. */
  static async build(): Promise<Client> {
    const source = path.join(import.meta.dirname, 'client.c');
    const key = createHash('sha256').update(readFileSync(source)).update(process.arch);
    for (const header of ['keys.h', 'ycsb.h'])
      key.update(readFileSync(path.join(import.meta.dirname, header)));
    const caches = process.env['XDG_CACHE_HOME'] ?? path.join(homedir(), '.cache');
    const folder = path.join(caches, 'tonearm', 'bench');
    const binary = path.join(folder, `client-${key.digest('hex').slice(0, 16)}`);
    if (existsSync(binary)) return new Client(binary);
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    const half = `${binary}.${process.pid}`;
    const compiler = process.env['CC'] ?? 'cc';
    try {
      await run(compiler, ['-O2', '-std=gnu23', '-o', half, source, '-lm']);
    } catch (error) {
      rmSync(half, { force: true });
      throw new Error(`the load generator needs a C compiler: ${compiler} failed on ${source}`, {
        cause: error,
      });
    }
    renameSync(half, binary);
    return new Client(binary);
  }

  /** Runs a load. Wrong responses are counted in the result instead of causing a rejection. */
  async try(address: Address, load: Load): Promise<LoadResult> {
    const pairs = Object.entries({ ...address, ...load });
    const { stdout } = await run(
      this.#binary,
      pairs.map(([name, value]) => `${name}=${value}`),
    );
    return JSON.parse(stdout) as LoadResult;
  }

  async run(address: Address, load: Load): Promise<LoadResult> {
    const result = await this.try(address, load);
    if (result.errors > 0) {
      const what = `${load.operation} ${load.connections}x${load.depth} on port ${address.port}`;
      throw new Error(
        `${result.errors} of ${result.answers} answers to ${what} are wrong, first: ${result.firstError}`,
      );
    }
    return result;
  }

  /** Repeats the load until it completes without errors. */
  async untilAnswered(address: Address, load: Load, patienceMs = 120_000): Promise<void> {
    const probe = despite([STARTING], () => this.run(address, load));
    await waitUntil(`port ${address.port} responds`, probe, patienceMs, ASK_EVERY_MS);
  }
}
