/**
 * Sends a call again, through any router, until it has an outcome or its time is up. All attempts have the same ID,
 * under which the storage records the outcome of a mutation, so the mutation takes effect once.
 */
import type { BrowserCall, FailedAttempt, ListedQueries } from '../contract/browser-protocol.ts';
import { ApiError, asApiError } from './api-error.ts';
import type { MutationOptions } from './browser-client.ts';
import { backoffMs, failureOf, snapshot, type Transport } from './transport.ts';

const TIMEOUT_MS_DEFAULT = 10_000;
const TIMEOUT_MS_MAX = 60_000;
/** The client waits this much longer than the router, whose answer says more than a timeout would. */
const REPLY_MS = 1000;
const RETRY_DELAY_MS_MAX = 1000;

type Answer = { readonly result: unknown } | FailedAttempt;

export class Calls {
  readonly #transport: Transport;
  /** The cluster's clock minus the browser's. A router reports its time when it finds the estimate wrong. */
  #clockOffsetMs = 0;
  #queries: readonly string[];
  #needsQueries = true;

  constructor(transport: Transport, queries: readonly string[] = []) {
    if (!Array.isArray(queries)) {
      const message = 'queries must be an array of function names.';
      throw new ApiError({ code: 'REQUEST_INVALID', status: 400, field: 'queries', message });
    }
    this.#queries = queries;
    this.#transport = transport;
  }

  async call(name: string, given: unknown, options: MutationOptions = {}): Promise<unknown> {
    const { timeoutMs = TIMEOUT_MS_DEFAULT, signal: ofCaller, ...others } = options;
    requireTimeout(timeoutMs);
    const leftMs = countdown(timeoutMs);
    const timeout = AbortSignal.timeout(Math.ceil(timeoutMs) + REPLY_MS);
    const signal = AbortSignal.any([timeout, ofCaller].filter((one) => one !== undefined));
    const input = snapshot(given);
    const id = randomId();
    // All attempts use one token. A retry in the name of another user would not find the receipt.
    const token = await this.#transport.token(signal);
    let isRepeat = false;
    for (let failures = 0, forMs = Math.max(1, leftMs()); ; failures++) {
      const isQuery = this.#queries.includes(name);
      const attempt = {
        id,
        isRepeat,
        isQuery,
        needsQueries: this.#needsQueries,
        sentAt: Date.now() + this.#clockOffsetMs,
      };
      const body = { input, options: { ...others, timeoutMs: forMs }, attempt };
      const answer = await this.#attempt(name, body, token, signal);
      if (!('verdict' in answer)) return answer.result;
      if (answer.verdict === 'final') throw new ApiError(answer);
      if (answer.verdict === 'unknown') isRepeat = true;
      const delayMs = backoffMs(failures, RETRY_DELAY_MS_MAX);
      const mayRetry = answer.verdict !== 'refused' && !signal.aborted && leftMs() > delayMs;
      if (mayRetry) await new Promise((resolve) => setTimeout(resolve, delayMs));
      forMs = leftMs();
      if (!mayRetry || forMs <= 0) throw this.#errorOf(name, answer, isRepeat);
    }
  }

  #errorOf(name: string, last: FailedAttempt, mayHaveRun: boolean): ApiError {
    if (!mayHaveRun || this.#queries.includes(name)) return new ApiError(last);
    const message = `${name} may or may not have been applied. Repeat a mutation only if it had an idempotency key, with the same key.`;
    return new ApiError({ code: 'OUTCOME_UNKNOWN', status: 504, message }, new ApiError(last));
  }

  #learn({ queries }: ListedQueries): void {
    if (!Array.isArray(queries)) return;
    this.#queries = queries;
    this.#needsQueries = false;
  }

  async #attempt(
    name: string,
    body: BrowserCall,
    token: string | undefined,
    signal: AbortSignal,
  ): Promise<Answer> {
    try {
      const path = `/call/${encodeURIComponent(name)}`;
      const response = await this.#transport.post(path, body, token, signal);
      if (!response.ok) {
        const failure = await failureOf(response);
        if (failure.clock !== undefined) this.#clockOffsetMs = failure.clock - Date.now();
        this.#learn(failure);
        return failure;
      }
      // A captive portal or a fallback page also responds with status 200.
      const answer = Object(await response.json()) as object;
      this.#learn(answer);
      if ('result' in answer) return { result: answer.result };
      throw new Error('the response has no result.');
    } catch (thrown) {
      const { code, message, status } = asApiError(thrown);
      return { code, message, status, verdict: 'unknown' };
    }
  }
}

function requireTimeout(timeoutMs: number): void {
  if (timeoutMs > 0 && timeoutMs <= TIMEOUT_MS_MAX) return;
  const message = `timeoutMs must be a positive number of at most ${TIMEOUT_MS_MAX}.`;
  throw new ApiError({ code: 'REQUEST_INVALID', status: 400, field: 'timeoutMs', message });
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

/** Browsers offer `crypto.randomUUID` only to pages that use HTTPS. */
function randomId(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}
