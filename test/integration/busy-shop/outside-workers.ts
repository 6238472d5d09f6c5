/** Produces and consumes the two kinds of work that leave the cluster: external jobs, and tasks of a sharded-queue tube. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '@tonearm/runtime/client';
import { DISRUPTIONS, OVERLOADED } from '../../lifecycle/expected-errors.ts';
import { untilPasses } from '../../lifecycle/patience.ts';
import { despite, isOneOf } from '../../support/wait-until.ts';
import type { invoice } from '../fixtures/busy-shop/books.ts';

type Task = readonly [id: number, status: string, data: number];

const CONSUMERS = 4;
const PATIENT = { timeoutMs: 60_000 };
const RETRY_MS = 100;
/** A failover can outlast the lease of a job. */
const LEASE_LOST = /no longer has the lease of job/;

export class OutsideWorkers implements AsyncDisposable {
  /** The IDs of the jobs that the worker has received, by their input. */
  readonly jobIds = new Map<number, Set<string>>();
  /** The data of the tasks whose `put` was confirmed. */
  readonly stored = new Set<number>();
  readonly taken = new Set<number>();
  /** The errors that no fault explains. */
  readonly errors: unknown[] = [];
  readonly #client: Client;
  readonly #stop = new AbortController();
  readonly #running: Promise<unknown>;

  constructor(client: Client) {
    this.#client = client;
    const worker = client
      .job<typeof invoice>('invoice')
      .work(
        (number, { id }) =>
          this.jobIds.set(number, (this.jobIds.get(number) ?? new Set<string>()).add(id)),
        { signal: this.#stop.signal, onError: (error) => this.#record(error) },
      );
    this.#running = Promise.all([
      worker.catch((error: unknown) => this.errors.push(error)),
      ...Array.from({ length: CONSUMERS }, () => this.#consume()),
    ]);
  }

  /** Adds one job and one task. */
  async produce(number: number): Promise<void> {
    const enqueue = () => this.#client.job<typeof invoice>('invoice').enqueue(number, PATIENT);
    await Promise.all([
      untilPasses(`invoice ${number}`, despite([OVERLOADED], enqueue)),
      // A put gives up after 10 seconds, which a failover may exceed. Only a confirmed one must arrive.
      this.#client.call('queue.tube.mail:put', [number], PATIENT).then(
        () => this.stored.add(number),
        (error: unknown) => this.#record(error),
      ),
    ]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    await this.#running;
  }

  async #consume(): Promise<void> {
    while (!this.#stop.signal.aborted) {
      try {
        const task = (await this.#client.call('queue.tube.mail:take', [1], PATIENT)) as Task | null;
        if (task === null) continue;
        this.taken.add(task[2]);
        await this.#client.call('queue.tube.mail:ack', [task[0]], PATIENT);
      } catch (error) {
        this.#record(error);
        await sleep(RETRY_MS);
      }
    }
  }

  #record(error: unknown): void {
    if (!isOneOf([...DISRUPTIONS, OVERLOADED, LEASE_LOST], error)) this.errors.push(error);
  }
}
