/**
 * The state that equal watches share: one result, and the number of the run that read it.
 *
 * Runs do not overlap, and each reads acknowledged rows on the leader, so results never go back in time. A watch starts
 * with the first run that begins after it has joined, because its watcher may have seen newer rows through another router.
 */
import type { ClusterError } from '../foundation/errors.ts';
import { isSameBytes } from '../foundation/node/native-bytes.ts';
import type { LastTurns, WatchingClients } from '../functions/core/messages.ts';
import type { Watch, WatchCall, WatchUpdate } from './watch.ts';

/** With more watching clients, a run reads the turns of all clients that have recently written to the bucket. */
const LISTED_CLIENTS_MAX = 64;

export class SharedWatch implements Watch {
  /** Whether the watcher has been given, or can take, the query's current result. */
  hasResult = false;
  isStale = false;
  /** The number of the client's last mutation that the watcher has been told of. */
  turn = 0;
  readonly firstRun: number;
  readonly client: string | undefined;
  readonly #onUpdate: () => void;
  readonly #onClose: (watch: SharedWatch) => void;
  #update: WatchUpdate | undefined;

  constructor(
    firstRun: number,
    onUpdate: () => void,
    onClose: (watch: SharedWatch) => void,
    client?: string,
  ) {
    this.client = client;
    this.firstRun = firstRun;
    this.#onUpdate = onUpdate;
    this.#onClose = onClose;
  }

  turnIn(turns: ReadonlyMap<string, number> | undefined): number | undefined {
    return this.client === undefined ? undefined : turns && (turns.get(this.client) ?? 0);
  }

  offer(update: WatchUpdate): void {
    this.isStale = update.kind === 'stale';
    this.hasResult = update.kind === 'result';
    this.#update = update;
    this.#onUpdate();
  }

  take(): WatchUpdate | undefined {
    const update = this.#update;
    this.#update = undefined;
    return update;
  }

  close(): void {
    this.#update = undefined;
    this.#onClose(this);
  }
}

export class SharedQuery {
  readonly key: string;
  readonly call: WatchCall & { readonly group: string };
  readonly watches = new Set<SharedWatch>();
  bucketId = 0;
  /** The number of runs that have begun. */
  runs = 0;
  /** A query is `outdated` if a change was reported during the current run, which may have missed it. */
  state: 'idle' | 'waiting' | 'running' | 'outdated' = 'idle';
  /** The next run begins no earlier than this. */
  restsUntilMs = 0;
  result: Extract<WatchUpdate, { readonly kind: 'result' }> | undefined;

  constructor(key: string, call: SharedQuery['call']) {
    this.key = key;
    this.call = call;
  }

  /** The memory that counts towards `watch_memory`. The input is held twice: decoded, and in the key. */
  get bytes(): number {
    return 2 * this.key.length + (this.result?.result.length ?? 0);
  }

  /** The browser clients that watch, if there are any. */
  get clients(): WatchingClients | undefined {
    const clients = new Set<string>();
    for (const { client } of this.watches)
      if (client !== undefined && clients.add(client).size > LISTED_CLIENTS_MAX) return 'all';
    return clients.size === 0 ? undefined : [...clients];
  }

  /** Ends the current run, and returns whether another is needed. */
  ended(): boolean {
    const isOutdated = this.state === 'outdated';
    this.state = 'idle';
    return isOutdated;
  }

  /** Passes on the result of the current run to the watches that lack it. */
  succeeded(bytes: Uint8Array, lastTurns?: LastTurns): void {
    const known = this.result;
    const isSame = known !== undefined && isSameBytes(known.result, bytes);
    // The bytes may be part of a connection's buffer, which a view would keep in memory.
    const update = isSame ? known : { kind: 'result' as const, result: new Uint8Array(bytes) };
    this.result = update;
    const turns = lastTurns && new Map(lastTurns);
    for (const watch of this.watches) {
      if (watch.firstRun > this.runs) continue;
      const turn = watch.turnIn(turns);
      if (isSame && watch.hasResult && (turn ?? 0) <= watch.turn) continue;
      watch.turn = turn ?? 0;
      watch.offer(turn === undefined ? update : { ...update, stamp: [this.bucketId, turn] });
    }
  }

  /** Tells each watch once that its result may be out of date. */
  stalled(error: ClusterError): void {
    for (const watch of this.watches) if (!watch.isStale) watch.offer({ kind: 'stale', error });
  }

  /** Ends the watches for which the current run counts. A later one gets a run of its own. */
  failed(error: ClusterError): void {
    for (const watch of this.watches) {
      if (watch.firstRun > this.runs) continue;
      watch.close();
      watch.offer({ kind: 'failed', error });
    }
  }
}
