/**
 * Keeps all watches of a client on one connection, and replaces the connection when it fails or the watches change.
 *
 * A watcher never goes back in time, because a connection is abandoned before the next one is requested, and a router
 * reads the first result of a watch only after it has received the request.
 */
import type { BrowserWatch, WatchEvent } from '../contract/browser-protocol.ts';
import { ApiError, asApiError } from './api-error.ts';
import type { WatchOptions } from './browser-client.ts';
import { backoffMs, failureOf, snapshot, type Transport } from './transport.ts';

interface Watcher extends WatchOptions {
  readonly asked: BrowserWatch;
  readonly onResult: (result: unknown) => void;
  /** The JSON of the last result. A new connection repeats that result, which the application need not see again. */
  last?: string;
  isStale?: boolean;
}

const CONNECT_MS = 15_000;
/** A connection is dead after this many heartbeat intervals without data. */
const SILENT_HEARTBEATS = 2.25;
/** A browser fires a longer timer at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;
const RECONNECT_DELAY_MS_MAX = 10_000;
/** A connection that has lasted this long resets the backoff. */
const STABLE_MS = 5000;

export class Watches {
  readonly #transport: Transport;
  readonly #watchers = new Set<Watcher>();
  #connection: AbortController | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #failures = 0;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  add(
    name: string,
    input: unknown,
    onResult: Watcher['onResult'],
    options: WatchOptions = {},
  ): () => void {
    if (typeof onResult !== 'function')
      throw new TypeError(`${name}.watch takes the input first, and then a function for results.`);
    const watcher = { ...options, asked: { name, input: snapshot(input) }, onResult };
    this.#watchers.add(watcher);
    this.#reconnect(0);
    return () => {
      if (this.#watchers.delete(watcher)) this.#reconnect(0);
    };
  }

  /** Even a delay of 0 lets the changes of one event loop turn share a request. */
  #reconnect(delayMs: number): void {
    this.#connection?.abort();
    this.#connection = undefined;
    clearTimeout(this.#timer);
    if (this.#watchers.size > 0) this.#timer = setTimeout(() => void this.#connect(), delayMs);
  }

  async #connect(): Promise<void> {
    const connection = new AbortController();
    this.#connection = connection;
    const watchers = [...this.#watchers];
    let openedMs = Infinity;
    let silenceMs = CONNECT_MS;
    const giveUp = (): void => connection.abort(new Error('the connection has gone silent.'));
    let watchdog = setTimeout(giveUp, silenceMs);
    const receive = (event: WatchEvent): void => {
      if ('heartbeatMs' in event)
        silenceMs = Math.min(SILENT_HEARTBEATS * event.heartbeatMs, TIMER_MS_MAX);
      else if (this.#connection === connection) this.#deliver(watchers[event.at], event);
    };
    try {
      for await (const events of this.#request(watchers, connection.signal)) {
        openedMs = Math.min(openedMs, performance.now());
        events.forEach(receive);
        clearTimeout(watchdog);
        watchdog = setTimeout(giveUp, silenceMs);
      }
    } catch (thrown) {
      if (this.#connection === connection) this.#lost(watchers, asApiError(thrown));
    } finally {
      clearTimeout(watchdog);
    }
    if (this.#connection !== connection) return;
    if (performance.now() - openedMs > STABLE_MS) this.#failures = 0;
    this.#reconnect(backoffMs(this.#failures++, RECONNECT_DELAY_MS_MAX));
  }

  /** Yields the complete events of each chunk of the response. */
  async *#request(watchers: readonly Watcher[], signal: AbortSignal): AsyncGenerator<WatchEvent[]> {
    const token = await this.#transport.token(signal);
    const body = { watches: watchers.map(({ asked }) => asked) };
    const response = await this.#transport.post('/watch', body, token, signal);
    const isStream = response.headers.get('content-type')?.startsWith('text/event-stream');
    if (isStream !== true || response.body === null) throw new ApiError(await failureOf(response));
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    let rest = '';
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      const lines = chunk.value.split('\n');
      lines[0] = rest + (lines[0] ?? '');
      rest = lines.pop() ?? '';
      yield lines
        .filter((line) => line.startsWith('data:'))
        .map((line) => JSON.parse(line.slice('data:'.length)) as WatchEvent);
    }
  }

  #deliver(watcher: Watcher | undefined, event: WatchEvent): void {
    if (watcher === undefined) return;
    if ('failed' in event) this.#fail(watcher, new ApiError(event.failed));
    else if ('stale' in event) this.#markStale(watcher, new ApiError(event.stale));
    else if ('result' in event && this.#watchers.has(watcher)) {
      const json = JSON.stringify(event.result);
      if (json === watcher.last && watcher.isStale !== true) return;
      watcher.last = json;
      watcher.isStale = false;
      notify(watcher.onResult, event.result);
    }
  }

  /** A load balancer may respond with 404 while it has no router, so only other refusals end the watches. */
  #lost(watchers: readonly Watcher[], error: ApiError): void {
    const { status, code } = error;
    const isPassing = [408, 429].includes(status) || (status === 404 && code === 'NETWORK_ERROR');
    const isFinal = status >= 400 && status < 500 && !isPassing;
    for (const watcher of watchers) {
      if (isFinal) this.#fail(watcher, error);
      else this.#markStale(watcher, error);
    }
  }

  #markStale(watcher: Watcher, error: ApiError): void {
    if (watcher.isStale === true || !this.#watchers.has(watcher)) return;
    watcher.isStale = true;
    if (watcher.onStale !== undefined) notify(watcher.onStale, error);
  }

  #fail(watcher: Watcher, error: ApiError): void {
    if (this.#watchers.delete(watcher)) notify(watcher.onError ?? throwUncaught, error);
  }
}

/** An exception in one of the application's callbacks must not end the connection that other watches share. */
function notify<T>(callback: (value: T) => void, value: T): void {
  try {
    callback(value);
  } catch (error) {
    throwUncaught(error);
  }
}

function throwUncaught(error: unknown): void {
  queueMicrotask(() => {
    throw error;
  });
}
