/** Serves the requests of programs outside the cluster for jobs that the code defines. The caller checks the grants. */
import { parseBody } from '../contract/parsing/parse-body.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import { didYouMean } from '../foundation/suggest.ts';
import { readCallOptions } from '../functions/core/call-options.ts';
import { encodeValue, readInput } from '../functions/core/function-values.ts';
import type { FunctionCall } from '../functions/router/function-call.ts';
import { EncodedValue } from '../net/core/values/encoded-value.ts';
import type { AnyJob } from '../roles/api/defined-job.ts';
import { isAtMostOnce, startsOf, withoutRepeat } from './core/at-most-once.ts';
import { failureOf } from './core/failure.ts';
import { type Job, jobId, readJobId } from './core/job-row.ts';
import type { ActResult, JobAction } from './core/messages.ts';
import { askAgainMs } from './core/waiting.ts';
import {
  enqueueRequestSchema,
  type TakenJob,
  WORKER_WAIT_MS,
  waitForEndSchema,
  workRequestSchema,
} from './core/worker-protocol.ts';
import type { JobCatalog } from './job-catalog.ts';
import { cannotWait, type JobRouter } from './job-router.ts';
import type { Declared } from './work-host.ts';

export class JobWorkers {
  readonly #router: JobRouter;
  readonly #catalog: JobCatalog;
  readonly #clock: Clock;

  constructor(router: JobRouter, catalog: JobCatalog, clock: Clock) {
    this.#clock = clock;
    this.#router = router;
    this.#catalog = catalog;
  }

  /** Resolves with the job's ID. */
  async enqueue(
    name: string,
    { input: request, user, options: ofCall, attempt }: Omit<FunctionCall, 'role' | 'name'>,
  ): Promise<string> {
    const { definition } = this.#require(name);
    const { input, options } = parseBody(enqueueRequestSchema, request);
    const { timeoutMs, group } = readCallOptions(ofCall);
    const call = { timeoutMs, group, idempotencyKey: ofCall?.idempotencyKey, user, attempt };
    return this.#router.enqueue(definition, input, { ...options, ...call });
  }

  /** A job of another name counts as missing, because the grant is for this name only. */
  async cancel(name: string, id: unknown): Promise<boolean> {
    this.#require(name);
    return (await this.#act(name, id, { kind: 'cancel' })) === 'removed';
  }

  async wait(name: string, given: unknown): Promise<true> {
    const { definition } = this.#require(name);
    if (definition.forEach === undefined) throw cannotWait(name);
    const { id, timeoutMs } = parseBody(waitForEndSchema, given);
    await this.#router.wait(id, { timeoutMs }, this.#catalog.namesOf(name));
    return true;
  }

  /** Resolves with a boolean for `wait`, with jobs for `take`, and with the outcome for a report. */
  async work(name: string, given: unknown, signal: AbortSignal): Promise<unknown> {
    const { role, definition } = this.#require(name);
    if (definition.kind !== 'external') {
      const message = `Job "${name}" runs inside the cluster. Workers can take only jobs from externalJob().`;
      throw new ClusterError('REQUEST_INVALID', { field: 'name', message });
    }
    const request = parseBody(workRequestSchema, given);
    if (request.kind !== 'wait' && request.kind !== 'take') {
      const { id, ...action } = request;
      // A worker gives back only the jobs that reach it after it has stopped.
      if (action.kind === 'release')
        return this.#act(name, id, { kind: 'release', attempt: action.attempt, isUnstarted: true });
      return this.#act(name, id, action);
    }
    const group = this.#catalog.groupFor(role.name, request.group ?? undefined);
    if (request.kind === 'wait')
      return this.#router.waitForJob({ group, name, waitMs: WORKER_WAIT_MS, signal });
    const jobs = await this.#router.take({ group, name, count: request.count, waitMs: 0, signal });
    return (await Promise.all(jobs.map((job) => this.#handOver(job, definition)))).flat();
  }

  async #act(given: string, id: unknown, action: JobAction): Promise<ActResult['outcome']> {
    for (const name of this.#catalog.namesOf(given)) {
      const { outcome } = await this.#router.act({ ...readJobId(id), name }, action);
      if (outcome !== 'missing') return outcome;
    }
    return 'missing';
  }

  /** An input that this code cannot read affects only its own job, and the other jobs still reach the worker. */
  async #handOver(job: Job, definition: AnyJob): Promise<TakenJob[]> {
    const { input: schema } = definition;
    const { attempt, enqueuedAt, leaseMs } = job;
    // The storage has judged the job by its own code, which may differ from this router's.
    const reading = this.#catalog.read(job, false);
    if ('reason' in reading) {
      const error = `The job waits for a router with other code: ${reading.reason}`;
      const delayMs = askAgainMs(job, this.#clock.wallMs());
      await this.#router
        .act(job, { kind: 'release', attempt, error, delayMs, isUnstarted: true })
        .catch(() => null);
      return [];
    }
    // The code on the storage may lack the option, or the job.
    if (isAtMostOnce(definition) && startsOf(job) > 1) {
      const report = withoutRepeat({ kind: 'release', attempt, error: job.error });
      await this.#router.act(job, report).catch(() => null);
      return [];
    }
    try {
      const input = new EncodedValue(encodeValue(readInput(schema, reading.input), 'input'));
      return [{ id: jobId(job), attempt, enqueuedAt, leaseMs, input }];
    } catch (error) {
      // If this report is lost, the end of the lease fails the attempt instead.
      await this.#router.act(job, { kind: 'fail', attempt, ...failureOf(error) }).catch(() => null);
      return [];
    }
  }

  #require(name: string): Declared<AnyJob> {
    const { all } = this.#catalog;
    const declared = this.#catalog.find(name);
    if (declared !== undefined) return declared;
    const message = `The application has no job "${name}"${didYouMean(name, [...all.keys()])}`;
    throw new ClusterError('ROLE_FUNCTION_UNKNOWN', { message });
  }
}
