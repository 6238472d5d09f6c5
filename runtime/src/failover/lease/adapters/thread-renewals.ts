/**
 * Renews a lease in a worker thread, so that renewals continue while the main loop is busy.
 *
 * The thread reports its renewals as messages. The main thread reads them synchronously whenever it checks the lease,
 * without waiting for its event loop to deliver them. A counter in shared memory says whether any are waiting. Each
 * lease has its own thread. The thread is terminated instead of being asked to stop, so that it cannot send a renewal
 * or a message afterwards.
 */

import path from 'node:path';
import {
  MessageChannel,
  type MessagePort,
  receiveMessageOnPort,
  type Worker,
} from 'node:worker_threads';
import type { StateProviderConfig } from '../../../contract/cluster-config.ts';
import type { Position } from '../../../contract/instance-status.ts';
import { watchWords } from '../../../foundation/guards/watch-words.ts';
import { startSmallThread } from '../../../foundation/node/small-thread.ts';
import type { KnownAddresses } from '../../../state-provider/state-provider.ts';
import type {
  LeaseRenewals,
  RenewalTarget,
  RenewalTask,
  StartedRenewals,
} from '../lease-renewals.ts';
import { PublishedRenewals } from '../published-renewals.ts';
import type { RenewalNews } from '../renewal-loop.ts';
import { type ThreadData, ThreadMemory } from './thread-data.ts';

/** The thread's file has the same extension as this one, whether it runs from source or compiled. */
const THREAD_FILE = new URL(`./thread${path.extname(import.meta.url)}`, import.meta.url);

type Access = Pick<ThreadData, 'provider' | 'tlsDir' | 'addresses'>;

export class ThreadRenewals implements LeaseRenewals {
  readonly #access: Access;
  readonly #addresses: KnownAddresses | undefined;

  constructor(provider: StateProviderConfig, tlsDir?: string, addresses?: KnownAddresses) {
    this.#addresses = addresses;
    this.#access = { provider, tlsDir };
  }

  start(target: RenewalTarget): StartedRenewals {
    return new RenewalsInThread({ ...this.#access, addresses: this.#addresses?.() }, target);
  }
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
    // The two clocks cannot be read at the same instant. Reading `performance.now()` first makes the thread's
    // timestamps slightly early instead of late. That is the safe error: the lease then seems to expire sooner.
    const clockStartMs = performance.now() - Number(process.hrtime.bigint()) / 1e6;
    const memory = this.#memory.buffer;
    const workerData: ThreadData = {
      target,
      ...access,
      memory,
      words: watchWords,
      port: port2,
      clockStartMs,
    };
    this.#worker = startSmallThread(THREAD_FILE, {
      workerData,
      transferList: [port2],
      name: 'lease',
    });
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

  permit(untilMs: number, acknowledged?: Position): void {
    this.#memory.acknowledged = acknowledged;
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
