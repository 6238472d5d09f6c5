/**
 * Serves mutations and queries on a storage, each before its entry returns. The bucket service has already checked that
 * this instance may serve the call's bucket. `docs/internals/write-path.md` follows a mutation.
 */
import { isOwnError } from '../../foundation/app-error.ts';
import { type Completion, promised } from '../../foundation/async/completion.ts';
import type { ClockTrust } from '../../foundation/clock-trust.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { serve } from '../../net/peer-method.ts';
import type { InternalHandlers } from '../../net/peers.ts';
import type { StorageService } from '../../replication/storage-service.ts';
import type { AnyFunction } from '../../roles/api/define-function.ts';
import type { RoleDefinition, RoleFunction } from '../../roles/api/define-role.ts';
import type { DefinedSpace } from '../../roles/api/spaces/defined-space.ts';
import { type RoleEntry, roleEntry } from '../../roles/role-entry.ts';
import type { BucketStorage } from '../../sharding/buckets/bucket-storage.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { readInput } from '../core/function-values.ts';
import {
  type CallRule,
  callRuleSchema,
  guardedName,
  guardName,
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
import { ownVersionOf } from '../core/versions/describe-function.ts';
import { requireTerms } from '../core/versions/other-version.ts';
import { originOf } from '../core/versions/part-origins.ts';
import { callFingerprintOf, describeRows } from '../describe-rows.ts';
import { functionMethods } from '../peer-methods.ts';
import { markedRequestSchema } from '../steps/core/marks.ts';
import { stepName, stepRequestSchema } from '../steps/core/messages.ts';
import { StepCalls } from '../steps/step-calls.ts';
import { hasSteps } from '../steps/step-catalog.ts';
import type { StepHost } from '../steps/step-host.ts';
import { StepService } from '../steps/step-service.ts';
import { type AccessCheck, accessCheckOf, lacksGuard } from './access-guards.ts';
import { CallerVersions } from './caller-versions.ts';
import { cancelCall } from './cancel-call.ts';
import {
  FunctionRunner,
  type FunctionRunnerOptions,
  type RunPlan,
  type ServedFunction,
} from './function-runner.ts';
import {
  earlierOutcome,
  MutationAttempt,
  type MutationServices,
  type RuntimeWrite,
  replayed,
} from './mutation-attempt.ts';
import { ReadSlice } from './read-slice.ts';
import { type ReceiptLimits, Receipts } from './receipts.ts';
import { ReturnedRows, type ReturnedRowsOptions } from './returned-rows.ts';
import { Turns } from './turns.ts';
import { runForWatchers, runWatchedPart } from './watched-run.ts';

export interface FunctionStorageOptions extends FunctionRunnerOptions {
  /** The storage of the replica set that the instance has joined. */
  readonly storage: () => BucketStorage &
    Pick<StorageService, 'write' | 'startWrite' | 'startRead'>;
  readonly roles: () => Iterable<RoleDefinition>;
  readonly clockTrust?: ClockTrust;
  readonly limits: ReceiptLimits;
  /** Without it, `tx.call` finds no steps. */
  readonly steps?: StepHost;
}

/** What the calls of one function share. */
interface Served {
  readonly plan: RunPlan;
  readonly callers: CallerVersions;
}

const SWEEP_INTERVAL_MS = 1000;

export class FunctionStorage {
  readonly receipts: Receipts;
  readonly steps: StepService | undefined;
  readonly #options: FunctionStorageOptions;
  readonly #entries = new WeakMap<RoleDefinition, ReadonlyMap<string, RoleEntry>>();
  readonly #runner: FunctionRunner;
  readonly #mutations: MutationServices;
  #hasReceipts = false;

  constructor(options: FunctionStorageOptions) {
    const { storage, clock, failures, jobs, eraser } = options;
    const receipts = new Receipts(options.limits, clock, options.clockTrust);
    const shared = { jobs, runner: (): FunctionRunner => this.#runner };
    const calls = new StepCalls({
      ...options,
      runner: shared.runner,
      coordinate: (call, write) => this.steps?.coordinator.start(call, write),
    });
    const runner = new FunctionRunner(options, calls);
    this.steps = options.steps && new StepService({ ...shared, host: options.steps, calls });
    const turns = new Turns(storage, clock, receipts);
    this.#options = options;
    this.receipts = receipts;
    this.#runner = runner;
    this.#mutations = { storage, clock, receipts, turns, runner, failures, jobs, eraser };
  }

  /** Returns the handler that the role host runs for `name`, which is a result of `storageName`. */
  entryOf(role: RoleDefinition, name: string): RoleEntry | undefined {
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
      throw new ClusterError('ROLE_FUNCTION_UNKNOWN', { message, details: { function: name } });
    };
    return (_context, given: unknown) => {
      const request = mutationRequestSchema.safeParse(given).data ?? absent();
      const slot = this.receipts.slotOf(fn, request);
      const find = (rows: MemoryTransaction): Outcome => {
        const earlier = Receipts.exist(rows)
          ? earlierOutcome(this.receipts, rows, slot)
          : undefined;
        if (earlier === undefined || !request.isIdempotencyKey) return earlier ?? absent();
        const caller = new CallerVersions({ spaces: [], output: null }).of(request);
        return replayed(fn, earlier, this.receipts.rowNoteOf(rows, slot), caller);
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
    const roles = [...this.#options.roles()];
    const isNeeded =
      hasSteps(roles) ||
      roles.some(({ functions = {} }) =>
        Object.values(functions).some(({ kind }) => kind === 'mutation'),
      );
    await this.steps?.settlement.keepSpaces();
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
    if (this.#hasReceipts) await this.receipts.sweep(this.#options.storage(), signal);
  }

  handlers(): InternalHandlers {
    return new Map([
      ...(this.steps?.handlers() ?? []),
      serve(functionMethods.release, ({ bucketIds, ids }) =>
        this.#options.storage().write((rows) => Receipts.release(rows, bucketIds, ids)),
      ),
      serve(functionMethods.cancel, (request) => {
        const { storage, clock } = this.#options;
        return cancelCall({ storage: storage(), receipts: this.receipts, clock }, request);
      }),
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
    const limits = this.#runner.budgets.limitsOf(definition, undefined);
    try {
      this.#runner.budgets.enforceOutside(fn, limits, () => readInput(definition.input, input));
      return true;
    } catch (error) {
      if (isOwnError(error, 'REQUEST_INVALID')) return false;
      throw error;
    }
  }

  /** Commits a write of the runtime, unless an earlier attempt of the request has an outcome. */
  commitOnce(write: RuntimeWrite, request: MutationRequest): Promise<Outcome> {
    return promised((done) => new MutationAttempt(this.#mutations, write, request, done).start());
  }

  /** Runs a mutation job in the caller's transaction. */
  runIn(job: ServedFunction, request: QueryRequest, engine: MemoryTransaction): Uint8Array {
    return this.#runner.run(this.#runner.planOf(job), request, engine);
  }

  #entriesOf({
    name: role,
    section = role,
    functions = {},
    steps = {},
  }: RoleDefinition): Map<string, RoleEntry> {
    const entries = Object.entries(functions).flatMap(([name, definition]) => {
      const named = { fn: `${role}.${name}`, definition, section };
      const entry = this.#entryOf(named);
      const served = storageName(definition.kind, name);
      const own = [served, guardedName(served)].map((each) => [each, entry] as const);
      if (definition.kind === 'queryAll')
        own.push([guardName(name), this.#entryOf(named, 'guard')]);
      return own;
    });
    for (const [name, definition] of Object.entries(steps)) {
      const entry = this.#entryOf({ fn: `${role}.${name}`, definition, section }, 'step');
      entries.push([stepName(name), entry]);
    }
    return new Map(entries);
  }

  #entryOf(named: Omit<ServedFunction, 'context'>, use?: 'step' | 'guard'): RoleEntry {
    const { definition } = named;
    let served: Served | undefined;
    return roleEntry((context, request, done) => {
      if (served?.plan.context !== context) {
        const callers = served?.callers ?? this.#callersOf(definition);
        const plan = this.#runner.planOf({ ...named, context });
        served = { plan: use === 'guard' ? { ...plan, isReplay: true } : plan, callers };
      }
      if (use === 'step') this.#startStep(served, request, done);
      else if (definition.kind === 'mutation') this.#startMutation(served, request, done);
      else if (definition.kind === 'query' || use === 'guard')
        this.#startQuery(served, request, done);
      else this.#startPart(served, request, done);
    });
  }

  #callersOf(definition: AnyFunction): CallerVersions {
    const rows = describeRows(definition, this.#options.roles());
    return new CallerVersions(rows, callFingerprintOf(definition, rows));
  }

  #startMutation(served: Served, given: unknown, done: Completion<unknown>): void {
    const mutation: MutationRequest = mutationRequestSchema.parse(given);
    const { awaitsJobs, turn } = given as MutationRequest;
    if (awaitsJobs === true) mutation.awaitsJobs = true;
    const plan = planOfCall(
      served,
      given,
      mutation,
      mutation.isIdempotencyKey ? 'receipt' : undefined,
    );
    if (turn !== undefined) mutation.turn = storageTurnSchema.parse(turn);
    new MutationAttempt(this.#mutations, plan, mutation, done).start();
  }

  #startStep(served: Served, given: unknown, done: Completion<unknown>): void {
    if (this.steps === undefined) throw new ClusterError('ROLE_FUNCTION_UNKNOWN');
    const request = stepRequestSchema.parse(given);
    const noteFor = request.wantsRowNote === true ? 'step' : undefined;
    this.steps.participant.start(planOfCaller(served, request, noteFor, undefined), request, done);
  }

  #startQuery(served: Served, given: unknown, done: Completion<unknown>): void {
    const query = queryRequestSchema.parse(given);
    const { clients } = given as { readonly clients?: unknown };
    const plan = planOfCall(served, given, query, undefined);
    const read = (reader: MemoryTransaction): Uint8Array | StampedResult => {
      if (clients !== undefined) {
        const planOf = (request: QueryRequest): RunPlan =>
          planOfCall(served, given, request, undefined);
        const run = { runner: this.#runner, planOf, request: query, reader };
        return runForWatchers(run, watchingClientsSchema.parse(clients));
      }
      const result = this.#runner.run(plan, query, reader);
      // A router of 0.6.0 may be running this for a watch.
      reader.markQueried();
      return result;
    };
    this.#startRead(read, query.waitMs, done);
  }

  #startPart(served: Served, given: unknown, done: Completion<unknown>): void {
    const request = queryAllRequestSchema.parse(given);
    const plan = planOfCall(served, given, request, undefined);
    // Only a router that knows the guard runs it, because a part has no key whose rows it could read.
    if (plan.guard !== undefined && ruleOf(given)?.guard === undefined) throw lacksGuard(plan.fn);
    const { wantsMark, awaitedHolds } = markedRequestSchema.parse(given);
    const read = (reader: MemoryTransaction): unknown => {
      const mark = wantsMark === true ? this.steps?.marks.markIfNeeded(reader) : undefined;
      if (mark !== undefined) return { mark };
      if (awaitedHolds !== undefined) this.steps?.marks.requireApplied(awaitedHolds);
      return this.#readPart(plan, request, reader);
    };
    this.#startRead(read, undefined, done);
  }

  #startRead(
    read: (reader: MemoryTransaction) => unknown,
    timeoutMs: number | undefined,
    done: Completion<unknown>,
  ): void {
    this.#options.storage().startRead(read, timeoutMs === undefined ? {} : { timeoutMs }, done);
  }

  #readPart(plan: RunPlan, request: QueryAllRequest, reader: MemoryTransaction): unknown {
    const { storage, clock } = this.#options;
    const slice = plan.definition.sliced === true ? request.slice : undefined;
    const readSlice = slice && new ReadSlice(slice, storage().buckets, clock);
    const opened = new Set<DefinedSpace>();
    const run = (own: RunPlan): Uint8Array =>
      this.#runner.run(own, { ...request, readSlice, opened }, reader);
    const { result: part, ...watched } =
      request.isWatched === true ? runWatchedPart(plan, run, reader) : { result: run(plan) };
    const reply = readSlice === undefined ? { part } : readSlice.reply(part);
    return reply && { ...reply, ...watched, origin: originOf(plan.definition, opened) };
  }
}

/** Adds what a call needs for its user and its caller's version, or throws the request for the caller's terms. */
function planOfCall(
  served: Served,
  given: unknown,
  request: QueryAllRequest,
  noteFor: ReturnedRowsOptions['noteFor'],
): RunPlan {
  const guard = accessCheckOf(served.plan, request.user, ruleOf(given));
  return planOfCaller(served, request, noteFor, guard);
}

/** The request's `rule` is not in its schema, because one more field there makes every parsed request larger. */
function ruleOf(given: unknown): CallRule | undefined {
  const { rule } = given as { readonly rule?: unknown };
  return rule === undefined ? undefined : callRuleSchema.parse(rule);
}

function planOfCaller(
  { plan, callers }: Served,
  request: QueryAllRequest,
  noteFor: ReturnedRowsOptions['noteFor'],
  guard: AccessCheck | undefined,
): RunPlan {
  const { fn, definition } = plan;
  if (!callers.isOwn(request)) requireTerms(definition, request);
  const caller = callers.of(request);
  const rows =
    caller.hasOtherRows || noteFor !== undefined
      ? new ReturnedRows({ fn, definition, own: callers.own, caller, noteFor })
      : undefined;
  return guard === undefined && rows === undefined ? plan : { ...plan, rows, guard };
}
