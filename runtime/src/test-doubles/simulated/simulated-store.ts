/**
 * The linearizable store, with a single revision counter, that all simulated state providers of a cluster share.
 *
 * It keeps its whole history until `compact` or `forget` is called, so that a watch can start at any revision.
 */
import type { StoreTransaction } from '../../state-provider/provider-store.ts';
import type {
  ProviderChange,
  ProviderEntry,
  ProviderListing,
  ProviderOutcome,
} from '../../state-provider/state-provider.ts';

export class SimulatedStore {
  #entries = new Map<string, ProviderEntry>();
  #history: ProviderChange[] = [];
  #revision = 0;
  #compacted = 0;
  #epoch = 0;
  readonly #watchers = new Set<() => void>();

  get revision(): number {
    return this.#revision;
  }

  /** How many times `forget` has recreated the store. A watch that started before the last such call breaks. */
  get epoch(): number {
    return this.#epoch;
  }

  /** The revision up to which the history has been discarded. */
  get compacted(): number {
    return this.#compacted;
  }

  get(key: string): ProviderEntry | undefined {
    return this.#entries.get(key);
  }

  list(prefix: string): ProviderListing {
    const entries = [...this.#entries.values()]
      .filter((entry) => entry.key.startsWith(prefix))
      .sort((a, b) => (a.key < b.key ? -1 : 1));
    return { entries, revision: this.#revision };
  }

  transact(transaction: Partial<StoreTransaction>): ProviderOutcome {
    const { equal = [], compare = [], writes = [] } = transaction;
    const fits =
      equal.every(({ key, value }) => (this.#entries.get(key)?.value ?? null) === value) &&
      compare.every(({ key, revision }) => (this.#entries.get(key)?.revision ?? 0) === revision);
    if (!fits) return { kind: 'conflict' };
    const revision = this.#revision + 1;
    for (const write of writes) {
      const value = write.kind === 'put' ? write.value : null;
      if (value === null && !this.#entries.has(write.key)) continue;
      if (value === null) this.#entries.delete(write.key);
      else this.#entries.set(write.key, { key: write.key, value, revision });
      this.#history.push({ key: write.key, value, revision });
      this.#revision = revision;
    }
    this.#wake();
    return { kind: 'applied', revision: this.#revision };
  }

  changesFrom(revision: number, prefix: string): readonly ProviderChange[] {
    return this.#history.filter(
      (change) => change.revision >= revision && change.key.startsWith(prefix),
    );
  }

  /** Calls `wake` after every change of the store. Returns a function that unsubscribes. */
  subscribe(wake: () => void): () => void {
    this.#watchers.add(wake);
    return () => this.#watchers.delete(wake);
  }

  /** Discards the history up to a revision. A watch that starts at or before it is rejected. */
  compact(revision = this.#revision): void {
    this.#compacted = revision;
    this.#history = this.#history.filter((change) => change.revision > revision);
  }

  /** Simulates recreating the store. All data is lost, and revisions restart after `revision`, so they may repeat. */
  forget(revision = 0): void {
    this.#entries = new Map();
    this.#history = [];
    this.#revision = revision;
    this.#compacted = revision;
    this.#epoch += 1;
    this.#wake();
  }

  #wake(): void {
    for (const wake of this.#watchers) wake();
  }
}
