/** Runs a step for a home in another bucket, and holds its writes in an intent, which locks the step's bucket. */
import type { Completion } from '../../foundation/async/completion.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { errorForPeer } from '../../net/core/internal-codec.ts';
import type { Admission } from '../../sharding/locks/core/line-load.ts';
import { readIntent, runHeld, storeIntent } from '../../sharding/locks/intents.ts';
import { hasLockSpaces } from '../../sharding/locks/lock-spaces.ts';
import type { Intent } from '../../storage/core/buckets/lock-spaces.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { isSameKey } from '../core/call-key.ts';
import { failure, type Outcome } from '../core/messages.ts';
import type { FunctionRunner, RunPlan } from '../storage/function-runner.ts';
import { asRoleError, isOfTheStorage } from '../storage/storage-errors.ts';
import type { TransactionJobs } from '../transaction/local-space.ts';
import { awaitBucket } from './await-bucket.ts';
import { isOlder } from './core/conflicts.ts';
import { ATTEMPTS_MS, STALLED_RETRY_MS, TIMEOUT_SHARE } from './core/limits.ts';
import type { BusyReply, StepReply, StepRequest, StepResult } from './core/messages.ts';
import { eventualMode } from './core/rules.ts';
import { Transcript } from './core/transcript.ts';
import { newId } from './losses.ts';
import type { StepCalls } from './step-calls.ts';
import type { LocatedCall } from './step-catalog.ts';
import { lacksLockSpaces, requireOwnBucket, type StepHost } from './step-host.ts';

export interface ParticipantOptions {
  readonly host: StepHost;
  readonly calls: StepCalls;
  readonly runner: () => FunctionRunner;
  readonly jobs: (() => TransactionJobs) | undefined;
  /** Is called when a step passes the reservation of a home. */
  readonly onOvertake: (bucketId: number) => void;
}

const ANOTHER = 'another mutation';

type Held = StepResult & { readonly holdId: string };

export class Participant {
  readonly #options: ParticipantOptions;

  constructor(options: ParticipantOptions) {
    this.#options = options;
  }

  /** It never rejects `done`, because the layers below would report a rejected write as an unknown outcome. */
  start(plan: RunPlan, request: StepRequest, done: Completion<StepReply>): void {
    const { host } = this.#options;
    const { bucketId, fn, hasLocks, holdId, waitMs } = request;
    if (holdId !== null) return this.#write(plan, request, done);
    const locks = host.locks();
    const timeoutMs = TIMEOUT_SHARE * waitMs;
    const mayPass = (): boolean => this.#mayOvertake(request);
    const refuse = (admission?: Admission): void => {
      const busy: BusyReply = { kind: 'busy', holder: locks.holderOf(bucketId)?.fn ?? ANOTHER };
      done.resolve(admission && admission.kind !== 'wait' ? { ...busy, admission } : busy);
    };
    if (!locks.isFree(bucketId) && !mayPass()) {
      const admission = this.#admission(request, timeoutMs);
      if (admission !== undefined && admission.kind !== 'wait') return refuse(admission);
    }
    awaitBucket(host, {
      bucketId,
      fn: `step of ${fn}`,
      rank: request,
      hasLocks,
      timeoutMs,
      mayPass,
      // A move that has arrived meanwhile goes first, because it keeps all other writes waiting.
      start: () => (locks.isClosed(bucketId) ? refuse() : this.#write(plan, request, done)),
      giveUp: () => refuse(this.#admission(request, 0)),
    });
  }

  #admission(request: StepRequest, stayMs: number): Admission | undefined {
    const { storage, locks, clock } = this.#options.host;
    const { bucketId, leftMs, isBooked = false } = request;
    if (leftMs === undefined) return undefined;
    const hold = storage().buckets.locks.holdOf(bucketId);
    if (hold !== undefined && clock.wallMs() - hold.time > ATTEMPTS_MS)
      return { kind: 'return', afterMs: STALLED_RETRY_MS };
    return locks().admit(bucketId, { leftMs: TIMEOUT_SHARE * leftMs, stayMs, isBooked });
  }

  #mayOvertake(request: StepRequest): boolean {
    const { storage, locks } = this.#options.host;
    if (storage().buckets.locks.has(request.bucketId)) return false;
    const reserver = locks().holderOf(request.bucketId);
    return reserver !== undefined && isOlder(request, reserver);
  }

  #write(plan: RunPlan, request: StepRequest, done: Completion<StepReply>): void {
    const { host } = this.#options;
    const reject = (thrown: unknown): void => done.resolve(replyTo(thrown));
    const resolve = (held: Held): void =>
      done.resolve({ kind: 'held', cause: host.ownCause(), ...held });
    try {
      const hold = (rows: MemoryTransaction): Held => this.#hold(plan, request, rows);
      host.storage().startWrite(hold, { timeoutMs: request.waitMs }, { resolve, reject });
    } catch (error) {
      reject(error);
    }
  }

  #hold(plan: RunPlan, request: StepRequest, rows: MemoryTransaction): Held {
    const { host, onOvertake } = this.#options;
    const { bucketId, attemptId, homeBucket, deadline, fn, key, now, callerWaitsMs } = request;
    const earlier = this.#admit(request, rows);
    const transcript = new Transcript<LocatedCall>(now, callerWaitsMs ?? Infinity, false);
    const run = (): Outcome => this.#run(plan, request, rows, transcript);
    const rehearsed = host.pause && runHeld(rows, bucketId, run).result[1];
    host.pause?.();
    const { result: outcome, writes, hasWritten } = runHeld(rows, bucketId, run);
    const { keys = [], time = host.clock.wallMs(), writes: before } = earlier ?? {};
    const isNewKey = hasWritten && !keys.some((held) => isSameKey(held, key));
    const holdId = newId(host);
    const hold = { bucketId, holdId, attemptId, homeBucket, deadline, time, fn };
    storeIntent(rows, { ...hold, keys: isNewKey ? [...keys, key] : keys, writes });
    onOvertake(bucketId);
    const heldBytes = writes.length - (before?.length ?? 0);
    return { holdId, outcome, heldBytes, rowNote: rowNoteOf(plan), rehearsed: rehearsed ?? null };
  }

  /** Returns the intent of the attempt's earlier steps, if there were any. Throws unless the step may run. */
  #admit({ bucketId, holdId, fn }: StepRequest, rows: MemoryTransaction): Intent | undefined {
    const { host } = this.#options;
    requireOwnBucket(host, bucketId);
    if (host.isEventual()) throw eventualMode(fn);
    if (!hasLockSpaces(rows)) throw lacksLockSpaces(host, fn);
    const earlier = readIntent(rows, bucketId);
    if ((earlier?.holdId ?? null) === holdId) return earlier;
    const message = `${fn} has lost its lock on bucket ${bucketId}.`;
    throw new ClusterError('BUCKET_MOVING', { message });
  }

  #run(
    plan: RunPlan,
    request: StepRequest,
    rows: MemoryTransaction,
    transcript: Transcript<LocatedCall>,
  ): Outcome {
    const { calls, runner, jobs } = this.#options;
    const run = (): Uint8Array =>
      calls.within(transcript, 'step', () => runner().run(plan, request, rows));
    transcript.beginRun(false);
    if (request.awaitedUntil === null || jobs === undefined) return [true, run()];
    return [true, ...jobs().track(request.awaitedUntil, run)];
  }
}

function rowNoteOf({ rows }: RunPlan): Uint8Array | null {
  return rows?.notedFor(true)?.note ?? null;
}

function replyTo(thrown: unknown): StepReply {
  const outcome = failure(errorForPeer(asRoleError(thrown)));
  if (isOfTheStorage(thrown)) return { kind: 'refused', error: outcome[1] };
  return { kind: 'failed', outcome, heldBytes: 0 };
}
