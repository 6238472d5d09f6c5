/**
 * Carries out one claimed attempt.
 *
 * An attempt holds neither its bucket nor this instance's leadership. It goes on through a transfer or a switchover, and
 * renews its lease with whichever leader has the job by then.
 */

import { isReadOnly } from '../contract/recovery/read-only.ts';
import { isOwnError } from '../foundation/app-error.ts';
import { ClusterError } from '../foundation/errors.ts';
import { readInput } from '../functions/core/function-values.ts';
import type { JobAttempt } from '../roles/api/define-job.ts';
import type { AnyJob } from '../roles/api/defined-job.ts';
import type { RoleContext } from '../roles/api/role-context.ts';
import { BucketBoundContext } from './bucket-bound-context.ts';
import { isAtMostOnce, withoutRepeat } from './core/at-most-once.ts';
import { failureOf, STARVED_BACKOFF, wasStarved, wasStopped } from './core/failure.ts';
import { type Job, jobId } from './core/job-row.ts';
import {
  DELIVER,
  type Delivery,
  type DeliveryOutcome,
  FORGET,
  type JobAction,
  STORAGE_ROLE,
} from './core/messages.ts';
import { RUNNER_LEASE_MS } from './core/new-job.ts';
import { backoffOf, isSuspect } from './core/transitions.ts';
import { askAgainMs, WAITS_FOR_TARGET } from './core/waiting.ts';
import { firstWalkState, walkStateOf } from './for-each/core/walk.ts';
import { WalkAttempt } from './for-each/walk-attempt.ts';
import type { JobCalls, Patience } from './job-calls.ts';
import type { JobCatalog } from './job-catalog.ts';
import { whenFree } from './job-locks.ts';
import type { JobStorage } from './job-storage.ts';
import { ownCause } from './record-cause.ts';
import { runHandler } from './run-handler.ts';
import { type Declared, loggedError, scrubbedFailure, type WorkHost } from './work-host.ts';

/** What to tell the job's storage. Undefined leaves the job to the end of its lease. */
export type Report = JobAction | undefined;

type AttemptStorage = Pick<JobStorage, 'act' | 'isPaused' | 'isRunning'>;
type Release = Extract<JobAction, { readonly kind: 'release' }>;

const TIMEOUT_MS = 60_000;
/** A handler is aborted this long before a lease that could not be renewed ends. */
const LEASE_MARGIN_MS = RUNNER_LEASE_MS / 10;
/** A delivery gives up early enough for its report to arrive within the lease. */
const DELIVERY_MS = RUNNER_LEASE_MS / 2;
const REDELIVERY = { firstMs: 100, maxMs: 5000 };
/** How long a handler has to end after its role or its instance has begun to stop. Its job is then given back. */
export const STOP_MS = 2000;
/** A handler that has not ended by then runs until its process exits, and its next attempt should not overlap it. */
const ABANDONED_DELAY_MS = 3000;

export class JobAttempts {
  readonly #host: WorkHost;
  readonly #calls: JobCalls;
  readonly #catalog: JobCatalog;
  readonly #storage: AttemptStorage;
  /** The reports of handlers that a read-only cluster has rejected. No attempt starts meanwhile, so they are few. */
  readonly #held: (readonly [Job, Report])[] = [];

  constructor(host: WorkHost, calls: JobCalls, storage: AttemptStorage, catalog: JobCatalog) {
    this.#catalog = catalog;
    this.#storage = storage;
    this.#host = host;
    this.#calls = calls;
  }

  /** `stopping` aborts when the job's role or the instance begins to stop. */
  async handle(
    job: Job,
    definition: AnyJob,
    context: RoleContext,
    stopping: AbortSignal,
  ): Promise<Report> {
    const ended = new AbortController();
    const abort = new AbortController();
    let giveUp = (): void => undefined;
    const stopped = new Promise<Report>((resolve) => {
      giveUp = () =>
        resolve({ kind: 'release', attempt: job.attempt, delayMs: ABANDONED_DELAY_MS });
    });
    const stop = (): void => {
      abort.abort(stopping.reason);
      this.#host.clock.sleep(STOP_MS, ended.signal).then(giveUp, giveUp);
    };
    // A claim that was acknowledged late, or whose process was frozen, has too little of its lease left to start safely.
    const isStale = job.leaseUntil - this.#host.clock.wallMs() < RUNNER_LEASE_MS / 2;
    if (isStale || stopping.aborted)
      return { kind: 'release', attempt: job.attempt, isUnstarted: true };
    stopping.addEventListener('abort', stop, { once: true });
    const bound = new BucketBoundContext(context, this.#host, job.bucketId);
    try {
      const report = await Promise.race([
        this.#run(job, definition, bound, { signal: abort.signal, stopping }),
        this.#keepLease(job, definition, bound, { abort, ended: ended.signal }),
        stopped,
      ]);
      return isAtMostOnce(definition) ? report && withoutRepeat(report) : report;
    } finally {
      ended.abort('the attempt has ended');
      stopping.removeEventListener('abort', stop);
    }
  }

  /** Sends a mutation job to the storage that owns its key. */
  async deliver(job: Job, role: string): Promise<Report> {
    const { name, attempt, enqueuedAt, leaseUntil: deadline, input, mark, user, target } = job;
    if (target === null) return undefined;
    const [group, bucketId, key] = target;
    const ofJob = { name, id: jobId(job), attempt, enqueuedAt, deadline };
    const cause = ownCause(this.#host);
    const suspect = isSuspect(job) ? { failedAttempt: job.failedAttempt } : null;
    const delivery: Delivery = { ...ofJob, bucketId, key, input, mark, user, cause, suspect };
    if (job.awaitedUntil !== null) delivery.awaitedUntil = job.awaitedUntil;
    try {
      const address = { group, bucketId, role, fn: DELIVER };
      // An attempt without a reply may have hung its target, so the next leader must get it only as a suspect.
      const patience = { ...this.#patience(DELIVERY_MS), isOnce: true };
      const { reply } = await this.#calls.send(address, delivery, patience);
      const outcome = reply as DeliveryOutcome;
      return 'cause' in outcome
        ? { kind: 'finish', attempt, ...outcome }
        : { kind: 'fail', attempt, ...outcome };
    } catch (thrown) {
      if (this.#host.signal().aborted) return undefined;
      return this.#postponed(job, thrown);
    }
  }

  /** Lets a job with `forEach` visit rows for a while. `stopping` aborts when the instance begins to stop. */
  async walk(
    job: Job,
    { role, definition }: Declared<AnyJob>,
    stopping: AbortSignal,
  ): Promise<Report> {
    const { attempt, target } = job;
    const host = this.#host;
    if (!host.capabilities.has('for-each-jobs')) {
      const error =
        'The job waits until every instance runs a version of Tonearm that has "forEach".';
      return { kind: 'release', attempt, error, delayMs: askAgainMs(job, host.clock.wallMs()) };
    }
    const bucketCount = this.#catalog.placement.bucketCount(target?.[0] ?? host.group());
    if (bucketCount === 0) return this.#postponed(job, new ClusterError('NOT_READY'));
    const state = walkStateOf(job) ?? firstWalkState(definition.forEach?.name ?? '', bucketCount);
    const isWanted = async (): Promise<boolean> =>
      !(stopping.aborted || host.signal().aborted || this.#storage.isPaused(job.name)) &&
      this.#storage.isRunning(job);
    const options = { host, calls: this.#calls, job, role: role.name, state, isWanted };
    const { walk, isComplete, failure, errors } = await new WalkAttempt(options).run();
    // The jobs that the rows enqueue are too many to wait for.
    if (isComplete) return { kind: 'finish', attempt, walk, enqueued: [] };
    if (failure !== undefined) {
      const { place: _place, ...described } = failure;
      return { kind: 'fail', attempt, ...described, walk };
    }
    // The delay grows with the attempts since the last one that went well, and not with all of them.
    const since = { ...job, failures: job.excused };
    const releases = errors.map((thrown) => this.#postponed(since, thrown));
    const worst = releases.find(({ isUnanswered }) => isUnanswered) ?? releases[0];
    // Other replica sets should not wait for the one that has failed.
    const delay = walk.state.rows > state.rows && { delayMs: 0 };
    return { ...worst, ...delay, kind: 'release', attempt, walk };
  }

  /** Gives back a job whose attempt has no outcome. It counts no failure. */
  #postponed(job: Job, thrown: unknown): Release {
    const { clock, random } = this.#host;
    const { attempt, failures } = job;
    const { error } = failureOf(thrown);
    if (isOwnError(thrown, 'ROLE_FUNCTION_UNKNOWN')) {
      const delayMs = askAgainMs(job, clock.wallMs());
      return { kind: 'release', attempt, delayMs, error: WAITS_FOR_TARGET + error };
    }
    const delayMs = backoffOf(REDELIVERY, attempt - failures, random.fraction());
    const isUnanswered = thrown instanceof ClusterError && thrown.code === 'OUTCOME_UNKNOWN';
    return { kind: 'release', attempt, delayMs, isUnanswered, error };
  }

  #interrupted({ attempt, failures }: Job, error: string, backoff = REDELIVERY): Report {
    const delayMs = backoffOf(backoff, attempt - failures, this.#host.random.fraction());
    return { kind: 'release', attempt, delayMs, error };
  }

  /** It must run before expired leases are looked at, or these attempts would count as lost. */
  async reportHeld(): Promise<void> {
    await Promise.all(this.#held.splice(0).map(([job, report]) => this.report(job, report)));
  }

  /** A report that is lost leaves the job to the end of its lease. */
  async report(job: Job, report: Report): Promise<void> {
    if (report === undefined) return;
    try {
      const { bucketId, number, tag } = job;
      const storage = this.#host.storage();
      // Roles that are stopping serve no calls, although their instance may still lead.
      if (this.#host.signal().aborted && storage.isWritable && storage.buckets.isWritable(bucketId))
        await whenFree(this.#host, bucketId, () =>
          this.#storage.act({ bucketId, number, tag, name: null, action: report }),
        );
      else await this.#calls.act(job, report, this.#patience(RUNNER_LEASE_MS));
    } catch (error) {
      if (job.target === null && isOwnError(error, 'READ_ONLY')) this.#held.push([job, report]);
      this.#host.logger.debug({ job: job.name, id: jobId(job), error }, 'a job was not reported');
    }
  }

  /** Lets the receipt of a mutation job that is done expire, and then deletes the job. After a failure, its timer repeats this. */
  async settle(job: Job): Promise<void> {
    if (job.target === null) return;
    const [group, bucketId] = job.target;
    const request = {
      id: jobId(job),
      bucketId,
      deadline: job.leaseUntil,
      cause: ownCause(this.#host),
    };
    try {
      const address = { group, bucketId, role: STORAGE_ROLE, fn: FORGET };
      await this.#calls.send(address, request, this.#patience(DELIVERY_MS));
    } catch (error) {
      this.#host.logger.debug({ job: job.name, id: request.id, error }, 'a job was not settled');
      return;
    }
    await this.report(job, { kind: 'settle' });
  }

  async #run(
    job: Job,
    definition: AnyJob,
    bound: BucketBoundContext,
    { signal, stopping }: { readonly signal: AbortSignal; readonly stopping: AbortSignal },
  ): Promise<Report> {
    const { name } = definition;
    const { attempt, enqueuedAt } = job;
    const reading = this.#catalog.read(job, false);
    // The code may have been reloaded since the claim.
    if ('reason' in reading || this.#catalog.find(job.name)?.definition !== definition)
      return { kind: 'release', attempt, isUnstarted: true };
    const id = jobId(job);
    const { context } = bound;
    const named = { job: name, id, attempt };
    if (isSuspect(job)) context.logger.warn(named, 'a job that has lost attempts runs alone');
    try {
      await runHandler({
        clock: this.#host.clock,
        name: `job "${name}"`,
        limits: this.#host.handlerLimits(definition.timeoutMs ?? TIMEOUT_MS),
        signal,
        handler: (own) => {
          const info: JobAttempt = { id, attempt, enqueuedAt, signal: own };
          const input = readInput(definition.input, reading.input);
          return definition.run?.(context as never, input, info as never);
        },
        onLateError: (thrown) => {
          const error = loggedError(scrubbedFailure(this.#host, thrown));
          context.logger.error({ ...named, error }, 'a job left an error unhandled');
        },
      });
      return { kind: bound.hasMissedBucket ? 'release' : 'finish', attempt };
    } catch (thrown) {
      if (stopping.aborted || bound.hasMissedBucket) return { kind: 'release', attempt };
      return this.#failed(job, name, bound, thrown);
    }
  }

  #failed(job: Job, name: string, bound: BucketBoundContext, thrown: unknown): Report {
    const { attempt } = job;
    if (isOwnError(thrown, 'SCHEMA_STALE')) return this.#postponed(job, thrown);
    const harm = wasStopped(thrown, `job "${name}"`) ? 'stopped' : null;
    const failure = scrubbedFailure(this.#host, thrown);
    if (wasStarved(thrown, `job "${name}"`)) {
      bound.context.logger.warn({ job: name, id: jobId(job), attempt }, 'a job is starved of CPU');
      return this.#interrupted(job, failure.error, STARVED_BACKOFF);
    }
    if (harm === null && bound.excuses(thrown)) return this.#interrupted(job, failure.error);
    bound.context.logger.warn(
      { job: name, id: jobId(job), attempt, error: loggedError(failure) },
      'a job failed',
    );
    return { kind: 'fail', attempt, ...failure, harm };
  }

  /** Resolves, and aborts the handler, when the attempt has timed out or lost its lease. */
  async #keepLease(
    job: Job,
    { timeoutMs = TIMEOUT_MS }: AnyJob,
    bound: BucketBoundContext,
    { abort, ended }: { readonly abort: AbortController; readonly ended: AbortSignal },
  ): Promise<Report> {
    const { clock } = this.#host;
    const { attempt } = job;
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    let abortAtMs = clock.monotonicMs() + job.leaseUntil - clock.wallMs() - LEASE_MARGIN_MS;
    for (;;) {
      const nowMs = clock.monotonicMs();
      await clock.sleep(Math.max(0, Math.min((abortAtMs - nowMs) / 4, deadlineMs - nowMs)), ended);
      const sentMs = clock.monotonicMs();
      if (sentMs >= deadlineMs) break;
      if (!(await this.#renew(job, abortAtMs - sentMs, ended))) {
        ended.throwIfAborted();
        abort.abort(new Error('the attempt has lost its lease'));
        if (!isReadOnly(this.#host.sections())) return undefined;
        return this.#interrupted(job, 'The cluster became read-only.');
      }
      // The new lease began when the storage applied the renewal, which can be long before its reply.
      abortAtMs = sentMs + RUNNER_LEASE_MS - LEASE_MARGIN_MS;
    }
    const error = `The attempt timed out after ${timeoutMs} ms.`;
    abort.abort(new Error(error));
    return bound.isInterrupted ? this.#interrupted(job, error) : { kind: 'fail', attempt, error };
  }

  /** Resolves with false unless the lease is renewed within `timeoutMs`. */
  async #renew(job: Job, timeoutMs: number, ended: AbortSignal): Promise<boolean> {
    if (timeoutMs <= 0) return false;
    const settled = new AbortController();
    const patience = { timeoutMs: Math.ceil(timeoutMs), signal: ended };
    const result = await Promise.race([
      this.#calls.act(job, { kind: 'touch', attempt: job.attempt }, patience),
      this.#host.clock.sleep(timeoutMs, AbortSignal.any([ended, settled.signal])),
    ]).catch(() => undefined);
    settled.abort('the renewal has ended');
    return typeof result === 'object' && result.outcome === 'changed';
  }

  #patience(timeoutMs: number): Patience {
    return { timeoutMs, signal: this.#host.signal() };
  }
}
