/**
 * Sends calls of mutations and queries to the storages. Every instance can do so, whether or not it runs the function's
 * role, because all instances have the same code.
 *
 * A mutation is sent again until it has an outcome or its deadline has passed. That is safe because the storage records
 * the outcome, and returns it instead of running the mutation twice. Once an attempt may have run, only a recorded
 * outcome is final, and every other failure is reported as OUTCOME_UNKNOWN.
 *
 * A call that the storage's version of the application would misread is also sent again until its deadline (see
 * `core/versions/other-version.ts`).
 */
import type { Topology } from '../../contract/cluster-config.ts';
import { rejectRounded } from '../../contract/parsing/rounded-numbers.ts';
import { isOwnError } from '../../foundation/app-error.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Random } from '../../foundation/random.ts';
import { didYouMean } from '../../foundation/suggest.ts';
import { isNotExecuted, isOverloaded, maySucceedSoon } from '../../net/core/execution-proof.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import type { CopyWaits } from '../../reference/copy-waits.ts';
import { type AnyFunction, reference } from '../../roles/api/define-function.ts';
import type { MutationCallOptions } from '../../roles/api/function-client.ts';
import type { RoleHost } from '../../roles/role-host.ts';
import { type BucketCall, requireBuckets } from '../../sharding/buckets/bucket-call.ts';
import { isWorthRepeating } from '../../sharding/router/core/call-timeout.ts';
import type { RouterService } from '../../sharding/router/router-service.ts';
import { bucketOfCallKey, type CallKey, callKeyOf, isSameKey } from '../core/call-key.ts';
import { mutationUnknown, readCallOptions } from '../core/call-options.ts';
import type { SpentReceipt } from '../core/client-protocol.ts';
import { encodeResult, encodeValue, readInput } from '../core/function-values.ts';
import {
  asStamped,
  type CallRule,
  guardedName,
  type MutationRequest,
  type Outcome,
  openOutcome,
  type Part,
  type QueryAllRequest,
  type QueryRequest,
  readPart,
  type StampedResult,
  type StorageTurn,
  storageName,
  type WatchingClients,
} from '../core/messages.ts';
import { routeInput } from '../core/routed-input.ts';
import { ownVersionOf } from '../core/versions/describe-function.ts';
import {
  asksForTerms,
  encodeTerms,
  isWaitForCode,
  requireCommittedFit,
  requireFit,
  waitForCode,
} from '../core/versions/other-version.ts';
import { firstUnlike, isSameCode, originOf } from '../core/versions/part-origins.ts';
import type { RowTerms } from '../core/versions/row-terms.ts';
import { callFingerprintOf, describeRows } from '../describe-rows.ts';
import { FunctionBudgets } from '../function-budgets.ts';
import type { ReceiptReleases } from './receipt-releases.ts';
import { SlicedRead } from './sliced-read.ts';
import type { StorageVersions } from './storage-versions.ts';

export interface FunctionRouterOptions {
  readonly router: Pick<
    RouterService,
    'call' | 'readReplica' | 'whole' | 'bucketCount' | 'ownerOf'
  >;
  /** Runs the call without a network hop if this instance leads the bucket's replica set. Otherwise it returns undefined. */
  readonly callHere: (call: BucketCall) => Promise<unknown> | undefined;
  readonly releases: Pick<ReceiptReleases, 'add'>;
  readonly roles: () => Pick<RoleHost, 'definitions' | 'enabled'>;
  readonly topology: () => Topology;
  readonly clock: Clock;
  readonly random: Random;
  /** Default: the limits of an instance that has no successor. */
  readonly budgets?: FunctionBudgets;
  /** Default: the storages are not asked about calls that this instance rejects, and none of them runs 0.3.0. */
  readonly versions?: Pick<StorageVersions, 'wouldAccept' | 'areChecked'>;
  /** Serves the option `waitFor`. Default: the option is rejected. */
  readonly jobWaits?: () => JobWaits;
  readonly copyWaits?: Pick<CopyWaits, 'after'>;
}

export interface AppliedMutation {
  readonly result: Uint8Array;
  /** The IDs of the jobs to wait for. It is undefined if the storage has not recorded them. */
  readonly jobs: readonly string[] | undefined;
}

export interface JobWaits {
  /** Calls `mutate`, and resolves with its result once its jobs are done. If it could not wait, it throws at once instead. */
  after(
    fn: string,
    deadlineMs: number,
    mutate: () => Promise<AppliedMutation>,
  ): Promise<Uint8Array>;
}

export interface ClientAttempt {
  readonly id: string;
  readonly isRepeat: boolean;
  readonly turn?: StorageTurn | undefined;
  /** The router sets this once a mutation with a turn has an outcome. */
  bucketId?: number;
  /** The router sets this if the call's receipt is no longer needed once the client has the outcome. */
  spent?: SpentReceipt;
}

export interface FunctionCall {
  readonly role: string;
  readonly name: string;
  readonly input: unknown;
  readonly user: string;
  /** Set for a browser's call of a function that has a guard. */
  readonly rule?: CallRule | undefined;
  /** The caller's options, not validated yet. */
  readonly options: MutationCallOptions | undefined;
  /** Set by a client that retries by itself, perhaps through another router. */
  readonly attempt?: ClientAttempt | undefined;
  /** The sharding key, if the runtime has built the input itself. The router then leaves its validation to the storage. */
  readonly key?: CallKey;
  /** Makes a query ignore `preferReplica`. A follower's rows could take a watcher back in time. */
  readonly needsLeader?: boolean;
}

type StampedCall = FunctionCall & { readonly clients?: WatchingClients | undefined };

type Route = Pick<BucketCall, 'role' | 'fn' | 'timeoutMs'> & { readonly group: string };

/** What the calls of one function share. Building its names for each call would mean hashing them at each lookup. */
interface Names {
  readonly role: string;
  readonly name: string;
  /** The function's full name, `<role>.<function>`. */
  readonly full: string;
  readonly onStorage: string;
  readonly fingerprint: string;
  readonly rows: RowTerms;
  /** Until this time, calls carry their terms from the start, because a storage has recently asked for them. */
  sendsTermsUntilMs: number;
}

/** A call that is being sent. */
interface Pending<Request extends QueryAllRequest> {
  readonly call: FunctionCall;
  readonly definition: AnyFunction;
  readonly route: Route;
  readonly request: Request;
  /** When the retries end, on the monotonic clock. */
  readonly deadlineMs: number;
}

/** A mutation that is being sent. */
interface Sending extends Pending<QueryRequest> {
  readonly id: string;
  readonly isIdempotencyKey: boolean;
  /** When the retries end, on the wall clock. */
  readonly deadline: number;
  isRepeat: boolean;
}

const RETRY_DELAY_MS = 5;
const RETRY_DELAY_MS_MAX = 200;
/**
 * The timeout of a mutation's first attempt. Later attempts wait longer. A reply can be lost while the connection stays
 * open, so an attempt that waited for the call's whole timeout would leave no time for a retry.
 */
const ATTEMPT_MS = 2000;
const SENDS_TERMS_MS = 5000;

const FOLLOWERS_FIRST = { preferReplica: true, balance: true } as const;

export class FunctionRouter {
  readonly #options: FunctionRouterOptions;
  readonly #groups = new WeakMap<Topology, Map<string, readonly string[]>>();
  readonly #names = new WeakMap<AnyFunction, Names>();
  readonly #budgets: FunctionBudgets;
  readonly #idPrefix: string;
  #idCount = 0;

  constructor(options: FunctionRouterOptions) {
    this.#options = options;
    this.#budgets = options.budgets ?? new FunctionBudgets({ clock: options.clock });
    this.#idPrefix = options.random.uuid().replaceAll('-', '').slice(-20);
  }

  find(role: string, name: string): AnyFunction | undefined {
    const functions = this.#options.roles().definitions.get(role)?.functions;
    return functions !== undefined && Object.hasOwn(functions, name) ? functions[name] : undefined;
  }

  /** Returns the full names of the functions that only read. */
  queries(): readonly string[] {
    return [...this.#options.roles().definitions].flatMap(([role, { functions = {} }]) =>
      Object.entries(functions).flatMap(([name, { kind }]) =>
        kind === 'mutation' ? [] : `${role}.${name}`,
      ),
    );
  }

  /** Resolves with the result in MessagePack. `defined` is for a function of the runtime, which no role lists. */
  call(call: FunctionCall, defined?: AnyFunction): Promise<Uint8Array> {
    let definition = defined;
    try {
      definition ??= this.find(call.role, call.name) ?? this.#unknown(call);
      rejectRounded(definition.input, call.input);
      if (definition.kind === 'mutation') return this.#mutate(call, definition);
      if (definition.kind === 'queryAll') return this.#queryAll(call, definition);
      return this.#query(call, definition) as Promise<Uint8Array>;
    } catch (error) {
      const mayHaveRun = definition?.kind === 'mutation' && call.attempt?.isRepeat === true;
      return this.#blame(call, definition, error).then((cause) =>
        Promise.reject(failureOf(call, mayHaveRun, cause)),
      );
    }
  }

  /** Runs a keyed query, and reads in the same transaction which mutations of these browser clients its result includes. */
  callStamped(call: FunctionCall, clients: WatchingClients | undefined): Promise<StampedResult> {
    const stamped: StampedCall = { ...call, clients };
    return this.call(stamped).then(asStamped);
  }

  /** Throws if the function is unknown. */
  kindOf(call: FunctionCall): AnyFunction['kind'] {
    return (this.find(call.role, call.name) ?? this.#unknown(call)).kind;
  }

  /** Validates a call of a keyed function without sending it, and returns where it would go. */
  locate(call: FunctionCall): { readonly group: string; readonly bucketId: number } {
    const definition = this.find(call.role, call.name) ?? this.#unknown(call);
    const route = this.#routeOf(call, definition);
    return { group: route.group, bucketId: this.#keyedRequest(call, definition, route).bucketId };
  }

  /** Returns the error for a call that this instance has rejected. It is a 503 if the storages' version would accept it. */
  async #blame(
    call: FunctionCall,
    definition: AnyFunction | undefined,
    error: unknown,
  ): Promise<unknown> {
    const { role, name } = call;
    const isOfInput = isOwnError(error, 'REQUEST_INVALID') && call.key === undefined;
    if (!isOfInput && !isOwnError(error, 'ROLE_FUNCTION_UNKNOWN')) return error;
    try {
      readCallOptions(call.options, definition?.kind);
      const input = encodeValue(call.input, 'input');
      const fingerprint = definition && ownVersionOf(definition).fingerprint;
      const groups = this.groupsOf(role);
      const rejected = { groups, role, name, input, fingerprint };
      if ((await this.#options.versions?.wouldAccept(rejected)) !== true) return error;
    } catch {
      // The options are wrong or the input cannot be sent, whatever the version.
      return error;
    }
    const { message, field } = error;
    return new ClusterError('SCHEMA_STALE', {
      message: `The storage's version of ${role}.${name} accepts this call, but the router's does not (${message}). Nothing was applied. Try again, or finish the rollout.`,
      ...(field === undefined ? {} : { field }),
    });
  }

  #query(call: StampedCall, definition: AnyFunction): Promise<unknown> {
    const { clock, callHere } = this.#options;
    const route = this.#routeOf(call, definition);
    const request = this.#keyedRequest(call, definition, route);
    if (call.clients !== undefined) Object.assign(request, { clients: call.clients });
    const deadlineMs = clock.monotonicMs() + route.timeoutMs;
    const pending = { call, definition, route, request, deadlineMs };
    const here = prefersReplica(pending) ? undefined : callHere(readOf(pending, route.timeoutMs));
    return (here ?? this.#routeQuery(pending, route.timeoutMs)).catch((error: unknown) => {
      const send = (timeoutMs: number): Promise<unknown> => this.#routeQuery(pending, timeoutMs);
      // Only the router can wait for a leader and follow a bucket that has moved.
      const leftMs = Math.floor(deadlineMs - clock.monotonicMs());
      if (here === undefined || !isPassing(error) || leftMs <= 0)
        return this.#readAgain(pending, error, send);
      return send(leftMs).catch((next: unknown) => this.#readAgain(pending, next, send));
    });
  }

  #routeQuery(pending: Pending<QueryRequest>, timeoutMs: number): Promise<unknown> {
    const { router } = this.#options;
    const { call, definition } = pending;
    const read = readOf(pending, timeoutMs);
    const sent = prefersReplica(pending)
      ? router.readReplica(read, FOLLOWERS_FIRST)
      : router.call(read);
    if (definition.output === undefined || this.#storagesCheck) return sent;
    return sent.then((result) => {
      requireFit(
        this.#namesOf(call, definition).full,
        ownVersionOf(definition),
        asStamped(result).result,
      );
      return result;
    });
  }

  /** Repeats a read that has failed, for as long as it waits for matching code. */
  async #readAgain<T>(
    pending: Pending<QueryAllRequest>,
    firstError: unknown,
    send: (timeoutMs: number) => Promise<T>,
  ): Promise<T> {
    const { clock } = this.#options;
    const fn = this.#namesOf(pending.call, pending.definition).full;
    let error = firstError;
    for (let delayMs = RETRY_DELAY_MS; ; delayMs = Math.min(2 * delayMs, RETRY_DELAY_MS_MAX)) {
      error = this.#asWait(pending, error) ?? error;
      const timeoutMs = Math.floor(pending.deadlineMs - clock.monotonicMs() - delayMs);
      if (!isWaitForCode(fn, error) || !isWorthRepeating(timeoutMs, pending.route.timeoutMs))
        throw error;
      try {
        await clock.sleep(delayMs);
        return await send(timeoutMs);
      } catch (next) {
        error = next;
      }
    }
  }

  #queryAll(call: FunctionCall, definition: AnyFunction): Promise<Uint8Array> {
    const route = this.#routeOf(call, definition);
    const input = encodeValue(call.input, 'input');
    const parsed = this.#ofApplication(call, definition, route, () =>
      readInput(definition.input, input),
    );
    const request = {
      input,
      user: call.user,
      fingerprint: this.#namesOf(call, definition).fingerprint,
    };
    this.#addTermsIfAsked(call, definition, route, request);
    const deadlineMs = this.#options.clock.monotonicMs() + route.timeoutMs;
    const pending = { call, definition, route, request, deadlineMs };
    const send = async (timeoutMs: number): Promise<Uint8Array> =>
      this.#merge(pending, await this.#readParts(pending, timeoutMs), parsed);
    return send(route.timeoutMs).catch((error: unknown) => this.#readAgain(pending, error, send));
  }

  async #readParts(pending: Pending<QueryAllRequest>, timeoutMs: number): Promise<readonly Part[]> {
    const { router, clock } = this.#options;
    const { call, definition, request } = pending;
    const route = { ...pending.route, timeoutMs };
    const choice = definition.preferReplica === true ? FOLLOWERS_FIRST : undefined;
    const fn = this.#namesOf(call, definition).full;
    if (definition.sliced === true)
      return new SlicedRead({ router, clock, fn, route, request, choice }).parts();
    const replies = await router.whole.read({ ...route, args: [request] }, choice);
    return Array.from(replies.values(), readPart);
  }

  #merge(
    { call, definition, route }: Pending<QueryAllRequest>,
    encoded: readonly Part[],
    input: unknown,
  ): Uint8Array {
    const fn = this.#namesOf(call, definition).full;
    const parts = encoded.map(({ part, origin }) => ({ value: decode(part), origin }));
    const unlike = firstUnlike(parts);
    if (unlike !== undefined)
      throw waitForCode(
        fn,
        `differs between replica sets, and so does the shape of "${unlike}"`,
        unlike,
      );
    const values = parts.map(({ value }) => value);
    try {
      return this.#ofApplication(call, definition, route, () =>
        encodeResult(definition.output, definition.merge?.(values, input)),
      );
    } catch (error) {
      const roles = [...this.#options.roles().definitions.values()];
      const own = originOf(
        definition,
        roles.flatMap(({ spaces = [] }) => spaces),
      );
      const isOwnCode = parts.every(({ origin = own }) => isSameCode(origin, own));
      if (isOwnCode || !isOwnError(error, 'ROLE_FAILED')) throw error;
      throw waitForCode(
        fn,
        `returns parts that the caller cannot merge (${error.message})`,
        error.field,
      );
    }
  }

  #mutate(call: FunctionCall, definition: AnyFunction): Promise<Uint8Array> {
    const { clock } = this.#options;
    const { attempt, options } = call;
    const route = this.#routeOf(call, definition);
    const sending: Sending = {
      call,
      definition,
      route,
      request: this.#keyedRequest(call, definition, route),
      id: options?.idempotencyKey ?? attempt?.id ?? this.#idPrefix + (this.#idCount++).toString(36),
      isIdempotencyKey: options?.idempotencyKey != null,
      deadline: clock.wallMs() + route.timeoutMs,
      deadlineMs: clock.monotonicMs() + route.timeoutMs,
      isRepeat: attempt?.isRepeat ?? false,
    };
    if (options?.waitFor === 'copies') return this.#sendAndCopy(sending);
    if (options?.waitFor != null) return this.#sendAndWait(sending);
    // This is `#send` with one promise fewer, because most calls come this way.
    const finish = (outcome: Outcome): Uint8Array => this.#finish(sending, outcome);
    const retry = (error: unknown): Promise<Uint8Array> => this.#retry(sending, error).then(finish);
    return this.#sendFirst(sending).then(finish, retry);
  }

  /** The wait begins after the retries have ended, so none of its errors can send the mutation again. */
  #sendAndWait(sending: Sending): Promise<Uint8Array> {
    const waits = this.#options.jobWaits?.();
    if (waits === undefined) throw new ClusterError('NOT_SUPPORTED', { field: 'waitFor' });
    const { full } = this.#namesOf(sending.call, sending.definition);
    return waits.after(full, sending.deadlineMs, () =>
      this.#send(sending).then((outcome) => ({
        result: this.#finish(sending, outcome),
        jobs: outcome[2],
      })),
    );
  }

  #sendAndCopy(sending: Sending): Promise<Uint8Array> {
    const { copyWaits, clock } = this.#options;
    if (copyWaits === undefined) throw new ClusterError('NOT_SUPPORTED', { field: 'waitFor' });
    const { full: fn } = this.#namesOf(sending.call, sending.definition);
    if (!isSameKey(sending.request.key, [reference()]))
      throw new ClusterError('REQUEST_INVALID', {
        field: 'waitFor',
        message: `waitFor: "copies" needs a mutation with "by: reference", so ${fn} was not run. It cannot wait for the copies of what a job writes.`,
      });
    const timeoutMs = sending.deadlineMs - clock.monotonicMs();
    return copyWaits.after({ fn, group: sending.route.group, timeoutMs }, () =>
      this.#send(sending).then((outcome) => this.#finish(sending, outcome)),
    );
  }

  #send(sending: Sending): Promise<Outcome> {
    return this.#sendFirst(sending).catch((error: unknown) => this.#retry(sending, error));
  }

  #sendFirst(sending: Sending): Promise<Outcome> {
    const { router, callHere } = this.#options;
    const first = attemptOf(sending, sending.route.timeoutMs);
    // Only the first attempt may run locally. Retries go through the router, which can wait for a leader and follow a
    // bucket that has moved.
    return (callHere(first) ?? router.call(first)) as Promise<Outcome>;
  }

  /** Opens a mutation's outcome, and releases its receipt if it can. A client does that once the outcome has reached it. */
  #finish(sending: Sending, outcome: Outcome): Uint8Array {
    const { call, definition, route, request, id } = sending;
    // A storage checks a result before it commits, but a receipt may be from any version.
    const mayBeOlder = sending.isRepeat || sending.isIdempotencyKey;
    if (outcome[0] && definition.output !== undefined && (mayBeOlder || !this.#storagesCheck))
      requireCommittedFit(this.#namesOf(call, definition).full, definition, outcome[1]);
    if (!mayBeOlder) {
      const receipt: SpentReceipt = [route.group, request.bucketId, id, outcome[1].length];
      if (call.attempt === undefined) this.release(receipt);
      else call.attempt.spent = receipt;
    }
    if (call.attempt?.turn !== undefined) call.attempt.bucketId = request.bucketId;
    return openOutcome(outcome);
  }

  release(receipt: SpentReceipt): void {
    this.#options.releases.add(receipt);
  }

  /** Repeats a mutation whose first attempt has failed, until it has an outcome or another attempt is pointless. */
  async #retry(sending: Sending, firstError: unknown): Promise<Outcome> {
    const { clock, router } = this.#options;
    const { call, route, deadlineMs } = sending;
    let error = firstError;
    for (let delayMs = RETRY_DELAY_MS; ; delayMs = Math.min(2 * delayMs, RETRY_DELAY_MS_MAX)) {
      error = this.#asWait(sending, error) ?? error;
      sending.isRepeat ||= error instanceof ClusterError && error.code === 'OUTCOME_UNKNOWN';
      const timeoutMs = Math.floor(deadlineMs - clock.monotonicMs() - delayMs);
      if (!isWorthRetrying(error, sending) || !isWorthRepeating(timeoutMs, route.timeoutMs))
        throw failureOf(call, sending.isRepeat, error);
      try {
        await clock.sleep(delayMs);
        return (await router.call(attemptOf(sending, timeoutMs))) as Outcome;
      } catch (next) {
        error = next;
      }
    }
  }

  #keyedRequest(call: FunctionCall, definition: AnyFunction, route: Route): QueryRequest {
    const input = encodeValue(call.input, 'input');
    const given =
      call.key ??
      this.#ofApplication(call, definition, route, () =>
        definition.by?.(routeInput(definition.input, input)),
      );
    const key = callKeyOf(given, this.#namesOf(call, definition).full) as QueryRequest['key'];
    const bucketId = bucketOfCallKey(key, requireBuckets(this.#options.router, route.group));
    const { user } = call;
    const waitMs = route.timeoutMs;
    const { fingerprint } = this.#namesOf(call, definition);
    const request = { input, user, key, bucketId, waitMs, fingerprint };
    if (call.rule !== undefined) Object.assign(request, { rule: call.rule });
    this.#addTermsIfAsked(call, definition, route, request);
    return request;
  }

  #addTermsIfAsked(
    call: FunctionCall,
    definition: AnyFunction,
    route: Route,
    request: QueryAllRequest,
  ): void {
    const names = this.#namesOf(call, definition);
    if (names.sendsTermsUntilMs === 0) return;
    if (names.sendsTermsUntilMs < this.#options.clock.monotonicMs()) names.sendsTermsUntilMs = 0;
    request.terms ??= this.#ofApplication(call, definition, route, () =>
      encodeTerms(definition, request.input),
    );
  }

  /**
   * Returns the error with which a call waits if the storage has asked for its terms or lacks the function, and
   * undefined after any other error.
   */
  #asWait(
    { call, definition, route, request }: Pending<QueryAllRequest>,
    error: unknown,
  ): ClusterError | undefined {
    const names = this.#namesOf(call, definition);
    if (asksForTerms(error)) {
      names.sendsTermsUntilMs = this.#options.clock.monotonicMs() + SENDS_TERMS_MS;
      this.#addTermsIfAsked(call, definition, route, request);
      request.rows ??= JSON.stringify(names.rows);
      return waitForCode(names.full, 'differs');
    }
    const isAbsent =
      isOwnError(error, 'ROLE_FUNCTION_UNKNOWN') && error.message.includes(`"${route.fn}"`);
    if (!isAbsent || call.key !== undefined) return undefined;
    const kind = call.rule?.guard === undefined ? definition.kind : `guarded ${definition.kind}`;
    return waitForCode(names.full, `has no ${kind} "${call.name}"`);
  }

  get #storagesCheck(): boolean {
    return this.#options.versions?.areChecked !== false;
  }

  /** Runs application code (a `by` or `merge` callback, or a schema), and wraps its exceptions as a storage would. */
  #ofApplication<T>(call: FunctionCall, definition: AnyFunction, route: Route, work: () => T): T {
    const limits = this.#budgets.limitsOf(definition, route.timeoutMs);
    try {
      return this.#budgets.enforceOutside(this.#namesOf(call, definition).full, limits, work);
    } catch (error) {
      if (error instanceof ClusterError) throw error;
      const message = error instanceof Error ? error.message : String(error);
      throw new ClusterError('ROLE_FAILED', { message, cause: error });
    }
  }

  #routeOf(call: FunctionCall, definition: AnyFunction): Route {
    const { role, onStorage } = this.#namesOf(call, definition);
    const fn = call.rule?.guard === undefined ? onStorage : guardedName(onStorage);
    const { timeoutMs, group = this.groupOf(role) } = readCallOptions(
      call.options,
      definition.kind,
    );
    return { role, fn, timeoutMs, group };
  }

  #namesOf({ role, name }: FunctionCall, definition: AnyFunction): Names {
    const known = this.#names.get(definition);
    // An application may list one definition under several names.
    if (known?.role === role && known.name === name) return known;
    const onStorage = storageName(definition.kind, name);
    const rows = describeRows(definition, this.#options.roles().definitions.values());
    const names = {
      role,
      name,
      full: `${role}.${name}`,
      onStorage,
      fingerprint: callFingerprintOf(definition, rows),
      rows,
      sendsTermsUntilMs: 0,
    };
    this.#names.set(definition, names);
    return names;
  }

  /** Returns the one vshard group whose replica sets run a role, and throws if there is not exactly one. */
  groupOf(role: string): string {
    const topology = this.#options.topology();
    let known = this.#groups.get(topology);
    if (known === undefined) {
      known = new Map<string, readonly string[]>();
      this.#groups.set(topology, known);
    }
    const groups = known.get(role) ?? this.#groupsWith(topology, role);
    const group = groups[0];
    if (group === undefined) {
      if (Object.keys(topology.replicasets).length === 0) throw new ClusterError('NOT_READY');
      const message = `No replica set runs the role "${role}". Enable it on the storages.`;
      throw new ClusterError('ROLE_UNKNOWN', { message });
    }
    known.set(role, groups);
    if (groups.length === 1) return group;
    throw new ClusterError('REQUEST_INVALID', {
      field: 'group',
      message: `The role "${role}" runs in the vshard groups ${groups.join(' and ')}. Choose one with the option "group".`,
    });
  }

  /** Returns the vshard groups whose replica sets run a role. */
  groupsOf(role: string): readonly string[] {
    const topology = this.#options.topology();
    return this.#groups.get(topology)?.get(role) ?? this.#groupsWith(topology, role);
  }

  #groupsWith({ replicasets }: Topology, role: string): readonly string[] {
    const roles = this.#options.roles();
    const sets = Object.values(replicasets).filter((set) =>
      roles.enabled(set.roles).includes(role),
    );
    return [...new Set(sets.map((set) => set.vshard_group))];
  }

  #unknown({ role, name }: FunctionCall): never {
    const definition = this.#options.roles().definitions.get(role);
    if (definition === undefined)
      throw new ClusterError('ROLE_UNKNOWN', { message: `The application has no role "${role}".` });
    const suggestion = didYouMean(name, Object.keys(definition.functions ?? {}));
    throw new ClusterError('ROLE_FUNCTION_UNKNOWN', {
      message: `Role "${role}" has no mutation or query "${name}"${suggestion}`,
    });
  }
}

function prefersReplica({ call, definition }: Pending<QueryRequest>): boolean {
  return definition.preferReplica === true && call.needsLeader !== true;
}

function readOf({ route, request }: Pending<QueryRequest>, timeoutMs: number): BucketCall {
  const { group, role, fn } = route;
  return { group, role, fn, bucketId: request.bucketId, mode: 'read', args: [request], timeoutMs };
}

/**
 * Builds the call for one attempt. Fields are copied one by one, because object spread measurably slows short
 * mutations.
 */
function attemptOf(sending: Sending, timeoutMs: number): BucketCall {
  const { route, id, isIdempotencyKey, deadline, isRepeat } = sending;
  const { group, role, fn } = route;
  const { input, user, key, bucketId, fingerprint, terms, rows } = sending.request;
  const requestTimeoutMs = ATTEMPT_MS + route.timeoutMs - timeoutMs;
  const waitMs = Math.min(timeoutMs, requestTimeoutMs);
  const sent: MutationRequest = {
    input,
    user,
    key,
    bucketId,
    id,
    isIdempotencyKey,
    deadline,
    isRepeat,
    waitMs,
    fingerprint,
  };
  if (sending.call.rule !== undefined) Object.assign(sent, { rule: sending.call.rule });
  if (sending.call.attempt?.turn !== undefined) sent.turn = sending.call.attempt.turn;
  if (terms !== undefined) sent.terms = terms;
  if (rows !== undefined) sent.rows = rows;
  if (sending.call.options?.waitFor === 'mutationJobs') sent.awaitsJobs = true;
  return { group, role, fn, bucketId, mode: 'write', args: [sent], timeoutMs, requestTimeoutMs };
}

/**
 * Returns whether a mutation is retried after this error. RECEIPTS_FULL means that the storage has no room to record
 * the outcome until older records expire. For calls without an idempotency key, that happens within seconds, so a retry
 * may succeed. The records of calls with a key last for hours, so such a call is not retried.
 */
function isWorthRetrying(error: unknown, { isIdempotencyKey }: Sending): boolean {
  if (!(error instanceof ClusterError)) return false;
  if (error.code === 'RECEIPTS_FULL') return !isIdempotencyKey;
  return error.code === 'OUTCOME_UNKNOWN' || isPassing(error);
}

function isPassing(error: unknown): boolean {
  if (!(error instanceof ClusterError) || isOverloaded(error)) return false;
  return maySucceedSoon(error) || isNotExecuted(error);
}

function failureOf({ role, name }: FunctionCall, mayHaveRun: boolean, error: unknown): Error {
  return mayHaveRun ? mutationUnknown(`${role}.${name}`, error) : (error as Error);
}
