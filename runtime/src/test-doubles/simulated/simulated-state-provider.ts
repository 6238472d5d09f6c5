/**
 * One instance's client of a `SimulatedStore`, with network faults between the two.
 *
 * A request that timed out may still be applied later, and a reply may be lost after its request took effect. In both
 * cases the caller gets an `unknown` error, which means that it cannot tell whether the request was applied. This
 * client passes the same contract tests as the real adapters.
 */

import type { Clock } from '../../foundation/clock.ts';
import type { Random } from '../../foundation/random.ts';
import { EpochGuard } from '../../state-provider/epoch-guard.ts';
import type {
  ProviderStore,
  StoreRange,
  StoreReading,
  StoreTransaction,
  WatchListener,
} from '../../state-provider/provider-store.ts';
import {
  type ProviderCallOptions,
  ProviderError,
  type ProviderOutcome,
} from '../../state-provider/state-provider.ts';
import type { SimulatedStore } from './simulated-store.ts';

export interface ProviderFaults {
  /** Whether the store is reachable. With `refused`, calls fail immediately. With `silent`, they time out. */
  reach: 'ok' | 'refused' | 'silent';
  /** The maximum random delay in each direction. */
  delayMs: number;
  /** The probability that a request is lost before it takes effect. */
  loseRequest: number;
  /** The probability that a reply is lost after its request took effect. */
  loseReply: number;
}

export interface SimulatedStateProviderOptions {
  readonly store: SimulatedStore;
  /** The prefix of all of this client's keys in the store. Default: none. */
  readonly prefix?: string;
  /** The client's own clock, which measures its timeouts. */
  readonly clock: Clock;
  readonly random: Random;
  /** The clock that measures network delays. Default: the client's clock. */
  readonly network?: Clock;
  /** The client awaits this before it delivers any result, so that a paused process sees nothing until it resumes. */
  readonly deliver?: () => Promise<void>;
  /** Wraps the store to plant a bug between it and this client. */
  readonly tampered?: (store: ProviderStore) => ProviderStore;
  /** Observes every transaction when it takes effect, even if its reply is lost afterwards. */
  readonly onTransaction?: (transaction: StoreTransaction, outcome: ProviderOutcome) => void;
}

export class SimulatedStateProvider extends EpochGuard {
  readonly #client: SimulatedClient;

  constructor(options: SimulatedStateProviderOptions) {
    const client = new SimulatedClient(options);
    super(options.tampered?.(client) ?? client, () => options.random.uuid());
    this.#client = client;
  }

  get faults(): ProviderFaults {
    return this.#client.faults;
  }

  /** Breaks all watches that are currently open. */
  breakWatches(): void {
    this.#client.breakWatches();
  }
}

class SimulatedClient implements ProviderStore {
  readonly faults: ProviderFaults = { reach: 'ok', delayMs: 0, loseRequest: 0, loseReply: 0 };
  readonly #store: SimulatedStore;
  readonly #prefix: string;
  readonly #clock: Clock;
  readonly #network: Clock;
  readonly #random: Random;
  readonly #deliver: () => Promise<void>;
  readonly #onTransaction: NonNullable<SimulatedStateProviderOptions['onTransaction']>;
  readonly #closing = new AbortController();
  #breaks = new AbortController();

  constructor(options: SimulatedStateProviderOptions) {
    this.#store = options.store;
    this.#prefix = options.prefix ?? '';
    this.#clock = options.clock;
    this.#network = options.network ?? options.clock;
    this.#random = options.random;
    this.#deliver = options.deliver ?? (() => Promise.resolve());
    this.#onTransaction = options.onTransaction ?? (() => undefined);
  }

  read(ranges: readonly StoreRange[], options: ProviderCallOptions): Promise<StoreReading> {
    return this.#call('refused', options, () => ({
      found: ranges.map((range) => {
        const isKey = 'key' in range;
        const { entries } = this.#store.list(this.#prefix + (isKey ? range.key : range.prefix));
        const relative = entries.map((entry) => this.#relative(entry));
        return isKey ? relative.filter(({ key }) => key === range.key) : relative;
      }),
      revision: this.#store.revision,
    }));
  }

  transact(transaction: StoreTransaction, options: ProviderCallOptions): Promise<ProviderOutcome> {
    const whole = <T extends { readonly key: string }>(item: T): T => ({
      ...item,
      key: this.#prefix + item.key,
    });
    return this.#call('unknown', options, () => {
      const outcome = this.#store.transact({
        equal: transaction.equal.map(whole),
        compare: transaction.compare.map(whole),
        writes: transaction.writes.map(whole),
      });
      this.#onTransaction(transaction, outcome);
      return outcome;
    });
  }

  async watch(
    prefix: string,
    fromRevision: number,
    { onOpen, onChanges }: WatchListener,
    signal: AbortSignal,
  ): Promise<void> {
    const store = this.#store;
    const breaks = this.#breaks.signal;
    const signals = [signal, breaks, this.#closing.signal];
    const open = (): boolean => signals.every(({ aborted }) => !aborted);
    const epoch = store.epoch;
    await this.#deliver();
    let next = fromRevision;
    let isOpened = false;
    while (!signal.aborted) {
      const lost = this.#watchLost(epoch, next, breaks);
      if (lost !== undefined) throw new ProviderError('refused', lost);
      if (!isOpened) onOpen();
      isOpened = true;
      const changes = store.changesFrom(next, this.#prefix + prefix);
      if (changes.length === 0) {
        await changed(store, signals);
      } else {
        next = store.revision + 1;
        await this.#travel();
        await this.#deliver();
        // A watch that has ended in the meantime must not receive further changes.
        if (open()) onChanges(changes.map((change) => this.#relative(change)));
      }
    }
  }

  /** Breaks all watches that are currently open. */
  breakWatches(): void {
    this.#breaks.abort();
    this.#breaks = new AbortController();
  }

  async close(): Promise<void> {
    this.#closing.abort();
  }

  #relative<T extends { readonly key: string }>(entry: T): T {
    return { ...entry, key: entry.key.slice(this.#prefix.length) };
  }

  #watchLost(epoch: number, next: number, broken: AbortSignal): string | undefined {
    if (this.#closing.signal.aborted) return 'the client is closed';
    if (broken.aborted || this.faults.reach !== 'ok') return 'the watch was disconnected';
    if (epoch !== this.#store.epoch) return 'the store was set up anew';
    if (next <= this.#store.compacted) return `revision ${next} was compacted`;
    if (next > this.#store.revision + 1) {
      return `revision ${next} is ahead of the store, which is at ${this.#store.revision}`;
    }
    return undefined;
  }

  async #call<T>(
    failure: 'refused' | 'unknown',
    options: ProviderCallOptions,
    effect: () => T,
  ): Promise<T> {
    if (this.#closing.signal.aborted) throw new ProviderError('refused', 'the client is closed');
    if (this.faults.reach === 'refused') {
      throw new ProviderError('refused', 'the state provider refused the connection');
    }
    const finished = new AbortController();
    let hasEnded = false;
    // Closing the client or aborting the caller's signal ends the call. The two signals are combined by hand, because
    // a signal from `AbortSignal.any` would keep its listeners in memory after the call.
    const end = (): void => finished.abort('the call was given up');
    const signals = [
      this.#closing.signal,
      ...(options.signal === undefined ? [] : [options.signal]),
    ];
    for (const signal of signals) signal.addEventListener('abort', end, { once: true });
    if (signals.some(({ aborted }) => aborted)) end();
    const tooLate = this.#clock.sleep(options.timeoutMs, finished.signal).then(
      () => {
        throw new ProviderError(failure, `no answer within ${options.timeoutMs} ms`);
      },
      (cause: unknown) => {
        // The `finally` block below also aborts the sleep. The call has its result by then, so no error is created.
        if (hasEnded) return nothing<T>();
        throw new ProviderError(failure, 'the call was given up', { cause });
      },
    );
    try {
      return await Promise.race([this.#exchange(effect), tooLate]);
    } finally {
      hasEnded = true;
      // Passing a reason keeps `abort` from creating a `DOMException`, which costs more CPU than the whole simulated
      // call.
      finished.abort('the call has ended');
      for (const signal of signals) signal.removeEventListener('abort', end);
      await this.#deliver();
    }
  }

  async #exchange<T>(effect: () => T): Promise<T> {
    await this.#travel();
    if (this.faults.reach !== 'ok' || this.#chance(this.faults.loseRequest)) return nothing();
    const result = effect();
    await this.#travel();
    if (this.#chance(this.faults.loseReply)) return nothing();
    return result;
  }

  async #travel(): Promise<void> {
    const delayMs = this.#random.fraction() * this.faults.delayMs;
    if (delayMs > 0) await this.#network.sleep(delayMs);
  }

  #chance(probability: number): boolean {
    return probability > 0 && this.#random.fraction() < probability;
  }
}

/** Returns a promise that never settles, which models a lost message. */
function nothing<T>(): Promise<T> {
  return new Promise<T>(() => undefined);
}

/** Resolves at the next change of the store, or when one of the signals aborts. */
function changed(store: SimulatedStore, signals: readonly AbortSignal[]): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      unsubscribe();
      for (const signal of signals) signal.removeEventListener('abort', end);
      resolve();
    };
    const unsubscribe = store.subscribe(end);
    for (const signal of signals) signal.addEventListener('abort', end, { once: true });
    if (signals.some(({ aborted }) => aborted)) end();
  });
}
