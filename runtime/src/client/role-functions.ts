/**
 * Calls the mutations and queries of a role.
 *
 * The client gives each call an id, and resends it through any router until it gets a result or a final error. That is
 * safe because the storage records a mutation's outcome under the id, and returns that instead of running it twice.
 *
 * The client has only the TypeScript types of these functions, so the routers tell it which of them are queries. Any
 * other function counts as a mutation, which a lost attempt may have applied.
 */
import { AppError, isOwnError } from '../foundation/app-error.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError, type ErrorCode } from '../foundation/errors.ts';
import type { Random } from '../foundation/random.ts';
import { mutationUnknown, readCallOptions } from '../functions/core/call-options.ts';
import {
  CLIENT_CALL,
  CLIENT_QUERIES,
  type ClientReply,
  RELEASED_MAX,
  type SpentReceipt,
} from '../functions/core/client-protocol.ts';
import { encodeValue } from '../functions/core/function-values.ts';
import { maySucceedSoon } from '../net/core/execution-proof.ts';
import { EncodedValue } from '../net/core/values/encoded-value.ts';
import type { Value } from '../net/core/values/values.ts';
import type { MutationCallOptions, WatchOptions } from '../roles/api/function-client.ts';
import type { CallOptions, Calls, OwnRetries } from './calls.ts';
import type { ClientWatches } from './client-watches.ts';
import type { DirectRoutes } from './direct-routes.ts';
import type { Endpoint } from './endpoint.ts';
import { judgeOutcome, type Verdict } from './judge-outcome.ts';
import { callFrame, type Outcome } from './question.ts';

export interface RoleFunctionsOptions {
  readonly calls: Calls;
  readonly watches: Pick<ClientWatches, 'watch'>;
  readonly clock: Clock;
  readonly random: Random;
  /** The timeout that was given to `connect`, if any. */
  readonly timeoutMs: number | undefined;
  /** The result of `fetchQueries`. */
  readonly queries?: readonly string[] | undefined;
  readonly routes?: Pick<DirectRoutes, 'findForCall'> | undefined;
}

type Options = MutationCallOptions & Pick<CallOptions, 'signal'>;

const KIND = { isRead: true, isWhole: true, isCrud: false } as const;

/** These errors arise before the storage looks for a receipt, so they do not show whether an earlier attempt ran. */
const BEFORE_THE_CALL: ReadonlySet<ErrorCode> = new Set([
  'UNAUTHORIZED',
  'ROLE_UNKNOWN',
  'ROLE_FUNCTION_UNKNOWN',
  'STATE_FORBIDS',
  'OVERLOADED',
]);

/** Returns the full names of the queries, or none if the router is too old or does not respond in time. */
export async function fetchQueries(calls: Calls, timeoutMs: number): Promise<readonly string[]> {
  // It is not retried, because `connect` waits for it.
  const call = {
    isRead: false,
    isWhole: false,
    isCrud: false,
    frame: callFrame(CLIENT_QUERIES, {}),
  };
  const [names] = await calls.run(call, { timeoutMs }).catch(() => []);
  return Array.isArray(names) ? (names as string[]) : [];
}

export class RoleFunctions {
  readonly #options: RoleFunctionsOptions;
  readonly #cluster: ClusterClock;
  readonly #idPrefix: string;
  /** The receipts of finished calls. The next call releases them, which saves a request. */
  readonly #spent: SpentReceipt[] = [];
  readonly #queries: Set<string>;
  #idCount = 0;

  constructor(options: RoleFunctionsOptions) {
    this.#options = options;
    this.#queries = new Set(options.queries);
    this.#cluster = new ClusterClock(options.clock);
    this.#idPrefix = options.random.uuid().replaceAll('-', '').slice(-20);
  }

  /**
   * Returns a proxy on which every method calls the role's function of that name. The proxy has no `then`, so that it
   * is not mistaken for a promise when an async function returns it.
   */
  of(role: string): object {
    const method = (name: string): unknown => {
      const fn = `${role}.${name}`;
      const call = (input: unknown, options?: Options) => this.call(fn, input, options ?? {});
      call.watch = (input: unknown, options?: WatchOptions) =>
        this.#options.watches.watch(fn, input, options);
      return call;
    };
    return new Proxy(
      {},
      {
        get: (_target, name) =>
          typeof name === 'string' && name !== 'then' ? method(name) : undefined,
      },
    );
  }

  async call(fn: string, input: unknown, { signal, ...given }: Options): Promise<unknown> {
    const { calls } = this.#options;
    const { timeoutMs, group } = readCallOptions({
      ...given,
      timeoutMs: given.timeoutMs ?? this.#options.timeoutMs,
    });
    const frame = callFrame(CLIENT_CALL, {
      fn,
      input: new EncodedValue(encodeValue(input, 'input')),
    });
    const id = this.#idPrefix + (this.#idCount++).toString(36);
    const { idempotencyKey = null, waitFor } = given;
    // A router of 0.3.0 rejects an option that it does not know, even if it is null.
    const options = { group: group ?? null, idempotencyKey, ...(waitFor != null && { waitFor }) };
    const retries = new Attempts(id, options, this.#cluster, this.#spent);
    retries.isQuery = this.#queries.has(fn);
    const nearest = this.#leaderFor(fn, input, group);
    retries.isDirect = nearest !== undefined;
    try {
      const [reply] = await calls.run({ ...KIND, frame, retries, nearest }, { timeoutMs, signal });
      const { result, receipt, isQuery } = reply as Extract<
        ClientReply,
        { readonly result: unknown }
      >;
      if (isQuery === true) this.#queries.add(fn);
      if (receipt !== undefined) this.#spent.push(receipt);
      return result;
    } catch (error) {
      throw retries.isUncertain && !retries.isQuery ? mutationUnknown(fn, error) : error;
    } finally {
      if (retries.hasBecomeMutation) this.#queries.delete(fn);
    }
  }

  /** The routes of a function do not cover a call that chooses its vshard group. */
  #leaderFor(fn: string, input: unknown, group: string | undefined): Endpoint | undefined {
    return group === undefined ? this.#options.routes?.findForCall(fn, input) : undefined;
  }
}

/** During a rollout, a leader may lack a function that the routers have. A router then waits for matching code. */
function lacksFunction(error: ClusterError): boolean {
  return isOwnError(error, 'ROLE_UNKNOWN') || isOwnError(error, 'ROLE_FUNCTION_UNKNOWN');
}

/** Estimates the cluster's wall clock. It uses the client's clock until a router reports a different time. */
class ClusterClock {
  readonly #clock: Clock;
  #offsetMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  now(): number {
    return Math.round(this.#clock.wallMs() + this.#offsetMs);
  }

  set(now: number): void {
    this.#offsetMs = now - this.#clock.wallMs();
  }
}

/**
 * The retry policy of one call. It gives every attempt the same id, and tracks whether an earlier attempt may have run.
 */
class Attempts implements OwnRetries {
  /** Whether an attempt may have run without any router reporting its outcome. */
  isUncertain = false;
  isQuery = false;
  hasBecomeMutation = false;
  /** Whether the attempt in flight went straight to a leader. Only the first one can. */
  isDirect = false;
  readonly #id: string;
  readonly #options: Readonly<Record<string, Value>>;
  readonly #cluster: ClusterClock;
  readonly #spent: SpentReceipt[];

  constructor(
    id: string,
    options: Readonly<Record<string, Value>>,
    cluster: ClusterClock,
    spent: SpentReceipt[],
  ) {
    this.#spent = spent;
    this.#id = id;
    this.#options = options;
    this.#cluster = cluster;
  }

  lastArgument(timeoutMs: number): Value {
    const options = { ...this.#options, timeoutMs: Math.ceil(timeoutMs) };
    const released = this.#spent.splice(0, RELEASED_MAX);
    return {
      id: this.#id,
      isRepeat: this.isUncertain,
      sentAt: this.#cluster.now(),
      options,
      released,
      isQuery: this.isQuery,
    };
  }

  judge(outcome: Outcome): Verdict {
    const wasDirect = this.isDirect;
    this.isDirect = false;
    if (outcome.kind === 'refused')
      return wasDirect && lacksFunction(outcome.error)
        ? { kind: 'elsewhere', error: outcome.error, isUseless: false }
        : this.#judgeError(outcome.error);
    if (outcome.kind === 'lost') {
      this.isUncertain ||= outcome.loss === 'unknown';
      return judgeOutcome(outcome, KIND);
    }
    const reply = outcome.values[0] as ClientReply;
    if ('isMutation' in reply) {
      this.isQuery = false;
      this.hasBecomeMutation = true;
      const message = 'The query has become a mutation. Nothing was applied. Try again.';
      return { kind: 'later', error: new ClusterError('SCHEMA_STALE', { message }) };
    }
    if (!('clock' in reply)) return outcome;
    this.#cluster.set(reply.clock);
    return { kind: 'later', error: new ClusterError('REQUEST_EXPIRED') };
  }

  #judgeError(error: ClusterError): Verdict {
    this.isUncertain ||= error.code === 'OUTCOME_UNKNOWN';
    if (error.code === 'OUTCOME_UNKNOWN' || maySucceedSoon(error)) return { kind: 'later', error };
    // The errors in `BEFORE_THE_CALL` say nothing about earlier attempts. Any other error is the definite outcome of
    // the call. If an earlier attempt may have run, this attempt was sent with `isRepeat`. The storage then records the
    // failure under the call's id, so that a delayed earlier attempt cannot succeed afterwards.
    if (error instanceof AppError || !BEFORE_THE_CALL.has(error.code)) this.isUncertain = false;
    return { kind: 'failed', error };
  }
}
