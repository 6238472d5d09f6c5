/**
 * Runs the jobs of one name in a program outside the cluster.
 *
 * The worker takes only as many jobs as it can start at once. Each has a lease, which the worker renews while the handler
 * runs. If the program dies, the lease ends and the cluster gives the job to another worker.
 */
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import { failureOf } from '../jobs/core/failure.ts';
import { type TakenJob, WORKER_WAIT_MS, type WorkRequest } from '../jobs/core/worker-protocol.ts';
import type { JobAttempt } from '../roles/api/define-job.ts';
import type { CallOptions } from './calls.ts';

export interface WorkOptions {
  /** How many handlers run at once. Default: 16. */
  readonly concurrency?: number | undefined;
  /** Stops the worker. It then takes no more jobs, and lets the running handlers finish. */
  readonly signal?: AbortSignal | undefined;
  /** The vshard group. It is needed only if replica sets of several groups run the job's role. */
  readonly group?: string | undefined;
  /** Receives the errors that the worker survives, such as an unreachable cluster. Default: `process.emitWarning`. */
  readonly onError?: ((error: Error) => void) | undefined;
}

export type JobHandler<Input> = (input: Input, attempt: JobAttempt) => unknown;

export interface JobWorkerOptions extends WorkOptions {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly handler: JobHandler<unknown>;
  readonly ask: (request: WorkRequest, options: CallOptions) => Promise<unknown>;
}

const CONCURRENCY = 16;
const REQUEST_MS = 15_000;
const FAILED_PAUSE_MS = 500;
const RENEWALS_PER_LEASE = 3;
/** These errors end a worker that has not been served yet. Later they may be a passing effect of a rollout. */
const SETUP_MISTAKES: readonly string[] = [
  'REQUEST_INVALID',
  'ROLE_FUNCTION_UNKNOWN',
  'ROLE_UNKNOWN',
];

export class JobWorker {
  readonly #options: JobWorkerOptions;
  /** The attempts that have not been reported yet. These promises never reject. */
  readonly #attempts = new Set<Promise<void>>();
  #free: number;
  #onFree: () => void = () => undefined;
  #wasServed = false;

  constructor(options: JobWorkerOptions) {
    const { concurrency = CONCURRENCY } = options;
    if (!Number.isSafeInteger(concurrency) || concurrency < 1) {
      const message = 'concurrency must be a positive integer.';
      throw new ClusterError('REQUEST_INVALID', { field: 'concurrency', message });
    }
    this.#options = options;
    this.#free = concurrency;
  }

  /** Settles after the worker has stopped and all its attempts are reported. */
  async run(): Promise<void> {
    try {
      while (!this.#options.signal.aborted) {
        if (this.#free > 0) await this.#fill().catch((error: unknown) => this.#recover(error));
        else await this.#slotFreed();
      }
    } finally {
      await Promise.all(this.#attempts);
    }
  }

  /** Waits one more turn of the event loop, so that handlers that end together share the next request. */
  async #slotFreed(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#onFree = resolve;
    });
    await this.#options.clock.sleep(0);
  }

  async #fill(): Promise<void> {
    const { ask, clock, signal, group = null } = this.#options;
    // A `take` is never abandoned, because the jobs in its reply would wait for the end of their leases.
    const request = { kind: 'take', group, count: this.#free } as const;
    const jobs = (await ask(request, { timeoutMs: REQUEST_MS })) as readonly TakenJob[];
    this.#wasServed = true;
    const takenMs = clock.monotonicMs();
    for (const job of jobs) {
      const { id, attempt } = job;
      const work = signal.aborted
        ? this.#report({ kind: 'release', id, attempt })
        : this.#attempt(job, takenMs);
      const tracked = work.finally(() => this.#attempts.delete(tracked));
      this.#attempts.add(tracked);
    }
    if (jobs.length === 0)
      await ask({ kind: 'wait', group }, { timeoutMs: WORKER_WAIT_MS + REQUEST_MS, signal });
  }

  async #recover(error: unknown): Promise<void> {
    const { clock, signal } = this.#options;
    if (signal.aborted) return;
    const code = error instanceof ClusterError ? error.code : '';
    if (code === 'UNAUTHORIZED' || (!this.#wasServed && SETUP_MISTAKES.includes(code))) throw error;
    this.#warn(error);
    await clock.sleep(FAILED_PAUSE_MS, signal).catch(() => undefined);
  }

  async #attempt(job: TakenJob, takenMs: number): Promise<void> {
    const { id, attempt, enqueuedAt, input } = job;
    const [lost, ended] = [new AbortController(), new AbortController()];
    this.#free -= 1;
    this.#renew(job, takenMs, ended.signal).catch((error: unknown) => {
      if (ended.signal.aborted) return;
      lost.abort(error);
      this.#warn(error);
    });
    let report: WorkRequest = { kind: 'finish', id, attempt };
    try {
      await this.#options.handler(input, { id, attempt, enqueuedAt, signal: lost.signal });
    } catch (error) {
      report = { kind: 'fail', id, attempt, ...failureOf(error) };
    }
    ended.abort('the handler has ended');
    this.#free += 1;
    this.#onFree();
    // A change of leader may have cost the lease. The cluster knows that, and decides at its end whether the attempt counts.
    if (report.kind === 'fail' && lost.signal.aborted) return;
    await this.#report(report);
  }

  /** Renews the lease until `signal` aborts. Rejects as soon as the lease has ended. */
  async #renew(job: TakenJob, takenMs: number, signal: AbortSignal): Promise<never> {
    const { ask, clock } = this.#options;
    const { id, attempt, leaseMs } = job;
    let endMs = takenMs + leaseMs;
    for (;;) {
      const leftMs = endMs - clock.monotonicMs();
      await clock.sleep(Math.max(1, leftMs / RENEWALS_PER_LEASE), signal);
      const sentMs = clock.monotonicMs();
      if (sentMs >= endMs) throw leaseLost(id);
      const options = { timeoutMs: Math.min(endMs - sentMs, REQUEST_MS), signal };
      const outcome = await ask({ kind: 'touch', id, attempt }, options).catch(() => undefined);
      if (outcome === 'changed') endMs = sentMs + leaseMs;
      else if (outcome !== undefined) throw leaseLost(id);
    }
  }

  async #report(report: Extract<WorkRequest, { readonly id: string }>): Promise<void> {
    try {
      const outcome = await this.#options.ask(report, { timeoutMs: REQUEST_MS });
      if (outcome === 'refused' && report.kind === 'finish') throw leaseLost(report.id);
    } catch (error) {
      this.#warn(error);
    }
  }

  #warn(error: unknown): void {
    const { onError = (given) => process.emitWarning(given) } = this.#options;
    try {
      onError(error as Error);
    } catch (thrown) {
      process.emitWarning(thrown as Error);
    }
  }
}

function leaseLost(id: string): ClusterError {
  const message = `This worker no longer has the lease of job ${id}, so the job may run again.`;
  return new ClusterError('STATE_FORBIDS', { message });
}
