/**
 * Commits a mutation across buckets. The leader of the mutation's own bucket, its *home*, coordinates.
 *
 *     home                                              participant
 *     1 suspend  tx.call rolls the run back ── step ──▶ 2 hold   an intent has the step's writes, and locks its bucket
 *     3 rerun    with the results so far    ◀─ result ─┘
 *     4 commit   rows, receipt and decision ── apply ─▶ 5 apply  the writes replace the intent
 *     6 forget   the decision is deleted    ◀ confirm ─┘
 *
 * It is serializable, because the run that commits reads the home's current rows, finds no intent there, and has made
 * exactly the calls whose buckets are still locked. Earlier runs only guess those calls, so they may read anything.
 *
 * It is atomic, because an intent ends only by its home's verdict, and one row decides for all: the *decision*, which lists
 * the IDs of the holds, commits with the mutation's rows, and stays until every participant has confirmed. That rests on:
 *
 * - An attempt exists only in this leader's memory, and commits only in the term in which it began. So once a leader of the
 *   home has neither the attempt nor its decision, no decision can follow.
 * - An absence is reported only after an acknowledged write, which a deposed leader cannot get (`settlement.ts`).
 * - No discard is sent once the commit is written, even if its acknowledgement fails. The participants then ask.
 *
 * It takes effect once, because every run begins by looking for the call's receipt. An attempt that ends without a commit
 * has had no effect, and says so, which lets the router repeat the call. Clocks decide only who gives way and when to stop
 * waiting. The commit, the apply and the forget each record their cause, so a restore never keeps one without the former.
 *
 * A call does not wait long here. If a step's replica set is unavailable, or its turn at a busy bucket is far off, the call
 * releases its locks and its home, and tells its router what to wait for (`RetryAdvice`).
 */
import { completeWith, promised } from '../../foundation/async/completion.ts';
import { RolledBack } from '../../net/core/execution-proof.ts';
import type { SuspendedWrite } from '../../replication/access/suspension.ts';
import { SHORT_WAIT_MS } from '../../sharding/locks/core/line-load.ts';
import { noTurn } from '../../sharding/locks/core/lock-rules.ts';
import { isWorthRepeating } from '../../sharding/router/core/call-timeout.ts';
import type { RetryAdvice } from '../../sharding/router/core/retry-advice.ts';
import {
  DECISION_SPACE,
  type Decision,
  decisionTuple,
} from '../../storage/core/buckets/lock-spaces.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { TIMEOUT_MS_MAX } from '../core/attempt-times.ts';
import { errorOfOutcome } from '../core/messages.ts';
import { awaitBucket } from './await-bucket.ts';
import { BookedCalls } from './core/booked-calls.ts';
import { type Rank, rankingDeadline } from './core/conflicts.ts';
import { ATTEMPTS_MS, DIVERGENCES_MAX, STEP_MS, TIMEOUT_SHARE } from './core/limits.ts';
import type { BusyReply, Cause, StepReply, StepRequest } from './core/messages.ts';
import { callsDiffer, type Divergence } from './core/rules.ts';
import { Transcript } from './core/transcript.ts';
import { errorWithoutStep, precedesCommit } from './core/verdicts.ts';
import type { Deliveries } from './deliveries.ts';
import { newId } from './losses.ts';
import type { ReadMarks } from './read-marks.ts';
import { SentStep } from './sent-step.ts';
import { RUN_AGAIN, type StepCalls, type SuspendedCall } from './step-calls.ts';
import type { LocatedCall } from './step-catalog.ts';
import type { StepCounters, StepHost } from './step-host.ts';

export interface CoordinatorOptions {
  readonly host: StepHost;
  readonly calls: StepCalls;
  readonly deliveries: Deliveries;
  readonly counters: StepCounters;
  readonly marks: Pick<ReadMarks, 'pauses' | 'noteCommit'>;
}

/** What the calls that are being coordinated share. */
interface Shared extends CoordinatorOptions {
  /** The IDs of the attempts that have sent a step, and may still commit. */
  readonly running: Set<string>;
  /** The call that has reserved each home. */
  readonly homes: Map<number, { wasOvertaken: boolean }>;
  readonly booked: BookedCalls;
}

export class Coordinator {
  readonly #shared: Shared;

  constructor(options: CoordinatorOptions) {
    this.#shared = { ...options, running: new Set(), homes: new Map(), booked: new BookedCalls() };
  }

  /** Takes over the write of a mutation whose first run was rolled back. It reserves the home before it returns. */
  start<T>(call: SuspendedCall, write: SuspendedWrite<T>): void {
    completeWith(new CoordinatedCall(this.#shared, call, write).run(), write.done);
  }

  isRunning(attemptId: string): boolean {
    return this.#shared.running.has(attemptId);
  }

  /** Notes that a step has locked a bucket, whose rows may therefore change under a call that has reserved it. */
  overtaken(bucketId: number): void {
    const call = this.#shared.homes.get(bucketId);
    if (call !== undefined) call.wasOvertaken = true;
  }
}

interface Attempt extends Rank {
  readonly transcript: Transcript<LocatedCall>;
  /** The buckets that were sent a step, with their holds. A bucket whose step has no result may be locked all the same. */
  readonly holds: Map<number, string | null>;
  /** The latest cause from each participant's replica set. */
  readonly causes: Map<string, Cause>;
  /** It is set once the commit may have been written. */
  decision: Decision | undefined;
}

/** A run that was not suspended. Its transaction has ended, and `value` follows the acknowledgement. */
interface Ending<T> {
  readonly value: Promise<T>;
}

class CoordinatedCall<T> {
  wasOvertaken = false;
  readonly #shared: Shared;
  readonly #host: StepHost;
  readonly #call: SuspendedCall;
  readonly #write: SuspendedWrite<T>;
  readonly #id: string;
  readonly #term: number;
  readonly #code: unknown;
  readonly #allowedMs: number;
  readonly #untilMs: number;
  /** When the caller stops waiting. */
  readonly #callerUntilMs: number;
  #attempt: Attempt;
  #attempts = 0;
  #divergences = 0;
  #release: (() => void) | undefined;

  constructor(shared: Shared, call: SuspendedCall, write: SuspendedWrite<T>) {
    const { host } = shared;
    const { transcript } = call;
    this.#shared = shared;
    this.#host = host;
    this.#call = call;
    this.#write = write;
    this.#id = newId(host);
    this.#term = host.storage().term.promisedTerm;
    this.#code = host.roles().definitions;
    // The router must learn of a rollback before it stops waiting, or the call's outcome would count as unknown.
    const waitsMs = Math.min(transcript.waitsMs, write.options.timeoutMs ?? Infinity);
    const nowMs = host.clock.monotonicMs();
    this.#allowedMs = Math.min(ATTEMPTS_MS, TIMEOUT_SHARE * waitsMs);
    this.#untilMs = nowMs + this.#allowedMs;
    this.#callerUntilMs = nowMs + Math.min(transcript.waitsMs, TIMEOUT_MS_MAX);
    this.#attempt = this.#newAttempt(transcript, rankingDeadline(call.deadline, transcript.now));
  }

  async run(): Promise<T> {
    let ending: Ending<T> | undefined;
    try {
      if (!this.#reserve()) await this.#awaitReservation();
      while (ending === undefined) {
        const { need } = this.#attempt.transcript;
        if (need?.kind === 'step') await this.#send(need.call);
        else if (need?.kind === 'diverged') this.#diverged(need.divergence);
        while (this.#isHomeLocked() || this.#isPaused()) await this.#awaitHomeOrReads();
        ending = this.#runAgain();
      }
    } finally {
      this.#endAttempt();
      if (this.#release !== undefined) this.#shared.homes.delete(this.#call.bucketId);
      this.#release?.();
    }
    const { decision } = this.#attempt;
    return decision === undefined ? ending.value : this.#committed(ending, decision);
  }

  async #committed({ value }: Ending<T>, decision: Decision): Promise<T> {
    const { deliveries, counters } = this.#shared;
    let result: T;
    try {
      result = await value;
    } catch (error) {
      if (precedesCommit(error)) deliveries.discard(decision.attemptId, this.#attempt.holds.keys());
      throw error;
    }
    counters.commits++;
    await deliveries.apply(decision);
    return result;
  }

  #newAttempt(transcript: Transcript<LocatedCall>, deadline: number): Attempt {
    const attemptId = `${this.#id}.${++this.#attempts}`;
    const [holds, causes] = [new Map<number, string | null>(), new Map<string, Cause>()];
    return { attemptId, deadline, transcript, holds, causes, decision: undefined };
  }

  #endAttempt(): void {
    const { attemptId, holds, decision } = this.#attempt;
    if (!this.#shared.running.delete(attemptId) || decision !== undefined) return;
    this.#shared.deliveries.discard(attemptId, holds.keys());
  }

  #startAgain(): void {
    const { transcript, deadline } = this.#attempt;
    this.#endAttempt();
    this.wasOvertaken = false;
    const next = new Transcript<LocatedCall>(this.#host.clock.wallMs(), transcript.waitsMs, false);
    this.#attempt = this.#newAttempt(next, deadline);
  }

  /** Releases the attempt's locks, and starts another if there is time. */
  #giveWay(bucketId: number, holder: string): void {
    this.#shared.counters.conflicts++;
    this.#requireTime(`bucket ${bucketId} is locked by ${holder}`);
    this.#startAgain();
  }

  /** Does what the line of a step's bucket has decided. A short wait keeps the home, and so the order of its key's calls. */
  async #yieldTo(bucketId: number, { holder, admission }: BusyReply): Promise<void> {
    const { clock } = this.#host;
    const why = `bucket ${bucketId} is locked by ${holder}`;
    if (admission?.kind === 'reject')
      throw noTurn(
        `${this.#call.fn} cannot get its turn in time, because ${why}.`,
        admission.waitMs,
      );
    const afterMs = admission?.afterMs ?? 0;
    if (admission !== undefined)
      this.#shared.booked.add(this.#call, this.#callerUntilMs, clock.monotonicMs());
    if (afterMs > Math.min(SHORT_WAIT_MS, this.#leftMs())) throw this.#retryIn(afterMs, why);
    this.#giveWay(bucketId, holder);
    if (afterMs > 0) await clock.sleep(afterMs);
  }

  #diverged(divergence: Divergence): void {
    this.#shared.counters.divergences++;
    // An older mutation has changed the home's rows, which explains the difference.
    if (!this.wasOvertaken) this.#divergences++;
    if (this.#divergences >= DIVERGENCES_MAX) throw callsDiffer(this.#call.fn, divergence);
    this.#startAgain();
  }

  #leftMs(): number {
    return this.#untilMs - this.#host.clock.monotonicMs();
  }

  /** A step that is sent with next to no time would fail as if its storage did not respond. */
  #requireTime(why: string): void {
    if (!isWorthRepeating(this.#leftMs(), this.#allowedMs / 2)) throw this.#retryIn(0, why);
  }

  /** The code is one that every router retries. */
  #retryIn(retryInMs: number, why: string): RolledBack {
    const message = `${this.#call.fn} was rolled back, because ${why}.`;
    return new RolledBack('BUCKET_MOVING', message, { retryInMs } satisfies RetryAdvice);
  }

  #reserve(): boolean {
    const { bucketId, fn, key } = this.#call;
    const { attemptId, deadline } = this.#attempt;
    this.#release = this.#host.locks().reserve(bucketId, { attemptId, deadline, fn, key });
    if (this.#release !== undefined) this.#shared.homes.set(bucketId, this);
    return this.#release !== undefined;
  }

  /** A call finds its home taken if it has waited for something else since its turn came. */
  async #awaitReservation(): Promise<void> {
    const { bucketId } = this.#call;
    while (this.#release === undefined) {
      this.#requireTime(`bucket ${bucketId} is locked by another mutation`);
      this.#requireSameLeader();
      await this.#waitInLine(
        () => false,
        () => this.#reserve(),
      );
    }
    this.#startAgain();
  }

  #isHomeLocked(): boolean {
    return this.#host.storage().buckets.locks.has(this.#call.bucketId);
  }

  #isPaused(): boolean {
    return this.#attempt.holds.size > 0 && this.#shared.marks.pauses.isPaused;
  }

  #awaitHomeOrReads(): Promise<void> {
    if (this.#isHomeLocked()) return this.#awaitHome();
    this.#requireTime('a queryAll has paused the commits of mutations across keys');
    return this.#shared.marks.pauses.resumed(this.#leftMs());
  }

  async #awaitHome(): Promise<void> {
    this.#requireSameLeader();
    const holder = await this.#waitInLine(() => !this.#isHomeLocked());
    if (holder !== undefined) this.#giveWay(this.#call.bucketId, holder);
  }

  /** Resolves with the holder's function if the attempt must give way. */
  #waitInLine(mayPass: () => boolean, take?: () => void): Promise<string | undefined> {
    return new Promise((resolve) => {
      awaitBucket(this.#host, {
        bucketId: this.#call.bucketId,
        fn: this.#call.fn,
        rank: this.#attempt,
        hasLocks: this.#attempt.holds.size > 0,
        timeoutMs: Math.min(STEP_MS, this.#leftMs()),
        mayPass,
        start: () => {
          take?.();
          resolve(undefined);
        },
        giveUp: () =>
          resolve(this.#host.locks().holderOf(this.#call.bucketId)?.fn ?? 'another mutation'),
      });
    });
  }

  async #send(call: LocatedCall): Promise<void> {
    const { running, counters } = this.#shared;
    const { attemptId, holds, causes, transcript } = this.#attempt;
    const { name, bucketId, step } = call;
    const { fn } = this.#call;
    this.#requireTime(
      `its steps up to ${name} have used up the ${Math.round(this.#allowedMs)} ms that all of them may take`,
    );
    const request = this.#requestOf(call);
    if (holds.size === 0) counters.attempts++;
    running.add(attemptId);
    holds.set(bucketId, request.holdId);
    let reply: StepReply;
    try {
      const sent = new SentStep(step.plan, this.#host.group(), request);
      reply = await promised<StepReply>((done) => this.#host.router.start(sent, done));
    } catch (error) {
      const failure = errorWithoutStep(fn, name, error);
      if (failure.code !== 'NOT_READY') throw failure;
      const advice: RetryAdvice = { awaitedBucket: bucketId };
      throw new RolledBack('NOT_READY', failure.message, advice);
    }
    if (reply.kind === 'refused') throw errorWithoutStep(fn, name, errorOfOutcome(reply.error));
    if (reply.kind !== 'held' && request.holdId === null) holds.delete(bucketId);
    if (reply.kind === 'busy') return this.#yieldTo(bucketId, reply);
    transcript.answer(call, reply);
    if (reply.kind !== 'held') return;
    holds.set(bucketId, reply.holdId);
    causes.set(reply.cause[0], reply.cause);
  }

  #requestOf({ input, key, bucketId, step, awaitedUntil }: LocatedCall): StepRequest {
    const { attemptId, deadline, holds, transcript } = this.#attempt;
    const { fn, user, bucketId: homeBucket, wantsRowNote } = this.#call;
    return {
      input,
      user,
      fingerprint: step.plan.fingerprint,
      key: [...key],
      bucketId,
      fn,
      attemptId,
      homeBucket,
      deadline,
      holdId: holds.get(bucketId) ?? null,
      hasLocks: holds.size > 0,
      now: transcript.now,
      waitMs: Math.ceil(Math.min(STEP_MS, this.#leftMs())),
      callerWaitsMs: Number.isFinite(transcript.waitsMs) ? transcript.waitsMs : null,
      awaitedUntil,
      wantsRowNote,
      leftMs: Math.floor(this.#callerUntilMs - this.#host.clock.monotonicMs()),
      isBooked: this.#shared.booked.has(this.#call),
    };
  }

  #requireSameLeader(): void {
    const { storage, roles } = this.#host;
    const { isWritable, term } = storage();
    if (isWritable && term.promisedTerm === this.#term && roles().definitions === this.#code)
      return;
    const message = `${this.#call.fn} was rolled back, because the leader or the code of its storage has changed.`;
    throw new RolledBack('NOT_READY', message);
  }

  /** Runs the mutation from its start, and returns undefined if the run was suspended. */
  #runAgain(): Ending<T> | undefined {
    const { pause, storage } = this.#host;
    const { transcript } = this.#attempt;
    this.#requireSameLeader();
    const isRehearsed = transcript.need?.kind === 'real run';
    if (isRehearsed) pause?.();
    transcript.beginRun(pause !== undefined && !isRehearsed);
    const run = { isSuspended: false };
    const work = (rows: MemoryTransaction): T => {
      try {
        const value = this.#shared.calls.within(transcript, 'rerun', () => this.#write.work(rows));
        // Otherwise `work` has found the receipt of another attempt, and has not run the mutation.
        if (transcript.isComplete && this.#attempt.holds.size > 0) this.#decide(rows);
        return value;
      } catch (error) {
        run.isSuspended = error === RUN_AGAIN;
        throw error;
      }
    };
    const value = promised<T>((done) => storage().startWrite(work, this.#write.options, done));
    return run.isSuspended ? undefined : { value };
  }

  #decide(rows: MemoryTransaction): void {
    const { clock, recordCause } = this.#host;
    const { bucketId, fn } = this.#call;
    const { attemptId, causes } = this.#attempt;
    const holds = [...this.#attempt.holds] as Decision['holds'];
    const decision = { bucketId, attemptId, holds, time: clock.wallMs(), fn };
    rows.replace(DECISION_SPACE, decisionTuple(decision));
    this.#shared.marks.noteCommit();
    for (const cause of causes.values()) recordCause(rows, bucketId, cause);
    this.#attempt.decision = decision;
  }
}
