/**
 * Starts the jobs of this replica set while this instance leads it.
 *
 * One transaction makes the jobs ready whose time has come, enqueues recurring ones, and claims as many as the concurrency
 * limits allow. The runner then sleeps until the next stored time, or until a job, a bucket or the config changes.
 */
import type { AnyJob } from '../roles/api/defined-job.ts';
import type { MemoryTransaction } from '../storage/core/memory/memory-transaction.ts';
import type { Job } from './core/job-row.ts';
import { woken as stateAfterWaking } from './core/transitions.ts';
import type { JobAttempts, Report } from './job-attempts.ts';
import type { JobCatalog } from './job-catalog.ts';
import { advanceSchedule, dropSchedules, type NextCronTime } from './job-schedules.ts';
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
  readonly job: Job;
  readonly start: (job: Job) => Promise<Report>;
}

interface Pass {
  readonly woken: readonly Job[];
  readonly claims: readonly Claim[];
  readonly nextAt: number;
}

const CONCURRENCY = { handler: 16, mutation: 256, external: 0 } as const;
/** Only an upgrade from a runtime without jobs waits for the capability, so it has no notification. */
const CAPABILITY_CHECK_MS = 250;

export class JobRunner {
  /** When the runner next has work without a notification, on the wall clock. */
  nextAt = Number.POSITIVE_INFINITY;
  /** True while jobs wait for instances with an older runtime. */
  awaitsUpgrade = false;
  readonly #options: JobRunnerOptions;
  readonly #running = new Map<string, number>();
  /** These promises never reject. */
  readonly #background = new Set<Promise<void>>();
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
    const { host, storage } = this.#options;
    while (!signal.aborted) {
      const seen = storage.changes.version;
      this.nextAt = Number.POSITIVE_INFINITY;
      this.#seen = -1;
      if (storage.isUsed && host.roles().appliedAsLeader)
        this.#start(await storage.write((table, rows) => this.#pass(table, rows)));
      this.#seen = seen;
      await storage.changes.wait(seen, this.nextAt - host.clock.wallMs(), signal);
    }
  }

  /** Resolves when the attempts that have started are reported. */
  async ended(): Promise<void> {
    await Promise.all(this.#background);
  }

  #pass(table: JobTable, rows: MemoryTransaction): Pass {
    const { host, catalog, storage } = this.#options;
    this.awaitsUpgrade = !storage.open(rows);
    if (this.awaitsUpgrade)
      return { woken: [], claims: [], nextAt: table.now + CAPABILITY_CHECK_MS };
    if (!catalog.isNeeded) dropSchedules(rows, host.storage().buckets);
    const woken = table.wake();
    for (const job of woken) storage.tubeCalls.changed(job, stateAfterWaking(job, table.now));
    const claims: Claim[] = [];
    let nextAt = Number.POSITIVE_INFINITY;
    for (const declared of catalog.all.values()) {
      const { name, kind, concurrency = CONCURRENCY[kind] } = declared.definition;
      if (storage.isPaused(name)) continue;
      nextAt = Math.min(nextAt, this.#schedule(table, rows, declared));
      const start = this.#starterOf(declared);
      if (start === undefined) continue;
      const free = concurrency - (this.#running.get(name) ?? 0);
      for (const job of table.claim(name, free, kind === 'mutation'))
        if (!storage.buryIfRestored(table, job)) claims.push({ job, start });
    }
    return { woken, claims, nextAt: Math.min(nextAt, table.nextWakeAt) };
  }

  /** A mutation job runs elsewhere, so this instance sends it even if it does not run the job's role. */
  #starterOf({ role, definition }: Declared<AnyJob>): Claim['start'] | undefined {
    const { host, attempts } = this.#options;
    if (definition.kind === 'mutation') return (job) => attempts.deliver(job, role.name);
    const context = host.roles().contextOf(role.name);
    if (definition.kind === 'external' || context === undefined) return undefined;
    return (job) => attempts.handle(job, definition, context);
  }

  #schedule(table: JobTable, rows: MemoryTransaction, declared: Declared<AnyJob>): number {
    const { host, catalog, storage, nextCronTime: nextTime } = this.#options;
    const { role, definition: job } = declared;
    const group = host.group();
    const hasSchedule = job.cron !== undefined && host.roles().isEnabled(role.name);
    if (!hasSchedule || catalog.placement.bucketCount(group) === 0) return Number.POSITIVE_INFINITY;
    const key = [job.name];
    const bucketId = catalog.bucketOf(key, group);
    if (!host.storage().buckets.isWritable(bucketId)) return Number.POSITIVE_INFINITY;
    const call = {
      fn: `the schedule of job "${job.name}"`,
      key,
      bucketId,
      user: `role:${role.name}`,
    };
    const enqueue = (): string => storage.enqueue(rows, call, [job, undefined, undefined]);
    return advanceSchedule(rows, table, { job, bucketId, nextTime, enqueue });
  }

  #start({ woken, claims, nextAt }: Pass): void {
    const { storage, attempts } = this.#options;
    this.nextAt = nextAt;
    for (const job of woken) {
      if (job.state === 'done') this.#track(attempts.settle(job));
      if (job.state === 'running') storage.count(job.name, job.isInDoubt ? 'postponed' : 'failed');
    }
    for (const claim of claims) this.#track(this.#attempt(claim));
  }

  async #attempt({ job, start }: Claim): Promise<void> {
    const { storage, attempts } = this.#options;
    const count = (change: number): void =>
      void this.#running.set(job.name, (this.#running.get(job.name) ?? 0) + change);
    count(1);
    let report: Report;
    try {
      report = await start(job);
    } finally {
      // The slot is free before the report is acknowledged, so that the next claim can share its WAL batch.
      count(-1);
      storage.changes.notify();
    }
    await attempts.report(job, report);
  }

  #track(work: Promise<void>): void {
    const tracked = work
      .catch((error: unknown) =>
        this.#options.host.logger.error({ error }, 'an attempt of a job broke off'),
      )
      .finally(() => this.#background.delete(tracked));
    this.#background.add(tracked);
  }
}
