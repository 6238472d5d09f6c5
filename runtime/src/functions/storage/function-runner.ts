/** Runs a function once, inside a transaction that the caller has opened: its input, its guard, its code and its result. */

import type { z } from 'zod';
import type { BusyKeys } from '../../crud/top/busy-keys.ts';
import type { Clock } from '../../foundation/clock.ts';
import { omittingFrames } from '../../foundation/error-frames.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { refuseThenable } from '../../foundation/guards/refuse-thenable.ts';
import type { Scope } from '../../foundation/guards/stray-errors.ts';
import { crc32 } from '../../foundation/node/native-bytes.ts';
import { protectedData } from '../../foundation/protected-data.ts';
import { Suspension } from '../../replication/access/suspension.ts';
import type { AnyFunction, FunctionContext } from '../../roles/api/define-function.ts';
import type { RoleContext } from '../../roles/api/role-context.ts';
import type { DefinedSpace } from '../../roles/api/spaces/defined-space.ts';
import type { Repeat } from '../../roles/api/spaces/space-validator.ts';
import type { Transaction } from '../../roles/api/transaction.ts';
import type { FailureLog } from '../../roles/failure-log.ts';
import type { FunctionCounters, FunctionStats } from '../../roles/function-stats.ts';
import { lockRefusal } from '../../storage/core/buckets/lock-spaces.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { callKeyOf, isSameKey, showKey } from '../core/call-key.ts';
import { endUserOf } from '../core/end-user.ts';
import { encodeResult, readInput } from '../core/function-values.ts';
import type { QueryAllRequest, QueryRequest } from '../core/messages.ts';
import { takeInput } from '../core/routed-input.ts';
import { joinMarks, NO_SPACES, type SpaceMarks } from '../core/space-marks.ts';
import { receiveInput, requireFit, termsOf, waitForCode } from '../core/versions/other-version.ts';
import { FunctionBudgets } from '../function-budgets.ts';
import type { CallMeter } from '../transaction/call-meter.ts';
import { addErase, type TransactionEraser } from '../transaction/erase.ts';
import type { KeyedCall } from '../transaction/key-scope.ts';
import { addJobs, openTransaction, type TransactionJobs } from '../transaction/local-space.ts';
import type { AccessCheck } from './access-guards.ts';
import { FunctionScopes } from './function-scopes.ts';
import { ReadSlice } from './read-slice.ts';
import { ReturnedRows } from './returned-rows.ts';
import { detailsOf } from './run-details.ts';

export interface FunctionRunnerOptions {
  readonly clock: Clock;
  readonly stats?: FunctionStats;
  readonly failures?: FailureLog;
  readonly busyKeys?: BusyKeys;
  /** Default: the limits of an instance that has no successor and no memory limit. */
  readonly budgets?: FunctionBudgets;
  readonly isTraced?: boolean;
  /** Serves `tx.enqueue` and `tx.cancel`. */
  readonly jobs?: () => TransactionJobs;
  /** Serves `tx.erase`. */
  readonly eraser?: () => TransactionEraser;
  /** Returns how long the caller of the running function still waits, or Infinity if that is not known. `nowMs` is on the budgets' clock. */
  readonly leftMs?: (nowMs?: number) => number;
}

/** Serves `tx.call`, and the values that stay the same when a mutation is run again. */
export interface RunHooks {
  readonly call: Transaction['call'];
  readonly uuid: () => string;
  readonly repeat: Repeat;
  /** How long the caller waits, if the next run belongs to a call that has started earlier. */
  readonly waitsMs: number | undefined;
  /** Returns the `tx.call` of a query or a guard, or undefined if the application has no steps. */
  refusalFor(fn: string, isGuard: boolean): Transaction['call'] | undefined;
  enter(plan: RunPlan, request: QueryAllRequest, engine: MemoryTransaction, meter: CallMeter): void;
  /** Returns what `parse` returns, or what it has returned for an earlier run. */
  input(plan: RunPlan, bytes: Uint8Array, parse: () => unknown): unknown;
  now(): number;
  /** Throws unless a run that has returned may commit. */
  finish(): void;
  leave(meter: CallMeter): void;
}

export interface ServedFunction {
  /** The function's full name, `<role>.<function>`. */
  readonly fn: string;
  /** The name of the mutation job, if the function is one. */
  readonly job?: string | undefined;
  readonly definition: AnyFunction;
  readonly section: string;
  readonly context: RoleContext;
}

/** What all runs of a function share. A call that needs one of the last four fields runs on a copy. */
export interface RunPlan extends Omit<ServedFunction, 'section'> {
  readonly scope: Scope;
  readonly counters: FunctionCounters | undefined;
  readonly config: FunctionContext['config'];
  readonly call: Transaction['call'] | undefined;
  readonly rows: ReturnedRows | undefined;
  readonly guard: AccessCheck | undefined;
  /** Makes a run end after the guard, because the call has a receipt, shares another user's result, or is the check of a `queryAll`. */
  readonly isReplay: boolean;
  /** Called whenever the function reads its user. */
  readonly onUserRead: (() => void) | undefined;
}

interface PartRequest extends QueryAllRequest {
  readonly readSlice: ReadSlice | undefined;
  /** Receives the spaces that the function opens. */
  readonly opened: Set<DefinedSpace>;
}

type RunRequest = QueryRequest | PartRequest;

/** The transaction of a run, and its meter. */
interface Metered {
  readonly engine: MemoryTransaction;
  readonly meter: CallMeter;
}

export class FunctionRunner {
  readonly budgets: FunctionBudgets;
  /** The spaces whose rows the outcome of the last run may contain, whether that has returned or thrown. */
  lastSpaces: SpaceMarks = NO_SPACES;
  readonly #options: FunctionRunnerOptions;
  readonly #scopes: FunctionScopes;
  readonly #hooks: RunHooks;

  constructor(options: FunctionRunnerOptions, hooks: RunHooks) {
    this.#hooks = hooks;
    this.#options = options;
    this.#scopes = new FunctionScopes(options.isTraced === true);
    this.budgets = options.budgets ?? new FunctionBudgets({ clock: options.clock });
  }

  planOf({ fn, job, definition, section, context }: ServedFunction): RunPlan {
    return {
      fn,
      job,
      definition,
      context,
      scope: this.#scopes.of(fn, context.logger),
      counters: this.#options.stats?.of(job === undefined ? definition.kind : 'job', job ?? fn),
      config: (schema) => parsedConfig(schema, context.config.get(section)),
      call: definition.kind === 'mutation' ? this.#hooks.call : this.#hooks.refusalFor(fn, false),
      rows: undefined,
      guard: undefined,
      isReplay: false,
      onUserRead: undefined,
    };
  }

  /** Runs the function within its budget, and records the run in the statistics. Returns the encoded result. */
  run(plan: RunPlan, request: RunRequest, engine: MemoryTransaction): Uint8Array {
    const ending = this.settle(plan, request, engine);
    if (ending instanceof Uint8Array) return ending;
    throw ending.failure;
  }

  /** Like `run`, but returns the failure of a function that has started. V8 optimizes only code that returns. */
  settle(
    plan: RunPlan,
    request: RunRequest,
    engine: MemoryTransaction,
  ): Uint8Array | { readonly failure: unknown } {
    const { budgets } = this;
    const { fn, job, definition, scope } = plan;
    this.lastSpaces = NO_SPACES;
    if (definition.kind === 'mutation') requireUnlocked(engine, request as QueryRequest);
    const counters = plan.isReplay ? undefined : plan.counters;
    const key = 'key' in request ? request.key : undefined;
    const startedMs = budgets.clock.monotonicMs();
    const leftMs = this.#leftMs(startedMs);
    const run = budgets.start(fn, budgets.limitsOf(definition, leftMs), engine, startedMs);
    const { meter } = run;
    this.#hooks.enter(plan, request, engine, meter);
    let failure: unknown;
    try {
      const work = (): Uint8Array | ClusterError => this.#attempt(plan, request, run);
      // A job outlives the call that delivers it, and a dead one keeps its stack.
      const waitsMs = job === undefined ? leftMs : undefined;
      const omitsFrames = job === undefined && this.#options.failures?.exposesErrors !== true;
      const enforce = (): Uint8Array | ClusterError =>
        budgets.enforce(run, crc32(request.input) | 0, work, waitsMs);
      // The scopes enclose the hard stop, which would skip their cleanup.
      const result = scope(() => omittingFrames(omitsFrames, enforce));
      if (!(result instanceof ClusterError)) {
        this.#hooks.finish();
        const { elapsedMs, scannedRows } = meter;
        this.#sample(plan, key, elapsedMs);
        counters?.returned(elapsedMs, scannedRows, detailsOf(meter, elapsedMs, key));
        return result;
      }
      failure = result;
    } catch (error) {
      failure = error;
    } finally {
      this.lastSpaces = joinMarks(meter.spaces, meter.stepSpaces);
      this.#hooks.leave(meter);
    }
    const elapsedMs = budgets.clock.monotonicMs() - startedMs;
    this.#sample(plan, key, elapsedMs);
    if (!(failure instanceof Suspension))
      counters?.threw(elapsedMs, meter.scannedRows, failure, detailsOf(meter, elapsedMs, key));
    return { failure };
  }

  /** Returns a `ClusterError` instead of throwing it, because each `catch` and `finally` on its way out would throw it anew. */
  #attempt(plan: RunPlan, request: RunRequest, metered: Metered): Uint8Array | ClusterError {
    try {
      return this.#run(plan, request, metered);
    } catch (error) {
      if (error instanceof ClusterError) return error;
      throw error;
    }
  }

  #leftMs(nowMs: number): number | undefined {
    return this.#hooks.waitsMs ?? this.#options.leftMs?.(nowMs);
  }

  /** Counts a run for `tonearm top`. */
  #sample({ fn, job }: RunPlan, key: QueryRequest['key'] | undefined, elapsedMs: number): void {
    const { busyKeys } = this.#options;
    if (busyKeys?.isDue(elapsedMs) === true) busyKeys.record(key, job ?? fn);
  }

  /**
   * Runs the function and encodes its result. Encoding happens inside the transaction, so that a result that cannot be
   * sent rolls the writes back.
   */
  #run(plan: RunPlan, request: RunRequest, metered: Metered): Uint8Array {
    const { fn, definition } = plan;
    const terms = termsOf(definition, request);
    const input = this.#hooks.input(plan, request.input, () =>
      plan.job === undefined
        ? receiveInput(fn, definition, request.input, terms)
        : takeInput(definition.input, request.input),
    );
    if (!('key' in request)) return this.#runPart(plan, request, input, metered);
    const keyed = { fn, key: request.key, bucketId: request.bucketId, user: request.user };
    if (definition.kind !== 'queryAll') requireSameKey(plan, input, request);
    else Object.assign(keyed, { isOfGuardBy: true });
    if (plan.guard !== undefined) this.#runGuard(plan, keyed, input, metered);
    if (plan.isReplay) return new Uint8Array();
    const encoded = this.#runKeyed(plan, keyed, input, metered);
    if (terms !== undefined) requireFit(fn, terms, encoded);
    return encoded;
  }

  #runGuard(
    { fn, guard, rows }: RunPlan,
    keyed: KeyedCall,
    input: unknown,
    { engine, meter }: Metered,
  ): void {
    const tx = openTransaction(engine, { fn, keyed, mayWrite: false, meter, isGuard: true });
    try {
      guard?.(withCall(tx, this.#hooks.refusalFor(fn, true)), input);
    } catch (error) {
      throw rows === undefined ? error : rows.failure(error);
    }
  }

  #runKeyed(
    plan: RunPlan,
    keyed: KeyedCall & { readonly user: string },
    input: unknown,
    { engine, meter }: Metered,
  ): Uint8Array {
    const { fn, definition, rows } = plan;
    const mayWrite = definition.kind === 'mutation';
    const call = { fn, keyed, mayWrite, meter, buckets: undefined, repeat: this.#hooks.repeat };
    const tx = rows?.open(engine, call) ?? openTransaction(engine, call);
    const jobs = mayWrite ? this.#options.jobs?.() : undefined;
    const recordSpaces = jobs && addJobs(tx, jobs, engine, { call: keyed, meter });
    const eraser = mayWrite ? this.#options.eraser : undefined;
    if (eraser !== undefined) addErase(tx, eraser, { engine, call: keyed, meter, job: plan.job });
    const result = runCode(plan, tx, input, this.#contextOf(plan, keyed.user));
    refuseThenable(result);
    recordSpaces?.();
    return rows?.encode(result) ?? encodeResult(definition.output, result);
  }

  #runPart(
    plan: RunPlan,
    { readSlice: slice, opened, user }: PartRequest,
    input: unknown,
    { engine, meter }: Metered,
  ): Uint8Array {
    const { fn, rows } = plan;
    const call = { fn, keyed: undefined, mayWrite: false, meter, buckets: slice?.buckets };
    const open = (rows?.open(engine, call) ?? openTransaction(engine, call)) as (
      space: DefinedSpace,
    ) => unknown;
    const tx = (space: DefinedSpace): unknown => {
      const local = open(space);
      opened.add(space);
      return local;
    };
    const context = this.#contextOf(plan, user);
    const run = (): unknown => runCode(plan, tx as Transaction, input, context);
    const part = slice === undefined ? run() : slice.run(meter, run);
    refuseThenable(part);
    // A part is not validated, because the output schema describes the merged result.
    return rows?.encode(part) ?? encodeResult(undefined, part);
  }

  #contextOf({ context, config, onUserRead }: RunPlan, user: string): FunctionContext {
    const plain = {
      user,
      endUser: endUserOf(user),
      now: this.#hooks.now(),
      uuid: this.#hooks.uuid,
      logger: context.logger,
      config,
    };
    return onUserRead === undefined ? plain : observed(plain, onUserRead);
  }
}

/** The getters are enumerable, so spreading the context or converting it to JSON counts as reading the user. */
function observed(context: FunctionContext, onUserRead: () => void): FunctionContext {
  const { now, uuid, logger, config } = context;
  return {
    get user() {
      onUserRead();
      return context.user;
    },
    get endUser() {
      onUserRead();
      return context.endUser;
    },
    now,
    uuid,
    logger,
    config,
  };
}

function runCode(
  plan: RunPlan,
  tx: Transaction,
  input: unknown,
  context: FunctionContext,
): unknown {
  const { definition, rows } = plan;
  withCall(tx, plan.call);
  if (rows === undefined) return definition.run(tx, input, context);
  try {
    return definition.run(tx, input, context);
  } catch (error) {
    throw rows.failure(error);
  }
}

function withCall(tx: Transaction, call: Transaction['call'] | undefined): Transaction {
  if (call !== undefined) tx.call = call;
  return tx;
}

/** A mutation must not start in a locked bucket. It would read rows that held writes replace, and could catch the refusal. */
function requireUnlocked(engine: MemoryTransaction, { bucketId }: QueryRequest): void {
  if (engine.isLocked(bucketId)) throw lockRefusal(bucketId);
}

function requireSameKey(
  { fn, job, definition }: RunPlan,
  input: unknown,
  { key: routed, input: bytes }: QueryRequest,
): void {
  const given = definition.by?.(input);
  if (routed.length === 1 && typeof given === 'string' && given === routed[0]) return;
  const key = callKeyOf(given, fn);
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
