/** Runs Redis with an append-only file. Each row is stored as the value of its key. */
import type { Address } from '../client.ts';
import { cpuSecondsOf, residentBytesOf, ServerProcess } from './server-process.ts';
import type { Target } from './target.ts';

export interface RedisOptions {
  readonly name: string;
  readonly port: number;
  readonly folder: string;
  /** The fsync policy of the append-only file. With `no`, Redis still writes the file before it responds. */
  readonly appendFile: 'everysec' | 'always' | 'no';
  readonly variables?: Readonly<Record<string, string>> | undefined;
  /** Makes the server a replica of the one on this port. */
  readonly leaderPort?: number;
}

export class Redis implements Target {
  readonly name: string;
  readonly address: Address;
  readonly protocol = 'redis';
  readonly #options: RedisOptions;
  #process: ServerProcess | undefined;

  constructor(options: RedisOptions) {
    this.name = options.name;
    this.address = { port: options.port };
    this.#options = options;
  }

  async start(): Promise<void> {
    const { port, folder, appendFile, variables, leaderPort } = this.#options;
    const settings: Readonly<Record<string, string>> = {
      port: String(port),
      bind: '127.0.0.1',
      dir: folder,
      daemonize: 'no',
      // Snapshots and rewrites of the append-only file are off, so that they cannot disturb a measurement.
      save: '',
      'auto-aof-rewrite-percentage': '0',
      appendonly: 'yes',
      appendfsync: appendFile,
      // By default, a leader waits five seconds for more replicas before it serves the first one.
      'repl-diskless-sync-delay': '0',
    };
    const flags = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, value]);
    if (leaderPort !== undefined) flags.push('--replicaof', '127.0.0.1', String(leaderPort));
    this.#process = ServerProcess.start({
      file: 'redis-server',
      arguments: flags,
      environment: { ...process.env, ...variables },
      folder,
      logFile: `${folder}.log`,
    });
  }

  async prepare(): Promise<void> {
    this.#running.assertRunning();
  }

  async stop(): Promise<void> {
    await this.#process?.end('SIGTERM');
  }

  async kill(): Promise<void> {
    await this.#process?.end('SIGKILL');
  }

  async snapshot(): Promise<void> {
    throw new Error('Redis is not measured for its recovery');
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
}
