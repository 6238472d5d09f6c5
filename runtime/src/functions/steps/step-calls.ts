/**
 * Implements `tx.call` for the run in progress, and the values that stay the same when it is repeated.
 *
 * Runs are synchronous, so one object serves them all. A run that generates no value and calls no step allocates nothing here.
 */
import { compiledIfPlain } from '../../contract/parsing/plain-schemas.ts';
import { isOwnError } from '../../foundation/app-error.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { decodeShaped } from '../../net/core/msgpack/decode-shaped.ts';
import { type SuspendedWrite, Suspension } from '../../replication/access/suspension.ts';
import type { AnyFunction } from '../../roles/api/define-function.ts';
import type { Repeat } from '../../roles/api/spaces/space-validator.ts';
import type { Transaction } from '../../roles/api/transaction.ts';
import { requireBuckets } from '../../sharding/buckets/bucket-call.ts';
import { runInline } from '../../sharding/locks/intents.ts';
import { hasLockSpaces } from '../../sharding/locks/lock-spaces.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { bucketOfCallKey, callKeyOf, isSameKey } from '../core/call-key.ts';
import { encodeValue } from '../core/function-values.ts';
import { errorOfOutcome, type QueryAllRequest, type QueryRequest } from '../core/messages.ts';
import { joinMarks } from '../core/space-marks.ts';
import type {
  FunctionRunner,
  FunctionRunnerOptions,
  RunHooks,
  RunPlan,
} from '../storage/function-runner.ts';
import { asRoleError, isOfTheStorage } from '../storage/storage-errors.ts';
import type { CallMeter } from '../transaction/call-meter.ts';
import { HELD_BYTES_MAX, STEPS_MAX } from './core/limits.ts';
import type { Cause, StepResult } from './core/messages.ts';
import * as rules from './core/rules.ts';
import { type StepCall, Transcript } from './core/transcript.ts';
import { errorWithoutStep } from './core/verdicts.ts';
import { type LocatedCall, type Step, StepCatalog } from './step-catalog.ts';
import { lacksLockSpaces, type StepHost } from './step-host.ts';

/** A mutation whose first run has been rolled back. */
export interface SuspendedCall {
  readonly fn: string;
  readonly bucketId: number;
  readonly key: QueryRequest['key'];
  readonly user: string;
  readonly deadline: number;
  readonly wantsRowNote: boolean;
  readonly transcript: Transcript<LocatedCall>;
}

export interface StepCallsOptions extends Pick<FunctionRunnerOptions, 'clock' | 'jobs' | 'leftMs'> {
  /** Without it, there are no steps and no UUIDs. */
  readonly steps?: StepHost | undefined;
  readonly runner: () => FunctionRunner;
  readonly coordinate: <T>(call: SuspendedCall, write: SuspendedWrite<T>) => void;
}

interface Run {
  readonly plan: RunPlan;
  readonly request: QueryRequest & { readonly deadline?: number };
  readonly engine: MemoryTransaction;
  readonly meter: CallMeter;
  readonly transcript: Transcript<LocatedCall>;
  readonly host: StepHost;
}

type Returned = readonly [result: Uint8Array, heldBytes: number, rowNote: Uint8Array | undefined];

/** Ends a run that an attempt has started, and which that attempt continues by itself. */
export const RUN_AGAIN: Suspension = new Suspension(() => undefined);

export class StepCalls implements RunHooks {
  readonly call: Transaction['call'];
  readonly #options: StepCallsOptions;
  readonly #catalog: StepCatalog | undefined;
  /** Ends a first run. Creating an error for each would cost more than the run. */
  readonly #suspension = new Suspension((write) => {
    const call = this.#suspended as SuspendedCall;
    this.#suspended = undefined;
    this.#options.coordinate(call, write);
  });
  #suspended: SuspendedCall | undefined;
  #plan: RunPlan | undefined;
  #request: QueryAllRequest | undefined;
  #engine: MemoryTransaction | undefined;
  #meter: CallMeter | undefined;
  #now = 0;
  /** A first run gets one only when it needs it. */
  #transcript: Transcript<LocatedCall> | undefined;
  #mode: 'first run' | 'rerun' | 'step' = 'first run';
  /**
   * The meter of a run that is in a step of its own bucket. The watchdog's stop skips `finally` blocks inside that run, so
   * `leave` resets this too.
   */
  #inlineOf: CallMeter | undefined;

  constructor(options: StepCallsOptions) {
    const { steps, runner } = options;
    this.#options = options;
    this.#catalog = steps && new StepCatalog(steps, () => runner().budgets);
    const callStep = (step: unknown, input: unknown): unknown => this.#call(step, input);
    this.call = function (this: (space: unknown) => unknown, step: unknown, input: unknown) {
      // `tx` is a function, and code that takes it for any function may use `Function.prototype.call`.
      return isSpace(input) && !isFunction(step) ? this(input) : callStep(step, input);
    } as Transaction['call'];
  }

  get waitsMs(): number | undefined {
    return this.#isNewCall() ? undefined : this.#transcript?.waitsMs;
  }

  #isNewCall(): boolean {
    return this.#mode === 'first run' && this.#inlineOf === undefined;
  }

  #isInStep(): boolean {
    return this.#mode === 'step' || this.#inlineOf !== undefined;
  }

  refusalFor(fn: string, isGuard: boolean): Transaction['call'] | undefined {
    if (this.#catalog?.isEmpty !== false) return undefined;
    // A query can be a step too, which `call` tells apart.
    if (!isGuard) return this.call;
    return function (this: (space: unknown) => unknown, step: unknown, input: unknown) {
      if (isSpace(input) && !isFunction(step)) return this(input);
      throw rules.callInGuard(fn);
    } as Transaction['call'];
  }

  enter(
    plan: RunPlan,
    request: QueryAllRequest,
    engine: MemoryTransaction,
    meter: CallMeter,
  ): void {
    if (this.#isNewCall()) this.#transcript = undefined;
    this.#plan = plan;
    this.#request = request;
    this.#engine = engine;
    this.#meter = meter;
  }

  leave(meter: CallMeter): void {
    if (this.#inlineOf === meter) this.#inlineOf = undefined;
    this.#engine = this.#meter = undefined;
  }

  now(): number {
    if (this.#transcript !== undefined) return this.#transcript.now;
    this.#now = this.#options.clock.wallMs();
    return this.#now;
  }

  readonly uuid = (): string => {
    const random = this.#options.steps?.random;
    if (random === undefined) throw new ClusterError('NOT_SUPPORTED');
    const draw = (): string => random.uuid();
    return this.#engine === undefined ? draw() : this.#ownTranscript().repeat(random, draw);
  };

  readonly repeat: Repeat = (source, generate) =>
    this.#mayRunAgain() ? this.#ownTranscript().repeat(source, generate) : generate();

  input({ definition }: RunPlan, bytes: Uint8Array, parse: () => unknown): unknown {
    const { input: schema } = definition;
    // A plain schema gives the same input each time.
    if (schema === undefined || !this.#mayRunAgain() || compiledIfPlain(schema) !== undefined)
      return parse();
    // The transcript begins here, and takes the time with it.
    this.now();
    return this.#ownTranscript().input(definition, bytes, parse);
  }

  #mayRunAgain(): boolean {
    const isInMutation = this.#plan?.definition.kind === 'mutation' || this.#isInStep();
    return isInMutation && this.#catalog?.isEmpty === false;
  }

  finish(): void {
    const transcript = this.#transcript;
    if (transcript === undefined || this.#isInStep() || this.#plan?.isReplay !== false) return;
    const divergence = transcript.end();
    if (divergence !== undefined) throw rules.callsDiffer(this.#plan.fn, divergence);
    if (!transcript.isComplete) throw this.#suspend(this.#plan, transcript);
    if (transcript.hasHeldWrites) this.#engine?.held.noteHeldElsewhere();
  }

  /** Calls `work`, in which a mutation runs again, or a step runs, with the values of `transcript`. */
  within<T>(transcript: Transcript<LocatedCall>, mode: 'rerun' | 'step', work: () => T): T {
    this.#transcript = transcript;
    this.#mode = mode;
    try {
      return work();
    } finally {
      this.#mode = 'first run';
    }
  }

  #ownTranscript(): Transcript<LocatedCall> {
    const { leftMs, steps } = this.#options;
    const waitsMs = leftMs?.() ?? Number.POSITIVE_INFINITY;
    this.#transcript ??= new Transcript(this.#now, waitsMs, steps?.pause !== undefined);
    return this.#transcript;
  }

  #call(definition: unknown, input: unknown): unknown {
    const run = this.#running();
    const { plan, meter, transcript } = run;
    const { fn } = plan;
    const step = this.#catalog?.find(definition);
    if (step === undefined) throw meter.fail(rules.notAStep(fn));
    const name = step.plan.full;
    const call = { name, input: checked(run, name, () => encodeValue(input, 'input')) };
    const divergence = transcript.count(call);
    if (divergence !== undefined) throw meter.fail(rules.callsDiffer(fn, divergence));
    if (transcript.calls > STEPS_MAX) throw meter.fail(rules.tooManySteps(fn));
    const known = transcript.resultOf(call);
    const [bytes, heldBytes, rowNote] =
      known === undefined ? this.#firstCall(run, step, call) : this.#open(run, name, known);
    transcript.heldBytes += heldBytes;
    if (transcript.heldBytes > HELD_BYTES_MAX)
      throw meter.fail(rules.tooMuchHeld(fn, transcript.heldBytes));
    const result = decodeShaped(bytes);
    plan.rows?.adopt(name, result, rowNote);
    return result;
  }

  #running(): Run {
    const [plan, engine, meter] = [this.#plan, this.#engine, this.#meter];
    if (plan === undefined || engine === undefined || meter === undefined)
      throw new TypeError('tx.call can be used only until "run" returns.');
    meter.beforeOperation();
    const host = this.#options.steps;
    if (this.#isInStep()) throw meter.fail(rules.callInStep(plan.fn));
    if (plan.definition.kind !== 'mutation') throw meter.fail(rules.callInQuery(plan.fn));
    if (host === undefined) throw meter.fail(rules.notAStep(plan.fn));
    if (host.isEventual()) throw meter.fail(rules.eventualMode(plan.fn));
    const request = this.#request as QueryRequest;
    return { plan, request, engine, meter, transcript: this.#ownTranscript(), host };
  }

  /** Runs a step in the mutation's transaction, or suspends the run. */
  #firstCall(run: Run, step: Step, { name, input }: StepCall): Returned {
    const { plan, request, meter, transcript, host } = run;
    const group = host.group();
    if (!host.groupsOf(step.role.name).includes(group))
      throw meter.fail(rules.otherGroup(plan.fn, name, step.role.name, group));
    const key = checked(run, name, () =>
      callKeyOf(step.plan.keyOf(input, transcript.waitsMs), name),
    );
    const bucketId = bucketOfCallKey(key, requireBuckets(host.router, group));
    const awaitedUntil = this.#options.jobs?.().awaitedUntil ?? null;
    const call = { name, input, step, key, bucketId, awaitedUntil };
    if (bucketId === request.bucketId) return this.#runInline(run, call);
    if (!hasLockSpaces(run.engine)) throw meter.fail(lacksLockSpaces(host, plan.fn));
    const cause = this.#mayShare(run, bucketId) ? host.openCause?.() : undefined;
    if (cause !== undefined) return this.#share(run, call, cause);
    transcript.stopAt(call);
    throw meter.fail(this.#suspend(plan, transcript));
  }

  /**
   * The buckets of one replica set share a WAL, so a step for a free one needs no intent. Once a mutation has sent a step,
   * it sends all others too, because an unlocked bucket could change between its runs.
   */
  #mayShare({ host }: Run, bucketId: number): boolean {
    if (this.#mode !== 'first run') return false;
    const locks = host.locks();
    const isHere = host.storage().buckets.isWritable(bucketId);
    return isHere && locks.isFree(bucketId) && !locks.isClosed(bucketId);
  }

  /** Either bucket may move away. Its cause then keeps a restore from taking it without the other's half. */
  #share(run: Run, call: LocatedCall, cause: Cause): Returned {
    const { host, engine, request, transcript } = run;
    transcript.share(call);
    const returned = this.#runInline(run, call);
    const [, heldBytes] = returned;
    if (heldBytes > 0) host.recordCause(engine, call.bucketId, cause);
    host.recordCause(engine, request.bucketId, cause);
    return returned;
  }

  #suspend({ fn, rows }: RunPlan, transcript: Transcript<LocatedCall>): Suspension {
    if (this.#mode === 'rerun') return RUN_AGAIN;
    const { bucketId, key, user, deadline = Infinity } = this.#request as Run['request'];
    this.#suspended = {
      fn,
      bucketId,
      key,
      user,
      deadline,
      wantsRowNote: rows !== undefined,
      transcript,
    };
    return this.#suspension;
  }

  #open(run: Run, name: string, result: StepResult): Returned {
    const { outcome, heldBytes, rowNote, rehearsed } = result;
    const [isSuccess, bytes, jobs] = outcome;
    if (!isSuccess) throw stepFailed(run, name, errorOfOutcome(bytes));
    if (jobs !== undefined) this.#options.jobs?.().adopt(jobs);
    return [
      run.transcript.isRehearsal ? (rehearsed ?? bytes) : bytes,
      heldBytes,
      rowNote ?? undefined,
    ];
  }

  #runInline(run: Run, call: LocatedCall): Returned {
    const { plan, request, engine, meter } = run;
    const { input, key, bucketId, name } = call;
    const shared = this.#inlinePlan(run, call);
    const rows = plan.rows?.ofStep(name, shared.definition);
    const own = rows === undefined ? shared : { ...shared, rows };
    const stepRequest = { input, user: request.user, key: [...key], bucketId };
    const runStep = (): Uint8Array => this.#options.runner().run(own, stepRequest, engine);
    this.#inlineOf = meter;
    try {
      const { result, heldBytes } = runInline(engine, bucketId, runStep);
      return [result, heldBytes, rows?.notedFor(true)?.note];
    } catch (thrown) {
      if (isOfTheStorage(thrown)) throw meter.fail(thrown as ClusterError);
      throw stepFailed(run, name, asRoleError(thrown));
    } finally {
      if (isSameKey(key, request.key))
        meter.stepSpaces = joinMarks(meter.stepSpaces, this.#options.runner().lastSpaces);
      this.#inlineOf = undefined;
      this.#plan = plan;
      this.#request = request;
      this.#engine = engine;
      this.#meter = meter;
    }
  }

  #inlinePlan({ plan, meter, host }: Run, { step, name }: LocatedCall): RunPlan {
    const { role, plan: called } = step;
    const context = host.roles().contextOf(role.name);
    if (context === undefined)
      throw meter.fail(errorWithoutStep(plan.fn, name, new ClusterError('ROLE_UNKNOWN')));
    if (step.inline?.context !== context) {
      const { section = role.name } = role;
      const served = { fn: name, definition: called.definition, section, context };
      step.inline = this.#options.runner().planOf(served);
    }
    return step.inline;
  }
}

/** Returns the error to throw into `run`, and fails the mutation if `run` goes on after it. */
function stepFailed({ plan, meter }: Run, step: string, error: ClusterError): ClusterError {
  plan.rows?.adopt(step, undefined, undefined);
  meter.checkpoint = () => {
    throw meter.fail(rules.errorCaught(plan.fn, step, error));
  };
  return error;
}

/** Calls `work`, which reads the input of a step. Its error fails the mutation. */
function checked<T>({ plan, meter }: Run, step: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    const isInvalid = isOwnError(error, 'REQUEST_INVALID');
    throw meter.fail(isInvalid ? rules.invalidInput(plan.fn, step, error) : asRoleError(error));
  }
}

function isFunction(given: unknown): boolean {
  return typeof (given as Partial<AnyFunction> | undefined)?.run === 'function';
}

function isSpace(given: unknown): boolean {
  return typeof given === 'object' && given !== null && 'format' in given && 'indexes' in given;
}
