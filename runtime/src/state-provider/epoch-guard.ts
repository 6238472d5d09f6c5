/**
 * Builds a `StateProvider` on a store that may lose all its data and restart its revision count.
 *
 * An epoch is the period between two such resets, and is identified by a random value in the `epoch` record. The first
 * client that finds the record missing creates it. Every read also fetches that record, in the same request, and every
 * transaction compares it. A transaction that is based on a read from one epoch therefore cannot apply in another, even
 * if the store repeats a revision.
 *
 * Callers see revisions that only increase. For that, each epoch has an offset above every revision of the earlier
 * epochs, which is added to the store's revisions. When a caller passes a revision back in a transaction, its size
 * therefore shows in which epoch it was read.
 */
import type { StateProviderConfig } from '../contract/cluster-config.ts';
import type { ProviderStore, StoreRange, StoreReading } from './provider-store.ts';
import {
  type ProviderCallOptions,
  type ProviderChange,
  type ProviderEntry,
  ProviderError,
  type ProviderListing,
  type ProviderOutcome,
  type ProviderPlace,
  type ProviderTransaction,
  type StateProvider,
} from './state-provider.ts';

const EPOCH_KEY = 'epoch';
/**
 * The most attempts for one read. Several are needed if the epoch record must be created, or the store is emptied again
 * meanwhile.
 */
const LOOKS = 3;

interface Epoch {
  readonly value: string;
  /** The amount that is added to the store's revisions in this epoch. */
  readonly offset: number;
}

export class EpochGuard implements StateProvider {
  readonly #store: ProviderStore;
  readonly #newEpoch: () => string;
  /** Every epoch that this client has seen, with the current one last. */
  readonly #epochs: Epoch[] = [];
  /** For each open watch, a function that ends it with an error. */
  readonly #watches = new Set<(error: Error) => void>();
  #highest = 0;
  /** The highest store revision, without the offset, that was seen in the current epoch. */
  #reached = 0;
  #doubted = false;

  constructor(store: ProviderStore, newEpoch: () => string) {
    this.#store = store;
    this.#newEpoch = newEpoch;
  }

  async get(key: string, options: ProviderCallOptions): Promise<ProviderEntry | undefined> {
    const { entries } = await this.#read([{ key }], options);
    return entries[0];
  }

  list(prefix: string | readonly string[], options: ProviderCallOptions): Promise<ProviderListing> {
    const prefixes = typeof prefix === 'string' ? [prefix] : prefix;
    return this.#read(
      prefixes.map((one) => ({ prefix: one })),
      options,
    );
  }

  async transact(
    transaction: ProviderTransaction,
    options: ProviderCallOptions,
  ): Promise<ProviderOutcome> {
    const { compare, writes, readAt } = transaction;
    const readAts = compare.map(({ revision }) => revision).filter((revision) => revision > 0);
    if (readAt !== undefined) readAts.push(readAt);
    const isBound = readAts.length > 0;
    if (!isBound && (this.#doubted || this.#epochs.length === 0)) {
      await this.#read([{ key: EPOCH_KEY }], options);
    }
    const epoch = this.#present();
    const reached = this.#reached;
    if (readAts.some((revision) => this.#epochOf(revision) !== epoch)) return { kind: 'conflict' };
    const outcome = await this.#store.transact(
      {
        equal: [{ key: EPOCH_KEY, value: epoch.value }],
        compare: compare.map(({ key, revision }) => ({
          key,
          revision: revision === 0 ? 0 : revision - epoch.offset,
        })),
        writes,
      },
      options,
    );
    if (outcome.kind === 'conflict') {
      // The conflict may be on the `epoch` record, after a reset of the store. A caller that never reads would then
      // keep sending the old epoch, and fail forever. `#doubted` makes its next transaction read the record first.
      this.#doubted = true;
      return outcome;
    }
    if (epoch !== this.#present() || outcome.revision < reached) {
      throw new ProviderError('unknown', SET_UP_ANEW);
    }
    return { kind: 'applied', revision: this.#seen(epoch, outcome.revision) };
  }

  async watch(
    prefix: string,
    fromRevision: number,
    onChanges: (changes: readonly ProviderChange[]) => void,
    signal: AbortSignal,
  ): Promise<void> {
    if (this.#epochs.length === 0) await this.#read([{ key: EPOCH_KEY }], WATCH_CHECK);
    const epoch = this.#epochOf(fromRevision);
    const lost = new AbortController();
    let why: Error | undefined;
    const lose = (error: Error): void => {
      why ??= error;
      lost.abort(error);
    };
    /**
     * The watch's changes are buffered here until the `epoch` record has been read again, because the store may have
     * been reset before the watch opened. Undefined once changes are delivered directly.
     */
    let held: ProviderChange[] | undefined = [];
    const deliver = (changes: readonly ProviderChange[]): void => {
      if (signal.aborted || lost.signal.aborted) return;
      if (held !== undefined) {
        held.push(...changes);
        return;
      }
      const shown = changes
        .filter(({ key }) => key !== EPOCH_KEY)
        .map((change) => ({ ...change, revision: this.#seen(epoch, change.revision) }));
      if (shown.length > 0) onChanges(shown);
    };
    const begin = async (): Promise<void> => {
      await this.#read([{ key: EPOCH_KEY }], { ...WATCH_CHECK, signal: lost.signal });
      const waiting = held ?? [];
      held = undefined;
      deliver(waiting);
    };
    const end = (): void => lost.abort();
    signal.addEventListener('abort', end, { once: true });
    if (signal.aborted) end();
    this.#watches.add(lose);
    try {
      await this.#store.watch(
        prefix,
        fromRevision - epoch.offset,
        { onOpen: () => void begin().catch(lose), onChanges: deliver },
        lost.signal,
      );
      if (why !== undefined && !signal.aborted) throw why;
    } finally {
      this.#watches.delete(lose);
      signal.removeEventListener('abort', end);
      lost.abort();
    }
  }

  async placeOf(revision: number): Promise<ProviderPlace> {
    const { value, offset } = this.#epochOf(revision);
    return { epoch: value, revision: revision - offset };
  }

  async revisionAt(place: ProviderPlace): Promise<number> {
    // If `place` names an epoch that this client has not seen, the client takes it to be the current epoch, without
    // asking the store. That is safe even if the epoch is already over. Every transaction compares the `epoch` record
    // and so would fail, and the next read discovers the real epoch.
    const known = this.#epochs.find(({ value }) => value === place.epoch);
    const epoch = known ?? this.#begin(place.epoch);
    // Another client has seen this revision, so it is recorded as reached. If the store later reports a lower revision,
    // this client then knows that the store was restored from a backup.
    if (epoch === this.#present()) this.#reached = Math.max(this.#reached, place.revision);
    return this.#seen(epoch, place.revision);
  }

  async check(options: ProviderCallOptions): Promise<readonly string[]> {
    return (await this.#store.check?.(options)) ?? [];
  }

  reconfigure(config: StateProviderConfig): void {
    this.#store.reconfigure?.(config);
  }

  close(): Promise<void> {
    return this.#store.close();
  }

  async #read(
    ranges: readonly StoreRange[],
    options: ProviderCallOptions,
  ): Promise<ProviderListing> {
    for (let look = 0; look < LOOKS; look++) {
      const seen = this.#epochs.length;
      const reached = this.#reached;
      const reading = await this.#store.read([{ key: EPOCH_KEY }, ...ranges], options);
      const value = reading.found[0]?.[0]?.value ?? null;
      const isSame = seen === this.#epochs.length && value === this.#epochs.at(-1)?.value;
      // A lower revision in the same epoch means that the store was restored from a backup. It would repeat revisions,
      // so a new epoch is started.
      const wentBack = isSame && reading.revision < reached;
      if (value !== null && !wentBack) return this.#listing(value, reading, seen);
      await this.#replace(value, options);
    }
    throw new ProviderError('refused', 'the state provider is losing writes');
  }

  /**
   * Tries to write a new random value to the `epoch` record, provided that it still holds `value`. Another client may
   * do so first, so the caller must read the record again to learn the current epoch.
   */
  async #replace(value: string | null, options: ProviderCallOptions): Promise<void> {
    const record = JSON.stringify({ v: 1, epoch: this.#newEpoch() });
    try {
      await this.#store.transact(
        {
          equal: [{ key: EPOCH_KEY, value }],
          compare: [],
          writes: [{ kind: 'put', key: EPOCH_KEY, value: record }],
        },
        options,
      );
    } catch (cause) {
      // This write may have failed with the kind `unknown`, which tells a caller that its transaction may have been
      // applied. But the caller's own request has not changed anything, so the kind becomes `refused`.
      if (!(cause instanceof ProviderError)) throw cause;
      throw new ProviderError('refused', cause.message, { cause });
    }
  }

  #listing(value: string, reading: StoreReading, seen: number): ProviderListing {
    const isNew = value !== this.#epochs.at(-1)?.value;
    // If another response revealed a new epoch while this read was in flight, this result is outdated and is rejected.
    if (isNew && seen < this.#epochs.length) throw new ProviderError('refused', SET_UP_ANEW);
    if (isNew) this.#begin(value);
    this.#doubted = false;
    this.#reached = Math.max(this.#reached, reading.revision);
    const epoch = this.#present();
    const entries = reading.found
      .slice(1)
      .flat()
      .filter(({ key }) => key !== EPOCH_KEY)
      .map((entry) => ({ ...entry, revision: this.#seen(epoch, entry.revision) }));
    return { entries, revision: this.#seen(epoch, reading.revision) };
  }

  #begin(value: string): Epoch {
    // The `+ 1` leaves one revision number unused between two epochs. If a caller last saw revision 50 of the old
    // epoch, it watches from 51. The new epoch starts at 52, so that watch is recognized as one of the old epoch.
    const offset = this.#epochs.length === 0 ? 0 : this.#highest + 1;
    const epoch = { value, offset };
    this.#epochs.push(epoch);
    this.#reached = 0;
    for (const lose of this.#watches) lose(new ProviderError('refused', SET_UP_ANEW));
    return epoch;
  }

  #seen(epoch: Epoch, revision: number): number {
    const shown = epoch.offset + revision;
    this.#highest = Math.max(this.#highest, shown);
    return shown;
  }

  #present(): Epoch {
    const epoch = this.#epochs.at(-1);
    if (epoch === undefined) throw new ProviderError('refused', 'nothing has been read yet');
    return epoch;
  }

  #epochOf(revision: number): Epoch {
    return this.#epochs.findLast(({ offset }) => revision > offset) ?? this.#present();
  }
}

const SET_UP_ANEW = 'the state provider was reset or restored in the meantime';
/**
 * The call options for reading the `epoch` record when a watch opens, which checks that the store has not been reset.
 */
const WATCH_CHECK: ProviderCallOptions = { timeoutMs: 1000 };
