/** Runs Debian's Tarantool with the benchmark space. */
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { waitUntil } from '../../support/wait-until.ts';
import type { Address } from '../client.ts';
import { cpuSecondsOf, residentBytesOf, ServerProcess } from './server-process.ts';
import type { Target } from './target.ts';

export interface TarantoolOptions {
  readonly name: string;
  readonly port: number;
  readonly folder: string;
  readonly primaryIndex: 'TREE' | 'HASH';
  readonly logMode: 'write' | 'fsync';
  /** The number of rows to reserve memory for. */
  readonly rowsMax: number;
  /** Default: enough for `rowsMax`. */
  readonly memoryBytes?: number;
  /** Makes this server an asynchronous replica of the Tarantool server that listens on `leaderPort`. */
  readonly leaderPort?: number;
  /** The name of a script in this folder. Default: `tarantool.lua`. */
  readonly script?: string;
}

/**
 * The memory to reserve per row, which is three times a row's size. It is no higher because the kernel rejects a
 * reservation that exceeds the machine's memory.
 */
const MEMORY_PER_ROW_BYTES = 512;
const MEMORY_BYTES_MIN = 1024 ** 3;

export class Tarantool implements Target {
  readonly name: string;
  readonly address: Address;
  readonly protocol = 'iproto';
  readonly #options: TarantoolOptions;
  #process: ServerProcess | undefined;

  constructor(options: TarantoolOptions) {
    this.name = options.name;
    this.address = { port: options.port };
    this.#options = options;
  }

  async start(): Promise<void> {
    const { port, folder, primaryIndex, logMode, rowsMax, leaderPort } = this.#options;
    const memory =
      this.#options.memoryBytes ?? Math.max(MEMORY_BYTES_MIN, rowsMax * MEMORY_PER_ROW_BYTES);
    this.#process = ServerProcess.start({
      file: 'tarantool',
      arguments: [
        path.join(import.meta.dirname, this.#options.script ?? 'tarantool.lua'),
        ...[port, folder, primaryIndex, logMode, memory].map(String),
        ...(leaderPort === undefined ? [] : [String(leaderPort)]),
      ],
      folder,
      logFile: `${folder}.log`,
    });
  }

  async prepare(): Promise<void> {
    // There is nothing to create, because the Lua script creates the space before it grants access to clients.
    this.#running.assertRunning();
  }

  async stop(): Promise<void> {
    await this.#process?.end('SIGTERM');
  }

  async kill(): Promise<void> {
    await this.#process?.end('SIGKILL');
  }

  async snapshot(): Promise<void> {
    const before = this.#snapshots().length;
    this.#running.signal('SIGUSR1');
    // A snapshot gets its final file name only when it is complete.
    await waitUntil(`${this.name} has a snapshot`, () => this.#snapshots().length > before, 60_000);
  }

  get pid(): number {
    return this.#running.pid;
  }

  cpuSeconds(): number {
    return cpuSecondsOf(this.#running.pid);
  }

  residentBytes(): number {
    return residentBytesOf(this.#running.pid);
  }

  get #running(): ServerProcess {
    if (this.#process === undefined) throw new Error(`${this.name} was not started`);
    return this.#process;
  }

  #snapshots(): readonly string[] {
    return readdirSync(this.#options.folder).filter((file) => file.endsWith('.snap'));
  }
}
