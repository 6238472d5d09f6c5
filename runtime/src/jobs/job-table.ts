/** The rows of `_job` within one transaction. Every change passes through here, which keeps the order of each key intact. */
import { type JobState, jobStates, type WalkProgress } from '../contract/admin/jobs.ts';
import { NO_SPACES, type SpaceMarks } from '../functions/core/space-marks.ts';
import { encode } from '../net/core/msgpack/encode.ts';
import type { Tuple } from '../net/core/values/values.ts';
import { readQueueName } from '../roles/core/job-names.ts';
import type { SelectOptions, Transaction } from '../storage/core/engine.ts';
import { PAGE_BYTES } from '../storage/core/memory/allocation/size-classes.ts';
import type { BucketTable } from '../storage/core/memory/buckets/bucket-table.ts';
import type { MemoryTransaction } from '../storage/core/memory/memory-transaction.ts';
import { startsOf } from './core/at-most-once.ts';
import {
  compensated,
  compensationDue,
  compensationDueAt,
  compensationJob,
  compensationTag,
} from './core/compensation.ts';
import {
  type Compensation,
  compareTurns,
  JOB_SPACE,
  type Job,
  type JobRef,
  jobId,
  jobOf,
  jobTuple,
  ORDER_INDEX,
  QUEUE_INDEX,
  TIMER_INDEX,
  tupleAt,
  wakeAtOf,
} from './core/job-row.ts';
import type { ListRequest, NewJob } from './core/messages.ts';
import {
  claimed,
  type Expiry,
  isSuspect,
  type Next,
  notRepeated,
  scheduled,
  woken,
} from './core/transitions.ts';
import { heldForOtherCode, withoutHold } from './core/waiting.ts';
import { isWalk, progressOf } from './for-each/core/walk.ts';
import { isTask, lowestNumberOf } from './tubes/core/tube-task.ts';

/** A transaction rewrites about this much at most, so that other requests can run between two of them. */
const BATCH_ROWS = 500;
const BATCH_BYTES = 1024 * 1024;
const PAGE_ROWS_MAX = 64;
const LISTED_WALKS = 10;
const STARTED_FIRST: readonly JobState[] = ['running', 'dead', 'ready', 'delayed', 'blocked'];
/** What a change of a job may allocate beyond the size of its rows, because memory comes in pages. */
const SLACK_BYTES = 2 * PAGE_BYTES;

export interface JobCounts {
  readonly name: string;
  readonly counts: Record<JobState, number>;
  readonly oldestReadyMs: number;
  /** Of a queue of jobs with `forEach`: the first few. */
  readonly progress?: readonly ListedWalk[];
}

interface ListedWalk extends WalkProgress {
  readonly id: string;
  readonly state: JobState;
}

export interface JobOrigin {
  readonly bucketId: number;
  readonly user: string;
  readonly tag: string;
  /** The time in microseconds, later than that of any job before. */
  readonly turn: number;
  /** Default: nobody waits for the job. */
  readonly awaitedUntil?: number | null;
  /** A time in the past, if the job must count as due since then. */
  readonly dueAt?: number;
  /** Default: none. */
  readonly spaces?: Job['spaces'] | undefined;
}

export interface TableHooks {
  /** It is called when an awaited job succeeds, dies or is deleted. */
  readonly onAwaitedEnd: (job: Job) => void;
  /** Returns the job as dead if a restore of the replica set may have lost its start. */
  readonly buriedByRestore: (job: Job) => Job | undefined;
  readonly memory: Partial<Pick<MemoryTransaction, 'isBeyondMemoryLimit' | 'hasRoomFor'>>;
}

export interface ClaimOptions {
  /** Returns why the job must wait for other code, if it must. */
  readonly objectionTo: (job: Job) => string | undefined;
  /** If true, a job that may have started becomes dead instead. */
  readonly atMostOnce?: boolean | undefined;
  readonly claimId?: string | null;
  /** It replaces the lease that the job was enqueued with. */
  readonly leaseMs?: number;
  /** It is asked just before each job is claimed. Default: all are. */
  readonly admits?: (job: Job) => boolean;
}

type OpenBuckets = Pick<BucketTable, 'takesWrites'>;

export class JobTable {
  readonly now: number;
  readonly #rows: Transaction;
  readonly #buckets: OpenBuckets;
  readonly #hooks: TableHooks | undefined;
  #hasChanged = false;

  constructor(rows: Transaction, buckets: OpenBuckets, now: number, hooks?: TableHooks) {
    this.#hooks = hooks;
    this.#rows = rows;
    this.#buckets = buckets;
    this.now = now;
  }

  get({ bucketId, number, tag, name }: JobRef): Job | undefined {
    const tuple = this.#rows.get(JOB_SPACE, [bucketId, number]);
    const job = tuple && jobOf(tuple);
    if (job === undefined || job.tag !== (tag ?? job.tag)) return undefined;
    const hasName = job.name === (name ?? job.name) || readQueueName(job.name).name === name;
    return hasName ? job : undefined;
  }

  add(given: NewJob, origin: JobOrigin): Job {
    const { now } = this;
    const { bucketId, user, tag, turn, awaitedUntil = null } = origin;
    const dueAt = origin.dueAt ?? Math.max(now, given.at ?? now + given.delayMs);
    const order = given.order === null ? null : encode([given.order, given.key]);
    const waiting = dueAt > now ? 'delayed' : 'ready';
    const last = Number(this.#rows.max(JOB_SPACE, [bucketId])?.[1] ?? 0);
    const job: Job = {
      bucketId,
      number: Math.max(last + 1, lowestNumberOf(given.name, now)),
      tag,
      name: given.name,
      state: this.#firstInOrder(bucketId, order) === undefined ? waiting : 'blocked',
      priority: given.priority,
      turn: Math.max(turn, dueAt * 1000),
      order,
      key: given.key,
      input: given.input,
      user,
      enqueuedAt: now,
      dueAt,
      expiresAt: given.ttlMs === null ? null : dueAt + given.ttlMs,
      attempt: 0,
      excused: 0,
      failures: 0,
      failuresMax: given.failuresMax,
      whenExhausted: given.whenExhausted,
      leaseMs: given.leaseMs,
      leaseUntil: 0,
      error: null,
      target: given.target,
      isInDoubt: false,
      lost: 0,
      failedAttempt: 0,
      stack: null,
      claimId: null,
      mark: given.mark ?? null,
      awaitedUntil,
      onDead: given.onDead ?? null,
      compensationId: null,
      errorCode: null,
      spaces: recordedSpaces(given, origin),
    };
    this.#rows.insert(JOB_SPACE, jobTuple(job));
    return job;
  }

  /** Stores the next state of a job. If it dies, its compensation is enqueued. */
  change(job: Job, next: Next): void {
    const due = next && compensationDue(job, next);
    this.changeUncompensated(job, next && due ? this.#compensate(next, due) : next);
  }

  setSpaces(job: Job, spaces: SpaceMarks): void {
    this.#rows.replace(JOB_SPACE, jobTuple({ ...job, spaces }));
  }

  #compensate(dead: Job, due: Compensation): Job {
    const { bucketId, user, turn, awaitedUntil, spaces } = dead;
    const origin = { bucketId, user, turn, awaitedUntil, spaces, tag: compensationTag(dead) };
    const dueAt = compensationDueAt(dead, this.now);
    const compensation = this.add(compensationJob(dead, due), { ...origin, dueAt });
    return compensated(dead, compensation, this.#hooks?.memory.isBeyondMemoryLimit !== true);
  }

  /** If the job leaves its order, the one behind it is unblocked. */
  changeUncompensated(job: Job, next: Next): void {
    this.#hasChanged = true;
    const hasEnded = next === null || next.state === 'done' || next.state === 'dead';
    if (hasEnded && (job.awaitedUntil !== null || isWalk(job))) this.#hooks?.onAwaitedEnd(job);
    if (next === null) this.#rows.delete(JOB_SPACE, [job.bucketId, job.number], () => []);
    else this.#rows.replace(JOB_SPACE, jobTuple(next));
    if (next?.order != null) return;
    const behind = this.#firstInOrder(job.bucketId, job.order);
    if (behind?.state === 'blocked')
      this.#rows.replace(JOB_SPACE, jobTuple(scheduled(behind, behind.dueAt, this.now)));
  }

  /** The due jobs of these queues, in the order of their turns. */
  ready(queues: readonly string[]): Generator<Job, void> {
    if (queues.length === 1) return this.#ready(queues[0] as string);
    return merged(queues.map((queue) => this.#ready(queue)));
  }

  *#ready(queue: string): Generator<Job, void> {
    for (const job of this.#writable([queue, 'ready'], { index: QUEUE_INDEX }))
      if (job.expiresAt === null || job.expiresAt > this.now) yield job;
  }

  claim(queues: readonly string[], count: number, options: ClaimOptions): Job[] {
    const { claimId = null, leaseMs, admits } = options;
    const jobs: Job[] = [];
    let bytes = 0;
    let changed = 0;
    for (const job of count > 0 ? this.ready(queues) : []) {
      if (!this.#hasRoomFor(job)) break;
      if (!this.#withhold(job, options)) {
        if (admits?.(job) !== false) jobs.push(this.#claim(job, claimId, leaseMs));
        // A suspect may wait for another one while ordinary jobs can start.
        else if (isSuspect(job)) continue;
        else break;
      }
      bytes += job.input.length;
      if (jobs.length >= count || ++changed >= BATCH_ROWS || bytes >= BATCH_BYTES) break;
    }
    return jobs;
  }

  /** Changes a job that must not start, and returns whether it was one. */
  #withhold(job: Job, options: ClaimOptions): boolean {
    const buried = options.atMostOnce === true ? this.#hooks?.buriedByRestore(job) : undefined;
    const instead = buried ?? this.#insteadOfClaim(job, options);
    // The lost attempt may have succeeded, so there may be nothing to compensate.
    if (buried !== undefined) this.changeUncompensated(job, buried);
    else if (instead !== undefined) this.change(job, instead);
    return instead !== undefined;
  }

  /** Returns the next state of a job that must not start. */
  #insteadOfClaim(job: Job, { objectionTo, atMostOnce }: ClaimOptions): Next | undefined {
    const reason = objectionTo(job);
    if (reason !== undefined) return heldForOtherCode(job, reason, this.now);
    return atMostOnce === true && startsOf(job) > 0
      ? notRepeated(withoutHold(job), this.now)
      : undefined;
  }

  /**
   * A transaction keeps the old rows until it commits, so in a full memory a whole batch would fail every time. A batch
   * that ends early has changed a job, and its commit starts the next one.
   */
  #hasRoomFor({ input }: Job): boolean {
    const bytes = 2 * input.length + SLACK_BYTES;
    return !this.#hasChanged || this.#hooks?.memory.hasRoomFor?.(bytes) !== false;
  }

  #claim(job: Job, claimId: string | null, leaseMs = job.leaseMs): Job {
    const leased = leaseMs === job.leaseMs ? job : { ...job, leaseMs };
    const next = claimed(withoutHold(leased), this.now, claimId);
    this.change(job, next);
    return next;
  }

  /** Returns the jobs that follow `after` in the primary index. The page is empty only at the end. */
  page(after: Job | undefined): Job[] {
    const jobs: Job[] = [];
    let bytes = 0;
    const key = after === undefined ? [] : [after.bucketId, after.number];
    for (const job of this.#scan(key, { iterator: after === undefined ? 'GE' : 'GT' })) {
      bytes += job.input.length;
      if (jobs.push(job) >= BATCH_ROWS / 2 || bytes >= BATCH_BYTES / 4) break;
    }
    return jobs;
  }

  /** Makes the jobs of these claims ready again. Returns false if some are left, because their bucket is being sent or locked. */
  revoke(name: string, claimIds: ReadonlySet<string>): boolean {
    const taken: Job[] = [];
    for (const job of this.#scan([name, 'running'], { index: QUEUE_INDEX }))
      if (job.claimId !== null && claimIds.has(job.claimId)) taken.push(job);
    const own = taken.filter(({ bucketId }) => this.#buckets.takesWrites(bucketId));
    for (const job of own)
      this.change(job, { ...job, state: 'ready', claimId: null, excused: job.excused + 1 });
    return own.length === taken.length;
  }

  /** Changes a batch of the jobs whose time has come, and returns them as they were. */
  wake(expiryOf: (job: Job) => Expiry = () => 'failure'): Job[] {
    const due: Job[] = [];
    let bytes = 0;
    for (const job of this.#timers()) {
      if ((wakeAtOf(job) ?? 0) > this.now) break;
      bytes += job.input.length;
      if (due.push(job) >= BATCH_ROWS || bytes >= BATCH_BYTES) break;
    }
    for (const [at, found] of due.entries()) {
      if (!this.#hasRoomFor(found)) return due.slice(0, at);
      // Deleting an earlier job of the batch may have unblocked this one.
      const job = found.state === 'blocked' ? (this.get(found) ?? found) : found;
      this.change(job, woken(job, this.now, expiryOf(job)));
    }
    return due;
  }

  get nextWakeAt(): number {
    const [first] = this.#timers();
    return (first && wakeAtOf(first)) ?? Number.POSITIVE_INFINITY;
  }

  /** Returns up to `first` jobs. `hasMore` is also true if fewer were returned because of their size. */
  list({ name, state, first, after }: ListRequest): { jobs: Job[]; hasMore: boolean } {
    const jobs: Job[] = [];
    let bytes = 0;
    const start = after === null ? {} : { after: tupleAt(name, state, after) };
    for (const job of this.#scan([name, state], { index: QUEUE_INDEX, ...start })) {
      if (jobs.length >= first || bytes >= BATCH_BYTES) return { jobs, hasMore: true };
      jobs.push(job);
      bytes += job.input.length;
    }
    return { jobs, hasMore: false };
  }

  counts(): JobCounts[] {
    const all: JobCounts[] = [];
    for (let job = this.#after([]); job !== undefined; job = this.#after([job.name])) {
      const { name } = job;
      const counts = {
        name,
        counts: this.countsOf(name),
        oldestReadyMs: this.#oldestReadyMs(name),
      };
      all.push(isWalk(job) ? { ...counts, progress: this.#walksOf(name) } : counts);
    }
    return all;
  }

  #walksOf(name: string): ListedWalk[] {
    return STARTED_FIRST.flatMap((state) =>
      this.list({ name, state, first: LISTED_WALKS, after: null }).jobs.map((job) => ({
        id: jobId(job),
        state,
        ...progressOf(job),
      })),
    ).slice(0, LISTED_WALKS);
  }

  countsOf(name: string): JobCounts['counts'] {
    const counts = jobStates.map(
      (state) =>
        [state, this.#rows.count(JOB_SPACE, [name, state], { index: QUEUE_INDEX })] as const,
    );
    return Object.fromEntries(counts) as JobCounts['counts'];
  }

  hasEnqueuedBy(name: string, time: number): boolean {
    for (const job of this.#scan([name], { index: QUEUE_INDEX }))
      if (job.enqueuedAt <= time) return true;
    return false;
  }

  /** Deletes a batch of the jobs of a name that were enqueued at `time` or earlier, and returns their number. */
  removeEnqueuedBy(name: string, time: number): number {
    const batch: Job[] = [];
    for (const job of this.#writable([name], { index: QUEUE_INDEX }))
      if (job.enqueuedAt <= time && batch.push(job) >= BATCH_ROWS) break;
    for (const job of batch) this.change(job, null);
    return batch.length;
  }

  /** The oldest job is the first of one of the priorities. */
  #oldestReadyMs(name: string): number {
    let oldestMs = 0;
    let job = this.#after([name, 'ready'], 'GE');
    while (job?.name === name && job.state === 'ready') {
      oldestMs = Math.max(oldestMs, this.now - Math.floor(job.turn / 1000));
      job = this.#after([name, 'ready', job.priority]);
    }
    return oldestMs;
  }

  #after(key: readonly unknown[], iterator: 'GT' | 'GE' = 'GT'): Job | undefined {
    const [tuple] = this.#rows.select(JOB_SPACE, key, { index: QUEUE_INDEX, iterator, limit: 1 });
    return tuple && jobOf(tuple);
  }

  #firstInOrder(bucketId: number, order: Uint8Array | null): Job | undefined {
    const tuple = order && this.#rows.min(JOB_SPACE, [bucketId, order], ORDER_INDEX);
    return tuple == null ? undefined : jobOf(tuple);
  }

  /**
   * Yields the due timers of writable buckets, and then the first timer that is not due, even if its bucket is being sent.
   * A search for a writable one would decode every timer of that bucket.
   */
  *#timers(): Generator<Job, void> {
    for (const job of this.#scan([], { index: TIMER_INDEX })) {
      const isDue = (wakeAtOf(job) ?? 0) <= this.now;
      if (!isDue || this.#buckets.takesWrites(job.bucketId)) yield job;
      if (!isDue) return;
    }
  }

  /** The jobs of a bucket that is being sent are left to its next owner, and those of a locked one wait. */
  *#writable(key: readonly unknown[], options: SelectOptions): Generator<Job, void> {
    for (const job of this.#scan(key, options))
      if (this.#buckets.takesWrites(job.bucketId)) yield job;
  }

  *#scan(key: readonly unknown[], options: SelectOptions): Generator<Job, void> {
    let after: readonly unknown[] | undefined = options.after;
    for (let limit = 1; ; limit = Math.min(4 * limit, PAGE_ROWS_MAX)) {
      const range = { ...options, limit, ...(after && { after }) };
      const page: readonly Tuple[] = this.#rows.select(JOB_SPACE, key, range);
      for (const tuple of page) yield jobOf(tuple);
      if (page.length < limit) return;
      after = page.at(-1);
    }
  }
}

/** A task of a tube uses no space, and is smaller without the record. */
function recordedSpaces(given: NewJob, { spaces = NO_SPACES }: JobOrigin): Job['spaces'] {
  return isTask(given) ? null : spaces;
}

function* merged(queues: readonly Generator<Job, void>[]): Generator<Job, void> {
  const heads: { readonly job: Job; readonly rest: Generator<Job, void> }[] = [];
  const advance = (rest: Generator<Job, void>): void => {
    const next = rest.next();
    if (next.done !== true) heads.push({ job: next.value, rest });
    heads.sort((a, b) => compareTurns(a.job, b.job));
  };
  for (const queue of queues) advance(queue);
  for (let head = heads.shift(); head !== undefined; head = heads.shift()) {
    yield head.job;
    advance(head.rest);
  }
}
