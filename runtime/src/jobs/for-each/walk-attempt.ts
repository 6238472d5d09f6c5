/**
 * One claimed attempt of a walk (`core/walk.ts`). It sends batches for about a second, and so needs no renewal of its lease.
 *
 * Each replica set gets a *lane*, which has one request at a time. The first lane begins with all buckets that are left, and
 * each reply names those that are elsewhere, which begin another lane. A bucket that moves changes its lane in the same way.
 */
import type { Cause } from '../core/causes.ts';
import { type Job, jobId } from '../core/job-row.ts';
import { RUNNER_LEASE_MS } from '../core/new-job.ts';
import { isSuspect } from '../core/transitions.ts';
import type { JobCalls } from '../job-calls.ts';
import { ownCause } from '../record-cause.ts';
import type { WorkHost } from '../work-host.ts';
import { BucketSet } from './core/bucket-set.ts';
import {
  VISIT,
  type VisitFailure,
  type VisitReply,
  type VisitRequest,
} from './core/visit-messages.ts';
import type { WalkReport, WalkState } from './core/walk-state.ts';

export interface WalkAttemptOptions {
  readonly host: WorkHost;
  readonly calls: JobCalls;
  readonly job: Job;
  readonly role: string;
  readonly state: WalkState;
  /** Resolves with false once the job is paused or cancelled, or its instance stops. */
  readonly isWanted: () => Promise<boolean>;
}

export interface WalkOutcome {
  readonly walk: WalkReport;
  readonly isComplete: boolean;
  readonly failure: VisitFailure | undefined;
  /** What the requests without a reply have thrown. */
  readonly errors: readonly unknown[];
}

const ATTEMPT_MS = 1000;
/** A request gives up early enough for the report to arrive within the lease. */
const REQUEST_MS = RUNNER_LEASE_MS / 4;

export class WalkAttempt {
  readonly #options: WalkAttemptOptions;
  readonly #request: Omit<VisitRequest, 'bucketId' | 'buckets'>;
  readonly #endMs: number;
  readonly #left: BucketSet;
  readonly #causes = new Map<string, Cause>();
  readonly #failures: VisitFailure[] = [];
  readonly #errors: unknown[] = [];
  #finishedRows: number;
  #unfinishedRows = 0;
  #hasMoved = false;

  constructor(options: WalkAttemptOptions) {
    const { host, job, state } = options;
    const { name, enqueuedAt, leaseUntil: deadline, input, mark, user } = job;
    this.#options = options;
    this.#request = {
      ...{ name, id: jobId(job), attempt: job.failures + 1, enqueuedAt, deadline, input, mark },
      ...{ user, cause: ownCause(host), space: state.space, isSuspect: isSuspect(job) },
    };
    this.#endMs = host.clock.monotonicMs() + ATTEMPT_MS;
    this.#left = new BucketSet(state.left).copy();
    this.#finishedRows = state.finishedRows;
  }

  async run(): Promise<WalkOutcome> {
    await this.#lane(this.#left.copy());
    const { state: before } = this.#options;
    const isOld = ({ place }: VisitFailure): boolean =>
      place === null || String(place) === String(before.failedAt);
    // Several rows may fail. Staying with one of them lets its attempts run out.
    const failure = this.#failures.find(isOld) ?? this.#failures[0];
    const isPastFailures =
      failure === undefined ? this.#hasMoved && this.#errors.length === 0 : !isOld(failure);
    const state = {
      ...before,
      left: this.#left.bytes,
      finishedRows: this.#finishedRows,
      rows: Math.max(before.rows, this.#finishedRows + this.#unfinishedRows),
      failedAt: isPastFailures ? (failure?.place ?? null) : before.failedAt,
    };
    const walk = { state, isPastFailures, causes: [...this.#causes.values()] };
    return { walk, isComplete: this.#left.isEmpty, failure, errors: this.#errors };
  }

  /** Never rejects. It resolves when the lanes that it has begun have ended too. */
  async #lane(own: BucketSet): Promise<void> {
    const { host, isWanted } = this.#options;
    const others: Promise<void>[] = [];
    let unfinishedRows = 0;
    // The first request goes to any of the owners, so that one which is unavailable does not always keep the others waiting.
    const ids = own.ids();
    let bucketId = ids[Math.floor(host.random.fraction() * ids.length)] as number;
    try {
      while (await isWanted()) {
        const reply = await this.#send(bucketId, own);
        const elsewhere = new BucketSet(reply.elsewhere);
        own.remove(elsewhere);
        if (!elsewhere.isEmpty && this.#leftMs() > -ATTEMPT_MS) others.push(this.#lane(elsewhere));
        this.#take(reply, own);
        if (reply.hasMoved) unfinishedRows = reply.unfinishedRows;
        if (own.isEmpty || this.#failures.length > 0) break;
        await host.clock.sleep(Math.max(0, Math.min(reply.restMs, this.#leftMs())));
        if (this.#leftMs() <= 0) break;
        bucketId = own.first();
      }
    } catch (error) {
      this.#errors.push(error);
    }
    this.#unfinishedRows += unfinishedRows;
    await Promise.all(others);
  }

  async #send(bucketId: number, buckets: BucketSet): Promise<VisitReply> {
    const { host, calls, role, job } = this.#options;
    const address = { group: job.target?.[0] ?? host.group(), bucketId, role, fn: VISIT };
    const request: VisitRequest = { ...this.#request, bucketId, buckets: buckets.copy().bytes };
    // A request without a reply may have hung its target, so the next one must come from a suspect.
    const patience = { timeoutMs: REQUEST_MS, signal: host.signal(), isOnce: true };
    return (await calls.send(address, request, patience)).reply as VisitReply;
  }

  #take(reply: VisitReply, own: BucketSet): void {
    const finished = new BucketSet(reply.finished);
    own.remove(finished);
    this.#left.remove(finished);
    this.#finishedRows += reply.finishedRows;
    this.#hasMoved ||= reply.hasMoved;
    this.#causes.set(reply.cause[0], reply.cause);
    if (reply.failure !== null) this.#failures.push(reply.failure);
  }

  #leftMs(): number {
    return this.#endMs - this.#options.host.clock.monotonicMs();
  }
}
