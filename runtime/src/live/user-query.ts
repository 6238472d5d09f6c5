/**
 * What the equal watches of one user share: a result, the number of the run that read it, and the spaces that it depends on.
 *
 * A user's runs do not overlap, and each reads acknowledged rows on the leader, so results never go back in time. A watch starts
 * with the first run that begins after it has joined, because its watcher may have seen newer rows through another router.
 */
import type { ClusterError } from '../foundation/errors.ts';
import { isSameBytes } from '../foundation/node/native-bytes.ts';
import { ALL_BUCKETS } from '../functions/core/call-key.ts';
import { ANY_CAUSE, causeOfClient } from '../storage/core/memory/buckets/changed-buckets.ts';
import { RESULT_BYTES_MIN } from './core/result-changes.ts';
import type { Watch, WatchCall, WatchUpdate } from './watch.ts';
import type { WatchMemory } from './watch-memory.ts';

export interface SharedWatchOptions {
  readonly firstRun: number;
  readonly client?: string | undefined;
  readonly memory: Pick<WatchMemory, 'keepOutdated' | 'releaseOutdated'>;
  readonly onUpdate: () => void;
  readonly onClose: (watch: SharedWatch) => void;
}

export class SharedWatch implements Watch {
  isStale = false;
  readonly firstRun: number;
  readonly client: string | undefined;
  readonly #options: SharedWatchOptions;
  #update: WatchUpdate | undefined;
  /** The last result that the watcher has taken, unless it is too small to refer to, or there was no room to keep it. */
  #taken: Uint8Array | undefined;
  #isBehind = false;
  /** Whether the watcher has been given, or can take, the query's current result. */
  #hasResult = false;
  /** The number of the client's last mutation that the watcher has been told of. */
  #turn = 0;

  constructor(options: SharedWatchOptions) {
    this.#options = options;
    this.client = options.client;
    this.firstRun = options.firstRun;
  }

  offer(update: WatchUpdate): void {
    this.isStale = update.kind === 'stale';
    this.#hasResult = update.kind === 'result';
    this.#update = update;
    const taken = this.#isBehind ? undefined : this.#taken;
    if (update.kind === 'result' && taken !== undefined && taken !== update.result) {
      this.#isBehind = this.#options.memory.keepOutdated(taken);
      if (!this.#isBehind) this.#taken = undefined;
    }
    this.#options.onUpdate();
  }

  /** A result that is the same as before is offered only after an error, or with a new stamp. */
  offerUnlessKnown(result: Uint8Array, isSame: boolean, { bucketId, turns }: Reading): void {
    const turn = this.client === undefined ? undefined : turns && (turns.get(this.client) ?? 0);
    if (isSame && this.#hasResult && (turn ?? 0) <= this.#turn) return;
    this.#turn = turn ?? 0;
    this.offer({
      kind: 'result',
      result,
      stamp: turn === undefined ? undefined : [bucketId, turn],
    });
  }

  take(): WatchUpdate | undefined {
    const update = this.#update;
    this.#update = undefined;
    if (update?.kind !== 'result') return update;
    const { result, stamp } = update;
    return { kind: 'result', result, stamp, previous: this.#replaceTaken(result) };
  }

  close(): void {
    this.#update = undefined;
    this.#replaceTaken(undefined);
    this.#options.onClose(this);
  }

  #replaceTaken(result: Uint8Array | undefined): Uint8Array | undefined {
    const previous = this.#taken;
    if (this.#isBehind && previous !== undefined) this.#options.memory.releaseOutdated(previous);
    this.#isBehind = false;
    this.#taken = (result?.length ?? 0) < RESULT_BYTES_MIN ? undefined : result;
    return previous;
  }
}

/** What one run has read. */
export interface Reading {
  readonly result: Uint8Array;
  readonly bucketId: number;
  readonly turns: ReadonlyMap<string, number> | undefined;
  readonly spaces: readonly string[] | undefined;
}

export class UserQuery {
  /** The same for all users who watch this function with this input under this rule. */
  readonly key: string;
  readonly call: WatchCall & { readonly group: string; readonly isAnonymous: boolean };
  readonly watches = new Set<SharedWatch>();
  /** The number of runs that have begun. */
  runs = 0;
  result: Uint8Array | undefined;
  /** The spaces that the query and its guards have read for the result. A storage of 0.6.0 does not name them. */
  spaces: readonly string[] | undefined;
  /** The stamp of a `queryAll` names no lane, so the turns of clients do not change it. */
  #hasLane = true;

  constructor(key: string, call: UserQuery['call']) {
    this.key = key;
    this.call = call;
  }

  /** The input is held twice: decoded, and in the key. */
  get inputBytes(): number {
    return 2 * (this.key.length + this.call.user.length);
  }

  has(result: Uint8Array): boolean {
    return (
      this.result === result || (this.result !== undefined && isSameBytes(this.result, result))
    );
  }

  /** Returns whether changes of the bucket with these causes may have changed the result, or the stamp of a watch. */
  isAffectedBy(causes: ReadonlySet<string>): boolean {
    if (causes.size === 0) return false;
    if (causes.has(ANY_CAUSE) || (this.spaces?.some((space) => causes.has(space)) ?? true))
      return true;
    if (!this.#hasLane) return false;
    return this.watches
      .values()
      .some(({ client }) => client !== undefined && causes.has(causeOfClient(client)));
  }

  /** Passes on the result of the current run to the watches that lack it. */
  succeeded(reading: Reading): void {
    const known = this.has(reading.result) ? this.result : undefined;
    const result = known ?? reading.result;
    this.result = result;
    this.spaces = reading.spaces;
    this.#hasLane = reading.bucketId !== ALL_BUCKETS;
    for (const watch of this.watches)
      if (watch.firstRun <= this.runs) watch.offerUnlessKnown(result, known !== undefined, reading);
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
