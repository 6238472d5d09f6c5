/**
 * Runs mutations and queries on a storage. The bucket service has already checked that this instance may serve the
 * call's bucket.
 */

import type { z } from 'zod';
import type { BusyKeys } from '../../crud/top/busy-keys.ts';
import { AppError, isOwnError } from '../../foundation/app-error.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { ClockTrust } from '../../foundation/clock-trust.ts';
import { ClusterError, type ErrorCode, mayPassOnRetry } from '../../foundation/errors.ts';
import { refuseThenable } from '../../foundation/guards/refuse-thenable.ts';
import { crc32 } from '../../foundation/node/native-bytes.ts';
import { protectedData } from '../../foundation/protected-data.ts';
import { errorForPeer, errorToSend } from '../../net/core/internal-codec.ts';
import { serve } from '../../net/peer-method.ts';
import type { InternalHandlers } from '../../net/peers.ts';
import type { StorageService } from '../../replication/storage-service.ts';
import type { AnyFunction, FunctionContext } from '../../roles/api/define-function.ts';
import type { RoleDefinition, RoleFunction } from '../../roles/api/define-role.ts';
import type { RoleContext } from '../../roles/api/role-context.ts';
import type { DefinedSpace } from '../../roles/api/spaces/defined-space.ts';
import type { Transaction } from '../../roles/api/transaction.ts';
import type { FailureLog } from '../../roles/failure-log.ts';
import type { FunctionStats } from '../../roles/function-stats.ts';
import type { BucketStorage } from '../../sharding/buckets/bucket-storage.ts';
import { isStreamSpace } from '../../storage/core/capture/stream-spaces.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { isTooLate } from '../core/attempt-times.ts';
import { callKeyOf, isSameKey, showKey } from '../core/call-key.ts';
import { endUserOf } from '../core/end-user.ts';
import { encodeResult, readInput } from '../core/function-values.ts';
import {
  callRuleSchema,
  failure,
  guardedName,
  type MutationRequest,
  mutationRequestSchema,
  type Outcome,
  type QueryAllRequest,
  type QueryRequest,
  queryAllRequestSchema,
  queryRequestSchema,
  type StampedResult,
  storageName,
  storageTurnSchema,
  watchingClientsSchema,
} from '../core/messages.ts';
import { takeInput } from '../core/routed-input.ts';
import { ownVersionOf } from '../core/versions/describe-function.ts';
import {
  receiveInput,
  requireFit,
  requireTerms,
  termsOf,
  waitForCode,
} from '../core/versions/other-version.ts';
import { originOf } from '../core/versions/part-origins.ts';
import type { CallerRows } from '../core/versions/translate-rows.ts';
import { callFingerprintOf, describeRows } from '../describe-rows.ts';
import { FunctionBudgets, isBudgetExceeded } from '../function-budgets.ts';
import { functionMethods } from '../peer-methods.ts';
import type { CallMeter } from '../transaction/call-meter.ts';
import type { KeyedCall } from '../transaction/key-scope.ts';
import { addJobs, openTransaction, type TransactionJobs } from '../transaction/local-space.ts';
import { type AccessCheck, accessCheckOf, withheldOutcome } from './access-guards.ts';
import { CallerVersions } from './caller-versions.ts';
import { FunctionScopes } from './function-scopes.ts';
import { ReadSlice } from './read-slice.ts';
import { type ReceiptLimits, type ReceiptSlot, Receipts } from './receipts.ts';
import { ReturnedRows, replayRows } from './returned-rows.ts';
import { detailsOf } from './run-details.ts';
import { lastTurns, Turns } from './turns.ts';

export interface FunctionStorageOptions {
  /** The storage of the replica set that the instance has joined. */
  readonly storage: () => BucketStorage & Pick<StorageService, 'write'>;
  readonly roles: () => Iterable<RoleDefinition>;
  readonly clock: Clock;
  readonly clockTrust?: ClockTrust;
  readonly failures?: FailureLog;
  readonly stats?: FunctionStats;
  readonly busyKeys?: BusyKeys;
  readonly limits: ReceiptLimits;
  /** Default: the limits of an instance that has no successor and no memory limit. */
  readonly budgets?: FunctionBudgets;
  readonly isTraced?: boolean;
  /** Serves `tx.enqueue` and `tx.cancel`. */
  readonly jobs?: () => TransactionJobs;
  /** Returns how long the caller of the running function still waits, or Infinity if that is not known. */
  readonly leftMs?: () => number;
}

export interface Target {
  /** The function's full name, `<role>.<function>`. */
  readonly fn: string;
  /** The name of the mutation job, if the function is one. */
  readonly job?: string;
  readonly definition: AnyFunction;
  readonly section: string;
  readonly context: RoleContext;
  readonly rows?: ReturnedRows | undefined;
  readonly guard?: AccessCheck;
  /** Makes a run end after the guard, because the call has a receipt. */
  readonly isReplay?: true;
}

/** A function, or a write of the runtime, which has no guard. */
type Committed = Target | (Pick<Target, 'fn' | 'rows'> & { readonly guard?: undefined });

interface PartRequest extends QueryAllRequest {
  readonly readSlice: ReadSlice | undefined;
  /** Receives the spaces that the function opens. */
  readonly opened: Set<DefinedSpace>;
}

type RunRequest = QueryRequest | PartRequest;

type Work = (transaction: MemoryTransaction) => Outcome;

const SWEEP_INTERVAL_MS = 1000;

/**
 * These errors mean that the storage could not run or commit the mutation now. They are not the mutation's own outcome,
 * so they are not recorded as such.
 */
const OF_THE_STORAGE: ReadonlySet<ErrorCode> = new Set([
  'DISK_FULL',
  'MEMORY_FULL',
  'OUTCOME_UNKNOWN',
  'OUT_OF_ORDER',
  'READ_ONLY',
  'REQUEST_EXPIRED',
  'STATE_FORBIDS',
  'STORAGE_FAILED',
  'STREAM_FULL',
]);

export class FunctionStorage {
  readonly receipts: Receipts;
  readonly #options: FunctionStorageOptions;
  readonly #entries = new WeakMap<RoleDefinition, ReadonlyMap<string, RoleFunction>>();
  readonly #budgets: FunctionBudgets;
  readonly #scopes: FunctionScopes;
  readonly #turns: Turns;
  #hasReceipts = false;

  constructor(options: FunctionStorageOptions) {
    this.#options = options;
    this.#scopes = new FunctionScopes(options.isTraced === true);
    this.#budgets = options.budgets ?? new FunctionBudgets({ clock: options.clock });
    this.receipts = new Receipts(options.limits, options.clock);
    this.#turns = new Turns(options.storage, options.clock, this.receipts);
  }

  /** Returns the handler that the role host runs for `name`, which is a result of `storageName`. */
  entryOf(role: RoleDefinition, name: string): RoleFunction | undefined {
    if (!this.#entries.has(role)) this.#entries.set(role, this.#entriesOf(role));
    return this.#entries.get(role)?.get(name);
  }

  /**
   * Returns the handler for a mutation that this version lacks. Another version may have committed the call before a
   * failover or a bucket move, so a retry gets its receipt.
   */
  absentEntryOf({ name: role }: RoleDefinition, name: string): RoleFunction | undefined {
    const prefix = storageName('mutation', '');
    if (!name.startsWith(prefix)) return undefined;
    const fn = `${role}.${name.slice(prefix.length)}`;
    const absent = (): never => {
      const message = `Role "${role}" has no function "${name}".`;
      throw new ClusterError('ROLE_FUNCTION_UNKNOWN', { message });
    };
    return (_context, given: unknown) => {
      const request = mutationRequestSchema.safeParse(given).data ?? absent();
      const slot = this.receipts.slotOf(fn, request);
      const none = { spaces: [], keys: [], output: null };
      const caller = (): CallerRows => new CallerVersions(none).of(request);
      const find: Work = (rows) => {
        const earlier = Receipts.exist(rows) ? this.#earlier(rows, slot) : undefined;
        return earlier === undefined ? absent() : this.#replay(rows, slot, earlier, { fn, caller });
      };
      return this.#options.storage().write(find, { timeoutMs: request.waitMs });
    };
  }

  /**
   * Creates the spaces for receipts (the recorded outcomes of mutations) on a leader, before it serves calls or
   * receives buckets. A storage that does not run a mutation's role needs them too, because a bucket can move there.
   * Jobs use receipts as well.
   */
  async prepare(hasJobs = false): Promise<void> {
    const isNeeded = [...this.#options.roles()].some(({ functions = {} }) =>
      Object.values(functions).some(({ kind }) => kind === 'mutation'),
    );
    const storage = this.#options.storage();
    this.#hasReceipts = await storage.read((reader) => Receipts.exist(reader), {
      consistency: 'local',
    });
    if (!(isNeeded || hasJobs) || this.#hasReceipts) return;
    await storage.write((transaction) => Receipts.create(transaction));
    this.#hasReceipts = true;
  }

  /**
   * The interval at which expired receipts (recorded outcomes of mutations) are deleted. It is Infinity if the
   * application defines no mutations.
   */
  get sweepIntervalMs(): number {
    return this.#hasReceipts ? SWEEP_INTERVAL_MS : Number.POSITIVE_INFINITY;
  }

  async sweep(signal: AbortSignal): Promise<void> {
    // Receipts expire by the peers' time even while the machine's clock is wrong, or they would fill their memory.
    if (this.#options.clockTrust?.isKnown === false) return;
    if (this.#hasReceipts) await this.receipts.sweep(this.#options.storage(), signal);
  }

  handlers(): InternalHandlers {
    return new Map([
      serve(functionMethods.release, ({ bucketIds, ids }) =>
        this.#options.storage().write((rows) => Receipts.release(rows, bucketIds, ids)),
      ),
      serve(functionMethods.fingerprints, async ({ role }) =>
        this.#functionsOf(role).map(([name, fn]) => [name, ownVersionOf(fn).fingerprint] as const),
      ),
      serve(functionMethods.accepts, async ({ role, name, input }) => {
        const [, definition] = this.#functionsOf(role).find(([own]) => own === name) ?? [];
        return definition !== undefined && this.#accepts(`${role}.${name}`, definition, input);
      }),
    ]);
  }

  #functionsOf(role: string): [string, AnyFunction][] {
    const found = [...this.#options.roles()].find(({ name }) => name === role);
    return Object.entries(found?.functions ?? {});
  }

  #accepts(fn: string, definition: AnyFunction, input: Uint8Array): boolean {
    const limits = this.#budgets.limitsOf(definition, undefined);
    try {
      this.#budgets.enforceOutside(fn, limits, () => readInput(definition.input, input));
      return true;
    } catch (error) {
      if (isOwnError(error, 'REQUEST_INVALID')) return false;
      throw error;
    }
  }

  #entriesOf({
    name: role,
    section = role,
    functions = {},
  }: RoleDefinition): Map<string, RoleFunction> {
    const entries = Object.entries(functions).flatMap(([name, definition]) => {
      const fn = `${role}.${name}`;
      let callers: CallerVersions | undefined;
      const entry = (context: RoleContext, request: unknown): Promise<unknown> => {
        callers ??= this.#callersOf(definition);
        return this.#serve(
          withGuard({ fn, definition, section, context }, request),
          callers,
          request,
        );
      };
      const served = storageName(definition.kind, name);
      return [served, guardedName(served)].map((each) => [each, entry] as const);
    });
    return new Map(entries);
  }

  #callersOf(definition: AnyFunction): CallerVersions {
    const rows = describeRows(definition, this.#options.roles());
    return new CallerVersions(rows, callFingerprintOf(definition, rows));
  }

  #serve(called: Target, callers: CallerVersions, given: unknown): Promise<unknown> {
    const { kind } = called.definition;
    if (kind === 'mutation') return this.#serveMutation(called, callers, given);
    if (kind === 'query') return this.#serveQuery(called, callers, given);
    const storage = this.#options.storage();
    const request = queryAllRequestSchema.parse(given);
    const target = forCaller(called, callers, request, false);
    const read = (): Promise<unknown> =>
      storage.read((reader) => this.#readPart(target, request, reader));
    return target.rows?.serve(read) ?? read();
  }

  #serveMutation(called: Target, callers: CallerVersions, given: unknown): Promise<Outcome> {
    const mutation: MutationRequest = mutationRequestSchema.parse(given);
    const { awaitsJobs, turn } = given as MutationRequest;
    if (awaitsJobs === true) mutation.awaitsJobs = true;
    const target = forCaller(called, callers, mutation, mutation.isIdempotencyKey);
    const work: Work = (engine) => [true, this.runIn(target, mutation, engine)];
    const commit = (): Promise<Outcome> =>
      target.rows?.serve(() => this.#commit(target, mutation, work)) ??
      this.#commit(target, mutation, work);
    if (turn === undefined) return commit();
    mutation.turn = storageTurnSchema.parse(turn);
    return this.#turns.run(mutation, mutation.turn, commit);
  }

  #serveQuery(called: Target, callers: CallerVersions, given: unknown): Promise<unknown> {
    const storage = this.#options.storage();
    const query = queryRequestSchema.parse(given);
    const { clients } = given as { readonly clients?: unknown };
    const target = forCaller(called, callers, query, false);
    const options = query.waitMs === undefined ? undefined : { timeoutMs: query.waitMs };
    const read = (reader: MemoryTransaction): Uint8Array | StampedResult => {
      const result = this.runIn(target, query, reader);
      // This precedes the read of the turns, or every receipt would make the watches of its bucket run again.
      reader.markQueried();
      if (clients === undefined) return result;
      return {
        result,
        turns: lastTurns(reader, query.bucketId, watchingClientsSchema.parse(clients)),
      };
    };
    return target.rows?.serve(() => storage.read(read, options)) ?? storage.read(read, options);
  }

  #readPart(target: Target, request: QueryAllRequest, reader: MemoryTransaction): unknown {
    const { storage, clock } = this.#options;
    const slice = target.definition.sliced === true ? request.slice : undefined;
    const readSlice = slice && new ReadSlice(slice, storage().buckets, clock);
    const opened = new Set<DefinedSpace>();
    const part = this.runIn(target, { ...request, readSlice, opened }, reader);
    const reply = readSlice === undefined ? { part } : readSlice.reply(part);
    if (request.fingerprint === undefined) return readSlice === undefined ? part : reply;
    return reply && { ...reply, origin: originOf(target.definition, opened) };
  }

  /** Commits `run`, which returns an encoded result, unless an earlier attempt of the request has an outcome. */
  commitOnce(
    target: Pick<Target, 'fn' | 'context' | 'rows'>,
    request: MutationRequest,
    run: (transaction: MemoryTransaction) => Uint8Array,
  ): Promise<Outcome> {
    return this.#commit(target, request, (transaction) => [true, run(transaction)]);
  }

  async #commit(target: Committed, request: MutationRequest, work: Work): Promise<Outcome> {
    try {
      try {
        return await this.#once(target, request, work);
      } catch (thrown) {
        if (!(thrown instanceof ClusterError) || thrown.code !== 'MEMORY_FULL') throw thrown;
        // Even a mutation that deletes rows needs memory, to record its outcome, so it too fails when memory is full.
        // To let it through, the mutation runs again with a little memory beyond the limit. This second run commits
        // only if it frees space.
        return await this.#once(target, request, ifShrinking(work, thrown), true);
      }
    } catch (thrown) {
      if (isOnlyAttempt(request, thrown) || isOfTheStorage(thrown)) throw thrown;
      // Another attempt of this call may still arrive, and could succeed after the caller was told that the call had
      // failed. To prevent that, the failure is recorded as the call's outcome.
      this.#options.failures?.recordOnce(target.fn, thrown);
      const outcome = failure(errorForPeer(asRoleError(thrown)));
      return this.#once(target, request, () => outcome);
    }
  }

  /**
   * Runs `work` and records its outcome (the receipt) in one transaction. If another attempt of the call has already
   * recorded an outcome, that one is returned instead.
   */
  #once(
    target: Committed,
    request: MutationRequest,
    work: Work,
    mayUseReserve = false,
  ): Promise<Outcome> {
    const { fn, rows } = target;
    const receipts = this.receipts;
    const slot = receipts.slotOf(fn, request);
    const attempt = (transaction: MemoryTransaction): Outcome => {
      const earlier = this.#earlier(transaction, slot);
      const refusal = earlier && this.#refuseReplay(target, request, transaction, earlier);
      if (refusal !== undefined) return refusal;
      if (earlier !== undefined)
        return rows
          ? this.#replay(transaction, slot, earlier, { fn, caller: rows.caller })
          : earlier;
      if (isTooLate(request.deadline, this.#options.clock.wallMs()))
        throw new ClusterError('REQUEST_EXPIRED');
      receipts.requireRoom(transaction, slot);
      const outcome = this.#runFirst(transaction, request, slot, work);
      receipts.record(transaction, slot, outcome, outcome[0] ? rows?.noted : undefined);
      return outcome;
    };
    const write: Work = mayUseReserve
      ? (transaction) => transaction.withReserve(() => attempt(transaction))
      : attempt;
    return this.#options.storage().write(write, { timeoutMs: request.waitMs });
  }

  /** Runs the guard of a call that has a receipt, and returns what a refused user gets instead. The receipt stays. */
  #refuseReplay(
    target: Committed,
    request: MutationRequest,
    transaction: MemoryTransaction,
    [isApplied]: Outcome,
  ): Outcome | undefined {
    if (target.guard === undefined) return undefined;
    try {
      this.runIn({ ...target, rows: undefined, isReplay: true }, request, transaction);
      return undefined;
    } catch (thrown) {
      if (isOfTheStorage(thrown)) throw thrown;
      this.#options.failures?.recordOnce(target.fn, thrown);
      const isOfThisCall = isApplied && (request.isRepeat || !request.isIdempotencyKey);
      return failure(errorForPeer(isOfThisCall ? withheldOutcome(target.fn) : asRoleError(thrown)));
    }
  }

  /** Runs a call that has no receipt. */
  #runFirst(
    transaction: MemoryTransaction,
    request: MutationRequest,
    slot: ReceiptSlot,
    work: Work,
  ): Outcome {
    const { awaitsJobs, turn } = request;
    const run: Work = awaitsJobs === true ? (rows) => this.#listingJobs(rows, slot, work) : work;
    return turn === undefined
      ? run(transaction)
      : this.#turns.take(transaction, request, turn, run);
  }

  /** Runs `work`, and adds the jobs that it has enqueued to its outcome. They can be awaited while its receipt lasts. */
  #listingJobs(transaction: MemoryTransaction, { expires }: ReceiptSlot, work: Work): Outcome {
    const run = (): Outcome => work(transaction);
    const [outcome, jobs] = this.#options.jobs?.().track(expires, run) ?? [run(), []];
    return [outcome[0], outcome[1], jobs];
  }

  #earlier(transaction: MemoryTransaction, slot: ReceiptSlot): Outcome | undefined {
    const earlier = this.receipts.find(transaction, slot);
    if (earlier !== 'reused') return earlier;
    return failure(errorToSend(new ClusterError('IDEMPOTENCY_KEY_REUSED')));
  }

  /** Returns a recorded outcome with the rows that the caller declares. */
  #replay(
    transaction: MemoryTransaction,
    slot: ReceiptSlot,
    earlier: Outcome,
    { fn, caller }: { readonly fn: string; readonly caller: () => CallerRows },
  ): Outcome {
    if (!earlier[0]) return earlier;
    const note = this.receipts.rowNoteOf(transaction, slot);
    const result = replayRows(fn, earlier[1], note, caller());
    if (result instanceof ClusterError) return failure(errorToSend(result));
    return earlier[2] === undefined ? [true, result] : [true, result, earlier[2]];
  }

  /** Counts a run for `tonearm top`, and returns its key. */
  #sampleKey({ fn, job }: Target, request: RunRequest): QueryRequest['key'] | undefined {
    const { busyKeys } = this.#options;
    const key = 'key' in request ? request.key : undefined;
    if (busyKeys?.isDue() === true) busyKeys.record(key, job ?? fn);
    return key;
  }

  /** Runs the function within its budget, and records the run in the statistics. */
  runIn(target: Target, request: RunRequest, engine: MemoryTransaction): Uint8Array {
    const stats = target.isReplay ? undefined : this.#options.stats;
    const { fn, job, definition } = target;
    const counters = stats?.of(job === undefined ? definition.kind : 'job', job ?? fn);
    const key = this.#sampleKey(target, request);
    const budgets = this.#budgets;
    const leftMs = this.#options.leftMs?.();
    const run = budgets.start(fn, budgets.limitsOf(definition, leftMs), engine);
    const { meter, startedMs } = run;
    try {
      // The scope encloses the hard stop, which would skip its cleanup.
      const scope = this.#scopes.of(fn, target.context.logger);
      const result = scope(() =>
        budgets.enforce(
          run,
          crc32(request.input) | 0,
          () => this.#run(target, request, engine, meter),
          // A job outlives the call that delivers it.
          job === undefined ? leftMs : undefined,
        ),
      );
      counters?.returned(
        meter.elapsedMs,
        meter.scannedRows,
        detailsOf(meter, meter.elapsedMs, key),
      );
      return result;
    } catch (error) {
      keepDoubt(target, error);
      const elapsedMs = budgets.clock.monotonicMs() - startedMs;
      counters?.threw(elapsedMs, meter.scannedRows, error, detailsOf(meter, elapsedMs, key));
      throw error;
    }
  }

  /**
   * Runs the function and encodes its result. Encoding happens inside the transaction, so that a result that cannot be
   * sent rolls the writes back.
   */
  #run(
    target: Target,
    request: RunRequest,
    engine: MemoryTransaction,
    meter: CallMeter,
  ): Uint8Array {
    const { fn, definition } = target;
    const terms = termsOf(definition, request);
    const input =
      target.job === undefined
        ? receiveInput(fn, definition, request.input, terms)
        : takeInput(definition.input, request.input);
    if (!('key' in request)) return this.#runPart(target, request, input, { engine, meter });
    const keyed = { fn, key: request.key, bucketId: request.bucketId, user: request.user };
    requireSameKey(target, input, request);
    target.guard?.(
      openTransaction(engine, { fn, keyed, mayWrite: false, meter, isGuard: true }),
      input,
    );
    if (target.isReplay) return new Uint8Array();
    const encoded = this.#runKeyed(target, keyed, input, { engine, meter });
    if (terms !== undefined) requireFit(fn, terms, encoded);
    return encoded;
  }

  #runKeyed(
    target: Target,
    keyed: KeyedCall & { readonly user: string },
    input: unknown,
    { engine, meter }: { readonly engine: MemoryTransaction; readonly meter: CallMeter },
  ): Uint8Array {
    const { fn, definition, rows } = target;
    const mayWrite = definition.kind === 'mutation';
    const call = { fn, keyed, mayWrite, meter, buckets: undefined };
    const tx = rows?.open(engine, call) ?? openTransaction(engine, call);
    const jobs = mayWrite ? this.#options.jobs?.() : undefined;
    if (jobs !== undefined) addJobs(tx, jobs, engine, { call: keyed, meter });
    const result = definition.run(tx, input, this.#contextOf(target, keyed.user));
    refuseThenable(result);
    return rows?.encode(result) ?? encodeResult(definition.output, result);
  }

  #runPart(
    target: Target,
    { readSlice: slice, opened, user }: PartRequest,
    input: unknown,
    { engine, meter }: { readonly engine: MemoryTransaction; readonly meter: CallMeter },
  ): Uint8Array {
    const { fn, definition, rows } = target;
    const call = { fn, keyed: undefined, mayWrite: false, meter, buckets: slice?.buckets };
    const open = (rows?.open(engine, call) ?? openTransaction(engine, call)) as (
      space: DefinedSpace,
    ) => unknown;
    const tx = (space: DefinedSpace): unknown => {
      const local = open(space);
      opened.add(space);
      return local;
    };
    const context = this.#contextOf(target, user);
    const run = (): unknown => definition.run(tx as Transaction, input, context);
    const part = slice === undefined ? run() : slice.run(meter, run);
    refuseThenable(part);
    // A part is not validated, because the output schema describes the merged result.
    return rows?.encode(part) ?? encodeResult(undefined, part);
  }

  #contextOf({ context, section }: Target, user: string): FunctionContext {
    return {
      user,
      endUser: endUserOf(user),
      now: this.#options.clock.wallMs(),
      logger: context.logger,
      config: (schema) => parsedConfig(schema, context.config.get(section)),
    };
  }
}

/** The request's `rule` is not in its schema, because one more field there makes every parsed request larger. */
function withGuard(target: Target, request: unknown): Target {
  const { user, rule } = Object(request) as { readonly user?: unknown; readonly rule?: unknown };
  const parsed = rule === undefined ? undefined : callRuleSchema.parse(rule);
  const guard = accessCheckOf(target, String(user), parsed);
  return guard === undefined ? target : { ...target, guard };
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

/** Prepares a call for its caller's version, or throws the request for the caller's terms. */
function forCaller(
  target: Target,
  callers: CallerVersions,
  request: QueryAllRequest,
  isNoted: boolean,
): Target {
  const { fn, definition } = target;
  requireTerms(definition, request);
  const caller = callers.of(request);
  if (!caller.hasOtherRows && !isNoted) return target;
  const rows = new ReturnedRows({ fn, definition, own: callers.own, caller, isNoted });
  return { ...target, rows };
}

/** Throws the wait of a run that asks for marks, or has failed with them. Neither is the function's own failure. */
function keepDoubt({ rows }: Target, error: unknown): void {
  const doubt = rows?.doubt;
  if (doubt === undefined) return;
  if (error === doubt || !(isOfTheStorage(error) || isBudgetExceeded(error))) throw doubt;
}

/**
 * Wraps `work` so that it throws `refusal` unless it reduces the total size of the rows. The change events that its
 * deletes produce do not count.
 */
function ifShrinking(work: Work, refusal: ClusterError): Work {
  return (transaction) => {
    const rowBytes = (): number =>
      transaction
        .spaces()
        .filter(({ name }) => !isStreamSpace(name))
        .reduce((sum, { name }) => sum + transaction.bytesOf(name, 0), 0);
    const before = rowBytes();
    const outcome = work(transaction);
    if (rowBytes() >= before) throw refusal;
    return outcome;
  };
}

function requireSameKey(
  { fn, job, definition }: Target,
  input: unknown,
  { key: routed, input: bytes }: QueryRequest,
): void {
  const key = callKeyOf(definition.by?.(input), fn);
  if (isSameKey(key, routed)) return;
  // A key that is the same the second time is not generated, so the router has another version of `by`.
  const again = callKeyOf(definition.by?.(readInput(definition.input, bytes)), fn);
  if (job === undefined && isSameKey(key, again)) {
    const keys = `${showKey(key)} and not ${showKey(routed)}`;
    throw waitForCode(fn, `of "by", which must depend only on the input, returns ${keys}`);
  }
  throw new ClusterError('WRONG_SHARDING_KEY', {
    message:
      `"by" of ${fn} returned ${showKey(routed)} on the router and ${showKey(key)} on the storage. It must depend only on ` +
      'the input, in every deployed version. Generate a new key in the caller, not in "by" or in a default of the schema.',
  });
}

export function isOfTheStorage(error: unknown): boolean {
  if (error instanceof AppError) return false;
  return error instanceof ClusterError && (OF_THE_STORAGE.has(error.code) || mayPassOnRetry(error));
}

function asRoleError(error: unknown): ClusterError {
  if (error instanceof ClusterError) return error;
  const message = error instanceof Error ? error.message : String(error);
  return new ClusterError('ROLE_FAILED', { message, cause: error });
}

const configs = new WeakMap<
  z.ZodType,
  { readonly section: unknown; readonly parsed: () => unknown }
>();

/**
 * Parses a role's config section, and caches the result. Comparing by identity is enough, because a section stays the
 * same frozen object until the cluster config changes.
 */
function parsedConfig<Config>(schema: z.ZodType<Config>, section: unknown): Config {
  const known = configs.get(schema);
  if (known !== undefined && known.section === section) return known.parsed() as Config;
  const parsed = protectedData(schema.parse(section));
  configs.set(schema, { section, parsed });
  return parsed();
}
