/**
 * Renews a lease in a thread, so that it goes on while the main loop is busy.
 *
 * News are messages, which are read at once when the hold is asked for, and not only when the main loop comes to them;
 * a counter in shared memory tells whether there are any. Each hold has its own thread, which is ended, not asked to
 * end: whatever it does, nothing is sent or published after that.
 */
import path from 'node:path';
import { setFlagsFromString } from 'node:v8';
import {
  MessageChannel,
  type MessagePort,
  receiveMessageOnPort,
  Worker,
  type WorkerOptions,
} from 'node:worker_threads';
import type { StateProviderConfig } from '../../../contract/cluster-config.ts';
import type {
  LeaseRenewals,
  RenewalTarget,
  RenewalTask,
  StartedRenewals,
} from '../lease-renewals.ts';
import { PublishedRenewals } from '../published-renewals.ts';
import type { RenewalNews } from '../renewal-loop.ts';
import { type ThreadData, ThreadMemory } from './thread-data.ts';

/** Enough for a client of etcd with its messages, several times. */
const RESOURCE_LIMITS = { maxOldGenerationSizeMb: 64, maxYoungGenerationSizeMb: 2, stackSizeMb: 1 };
/** As this file: from sources or from what was compiled. */
const THREAD_FILE = new URL(`./thread${path.extname(import.meta.url)}`, import.meta.url);

type Access = Pick<ThreadData, 'provider' | 'tlsDir'>;

export class ThreadRenewals implements LeaseRenewals {
  readonly #access: Access;

  constructor(provider: StateProviderConfig, tlsDir?: string) {
    this.#access = { provider, tlsDir };
  }

  start(target: RenewalTarget): StartedRenewals {
    return new RenewalsInThread(this.#access, target);
  }
}

/** A size of the young generation that the process was given would go before the limits: 12 MB more. */
function startSmall(options: WorkerOptions): Worker {
  const given = [process.env['NODE_OPTIONS'], ...process.execArgv].join(' ').replaceAll('_', '-');
  const flag = given.match(/--max-semi-space-size=\d+/g)?.at(-1);
  if (flag !== undefined) setFlagsFromString('--max-semi-space-size=0');
  const worker = new Worker(THREAD_FILE, { ...options, resourceLimits: RESOURCE_LIMITS });
  // V8 reads it when a thread starts: those of the application get it again.
  if (flag !== undefined) worker.once('online', () => setFlagsFromString(flag));
  return worker;
}

class RenewalsInThread extends PublishedRenewals {
  readonly #memory = new ThreadMemory();
  readonly #port: MessagePort;
  readonly #worker: Worker;
  readonly #exited: Promise<void>;
  #seen = 0;
  #stopped: Promise<void> | undefined;

  constructor(access: Access, target: RenewalTarget) {
    super();
    const { port1, port2 } = new MessageChannel();
    this.#port = port1;
    // Read in this order, moments of the thread are never later than they were.
    const clockStartMs = performance.now() - Number(process.hrtime.bigint()) / 1e6;
    const memory = this.#memory.buffer;
    const workerData: ThreadData = { target, ...access, memory, port: port2, clockStartMs };
    this.#worker = startSmall({ workerData, transferList: [port2], name: 'lease' });
    port1.on('message', (news: RenewalNews) => this.#receive(news));
    port1.unref();
    this.#worker.unref();
    this.#worker.on('error', (error) => this.#fail(error));
    this.#exited = new Promise((resolve) => {
      this.#worker.once('exit', () => {
        this.#fail(new Error('the thread has ended'));
        resolve();
      });
    });
  }

  permit(untilMs: number): void {
    this.#memory.permit(untilMs);
  }

  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  protected give(task: RenewalTask): void {
    this.#port.postMessage(task);
  }

  protected catchUp(): void {
    if (this.#memory.published !== this.#seen) this.#readAll();
  }

  async #stop(): Promise<void> {
    this.#memory.stop();
    await this.#worker.terminate();
    await this.#exited;
    this.#readAll();
    this.#port.close();
  }

  #readAll(): void {
    for (;;) {
      const message = receiveMessageOnPort(this.#port) as { message: RenewalNews } | undefined;
      if (message === undefined) return;
      this.#receive(message.message);
    }
  }

  #receive(news: RenewalNews): void {
    this.#seen++;
    this.receive(news);
  }

  #fail(error: unknown): void {
    if (this.#stopped !== undefined || this.end !== undefined) return;
    this.receive({ kind: 'end', end: { kind: 'failed', error } });
  }
}
