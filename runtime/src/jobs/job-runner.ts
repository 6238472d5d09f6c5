/**
 * Starts the jobs of this replica set while this instance leads it.
 *
 * One transaction makes the jobs ready whose time has come, enqueues recurring ones, and claims as many as the concurrency
 * limits allow. The runner then sleeps until the next stored time, or until a job, a bucket, a lock or the config changes.
 */
import { within } from '../foundation/async/within.ts';
import type { AnyJob } from '../roles/api/defined-job.ts';
import { storedNameOf } from '../roles/core/job-names.ts';
import { createSpaceIn } from '../sharding/spaces/space-access.ts';
import type { MemoryTransaction } from '../storage/core/memory/memory-transaction.ts';
import { isAtMostOnce } from './core/at-most-once.ts';
import { type Job, jobId } from './core/job-row.ts';
import { RUNNER_LEASE_MS } from './core/new-job.ts';
import {
  type Expiry,
  isHarmful,
  isSuspect,
  type Next,
  woken as stateAfterWaking,
} from './core/transitions.ts';
import { isWalk } from './for-each/core/walk.ts';
import { ASK_AGAIN_MS, type Leave } from './isolation.ts';
import { type JobAttempts, type Report, STOP_MS } from './job-attempts.ts';
import type { JobCatalog } from './job-catalog.ts';
import {
  advanceSchedule,
  dropSchedules,
  type NextCronTime,
  scheduleSpace,
} from './job-schedules.ts';
import type { JobStorage } from './job-storage.ts';
import type { JobTable } from './job-table.ts';
import type { Declared, WorkHost } from './work-host.ts';

export interface JobRunnerOptions {
  readonly host: WorkHost;
  readonly catalog: JobCatalog;
  readonly storage: JobStorage;
  readonly attempts: JobAttempts;
  readonly nextCronTime: NextCronTime;
}

interface Claim {
  /** The current name of the job. */
  readonly name: string;
  readonly job: Job;
  readonly start: (job: Job) => Promise<Report>;
  /** It is set for a handler. */
  readonly leave: Leave | undefined;
}

interface Pass {
  readonly woken: readonly (readonly [before: Job, after: Next])[];
  readonly claims: readonly Claim[];
  readonly nextAt: number;
}

const CONCURRENCY = { handler: 16, mutation: 256, external: 0 } as const;
/** Walks share the time that a storage gives them, so more at once would not be faster. */
const WALK_CONCURRENCY = 4;
/** How long a stopping instance waits for the reports of its handlers. */
const REPORTS_MS = 2000;

export class JobRunner {
  /** When the runner next has work without a notification, on the wall clock. */
  nextAt = Number.POSITIVE_INFINITY;
  /** The recurring jobs that are not enqueued, because their last run has harmed its processes. */
  readonly heldSchedules = new Set<string>();
  readonly #options: JobRunnerOptions;
  readonly #running = new Map<string, number>();
  /** These promises never reject. */
  readonly #background = new Set<Promise<void>>();
  /** The attempts of handlers and walks among them, which a stopping instance waits for. */
  readonly #handlers = new Set<Promise<void>>();
  readonly #draining = new AbortController();
  /** For each role's signal, one that also aborts when the instance begins to stop. */
  readonly #stopping = new WeakMap<AbortSignal, AbortSignal>();
  #passing = Promise.resolve();
  /** Since when this instance has been taking reports, on the wall clock. */
  #leadsSince = 0;
  /** The version of the notifier at the start of the last pass that has ended. */
  #seen = -1;

  constructor(options: JobRunnerOptions) {
    this.#options = options;
  }

  /** Whether nothing is running or due. */
  get isIdle(): boolean {
    const { storage, host } = this.#options;
    if (!storage.isUsed) return true;
    const isCurrent = this.#seen === storage.changes.version && this.nextAt > host.clock.wallMs();
    return isCurrent && this.#background.size === 0;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { host, storage, attempts } = this.#options;
    this.#leadsSince = Math.floor(host.clock.wallMs());
    await attempts.reportHeld();
    while (!signal.aborted) {
      const seen = storage.changes.version;
      this.nextAt = Number.POSITIVE_INFINITY;
      this.#seen = -1;
      if (storage.isUsed && host.roles().appliedAsLeader && !this.#draining.signal.aborted)
        await this.#turn();
      this.#seen = seen;
      await storage.changes.wait(seen, this.nextAt - host.clock.wallMs(), signal);
    }
  }

  /** Resolves when the attempts that have started are reported. */
  async ended(): Promise<void> {
    await Promise.all(this.#background);
  }

  /** Starts no more jobs, and lets the running handlers end or gives their jobs back. The instance must still serve calls. */
  async drain(): Promise<void> {
    this.#draining.abort(new Error('the instance stops'));
    const reported = async (): Promise<void> => {
      await this.#passing.catch(() => undefined);
      await Promise.all(this.#handlers);
    };
    await within(this.#options.host.clock, STOP_MS + REPORTS_MS, reported());
  }

  async #turn(): Promise<void> {
    const admitted: Leave[] = [];
    this.#passing = this.#options.storage
      .write((table, rows) => this.#pass(table, rows, admitted))
      .then((pass) => this.#start(pass));
    try {
      await this.#passing;
    } catch (error) {
      for (const leave of admitted) leave();
      throw error;
    }
  }

  /** A worker cannot report while there is no leader, or while the cluster is read-only, so such a lease costs it nothing. */
  #expiryOf(job: Job): Expiry {
    const { name, leaseUntil, leaseMs } = job;
    const definition = this.#options.catalog.find(name)?.definition;
    if (isAtMostOnce(definition)) return 'death';
    if (this.#options.storage.locks.excusesLease(job)) return 'nothing';
    if (definition?.kind === 'handler') return 'loss';
    return leaseUntil - leaseMs < this.#leadsSince ? 'nothing' : 'failure';
  }

  #pass(table: JobTable, rows: MemoryTransaction, admitted: Leave[]): Pass {
    const { host, catalog, storage } = this.#options;
    if (rows.space(scheduleSpace.name) === undefined) createSpaceIn(rows, scheduleSpace);
    if (!catalog.isNeeded) dropSchedules(rows, host.storage().buckets);
    const woken = this.#wake(table);
    this.heldSchedules.clear();
    const claims: Claim[] = [];
    let nextAt = Number.POSITIVE_INFINITY;
    for (const declared of catalog.all.values()) {
      const { name, kind } = declared.definition;
      if (storage.isPaused(name)) continue;
      nextAt = Math.min(nextAt, this.#schedule(table, rows, declared));
      const start = this.#starterOf(declared);
      if (start === undefined) continue;
      const free = concurrencyOf(declared.definition) - (this.#running.get(name) ?? 0);
      const first = admitted.length;
      const admits = (job: Job): boolean => {
        const leave = host.isolation.admit(isSuspect(job));
        if (leave === undefined) nextAt = Math.min(nextAt, table.now + ASK_AGAIN_MS);
        else admitted.push(leave);
        return leave !== undefined;
      };
      const { objectionTo } = storage;
      const atMostOnce = isAtMostOnce(declared.definition);
      // A job that was enqueued for an outside worker has that worker's lease.
      const ofHandler = { objectionTo, admits, atMostOnce, leaseMs: RUNNER_LEASE_MS };
      const options = kind === 'mutation' ? { objectionTo } : ofHandler;
      const jobs = table.claim(catalog.queuesOf(name), free, options);
      for (const [at, job] of jobs.entries())
        if (!storage.buryIfRestored(table, job))
          claims.push({ name, job, start, leave: admitted[first + at] });
    }
    return { woken, claims, nextAt: this.#timersRun ? Math.min(nextAt, table.nextWakeAt) : nextAt };
  }

  /** Timers and schedules pause while the clock is in doubt. The end of the doubt notifies the runner. */
  get #timersRun(): boolean {
    const { clockTrust } = this.#options.host;
    return clockTrust === undefined || clockTrust.timeFor('timers') !== undefined;
  }

  #wake(table: JobTable): Pass['woken'] {
    if (!this.#timersRun) return [];
    const woken = table
      .wake((job) => this.#expiryOf(job))
      .map((job) => [job, stateAfterWaking(job, table.now, this.#expiryOf(job))] as const);
    for (const [before, after] of woken) this.#options.storage.tubeCalls.changed(before, after);
    return woken;
  }

  /** A mutation job runs elsewhere, so this instance sends it even if it does not run the job's role. */
  #starterOf({ role, definition }: Declared<AnyJob>): Claim['start'] | undefined {
    const { host, attempts } = this.#options;
    if (definition.forEach !== undefined)
      return (job) => attempts.walk(job, { role, definition }, this.#draining.signal);
    if (definition.kind === 'mutation') return (job) => attempts.deliver(job, role.name);
    const context = host.roles().contextOf(role.name);
    if (definition.kind === 'external' || context === undefined) return undefined;
    return (job) => attempts.handle(job, definition, context, this.#stoppingOf(context.signal));
  }

  #stoppingOf(role: AbortSignal): AbortSignal {
    const signal = this.#stopping.get(role) ?? AbortSignal.any([role, this.#draining.signal]);
    this.#stopping.set(role, signal);
    return signal;
  }

  #schedule(table: JobTable, rows: MemoryTransaction, declared: Declared<AnyJob>): number {
    const { host, catalog, storage, nextCronTime: nextTime } = this.#options;
    const { role, definition: job } = declared;
    const group = host.group();
    const hasSchedule =
      job.cron !== undefined && this.#timersRun && host.roles().isEnabled(role.name);
    if (!hasSchedule || catalog.placement.bucketCount(group) === 0) return Number.POSITIVE_INFINITY;
    const key = [storedNameOf(job)];
    const bucketId = catalog.bucketOf(key, group);
    if (!storage.locks.takesWrites(bucketId)) return Number.POSITIVE_INFINITY;
    const call = {
      fn: `the schedule of job "${job.name}"`,
      key,
      bucketId,
      user: `role:${role.name}`,
    };
    const enqueue = (): string => storage.enqueue(rows, call, [job, undefined, undefined]);
    const onHeld = (): void => void this.heldSchedules.add(job.name);
    const isTied = host.clockTrust?.tie !== undefined;
    return advanceSchedule(rows, table, { job, bucketId, nextTime, isTied, enqueue, onHeld });
  }

  #start({ woken, claims, nextAt }: Pass): void {
    this.nextAt = nextAt;
    for (const [job, next] of woken) {
      if (job.state === 'done') this.#track(this.#options.attempts.settle(job));
      if (job.state === 'running') this.#expired(job, next);
    }
    for (const claim of claims)
      this.#track(this.#attempt(claim), claim.leave !== undefined || isWalk(claim.job));
  }

  #expired(job: Job, next: Next): void {
    const { storage, host } = this.#options;
    const isFree = next?.name === job.name && next.failures === job.failures;
    storage.count(job.name, isFree ? 'postponed' : 'failed');
    if (next === null || !isHarmful(next)) return;
    host.logger.error(
      { job: job.name, id: jobId(job) },
      'a job is dead, because it kept hanging or ending its process',
    );
  }

  async #attempt({ name, job, start, leave }: Claim): Promise<void> {
    const { storage, attempts } = this.#options;
    const count = (change: number): void =>
      void this.#running.set(name, (this.#running.get(name) ?? 0) + change);
    count(1);
    let report: Report;
    try {
      report = await start(job);
    } finally {
      // The slot is free before the report is acknowledged, so that the next claim can share its WAL batch.
      count(-1);
      leave?.();
      storage.changes.notify();
    }
    await attempts.report(job, report);
  }

  #track(work: Promise<void>, isHandler = false): void {
    const tracked = work
      .catch((error: unknown) =>
        this.#options.host.logger.error({ error }, 'an attempt of a job broke off'),
      )
      .finally(() => {
        this.#background.delete(tracked);
        this.#handlers.delete(tracked);
      });
    this.#background.add(tracked);
    if (isHandler) this.#handlers.add(tracked);
  }
}

function concurrencyOf({ kind, forEach, concurrency }: AnyJob): number {
  return concurrency ?? (forEach === undefined ? CONCURRENCY[kind] : WALK_CONCURRENCY);
}
