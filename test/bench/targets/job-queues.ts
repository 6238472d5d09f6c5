/** The job queues that the suite `jobs` compares, behind one interface. */
import { createRequire } from 'node:module';
import path from 'node:path';
import type { Client } from '@tonearm/runtime/client';
import type { ExternalJob } from '@tonearm/runtime/role';
import { installFromNpm } from '../../integration/connectors/install.ts';

/** Also the concurrency of the handler in `jobs-application.ts`. */
export const CONCURRENCY = 64;
export const BULLMQ_VERSION = '5.58.5';

interface Input {
  readonly dueAt: number;
}

export interface JobQueue {
  /** Resolves when the job is stored. It is due after `delayMs`. */
  enqueue(delayMs: number): Promise<unknown>;
  /** The number of handlers that have started since the last `collect`. */
  started(): Promise<number>;
  /** Returns how long after its due time each of those handlers has started, in milliseconds. */
  collect(): Promise<readonly number[]>;
}

interface Closable {
  close(): Promise<void>;
}

/** The part of BullMQ that the suite uses. BullMQ is no dependency of the project, so its own types are not available. */
interface BullMq {
  readonly Queue: new (
    name: string,
    options: object,
  ) => Closable & { add(name: string, data: Input, options: object): Promise<unknown> };
  readonly Worker: new (
    name: string,
    handler: (job: { readonly data: Input }) => Promise<void>,
    options: object,
  ) => Closable;
}

function recorder(): Omit<JobQueue, 'enqueue'> & { readonly record: (input: Input) => void } {
  const lateness: number[] = [];
  return {
    record: ({ dueAt }) => void lateness.push(Date.now() - dueAt),
    started: async () => lateness.length,
    collect: async () => lateness.splice(0),
  };
}

function enqueuer(client: Client, name: string): JobQueue['enqueue'] {
  const jobs = client.job<ExternalJob<Input, Input>>(name);
  return (delayMs) => jobs.enqueue({ dueAt: Date.now() + delayMs }, { delayMs });
}

/** The worker runs in this process until the client closes. */
export function tonearmOutside(client: Client): JobQueue {
  const { record, ...figures } = recorder();
  const jobs = client.job<ExternalJob<Input, Input>>('outside');
  void jobs.work(record, { concurrency: CONCURRENCY });
  return { ...figures, enqueue: enqueuer(client, 'outside') };
}

export function tonearmInside(client: Client): JobQueue {
  return {
    enqueue: enqueuer(client, 'inside'),
    started: async () => (await client.call('bench.employees.started')) as number,
    collect: async () => (await client.call('bench.employees.collect')) as number[],
  };
}

/** The worker runs in this process. Finished jobs are deleted, as Tonearm deletes them. */
export function bullMq(port: number, running: AsyncDisposableStack): JobQueue {
  const folder = installFromNpm('bullmq', BULLMQ_VERSION);
  const { Queue, Worker } = createRequire(path.join(folder, 'package.json'))('bullmq') as BullMq;
  const connection = { host: '127.0.0.1', port };
  const { record, ...figures } = recorder();
  const queue = new Queue('bench', { connection });
  running.defer(() => queue.close());
  const options = { connection, concurrency: CONCURRENCY };
  const worker = new Worker('bench', async ({ data }) => record(data), options);
  running.defer(() => worker.close());
  return {
    ...figures,
    enqueue: (delay) =>
      queue.add('job', { dueAt: Date.now() + delay }, { delay, removeOnComplete: true }),
  };
}
