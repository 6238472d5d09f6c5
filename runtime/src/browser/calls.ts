/**
 * Sends a call again, through any router, until it has an outcome or its time is up. All attempts have the same ID,
 * under which the storage records the outcome of a mutation, so the mutation takes effect once.
 */
import type {
  BrowserCall,
  BrowserFailure,
  CallAnswer,
  FailedAttempt,
  ListedQueries,
  Turn,
} from '../contract/browser-protocol.ts';
import type { Effect } from '../foundation/effect.ts';
import { ApiError, asApiError, rejectOption } from './api-error.ts';
import type { MutationOptionsFor } from './browser-client.ts';
import { CallOrder, type OpenCall } from './call-order.ts';
import { type ClientIdentity, randomId } from './client-identity.ts';
import { snapshot } from './inputs.ts';
import { LaneLookups } from './lane-lookups.ts';
import type { OwnWrites } from './own-writes.ts';
import { failureOf, retryDelayMs, type Transport } from './transport.ts';
import { UnsentError } from './unsent.ts';

const TIMEOUT_MS_DEFAULT = 10_000;
const TIMEOUT_MS_MAX = 60_000;
/** The client waits this much longer than the router, whose answer says more than a timeout would. */
const REPLY_MS = 1000;
const RETRY_DELAY_MS_MAX = 1000;

const NOT_SENT: BrowserFailure = {
  code: 'OUT_OF_ORDER',
  status: 409,
  message:
    'The call was aborted or timed out while it waited behind an earlier call, and was not sent.',
};

/** In place of the names of queries, this makes every call a preload, which is a query and waits for no mutation. */
export const PRELOADS: readonly string[] = [];

interface Sending {
  readonly call: OpenCall;
  readonly id: string;
  readonly options: object;
  readonly leftMs: () => number;
  /** Aborts when no further attempt may begin. */
  readonly waiting: AbortSignal;
  /** Aborts the attempts that are on their way. */
  readonly requests: AbortSignal;
  /** Whether an attempt has ended without saying if it has run. */
  mayHaveRun: boolean;
  hasParallelAttempts: boolean;
}

export class Calls {
  readonly #transport: Transport;
  readonly #order: CallOrder;
  readonly #writes: OwnWrites;
  /** The cluster's clock minus the browser's. A router reports its time when it finds the estimate wrong. */
  #clockOffsetMs = 0;
  #queries: readonly string[];
  #needsQueries: boolean;
  readonly #preloads: boolean;

  constructor(
    transport: Transport,
    writes: OwnWrites,
    client: ClientIdentity,
    queries: readonly string[] = [],
  ) {
    if (!Array.isArray(queries)) rejectOption('queries', 'must be an array of function names.');
    this.#queries = Array.from<string>(queries);
    this.#preloads = queries === PRELOADS;
    this.#needsQueries = !this.#preloads;
    this.#transport = transport;
    this.#writes = writes;
    const lookups = new LaneLookups(
      (input, token, signal) => this.#attempt('$lanes', { input }, token, signal),
      () => this.#order.changed(),
    );
    this.#order = new CallOrder({
      client,
      isQuery: (name) => this.#isQuery(name),
      lookUp: (calls) => void lookups.run(calls),
    });
  }

  async call(
    name: string,
    input: unknown,
    options?: MutationOptionsFor<unknown>,
  ): Promise<unknown> {
    return (await this.run(name, input, options))[0];
  }

  async run(
    name: string,
    input: unknown,
    options: MutationOptionsFor<unknown> = {},
  ): Promise<readonly [result: unknown, token: string | undefined, id: string]> {
    const {
      timeoutMs = TIMEOUT_MS_DEFAULT,
      signal,
      optimistic: _update,
      onIncluded: _done,
      ...others
    } = options;
    requireTimeout(timeoutMs);
    signal?.throwIfAborted();
    const forRouter = snapshot(others) as object;
    const call = this.#order.open(name, snapshot(input));
    const [waiting, requests] = [new AbortController(), new AbortController()];
    const sending: Sending = {
      call,
      id: randomId(),
      options: forRouter,
      leftMs: countdown(timeoutMs),
      waiting: waiting.signal,
      requests: requests.signal,
      mayHaveRun: false,
      hasParallelAttempts: false,
    };
    const stop = (): void => {
      const reason: unknown = signal?.reason ?? timeoutError();
      waiting.abort(reason);
      requests.abort(reason);
    };
    const timers = [
      setTimeout(() => waiting.abort(timeoutError()), timeoutMs),
      setTimeout(stop, timeoutMs + REPLY_MS),
    ];
    signal?.addEventListener('abort', stop);
    try {
      this.#writes.begin(call, input, options);
      // All attempts use one token. A retry in the name of another user would not find the receipt.
      call.login = { token: await this.#transport.token(waiting.signal) };
      const answer = await this.#send(sending);
      if (!answer || 'verdict' in answer) throw this.#errorOf(sending, answer);
      this.#writes.applied(call, answer.lane);
      return [answer.result, call.login.token, sending.id];
    } catch (error) {
      if (isApplied(error)) this.#writes.applied(call, undefined);
      else this.#writes.failed(call);
      throw error;
    } finally {
      if (sending.hasParallelAttempts) stop();
      for (const timer of timers) clearTimeout(timer);
      signal?.removeEventListener('abort', stop);
      this.#order.close(call);
    }
  }

  /** Returns the last answer, or undefined if no attempt was made. */
  async #send(sending: Sending, firstFailures = 0): Promise<CallAnswer | undefined> {
    const { call, leftMs, waiting } = sending;
    let last: FailedAttempt | undefined;
    for (let failures = firstFailures; ; failures++) {
      let onOverdue!: () => void;
      const overdue = new Promise<undefined>((resolve) => (onOverdue = () => resolve(undefined)));
      const turn = await this.#order.turn(call, onOverdue, waiting);
      // A first attempt is made even with the shortest timeout, but not after a laptop has slept through it.
      if (!turn || leftMs() <= (failures === 0 ? -REPLY_MS : 0)) return last;
      const attempt = this.#sendOnce(sending, turn);
      const answer = await Promise.race([attempt, overdue]);
      if (!answer) return this.#sendBeside(sending, attempt);
      if (isFinal(answer)) return answer;
      last = answer;
      const delayMs = retryDelayMs(failures, RETRY_DELAY_MS_MAX);
      if (answer.verdict === 'refused' || waiting.aborted || leftMs() <= delayMs) return last;
      await this.#order.pause(call, turn, delayMs);
    }
  }

  /**
   * Repeats a call while its attempt, which is lost or only slow, goes on. A failure of that attempt ends the call at once
   * only if a storage has recorded it, because a repeat could otherwise still succeed.
   */
  #sendBeside(sending: Sending, slow: Promise<CallAnswer>): Promise<CallAnswer> {
    sending.hasParallelAttempts = true;
    const repeats = this.#send(sending, 1);
    const ofSlow = slow.then(async (answer) => {
      if (!('verdict' in answer) || (answer.verdict === 'final' && answer.lane !== undefined))
        return answer;
      const other = await repeats;
      return other && (isFinal(other) || sending.mayHaveRun) ? other : answer;
    });
    const ofRepeats = repeats.then((answer) => (answer && isFinal(answer) ? answer : ofSlow));
    return Promise.race([ofSlow, ofRepeats]);
  }

  async #sendOnce(sending: Sending, turn: Turn): Promise<CallAnswer> {
    const { call, id, leftMs } = sending;
    const { sent } = call;
    const isQuery = this.#isQuery(call.name);
    const attempt = {
      id,
      isRepeat: sending.mayHaveRun || sending.hasParallelAttempts,
      isQuery,
      isPreload: this.#preloads || undefined,
      needsQueries: this.#needsQueries,
      sentAt: Date.now() + this.#clockOffsetMs,
      turn: isQuery ? undefined : turn,
      follows: sent?.follows,
    };
    const options = { ...sending.options, timeoutMs: Math.max(1, leftMs()) };
    const body = { input: call.input, options, attempt };
    const answer = await this.#attempt(call.name, body, call.login?.token, sending.requests);
    if ('clock' in answer) this.#order.expired(sent);
    if ('verdict' in answer && answer.verdict === 'unknown') sending.mayHaveRun = true;
    return answer;
  }

  #errorOf({ call, mayHaveRun }: Sending, failure: FailedAttempt | undefined): ApiError {
    const { name, lookupFailure } = call;
    if (failure?.verdict === 'final')
      return new ApiError({ ...failure, effect: this.#isQuery(name) ? 'none' : effectOf(failure) });
    // Until the queries are known, this call may be one, and a query fails with NETWORK_ERROR.
    const unsent = this.#needsQueries
      ? { ...NOT_SENT, code: 'NETWORK_ERROR', status: 0 }
      : NOT_SENT;
    const last = failure ?? lookupFailure ?? unsent;
    if (!mayHaveRun || this.#isQuery(name)) return new ApiError({ ...last, effect: 'none' });
    const message = `${name} may or may not have been applied. Repeat a mutation only if it had an idempotency key, with the same key.`;
    return new ApiError(
      { code: 'OUTCOME_UNKNOWN', status: 504, message, effect: 'unknown' },
      new ApiError(last),
    );
  }

  #isQuery(name: string): boolean {
    return this.#preloads || this.#queries.includes(name);
  }

  #learn({ queries }: ListedQueries): void {
    if (!Array.isArray(queries)) return;
    this.#queries = queries;
    this.#needsQueries = false;
    this.#order.changed();
  }

  async #attempt(
    name: string,
    body: BrowserCall,
    token: string | undefined,
    signal: AbortSignal,
  ): Promise<CallAnswer> {
    try {
      const path = `/call/${encodeURIComponent(name)}`;
      // Next.js would otherwise keep the response, or the page that is built from it, for other requests.
      const init = this.#preloads ? { signal, cache: 'no-store' as const } : { signal };
      const response = await this.#transport.post(path, body, token, init);
      if (!response.ok) {
        const failure = await failureOf(response);
        if (failure.clock !== undefined) this.#clockOffsetMs = failure.clock - Date.now();
        this.#learn(failure);
        return failure;
      }
      // A captive portal or a fallback page also responds with status 200.
      const answer = Object(await response.json()) as { readonly lane?: number } & ListedQueries;
      this.#learn(answer);
      if ('result' in answer) return { result: answer.result, lane: answer.lane };
      throw new Error('the response has no result.');
    } catch (thrown) {
      // The `fetch` of Next.js throws such an error to learn that a page cannot be rendered at build time.
      if ('digest' in Object(thrown)) throw thrown;
      const { code, message, status, field } = asApiError(thrown);
      const verdict = thrown instanceof UnsentError ? 'refused' : 'unknown';
      return { code, message, status, field, verdict };
    }
  }
}

function isFinal(
  answer: CallAnswer,
): answer is Exclude<CallAnswer, FailedAttempt> | (FailedAttempt & { verdict: 'final' }) {
  return !('verdict' in answer) || answer.verdict === 'final';
}

function timeoutError(): Error {
  return new DOMException('The call has timed out.', 'TimeoutError');
}

/** The wait for a mutation's jobs or copies can fail after the mutation has been applied. */
function isApplied(error: unknown): boolean {
  return error instanceof ApiError && error.effect === 'applied';
}

/** A router of 0.6.0 states no effect. The catalogue of errors is too large for a page, so any failure of a server is doubted. */
function effectOf({ effect, status, details }: FailedAttempt): Effect {
  if (effect !== undefined) return effect;
  if (details?.['applied'] === true) return 'applied';
  return status < 500 || status === 503 ? 'none' : 'unknown';
}

function requireTimeout(timeoutMs: number): void {
  if (timeoutMs > 0 && timeoutMs <= TIMEOUT_MS_MAX) return;
  rejectOption('timeoutMs', `must be a positive number of at most ${TIMEOUT_MS_MAX}.`);
}

/**
 * Returns a function that reports the time left. It uses both clocks, because the wall clock can be set back, and the
 * monotonic one can stop while a laptop sleeps. A late retry would run the mutation again if its receipt has expired.
 */
function countdown(timeoutMs: number): () => number {
  const [wallMs, monotonicMs] = [Date.now(), performance.now()];
  return () =>
    Math.floor(timeoutMs - Math.max(Date.now() - wallMs, performance.now() - monotonicMs));
}
