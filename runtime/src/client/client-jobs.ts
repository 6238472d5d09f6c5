/** The jobs of a cluster as the client sees them (`docs/reference/jobs.md`). */

import type { JobKind } from '../contract/admin/jobs.ts';
import { checkOptions } from '../foundation/check-options.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import { JOB_CALLS, WORKER_WAIT_MS } from '../jobs/core/worker-protocol.ts';
import type {
  EnqueueArguments,
  JobWaitOptions,
  OutsideEnqueueOptions,
} from '../roles/api/defined-job.ts';
import type { CallOptions, Calls } from './calls.ts';
import { type JobHandler, JobWorker, type WorkOptions } from './job-worker.ts';
import { callFrame } from './question.ts';
import type { RoleFunctions } from './role-functions.ts';

/** The client looks at no more of a job than this and its `~types`, for the reason given at `TypedFunction`. */
export interface NamedJob {
  readonly kind: JobKind;
  readonly name: string;
}

type InputOf<J> = J extends { readonly '~types'?: { readonly input: infer Input } } ? Input : never;
type ParsedInputOf<J> = J extends { readonly '~types'?: { readonly parsed: infer Parsed } }
  ? Parsed
  : never;
type ClientEnqueueOptions = OutsideEnqueueOptions & Pick<CallOptions, 'signal'>;
type ClientWaitOptions = JobWaitOptions & Pick<CallOptions, 'signal'>;

/** How long a request of a wait may take beyond the time for which it is held. */
const REPLY_MS = 10_000;
/** With less time left, the wait is not repeated. */
const REPEAT_MS = 100;

export interface ClientJob<J> {
  /** Resolves with the job's ID once the job is stored. Like a mutation, the call takes effect once. */
  enqueue(...rest: EnqueueArguments<InputOf<J>, ClientEnqueueOptions>): Promise<string>;
  /** Resolves with true if the job was removed, and with false if it has ended, or is running and has no `forEach`. */
  cancel(id: string, options?: CallOptions): Promise<boolean>;
  /**
   * Resolves once a job with `forEach` has visited all rows, also up to an hour later. It fails with JOB_DEAD if the job is dead,
   * and with JOB_OUTCOME_UNKNOWN if it was cancelled.
   */
  wait(id: string, options?: ClientWaitOptions): Promise<void>;
  /**
   * Runs `handler` for each job of an `externalJob`, at least once. Resolves when `signal` has aborted or the client is
   * closing, and the running handlers have ended.
   */
  work(handler: JobHandler<ParsedInputOf<J>>, options?: WorkOptions): Promise<void>;
}

export class ClientJobs {
  readonly #calls: Calls;
  readonly #functions: RoleFunctions;
  readonly #clock: Clock;
  readonly #closing = new AbortController();
  readonly #workers = new Set<Promise<void>>();

  constructor(calls: Calls, functions: RoleFunctions, clock: Clock) {
    this.#calls = calls;
    this.#functions = functions;
    this.#clock = clock;
  }

  of<J>(name: string): ClientJob<J> {
    const prefix = JOB_CALLS + name;
    return {
      enqueue: (...[input, options]) => this.#enqueue(prefix, input, options ?? {}),
      cancel: async (id, options = {}) => {
        checkOptions('cancel', options, ['timeoutMs', 'signal']);
        return (await this.#call(`${prefix}.cancel`, id, { ...options, isRead: false })) === true;
      },
      wait: (id, options = {}) => this.#wait(prefix, id, options),
      work: (handler, options = {}) => this.#work(prefix, handler as JobHandler<unknown>, options),
    };
  }

  /** Stops all workers, and resolves when their handlers have ended. Returns undefined if there is no worker. */
  stop(): Promise<unknown> | undefined {
    this.#closing.abort();
    return this.#workers.size === 0 ? undefined : Promise.allSettled(this.#workers);
  }

  async #enqueue(prefix: string, input: unknown, given: ClientEnqueueOptions): Promise<string> {
    const { idempotencyKey, timeoutMs, group, signal, ...options } = given;
    const call = { idempotencyKey, timeoutMs, group, signal };
    const request = { input: input ?? null, options };
    return (await this.#functions.call(`${prefix}.enqueue`, request, call)) as string;
  }

  async #wait(prefix: string, id: string, options: ClientWaitOptions): Promise<void> {
    checkOptions('wait', options, ['timeoutMs', 'signal']);
    const { timeoutMs: totalMs = Number.POSITIVE_INFINITY, signal } = options;
    const deadlineMs = this.#clock.monotonicMs() + totalMs;
    for (let leftMs = totalMs; ;) {
      const timeoutMs = Math.min(leftMs, WORKER_WAIT_MS);
      try {
        const call = { timeoutMs: Math.ceil(timeoutMs) + REPLY_MS, signal, isRead: true };
        await this.#call(`${prefix}.wait`, { id, timeoutMs }, call);
        return;
      } catch (error) {
        leftMs = deadlineMs - this.#clock.monotonicMs();
        const isRunning = error instanceof ClusterError && error.code === 'JOB_STILL_RUNNING';
        if (!isRunning || leftMs < REPEAT_MS) throw error;
      }
      // An instance that is stopping responds at once.
      await this.#clock.sleep(REPEAT_MS / 2);
    }
  }

  async #work(prefix: string, handler: JobHandler<unknown>, options: WorkOptions): Promise<void> {
    checkOptions('work', options, ['concurrency', 'signal', 'group', 'onError']);
    const signals = [this.#closing.signal, ...(options.signal ? [options.signal] : [])];
    const running = new JobWorker({
      ...{ ...options, handler, clock: this.#clock, signal: AbortSignal.any(signals) },
      // Every request of a worker is safe to repeat, because a report names its attempt.
      ask: (request, call) => this.#call(`${prefix}.work`, request, { ...call, isRead: true }),
    }).run();
    this.#workers.add(running);
    await running.finally(() => this.#workers.delete(running));
  }

  async #call(
    fn: string,
    request: unknown,
    { isRead, ...options }: CallOptions & { readonly isRead: boolean },
  ): Promise<unknown> {
    const call = { isRead, isWhole: true, isCrud: false, frame: callFrame(fn, { request }) };
    return (await this.#calls.run(call, options))[0];
  }
}
