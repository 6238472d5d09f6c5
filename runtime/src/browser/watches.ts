/**
 * Keeps all watches of a client on one connection, because HTTP/1.1 allows a browser only six. Short requests start and
 * stop watches on it, one request at a time. If the routers cannot make such a change, the connection is replaced.
 *
 * A watcher never goes back in time, because a router reads the first result of a watch only after it has received the
 * request, and a connection is abandoned before the next one is requested. Only a renewal overlaps two connections, and
 * there the new router ends the old stream before it reads.
 */
import { type ApiError, asApiError } from './api-error.ts';
import type { WatchOptions } from './browser-client.ts';
import { snapshot } from './inputs.ts';
import { ResponseTimeout } from './response-timeout.ts';
import { retryDelayMs, type Transport } from './transport.ts';
import { WatchConnection } from './watch-connection.ts';
import { type OnResult, Watcher } from './watcher.ts';

const RETRY_DELAY_MS_MAX = 10_000;
/** A connection that has lasted this long resets the backoff. */
const STABLE_MS = 1000;
/** A connection gets this long for its first results before a change replaces it, so that changes cannot starve a watch. */
const FIRST_RESULTS_MS = 2000;
/** Changes that get no response may be waiting for the very socket that the stream holds. */
const UNANSWERED_CHANGES_MAX = 3;

export class Watches {
  readonly #transport: Transport;
  readonly #watchers = new Set<Watcher>();
  readonly #responseTimeout = new ResponseTimeout();
  #connection: WatchConnection | undefined;
  /** During a renewal, the old connection delivers results until the new one has opened. */
  #previous: WatchConnection | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #renewal: ReturnType<typeof setTimeout> | undefined;
  #failures = 0;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  add(
    name: string,
    input: unknown,
    onResult: OnResult,
    options: WatchOptions & { readonly client?: string | undefined } = {},
  ): () => void {
    const asked = { name, input: snapshot(input), client: options.client };
    const watcher = new Watcher(asked, onResult, { ...options });
    this.#watchers.add(watcher);
    this.#schedule(0);
    return () => this.#end(watcher);
  }

  #end(watcher: Watcher, error?: ApiError): void {
    if (!this.#watchers.delete(watcher)) return;
    this.#schedule(0);
    watcher.end(error);
  }

  /** Even a delay of 0 lets the changes of one event loop turn share a request. */
  #schedule(delayMs: number): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#reconcile(), this.#watchers.size > 0 ? delayMs : 0);
  }

  /** Takes the next step towards a connection that serves exactly the current watchers. */
  #reconcile(): void {
    const connection = this.#connection;
    if (this.#watchers.size === 0) this.#disconnect();
    else if (!connection) void this.#connect();
    else if (connection.openedMs !== undefined && !connection.isChanging) {
      const { start, stop } = connection.differenceTo(this.#watchers);
      if (start.length + stop.length === 0) return;
      const waitMs = connection.openedMs + FIRST_RESULTS_MS - performance.now();
      if (connection.id !== undefined) void this.#change(connection, connection.id, start, stop);
      else if (waitMs > 0 && !connection.isAnswered) this.#schedule(waitMs);
      else this.#reconnect(0);
    }
  }

  #disconnect(): void {
    clearTimeout(this.#renewal);
    this.#connection?.close();
    this.#connection = undefined;
    this.#closePrevious();
  }

  #closePrevious(): void {
    this.#previous?.close();
    this.#previous = undefined;
    for (const watcher of this.#watchers) watcher.disconnected();
  }

  #reconnect(delayMs: number): void {
    this.#disconnect();
    this.#schedule(delayMs);
  }

  async #connect(): Promise<void> {
    const previous = this.#connection;
    const resultsBefore = previous?.results;
    const connection = new WatchConnection(this.#transport, {
      onOpen: ({ hasReplaced }) => {
        // If the old stream went on, it may have delivered a later result than the first of the new one.
        if (hasReplaced === true || previous?.results === resultsBefore) this.#opened(connection);
        else this.#reconnect(0);
      },
      onFailed: (watcher, error) => this.#end(watcher, error),
      onAnswered: () => this.#schedule(0),
    });
    this.#previous = previous;
    this.#connection = connection;
    const watchers = [...this.#watchers];
    const error = await connection.run(watchers, previous?.id).then(() => undefined, asApiError);
    if (connection === this.#previous) this.#closePrevious();
    else if (connection === this.#connection) this.#lost(connection, watchers, error);
  }

  #opened({ id, requestedMs }: WatchConnection): void {
    this.#closePrevious();
    this.#schedule(0);
    const renewalMs =
      requestedMs + (this.#responseTimeout.nextRenewalMs() ?? 0) - performance.now();
    if (id !== undefined && renewalMs > 0)
      this.#renewal = setTimeout(() => void this.#connect(), renewalMs);
  }

  #lost(connection: WatchConnection, asked: readonly Watcher[], error?: ApiError): void {
    const { requestedMs, openedMs = Infinity, isSilent } = connection;
    const nowMs = performance.now();
    const wasStable = nowMs - openedMs > STABLE_MS;
    if (wasStable) this.#failures = 0;
    this.#reconnect(retryDelayMs(this.#failures++, RETRY_DELAY_MS_MAX));
    // A stream that worked until now was probably ended by a proxy or a rollout, and the next one will soon be there.
    if (wasStable && !isSilent) this.#responseTimeout.connectionEnded(nowMs - requestedMs);
    else if (error) this.#report(asked, error);
  }

  /** A load balancer may respond with 404 while it has no router, so only other refusals end the watches. */
  #report(asked: readonly Watcher[], error: ApiError): void {
    const hasNoRouter = error.status === 404 && error.code === 'NETWORK_ERROR';
    if (error.status === 413) this.#endLargest(asked, error);
    else if (isRefusal(error) && !hasNoRouter) for (const one of asked) this.#end(one, error);
    else for (const watcher of [...this.#watchers]) watcher.markStale(error);
  }

  async #change(
    connection: WatchConnection,
    id: string,
    start: readonly Watcher[],
    stop: number[],
  ): Promise<void> {
    connection.isChanging = true;
    const outcome = await connection.change(id, start, stop).catch(asApiError);
    connection.isChanging = false;
    if (connection !== this.#connection) return;
    this.#schedule(0);
    if (outcome === true) connection.failedChanges = 0;
    else if (outcome === false) connection.id = undefined;
    else if (outcome.status === 413 && start.length > 0) this.#endLargest(start, outcome);
    else this.#changeFailed(connection, outcome);
  }

  /** If a change is rejected, for example by a proxy, the connection is replaced instead. */
  #changeFailed(connection: WatchConnection, error: ApiError): void {
    const failures = ++connection.failedChanges;
    if (isRefusal(error) || (error.status === 0 && failures >= UNANSWERED_CHANGES_MAX)) {
      connection.id = undefined;
      return;
    }
    this.#schedule(retryDelayMs(failures, RETRY_DELAY_MS_MAX));
    if (failures > 1)
      for (const watcher of connection.differenceTo(this.#watchers).start) watcher.markStale(error);
  }

  /** The others of a request that was too large are then sent again. */
  #endLargest(watchers: readonly Watcher[], error: ApiError): void {
    const sizeOf = ({ asked }: Watcher): number => JSON.stringify(asked).length;
    const [largest] = watchers.toSorted((a, b) => sizeOf(b) - sizeOf(a));
    if (largest) this.#end(largest, error);
  }
}

function isRefusal({ status }: ApiError): boolean {
  return status >= 400 && status < 500 && status !== 408 && status !== 429;
}
