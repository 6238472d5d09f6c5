/** One stream of server-sent events, and the requests that start and stop watches on it. */
import type {
  StreamHeartbeat,
  WatchChange,
  WatchEvent,
  WatchRequest,
} from '../contract/browser-protocol.ts';
import { ApiError } from './api-error.ts';
import { applyChange } from './apply-change.ts';
import { failureOf, type Transport } from './transport.ts';
import type { Watcher } from './watcher.ts';

const CONNECT_MS = 15_000;
const CHANGE_MS = 3000;
/** A connection is dead after this many heartbeat intervals without data. */
const SILENT_HEARTBEATS = 2.25;
/** A browser fires a longer timer at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;

export interface ConnectionListener {
  readonly onOpen: (first: StreamHeartbeat) => void;
  readonly onFailed: (watcher: Watcher, error: ApiError) => void;
  /** Called when the router has reported on every watch of the connection. */
  readonly onAnswered: () => void;
}

export class WatchConnection {
  /** The router's ID of the stream. Without one, the connection's watches cannot be changed. */
  id: string | undefined;
  /** A proxy counts its response timeout from the request. */
  readonly requestedMs: number = performance.now();
  /** When the first event arrived, on the monotonic clock. */
  openedMs: number | undefined;
  isSilent = false;
  isChanging = false;
  failedChanges = 0;
  results = 0;
  readonly #transport: Transport;
  readonly #listener: ConnectionListener;
  readonly #closed = new AbortController();
  /** The watchers by their `at`. A slot without a watcher must still be stopped on the router. */
  readonly #slots = new Map<number, Watcher | undefined>();
  /** The last result of each slot, to which its next change applies. */
  readonly #lastResults = new Map<number, unknown>();
  readonly #unanswered = new Set<number>();
  #nextAt = 0;
  #silenceMs = CONNECT_MS;

  constructor(transport: Transport, listener: ConnectionListener) {
    this.#transport = transport;
    this.#listener = listener;
  }

  get isAnswered(): boolean {
    return this.#unanswered.size === 0;
  }

  /** No event is delivered after this call. */
  close(): void {
    this.#closed.abort();
  }

  /** Delivers events until the stream ends. */
  async run(watchers: readonly Watcher[], replaces: string | undefined): Promise<void> {
    for (const watcher of watchers) this.#assign(watcher);
    const watches = watchers.map(({ asked }) => asked);
    const body = { watches, isChangeable: true, acceptsChanges: true, replaces };
    const giveUp = (): void => {
      this.isSilent = true;
      this.#closed.abort(new Error('the connection has gone silent.'));
    };
    let watchdog = setTimeout(giveUp, this.#silenceMs);
    try {
      for await (const events of this.#request(body)) {
        for (const event of events) this.#receive(event);
        clearTimeout(watchdog);
        watchdog = setTimeout(giveUp, this.#silenceMs);
      }
    } finally {
      clearTimeout(watchdog);
    }
  }

  /** Returns what must start and stop for the connection to serve exactly these watchers. */
  differenceTo(wanted: ReadonlySet<Watcher>): { start: Watcher[]; stop: number[] } {
    const missing = new Set(wanted);
    const stop: number[] = [];
    for (const [at, watcher] of this.#slots)
      if (!watcher || !missing.delete(watcher)) stop.push(at);
    return { start: [...missing], stop };
  }

  /** Returns whether the stream's router has made the change. If this throws, the next difference undoes what is in doubt. */
  async change(stream: string, watchers: readonly Watcher[], stop: number[]): Promise<boolean> {
    const start = watchers.map((watcher) => ({ ...watcher.asked, at: this.#assign(watcher) }));
    let isChanged = false;
    try {
      const body: WatchChange = { stream, start, stop };
      const answer = await this.#transport.ask('/watch/change', body, CHANGE_MS);
      isChanged = answer['isChanged'] === true;
      return isChanged;
    } finally {
      for (const at of stop) this.#unanswered.delete(at);
      if (isChanged) for (const at of stop) this.#free(at);
      else for (const { at } of start) this.#withdraw(at);
    }
  }

  #assign(watcher: Watcher): number {
    this.#slots.set(this.#nextAt, watcher);
    this.#unanswered.add(this.#nextAt);
    return this.#nextAt++;
  }

  #free(at: number): void {
    this.#slots.delete(at);
    this.#lastResults.delete(at);
  }

  /** A watch on which the stream has reported has started, even if the response to its request was lost. */
  #withdraw(at: number): void {
    if (this.#unanswered.delete(at)) this.#slots.set(at, undefined);
  }

  #receive(event: WatchEvent): void {
    this.#closed.signal.throwIfAborted();
    if ('heartbeatMs' in event) return this.#heartbeat(event);
    const watcher = this.#slots.get(event.at);
    if (!watcher) return;
    if ('failed' in event) {
      this.#free(event.at);
      this.#listener.onFailed(watcher, new ApiError(event.failed));
    } else if ('stale' in event) watcher.markStale(new ApiError(event.stale));
    else if ('result' in event || 'change' in event || 'stamp' in event) {
      let result = 'result' in event ? event.result : this.#lastResults.get(event.at);
      if ('change' in event) result = applyChange(result, event.change);
      this.#lastResults.set(event.at, result);
      this.results++;
      watcher.deliver(result, event.stamp);
    }
    if (this.#unanswered.delete(event.at) && this.isAnswered) this.#listener.onAnswered();
  }

  #heartbeat(event: StreamHeartbeat): void {
    this.#silenceMs = Math.min(SILENT_HEARTBEATS * event.heartbeatMs, TIMER_MS_MAX);
    this.#transport.builds.saw(event.build);
    if (this.openedMs !== undefined) return;
    this.openedMs = performance.now();
    this.id = event.stream;
    this.#listener.onOpen(event);
  }

  /** Yields the complete events of each chunk of the response. */
  async *#request(body: WatchRequest): AsyncGenerator<WatchEvent[]> {
    const { signal } = this.#closed;
    const token = await this.#transport.token(signal);
    const response = await this.#transport.post('/watch', body, token, { signal });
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
}
