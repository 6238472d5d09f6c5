/**
 * One attempt of a mutation on its storage. It runs the mutation and records the outcome in one transaction, unless
 * another attempt of the call has an outcome already.
 *
 * An attempt that succeeds makes no promise: it runs before `start` returns, and its outcome is held until the commit is
 * acknowledged. Only a failure, or a page's call that is ahead of its turn, goes on later.
 *
 * The effect of a mutation's error is decided here. A transaction whose work has thrown is rolled back, whatever the error.
 * Once the work has returned, only the storage can say that the commit was not written.
 */

import { isOwnError } from '../../foundation/app-error.ts';
import { type Completion, completeWith, promised } from '../../foundation/async/completion.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { outcomeUnknown } from '../../net/core/execution-proof.ts';
import { errorForPeer, errorToSend } from '../../net/core/internal-codec.ts';
import type { StorageService } from '../../replication/storage-service.ts';
import type { FailureLog } from '../../roles/failure-log.ts';
import { isStreamSpace } from '../../storage/core/capture/stream-spaces.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { RECEIPT_SPACE } from '../../storage/core/spaces/own-spaces.ts';
import { isTooLate } from '../core/attempt-times.ts';
import { isReferenceKey } from '../core/call-key.ts';
import { errorOfOutcome, failure, type MutationRequest, type Outcome } from '../core/messages.ts';
import { erasedOutcome } from '../core/receipt-row.ts';
import { NO_SPACES, type SpaceMarks } from '../core/space-marks.ts';
import type { CallerRows } from '../core/versions/translate-rows.ts';
import { isBudgetExceeded } from '../function-budgets.ts';
import type { TransactionEraser } from '../transaction/erase.ts';
import type { TransactionJobs } from '../transaction/local-space.ts';
import { withheldOutcome } from './access-guards.ts';
import type { FunctionRunner, RunPlan } from './function-runner.ts';
import { type ReceiptSlot, Receipts } from './receipts.ts';
import { replaceFailure, replayResult } from './returned-rows.ts';
import { asRolledBack, isOfTheStorage } from './storage-errors.ts';
import type { OwnedTurn } from './turns.ts';
import { ownedTurnOf, type Turns } from './turns.ts';

export interface MutationServices {
  readonly storage: () => Pick<StorageService, 'startWrite'>;
  readonly clock: Clock;
  readonly receipts: Receipts;
  readonly turns: Turns;
  readonly runner: FunctionRunner;
  readonly failures: FailureLog | undefined;
  readonly jobs: (() => TransactionJobs) | undefined;
  readonly eraser: (() => TransactionEraser) | undefined;
}

/** A write of the runtime that takes effect once, like a mutation. `run` returns an encoded result. */
export interface RuntimeWrite {
  readonly fn: string;
  readonly run: (transaction: MemoryTransaction) => Uint8Array;
  readonly rows?: undefined;
  readonly guard?: undefined;
}

type Work = (transaction: MemoryTransaction) => Outcome;

export class MutationAttempt implements Completion<Outcome> {
  readonly #services: MutationServices;
  readonly #plan: RunPlan | RuntimeWrite;
  readonly #request: MutationRequest;
  readonly #done: Completion<Outcome>;
  readonly #turn: OwnedTurn | undefined;
  /** Whether the last transaction has recorded the call's turn. */
  #hasTakenTurn = false;
  /** Whether the work of the last transaction has returned, so that its commit may have been written. */
  #hasReturned = false;
  /** Whether a transaction has failed without proof that its commit was not written. */
  #mayHaveCommitted = false;
  /** The spaces of the last run. A failure is recorded in a later transaction. */
  #spaces: SpaceMarks = NO_SPACES;

  constructor(
    services: MutationServices,
    plan: RunPlan | RuntimeWrite,
    request: MutationRequest,
    done: Completion<Outcome>,
  ) {
    this.#services = services;
    this.#plan = plan;
    this.#request = request;
    this.#done = done;
    this.#turn = request.turn && ownedTurnOf(request, request.turn);
  }

  start(): void {
    const { turns } = this.#services;
    if (this.#turn === undefined || turns.isDue(this.#turn)) return this.#commit();
    turns.wait(this.#turn).then(
      () => this.#commit(),
      (error: unknown) => this.#done.reject(error),
    );
  }

  resolve(outcome: Outcome): void {
    if (this.#turn === undefined || this.#hasTakenTurn) return this.#done.resolve(outcome);
    const passed = this.#services.turns.pass(this.#turn, outcome);
    completeWith(
      passed.then(() => outcome),
      this.#done,
    );
  }

  reject(thrown: unknown): void {
    this.#noteFailure(thrown);
    if (!isMemoryFull(thrown) && this.#needsNoReceipt(thrown))
      return this.#done.reject(this.#errorOf(thrown));
    this.#recover(thrown).then(
      (outcome) => this.resolve(outcome),
      (error: unknown) => this.#done.reject(this.#errorOf(error)),
    );
  }

  #needsNoReceipt(thrown: unknown): boolean {
    return isOnlyAttempt(this.#request, thrown) || isOfTheStorage(thrown);
  }

  #noteFailure(thrown: unknown): void {
    const isRefused = thrown instanceof ClusterError && thrown.effect === 'none';
    this.#mayHaveCommitted ||= this.#hasReturned && !isRefused;
  }

  #errorOf(thrown: unknown): unknown {
    this.#services.failures?.recordOnce(this.#plan.fn, thrown);
    if (!this.#mayHaveCommitted) return asRolledBack(thrown);
    const isRefusal = thrown instanceof ClusterError && thrown.effect === 'none';
    return isRefusal ? outcomeUnknown(thrown) : thrown;
  }

  readonly #mutate: Work = (transaction) => {
    const plan = this.#plan;
    const { runner } = this.#services;
    if ('run' in plan) return [true, plan.run(transaction)];
    const ending = runner.settle(plan, this.#request, transaction);
    this.#spaces = runner.lastSpaces;
    if (ending instanceof Uint8Array) return [true, ending];
    throw ending.failure;
  };

  #commit(): void {
    try {
      this.#startWrite(this.#mutate, false, this);
    } catch (error) {
      this.reject(error);
    }
  }

  /** Finds the outcome of a call whose transaction has failed, or rejects if the call has none. */
  async #recover(first: unknown): Promise<Outcome> {
    try {
      if (!isMemoryFull(first)) throw first;
      // Even a mutation that deletes rows needs memory, to record its outcome, so it too fails when memory is full. To
      // let it through, the mutation runs again with a little memory beyond the limit. This second run commits only if
      // it frees space.
      return await this.#write(ifShrinking(this.#mutate, first), true);
    } catch (thrown) {
      if (this.#needsNoReceipt(thrown)) throw thrown;
      // Another attempt of this call may still arrive, and could succeed after the caller was told that the call had
      // failed. To prevent that, the failure is recorded as the call's outcome.
      this.#services.failures?.recordOnce(this.#plan.fn, thrown);
      // It is recorded only if no attempt has a receipt, so the call had no effect.
      const outcome = failure(errorForPeer(asRolledBack(thrown)));
      return this.#write(() => outcome);
    }
  }

  #write(work: Work, mayUseReserve = false): Promise<Outcome> {
    const written = promised<Outcome>((done) => this.#startWrite(work, mayUseReserve, done));
    return written.catch((thrown: unknown) => {
      this.#noteFailure(thrown);
      throw thrown;
    });
  }

  #startWrite(work: Work, mayUseReserve: boolean, done: Completion<Outcome>): void {
    this.#hasReturned = false;
    const once: Work = (transaction) => {
      // A mutation with steps runs several times.
      this.#hasReturned = false;
      const outcome = this.#once(transaction, work);
      this.#hasReturned = true;
      return outcome;
    };
    const write: Work = mayUseReserve ? (rows) => rows.withReserve(() => once(rows)) : once;
    this.#services.storage().startWrite(write, { timeoutMs: this.#request.waitMs }, done);
  }

  /** Runs `work` and records its outcome (the receipt), or returns the outcome that another attempt has recorded. */
  #once(transaction: MemoryTransaction, work: Work): Outcome {
    const { receipts, clock } = this.#services;
    const { fn, rows } = this.#plan;
    const slot = receipts.slotOf(fn, this.#request);
    this.#hasTakenTurn = false;
    const earlier = earlierOutcome(receipts, transaction, slot);
    if (earlier !== undefined) return this.#answerRepeat(transaction, slot, earlier);
    if (isTooLate(this.#request.deadline, clock.wallMs()))
      throw new ClusterError('REQUEST_EXPIRED');
    receipts.requireRoom(transaction, slot);
    const outcome = this.#runFirst(transaction, slot, work);
    const noted = rows?.notedFor(outcome[0]);
    receipts.record(transaction, slot, outcome, { noted, spaces: this.#spaces });
    if (!isReferenceKey(this.#request.key) || transaction.references.isWritten) return outcome;
    return [outcome[0], outcome[1], outcome[2], true];
  }

  /** Runs a call that has no receipt. */
  #runFirst(transaction: MemoryTransaction, slot: ReceiptSlot, work: Work): Outcome {
    const run: Work =
      this.#request.awaitsJobs === true ? (rows) => this.#listingJobs(rows, slot, work) : work;
    if (this.#turn === undefined) return run(transaction);
    const outcome = this.#services.turns.take(transaction, this.#turn, run);
    this.#hasTakenTurn = true;
    return outcome;
  }

  /** Runs `work`, and adds the jobs that it has enqueued to its outcome. They can be awaited while its receipt lasts. */
  #listingJobs(transaction: MemoryTransaction, { expires }: ReceiptSlot, work: Work): Outcome {
    const run = (): Outcome => work(transaction);
    const [outcome, jobs] = this.#services.jobs?.().track(expires, run) ?? [run(), []];
    return [outcome[0], outcome[1], jobs];
  }

  #answerRepeat(transaction: MemoryTransaction, slot: ReceiptSlot, earlier: Outcome): Outcome {
    const { fn, rows } = this.#plan;
    const refusal = this.#refuseReplay(transaction, earlier);
    if (refusal !== undefined) return refusal;
    const { receipts, eraser } = this.#services;
    if (
      receipts.lacksTag(transaction, slot) &&
      eraser?.().wasErased(transaction, this.#request) === true
    )
      return erasedOutcome(earlier[0]);
    // Without an idempotency key, the receipt has the outcome as it was translated for this call.
    if (rows === undefined || !this.#request.isIdempotencyKey) return earlier;
    const note = receipts.rowNoteOf(transaction, slot);
    return replayed(fn, earlier, note, rows.caller);
  }

  /** Runs the guard of a call that has a receipt, and returns what a refused user gets instead. The receipt stays. */
  #refuseReplay(transaction: MemoryTransaction, earlier: Outcome): Outcome | undefined {
    const plan = this.#plan;
    const request = this.#request;
    if ('run' in plan || plan.guard === undefined) return undefined;
    try {
      this.#services.runner.run({ ...plan, rows: undefined, isReplay: true }, request, transaction);
      return undefined;
    } catch (thrown) {
      if (isOfTheStorage(thrown)) throw thrown;
      this.#services.failures?.recordOnce(plan.fn, thrown);
      const isOfThisCall = isApplied(earlier) && (request.isRepeat || !request.isIdempotencyKey);
      return failure(errorForPeer(isOfThisCall ? withheldOutcome(plan.fn) : asRolledBack(thrown)));
    }
  }
}

export function earlierOutcome(
  receipts: Receipts,
  transaction: MemoryTransaction,
  slot: ReceiptSlot,
): Outcome | undefined {
  const earlier = receipts.find(transaction, slot);
  if (earlier !== 'reused') return earlier;
  return failure(errorToSend(new ClusterError('IDEMPOTENCY_KEY_REUSED')));
}

/** The receipt of an applied call holds an error once its result has been erased. */
function isApplied([isSuccess, bytes]: Outcome): boolean {
  return isSuccess || errorOfOutcome(bytes).effect === 'applied';
}

/** Returns a recorded outcome with the rows that the caller declares. */
export function replayed(
  fn: string,
  earlier: Outcome,
  note: Uint8Array | undefined,
  caller: CallerRows,
): Outcome {
  if (!earlier[0]) {
    const error = replaceFailure(fn, errorOfOutcome(earlier[1]), note, caller);
    return error === undefined ? earlier : failure(errorToSend(error));
  }
  const result = replayResult(fn, earlier[1], note, caller);
  if (result instanceof ClusterError) return failure(errorToSend(result));
  return earlier[2] === undefined ? [true, result] : [true, result, earlier[2]];
}

function isMemoryFull(thrown: unknown): thrown is ClusterError {
  return thrown instanceof ClusterError && thrown.code === 'MEMORY_FULL';
}

/** Returns whether a failed mutation needs no receipt, because no other attempt of the call can arrive. */
function isOnlyAttempt(
  { isRepeat, isIdempotencyKey, turn }: MutationRequest,
  thrown: unknown,
): boolean {
  // A run that has used up its budget may have outlasted the router's wait, so the next attempt may be on its way.
  if (isRepeat || isBudgetExceeded(thrown)) return false;
  // A failure that is recorded also takes its turn, so the calls that follow it go on at once.
  if (!isIdempotencyKey) return turn === undefined;
  // A guard's refusal does not use up the key, so the user can repeat the call after being admitted.
  return isOwnError(thrown, 'FORBIDDEN');
}

/**
 * Wraps `work` so that it throws `refusal` unless it reduces the total size of the rows. The change events that its
 * deletes produce do not count, and neither do the causes that its steps record.
 */
function ifShrinking(work: Work, refusal: ClusterError): Work {
  return (transaction) => {
    const rowBytes = (): number =>
      transaction
        .spaces()
        .filter(({ name }) => !isStreamSpace(name) && name !== RECEIPT_SPACE)
        .reduce((sum, { name }) => sum + transaction.bytesOf(name, 0), 0);
    const before = rowBytes();
    const outcome = work(transaction);
    if (rowBytes() >= before) throw refusal;
    return outcome;
  };
}
