/**
 * The state that equal watches share: one result, and the number of the run that read it.
 *
 * Runs do not overlap, and each reads acknowledged rows on the leader, so results never go back in time. A watch starts
 * with the first run that begins after it has joined, because its watcher may have seen newer rows through another router.
 */
import type { ClusterError } from '../foundation/errors.ts';
import { isSameBytes } from '../foundation/node/native-bytes.ts';
import type { Watch, WatchCall, WatchUpdate } from './watch.ts';

export class SharedWatch implements Watch {
  /** Whether the watcher has been given, or can take, the query's current result. */
  hasResult = false;
  isStale = false;
  readonly firstRun: number;
  readonly #onUpdate: () => void;
  readonly #onClose: (watch: SharedWatch) => void;
  #update: WatchUpdate | undefined;

  constructor(firstRun: number, onUpdate: () => void, onClose: (watch: SharedWatch) => void) {
    this.firstRun = firstRun;
    this.#onUpdate = onUpdate;
    this.#onClose = onClose;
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

  /** Ends the current run, and returns whether another is needed. */
  ended(): boolean {
    const isOutdated = this.state === 'outdated';
    this.state = 'idle';
    return isOutdated;
  }

  /** Passes on the result of the current run to the watches that lack it. */
  succeeded(bytes: Uint8Array): void {
    const known = this.result;
    const isSame = known !== undefined && isSameBytes(known.result, bytes);
    // The bytes may be part of a connection's buffer, which a view would keep in memory.
    const update = isSame ? known : { kind: 'result' as const, result: new Uint8Array(bytes) };
    this.result = update;
    for (const watch of this.watches)
      if (watch.firstRun <= this.runs && !(isSame && watch.hasResult)) watch.offer(update);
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
