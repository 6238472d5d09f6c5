/**
 * Sends calls of mutations and queries to the storages. Every instance can do so, whether or not it runs the function's
 * role, because all instances have the same code.
 *
 * A mutation is sent again until it has an outcome or its deadline has passed. That is safe because the storage records
 * the outcome, and returns it instead of running the mutation twice. Once an attempt may have run, only a recorded
 * outcome is final, and every other failure is reported as OUTCOME_UNKNOWN.
 */
import type { Topology } from '../contract/cluster-config.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { Random } from '../foundation/random.ts';
import { didYouMean } from '../foundation/suggest.ts';
import { isNotExecuted, maySucceedSoon } from '../net/core/execution-proof.ts';
import { decode } from '../net/core/msgpack/decode.ts';
import type { AnyFunction } from '../roles/api/define-function.ts';
import type { MutationCallOptions } from '../roles/api/function-client.ts';
import type { RoleHost } from '../roles/role-host.ts';
import { type BucketCall, requireBuckets } from '../sharding/buckets/bucket-call.ts';
import { bucketIdStrCrc32 } from '../sharding/core/bucket-id.ts';
import { isWorthRepeating } from '../sharding/router/core/call-timeout.ts';
import type { RouterService } from '../sharding/router/router-service.ts';
import { type CallKey, callKeyOf } from './core/call-key.ts';
import { mutationUnknown, readCallOptions } from './core/call-options.ts';
import { encodeResult, encodeValue, readInput } from './core/function-values.ts';
import {
  type MutationRequest,
  type Outcome,
  openOutcome,
  type QueryRequest,
  storageName,
} from './core/messages.ts';

export interface FunctionRouterOptions {
  readonly router: Pick<RouterService, 'call' | 'readReplica' | 'whole' | 'bucketCount'>;
  /** Runs the call without a network hop if this instance leads the bucket's replica set. Otherwise it returns undefined. */
  readonly callHere: (call: BucketCall) => Promise<unknown> | undefined;
  readonly roles: () => Pick<RoleHost, 'definitions' | 'enabled'>;
  readonly topology: () => Topology;
  readonly clock: Clock;
  readonly random: Random;
}

export interface FunctionCall {
  readonly role: string;
  readonly name: string;
  readonly input: unknown;
  readonly user: string;
  /** The caller's options, not validated yet. */
  readonly options: MutationCallOptions | undefined;
  /** Set by a client that retries by itself, perhaps through another router. */
  readonly attempt?: { readonly id: string; readonly isRepeat: boolean } | undefined;
  /** The sharding key, if the runtime has built the input itself. The router then leaves its validation to the storage. */
  readonly key?: CallKey;
}

type Route = Pick<BucketCall, 'role' | 'fn' | 'timeoutMs'> & { readonly group: string };

type Unsent = Omit<MutationRequest, 'isRepeat' | 'waitMs'>;

const RETRY_DELAY_MS = 5;
const RETRY_DELAY_MS_MAX = 200;
/**
 * The timeout of a mutation's first attempt. Later attempts wait longer. A reply can be lost while the connection stays
 * open, so an attempt that waited for the call's whole timeout would leave no time for a retry.
 */
const ATTEMPT_MS = 2000;

export class FunctionRouter {
  readonly #options: FunctionRouterOptions;
  readonly #groups = new WeakMap<Topology, Map<string, readonly string[]>>();
  readonly #idPrefix: string;
  #idCount = 0;

  constructor(options: FunctionRouterOptions) {
    this.#options = options;
    this.#idPrefix = options.random.uuid().replaceAll('-', '').slice(-20);
  }

  find(role: string, name: string): AnyFunction | undefined {
    const functions = this.#options.roles().definitions.get(role)?.functions;
    return functions !== undefined && Object.hasOwn(functions, name) ? functions[name] : undefined;
  }

  /** Resolves with the result in MessagePack. `defined` is for a function of the runtime, which no role lists. */
  async call(call: FunctionCall, defined?: AnyFunction): Promise<Uint8Array> {
    const definition = defined ?? this.find(call.role, call.name) ?? this.#unknown(call);
    if (definition.kind === 'mutation') return openOutcome(await this.#mutate(call, definition));
    if (definition.kind === 'queryAll') return this.#queryAll(call, definition);
    const { router } = this.#options;
    const route = this.#routeOf(call, definition);
    const request = this.#keyedRequest(call, definition, route.group);
    const read = { ...route, bucketId: request.bucketId, args: [request] };
    return (await (definition.preferReplica === true
      ? router.readReplica(read, { preferReplica: true, balance: true })
      : router.call({ ...read, mode: 'read' }))) as Uint8Array;
  }

  async #queryAll(call: FunctionCall, definition: AnyFunction): Promise<Uint8Array> {
    const route = this.#routeOf(call, definition);
    const input = encodeValue(call.input, 'input');
    const parsed = ofApplication(() => readInput(definition.input, input));
    const answers = await this.#options.router.whole.read({
      ...route,
      args: [{ input, user: call.user }],
    });
    const parts = [...answers.values()].map((part) => decode(part as Uint8Array));
    return ofApplication(() => encodeResult(definition.output, definition.merge?.(parts, parsed)));
  }

  async #mutate(call: FunctionCall, definition: AnyFunction): Promise<Outcome> {
    const { attempt, options } = call;
    const state = { isRepeat: attempt?.isRepeat ?? false };
    try {
      const route = this.#routeOf(call, definition);
      const { input, user, key, bucketId } = this.#keyedRequest(call, definition, route.group);
      const id =
        options?.idempotencyKey ?? attempt?.id ?? this.#idPrefix + (this.#idCount++).toString(36);
      const isIdempotencyKey = options?.idempotencyKey != null;
      const deadline = this.#options.clock.wallMs() + route.timeoutMs;
      return await this.#retry(
        route,
        { input, user, key, bucketId, id, isIdempotencyKey, deadline },
        state,
      );
    } catch (error) {
      throw state.isRepeat ? mutationUnknown(`${call.role}.${call.name}`, error) : error;
    }
  }

  async #retry(route: Route, request: Unsent, state: { isRepeat: boolean }): Promise<Outcome> {
    const { clock, router, callHere } = this.#options;
    const deadlineMs = clock.monotonicMs() + route.timeoutMs;
    let { timeoutMs } = route;
    for (let delayMs = RETRY_DELAY_MS; ; delayMs = Math.min(2 * delayMs, RETRY_DELAY_MS_MAX)) {
      const attempt = attemptOf(route, request, state.isRepeat, timeoutMs);
      // Only the first attempt may run locally. Retries go through the router, which can wait for a leader and follow a
      // bucket that has moved.
      const here = delayMs === RETRY_DELAY_MS ? callHere(attempt) : undefined;
      try {
        return (await (here ?? router.call(attempt))) as Outcome;
      } catch (error) {
        if (!(error instanceof ClusterError)) throw error;
        state.isRepeat ||= error.code === 'OUTCOME_UNKNOWN';
        timeoutMs = Math.floor(deadlineMs - clock.monotonicMs() - delayMs);
        if (!isWorthRetrying(error, request) || !isWorthRepeating(timeoutMs, route.timeoutMs))
          throw error;
      }
      await clock.sleep(delayMs);
    }
  }

  #keyedRequest(call: FunctionCall, definition: AnyFunction, group: string): QueryRequest {
    const input = encodeValue(call.input, 'input');
    const given =
      call.key ?? ofApplication(() => definition.by?.(readInput(definition.input, input)));
    const key = [...callKeyOf(given, `${call.role}.${call.name}`)];
    const bucketId = bucketIdStrCrc32(key, requireBuckets(this.#options.router, group));
    return { input, user: call.user, key, bucketId };
  }

  #routeOf({ role, name, options }: FunctionCall, { kind }: AnyFunction): Route {
    const { timeoutMs, group = this.groupOf(role) } = readCallOptions(options, kind);
    return { role, fn: storageName(kind, name), timeoutMs, group };
  }

  /** Returns the one vshard group whose replica sets run a role, and throws if there is not exactly one. */
  groupOf(role: string): string {
    const topology = this.#options.topology();
    const known = this.#groups.get(topology) ?? new Map<string, readonly string[]>();
    this.#groups.set(topology, known);
    const groups = known.get(role) ?? this.#groupsWith(topology, role);
    const [group] = groups;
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

/**
 * Builds the call for one attempt. Fields are copied one by one, because object spread measurably slows short
 * mutations.
 */
function attemptOf(
  route: Route,
  request: Unsent,
  isRepeat: boolean,
  timeoutMs: number,
): BucketCall {
  const { group, role, fn } = route;
  const { input, user, key, bucketId, id, isIdempotencyKey, deadline } = request;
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
  };
  return { group, role, fn, bucketId, mode: 'write', args: [sent], timeoutMs, requestTimeoutMs };
}

/**
 * Returns whether a mutation is retried after this error. RECEIPTS_FULL means that the storage has no room to record
 * the outcome until older records expire. For calls without an idempotency key, that happens within seconds, so a retry
 * may succeed. The records of calls with a key last for hours, so such a call is not retried.
 */
function isWorthRetrying(
  error: ClusterError,
  { isIdempotencyKey }: Pick<MutationRequest, 'isIdempotencyKey'>,
): boolean {
  if (error.code === 'RECEIPTS_FULL') return !isIdempotencyKey;
  return error.code === 'OUTCOME_UNKNOWN' || maySucceedSoon(error) || isNotExecuted(error);
}

/** Runs application code (a `by` or `merge` callback, or a schema), and wraps its exceptions as a storage would. */
function ofApplication<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    if (error instanceof ClusterError) throw error;
    const message = error instanceof Error ? error.message : String(error);
    throw new ClusterError('ROLE_FAILED', { message, cause: error });
  }
}
