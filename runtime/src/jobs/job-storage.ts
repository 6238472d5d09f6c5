/**
 * The jobs that this replica set stores.
 *
 * A job is a row of a sharded system space, written in the transaction that enqueues it. Replication, bucket transfers and
 * backups therefore carry it like any other row. A claim gives it a lease and an attempt number, and is acknowledged before
 * anyone acts on it. Reports name the bucket and that number, so they find a new owner, and a stale one is refused.
 */
import { isOwnError } from '../foundation/app-error.ts';
import { ClusterError } from '../foundation/errors.ts';
import { isSameKey, showKey } from '../functions/core/call-key.ts';
import type { SpaceMarks } from '../functions/core/space-marks.ts';
import type { KeyedCall } from '../functions/transaction/key-scope.ts';
import type { TransactionJobs } from '../functions/transaction/local-space.ts';
import type { AnyJob } from '../roles/api/defined-job.ts';
import { createSpaceIn } from '../sharding/spaces/space-access.ts';
import type { Reader, Transaction } from '../storage/core/engine.ts';
import type { MemoryTransaction } from '../storage/core/memory/memory-transaction.ts';
import type { AwaitedJobs } from './awaited-jobs.ts';
import { buriedBySetRestore } from './core/after-restore.ts';
import { isAtMostOnce } from './core/at-most-once.ts';
import { JOB_SPACE, type Job, jobId, jobSpace, readJobId, tagOf } from './core/job-row.ts';
import type { ActRequest, ActResult, ListRequest, NewJob } from './core/messages.ts';
import { checkInput, newJob, readAwaited } from './core/new-job.ts';
import { pausedBy } from './core/paused.ts';
import { acted, backoffOf } from './core/transitions.ts';
import { isWaitForTarget } from './core/waiting.ts';
import { cursorSpace, hasCursors } from './for-each/core/cursors.ts';
import { isWalk } from './for-each/core/walk.ts';
import type { JobCatalog } from './job-catalog.ts';
import { JobLocks } from './job-locks.ts';
import { type JobCounts, type JobOrigin, JobTable, type TableHooks } from './job-table.ts';
import { Notifier } from './notifier.ts';
import { recordCause } from './record-cause.ts';
import { TubeCounters } from './tubes/core/tube-counters.ts';
import { requireLeading, type WorkHost } from './work-host.ts';

/** `postponed` is an attempt that was given back without an outcome. */
export type AttemptOutcome = 'succeeded' | 'failed' | 'postponed';

const OUTCOMES: Partial<Record<ActRequest['action']['kind'], AttemptOutcome>> = {
  finish: 'succeeded',
  fail: 'failed',
  bury: 'failed',
  release: 'postponed',
};

const REVOKED_MAX = 10_000;

export class JobStorage implements TransactionJobs {
  readonly changes: Notifier;
  readonly locks: JobLocks;
  /** The attempts that have ended on this instance since it started, by job name. */
  readonly attempts = new Map<string, Record<AttemptOutcome, number>>();
  readonly tubeCalls = new TubeCounters();
  /** Whether this replica set had the space for jobs when this instance last prepared to lead. */
  isUsed = false;
  /** The same for the space of cursors. */
  hasCursors = false;
  /** Increases whenever a job turns out to need other code. */
  waits = 0;
  readonly #host: WorkHost;
  readonly #catalog: JobCatalog;
  readonly #awaited: AwaitedJobs;
  readonly #tagPrefix: string;
  /** The latest revoked claims, because a claim can arrive after its revocation. */
  readonly #revoked = new Set<string>();
  #tagCount = 0;
  #turn = 0;

  constructor(host: WorkHost, catalog: JobCatalog, awaited: AwaitedJobs) {
    this.#awaited = awaited;
    this.#host = host;
    this.#catalog = catalog;
    this.changes = new Notifier(host.clock);
    this.locks = new JobLocks(host, () => this.changes.notify());
    this.#tagPrefix = host.random.uuid().replaceAll('-', '').slice(-14);
  }

  /** Runs on a leader before it serves calls or receives buckets. */
  async prepare(): Promise<void> {
    const storage = this.#host.storage();
    const exists = await storage.read(hasJobs, { consistency: 'local' });
    const isNeeded = this.#catalog.isNeeded;
    if (isNeeded && !exists) await storage.write((rows) => createSpaceIn(rows, jobSpace));
    this.isUsed = exists || isNeeded;
    if (this.isUsed) this.locks.follow();
    this.hasCursors = await storage.read(hasCursors, { consistency: 'local' });
    if (this.hasCursors || !this.#catalog.hasWalks) return;
    try {
      await storage.write((rows) => createSpaceIn(rows, cursorSpace));
      this.hasCursors = true;
    } catch (error) {
      // A standby gets new code before its primary. The config that makes it writable repeats this.
      if (!isOwnError(error, 'READ_ONLY')) throw error;
    }
  }

  /** Returns the name that the running code gives the jobs of a queue. */
  currentName(queue: string): string {
    return this.#catalog.currentName(queue);
  }

  isPaused(name: string): boolean {
    return pausedBy(this.#host.sections(), 'jobs', this.#catalog.namesOf(name)) !== null;
  }

  /** Makes a claimed mutation job dead, and returns true, if it could take effect twice after a restore of this replica set. */
  buryIfRestored(table: JobTable, job: Job): boolean {
    if (job.target === null) return false;
    const host = this.#host;
    const isHere = ([group, bucketId]: readonly [string, number, ...unknown[]]): boolean =>
      group === host.group() && host.storage().buckets.isReadable(bucketId);
    // An effect on this replica set was undone by the same restore, so the job has to run again.
    const isUndone = !isWalk(job) && isHere(job.target);
    if (isUndone && (job.onDead === null || isHere(job.onDead[1]))) return false;
    const buried = this.#buriedByRestore(job);
    // The job may have had its effect, so there may be nothing to compensate.
    if (buried !== undefined) table.changeUncompensated(job, buried);
    return buried !== undefined;
  }

  readonly #buriedByRestore = (job: Job): Job | undefined =>
    buriedBySetRestore(job, this.#host.sections(), this.#host.replicaSetUuid());

  table(rows: Transaction & TableHooks['memory']): JobTable {
    const { clock } = this.#host;
    return new JobTable(rows, this.locks, Math.floor(clock.wallMs()), {
      onAwaitedEnd: this.#awaited.ended,
      buriedByRestore: this.#buriedByRestore,
      memory: rows,
    });
  }

  /** Runs a transaction that may use the memory reserve, because finishing jobs is a way out of a full memory. */
  write<T>(work: (table: JobTable, rows: MemoryTransaction) => T): Promise<T> {
    return this.#host
      .storage()
      .write((rows) => rows.withReserve(() => work(this.table(rows), rows)));
  }

  /** Resolves with `none` if this replica set has no space for jobs. */
  read<T>(work: (table: JobTable) => T, none: T): Promise<T> {
    return this.#host.storage().read((rows) => (hasJobs(rows) ? work(this.table(rows)) : none));
  }

  add(
    rows: Transaction,
    given: NewJob,
    from: Pick<JobOrigin, 'bucketId' | 'user' | 'awaitedUntil' | 'spaces'>,
  ): Job {
    if (!hasJobs(rows)) {
      const message = `Job "${given.name}" cannot be stored, because the code on this storage has no jobs.`;
      throw new ClusterError('SCHEMA_MISSING', { message });
    }
    const table = this.table(rows);
    this.#turn = Math.max(this.#turn + 1, table.now * 1000);
    const tag = tagOf(this.#tagPrefix + (this.#tagCount++).toString(36), this.#host.group());
    const { bucketId, user, awaitedUntil = null, spaces } = from;
    return table.add(given, { bucketId, user, tag, turn: this.#turn, awaitedUntil, spaces });
  }

  track<T>(until: number, work: () => T): readonly [result: T, jobs: readonly string[]] {
    return this.#awaited.track(until, work);
  }

  get awaitedUntil(): number | null {
    return this.#awaited.until;
  }

  adopt(ids: readonly string[]): void {
    this.#awaited.adopt(ids);
  }

  enqueue(
    rows: Transaction,
    { fn, key, bucketId, user }: KeyedCall & { readonly user: string },
    [job, input, options]: readonly [AnyJob, unknown, object | undefined],
    spaces?: SpaceMarks,
  ): string {
    const { role, definition } = this.#catalog.require(job);
    const { bytes, mark, key: own } = checkInput(definition, input);
    const isHere = this.#host.roles().isEnabled(role.name);
    if (definition.kind !== 'mutation') {
      if (!isHere) throw notHere(definition.name, role.name);
      if (own !== undefined && !isSameKey(own, key))
        throw wrongKey(
          { fn, key },
          `enqueues job "${definition.name}" for the key ${showKey(own)}`,
        );
    }
    const group = isHere ? this.#host.group() : undefined;
    const target = this.#catalog.targetOf({ role, definition }, own, group);
    const onDead = this.#catalog.compensationOf(definition, input, this.#host.group());
    const [isAwaited, others] = readAwaited(options);
    const wanted = newJob(definition, { input: bytes, mark, key, target, onDead }, others);
    const awaitedUntil = isAwaited && target !== null ? this.#awaited.until : null;
    const added = this.add(rows, wanted, { bucketId, user, awaitedUntil, spaces });
    this.#awaited.enqueued(added);
    return jobId(added);
  }

  setSpaces(rows: MemoryTransaction, id: string, spaces: SpaceMarks): void {
    const table = this.table(rows);
    const job = table.get(readJobId(id));
    if (job !== undefined) table.setSpaces(job, spaces);
  }

  cancel(rows: MemoryTransaction, call: KeyedCall, id: unknown): boolean {
    const ref = readJobId(id);
    const table = this.table(rows);
    const job = hasJobs(rows) && ref.bucketId === call.bucketId ? table.get(ref) : undefined;
    if (ref.bucketId !== call.bucketId || (job !== undefined && !isSameKey(job.key, call.key)))
      throw wrongKey(call, 'cancels a job that another key has enqueued');
    if (job === undefined || acted(job, { kind: 'cancel' }, table.now, () => 0) !== null)
      return false;
    // Unblocking the next job must not fail after this one is deleted, because the mutation could catch that and commit.
    rows.withReserve(() => table.change(job, null));
    return true;
  }

  async act({ bucketId, number, tag, name, action }: ActRequest): Promise<ActResult> {
    const result = await this.write((table, rows): ActResult => {
      const ref = { bucketId, number, tag: tag ?? undefined, name: name ?? undefined };
      const job = hasJobs(rows) ? table.get(ref) : undefined;
      if (job === undefined) return { outcome: 'missing', job: null };
      const next = acted(job, action, table.now, (failures) => this.#backoffMs(job, failures));
      if (next === undefined) return { outcome: 'refused', job };
      if (next !== job) table.change(job, withinMemory(rows, job, next));
      this.#recordReport(rows, job, action);
      this.tubeCalls.changed(job, next, action.kind);
      return { outcome: next === null ? 'removed' : 'changed', job: next ?? job };
    });
    if (action.kind === 'release' && isWaitForTarget(action.error)) this.waits += 1;
    // A walk gives its job back every second, which postpones nothing.
    const goesOn = action.kind === 'release' && action.walk != null && action.error == null;
    const outcome = goesOn ? undefined : OUTCOMES[action.kind];
    if (outcome !== undefined && result.job !== null && result.outcome !== 'refused')
      this.count(result.job.name, outcome);
    return result;
  }

  #recordReport(rows: MemoryTransaction, job: Job, action: ActRequest['action']): void {
    const walk = 'walk' in action ? action.walk : undefined;
    for (const cause of walk?.causes ?? []) recordCause(this.#host, rows, job.bucketId, cause);
    if (action.kind !== 'finish') return;
    const { cause, enqueued } = action;
    if (cause != null) recordCause(this.#host, rows, job.bucketId, cause);
    if (enqueued != null) this.#awaited.recordSuccess(rows, job, enqueued);
  }

  count(queue: string, outcome: AttemptOutcome): void {
    const name = this.#catalog.currentName(queue);
    const counts = this.attempts.get(name) ?? { succeeded: 0, failed: 0, postponed: 0 };
    counts[outcome] += 1;
    this.attempts.set(name, counts);
  }

  /** Returns why a job that is due must wait for other code, if it must. */
  readonly objectionTo = (job: Job): string | undefined => {
    const reason = this.#catalog.objectionTo(job);
    if (reason !== undefined) this.waits += 1;
    return reason;
  };

  /** Claims jobs for a worker outside the cluster. */
  async claim(
    name: string,
    count: number,
    claimId: string | null,
    queues: readonly string[] = [name],
  ): Promise<readonly Job[]> {
    this.#requireExternal(name);
    // Only the router can judge the input of a job that this code does not define.
    const objectionTo = (job: Job): string | undefined =>
      job.target === null && this.#catalog.find(job.name) === undefined
        ? undefined
        : this.objectionTo(job);
    const atMostOnce = isAtMostOnce(this.#catalog.find(name)?.definition);
    const jobs = await this.write((table, rows) =>
      this.#mayStart(rows, name) && !this.#revoked.has(claimId ?? '')
        ? table.claim(queues, count, { claimId, objectionTo, atMostOnce })
        : [],
    );
    this.tubeCalls.add(name, 'take', jobs.length);
    return jobs;
  }

  /** Gives back the jobs of claims that reached no worker. */
  async revoke(name: string, claimIds: readonly string[]): Promise<void> {
    requireLeading(this.#host);
    for (const id of claimIds) this.#revoked.add(id);
    for (const id of this.#revoked) {
      if (this.#revoked.size <= REVOKED_MAX) break;
      this.#revoked.delete(id);
    }
    const isDone = await this.write(
      (table, rows) => !hasJobs(rows) || table.revoke(name, new Set(claimIds)),
    );
    if (!isDone) throw new ClusterError('BUCKET_MOVING');
  }

  /** Resolves with true as soon as `claim` would find a job. */
  wait(name: string, waitMs: number, queues: readonly string[] = [name]): Promise<boolean> {
    const hasReady = (rows: MemoryTransaction): boolean =>
      this.#mayStart(rows, name) && this.table(rows).ready(queues).next().done !== true;
    const isMet = async (): Promise<boolean> => {
      this.#requireExternal(name);
      return this.#host.storage().read(hasReady, { consistency: 'local' });
    };
    return this.changes.until(isMet, waitMs, this.#host.signal());
  }

  /** Whether this attempt of a job may go on, as far as this instance knows. */
  isRunning(job: Job): Promise<boolean> {
    const read = (rows: MemoryTransaction): boolean => {
      const stored = this.table(rows).get(job);
      return stored?.state === 'running' && stored.attempt === job.attempt;
    };
    return this.#host.storage().read(read, { consistency: 'local' });
  }

  list(request: ListRequest): Promise<ReturnType<JobTable['list']>> {
    return this.read((table) => table.list(request), { jobs: [], hasMore: false });
  }

  page(after: Job | undefined): Promise<readonly Job[]> {
    const read = (rows: MemoryTransaction): Job[] =>
      hasJobs(rows) ? this.table(rows).page(after) : [];
    return this.#host.storage().read(read, { consistency: 'local' });
  }

  counts(options?: { readonly consistency: 'local' }): Promise<readonly JobCounts[]> {
    return this.#host
      .storage()
      .read((rows) => (hasJobs(rows) ? this.table(rows).counts() : []), options);
  }

  #mayStart(rows: Reader, name: string): boolean {
    return hasJobs(rows) && !this.isPaused(name);
  }

  #requireExternal(name: string): void {
    requireLeading(this.#host);
    const kind = this.#catalog.find(name)?.definition.kind ?? 'external';
    if (kind === 'external') return;
    const message = `Job "${name}" runs inside the cluster. Workers can take only jobs from externalJob().`;
    throw new ClusterError('REQUEST_INVALID', { field: 'name', message });
  }

  #backoffMs({ name }: Job, failures: number): number {
    const backoff = this.#catalog.find(name)?.definition.backoff ?? {};
    return backoffOf(backoff, failures, this.#host.random.fraction());
  }
}

/** Each transaction gets the reserve anew, so the errors of a large backlog could otherwise use any amount of memory. */
function withinMemory(rows: MemoryTransaction, job: Job, next: Job | null): Job | null {
  if (next?.error == null || !rows.isBeyondMemoryLimit) return next;
  return { ...next, error: job.error, stack: job.stack };
}

function hasJobs(reader: Reader): boolean {
  return reader.space(JOB_SPACE) !== undefined;
}

function notHere(job: string, role: string): ClusterError {
  return new ClusterError('ROLE_FAILED', {
    message: `Job "${job}" would never run, because its role "${role}" is not enabled on the replica set that enqueues it.`,
  });
}

function wrongKey({ fn, key }: Pick<KeyedCall, 'fn' | 'key'>, what: string): ClusterError {
  return new ClusterError('WRONG_SHARDING_KEY', {
    message: `${fn} was called for the sharding key ${showKey(key)}, but ${what}. Only a step or a mutation job can reach another key.`,
  });
}
