/**
 * Presents a watch as a store for `useSyncExternalStore`. Components with the same query and input share one watch.
 * Only a subscription starts it, because React may discard a render.
 */
import type { ApiError } from '../api-error.ts';
import type { Preloaded, WatchOptions } from '../browser-client.ts';
import {
  digestOfResult,
  isFor,
  noteShown,
  noteStopped,
  PreloadOffer,
  subjectOf,
} from './preload-offer.ts';
import { reuseParts } from './reuse-parts.ts';

export interface LiveQuery<Input, Result> {
  watch(input: Input, onResult: (result: Result) => void, options?: WatchOptions): () => void;
}

export interface QueryState<Result> {
  /** The result with the pending optimistic updates. It is undefined before the first one, and after its watch has ended. */
  readonly data: Result | undefined;
  /** The error that ended the watch. */
  readonly error: ApiError | undefined;
  /** Whether the current input has neither a result nor an error yet. */
  readonly isLoading: boolean;
  /** Whether the result may be out of date. The watch recovers by itself. */
  readonly isStale: boolean;
  /** Starts the watch again if it has ended with an error, for example after the user has joined a team. */
  readonly retry: () => void;
}

/** An input, as it was during a render. */
export interface WatchedInput {
  readonly json: string;
  /** Equal inputs have the same key. */
  readonly key: string;
  /** The key of the input that the hook has shown before. A list that grows keeps the rows of that watch. */
  readonly previousKey?: string | undefined;
}

export type AnyQuery = LiveQuery<unknown, unknown>;
type State = QueryState<unknown>;

interface Store {
  readonly subscribe: (listener: () => void) => () => void;
  readonly read: () => State;
  readonly readOnServer: () => State;
}

const ignore = (): void => {};
const IDLE: State = {
  data: undefined,
  error: undefined,
  isLoading: false,
  isStale: false,
  retry: ignore,
};
const LOADING: State = { ...IDLE, isLoading: true };

/** The watches of each query that have subscribers, by the key of their input. */
const shared = new WeakMap<AnyQuery, Map<string, SharedWatch>>();

class SharedWatch {
  readonly listeners = new Set<() => void>();
  readonly #query: AnyQuery;
  readonly subject: number;
  readonly #input: WatchedInput;
  state: State | undefined;
  stop: (() => void) | undefined;

  constructor(query: AnyQuery, input: WatchedInput) {
    this.#query = query;
    this.#input = input;
    this.subject = subjectOf(input.key);
  }

  digest(): number {
    return digestOfResult(this.#input.key, this.state?.data);
  }

  /** Shows a preloaded result, unless the watch has a result or an error already. */
  preload(data: unknown): void {
    if (this.state?.isLoading !== false) this.#set({ data, isStale: this.state?.isStale ?? false });
  }

  /** An error stays until the new outcome. Otherwise an error page that uses the query would mount and unmount forever. */
  readonly start = (): void => {
    if (this.listeners.size === 0) return;
    const { json, key, previousKey = key } = this.#input;
    const onResult = (data: unknown): void => {
      const shown = this.state?.data ?? shared.get(this.#query)?.get(previousKey)?.state?.data;
      this.#set({ data: reuseParts(shown, data) });
    };
    this.stop ??= this.#query.watch(JSON.parse(json), onResult, {
      onStale: () => this.#set({ ...(this.state ?? LOADING), isStale: true }),
      onError: (error) => {
        this.stop = undefined;
        this.#set({ error });
      },
    });
  };

  #set(state: Partial<State>): void {
    this.state = { ...IDLE, ...state, retry: this.start };
    if (!this.state.isLoading) noteShown(this.#query, this);
    for (const listener of this.listeners) listener();
  }
}

function subscribe(query: AnyQuery, input: WatchedInput, listener: () => void): () => void {
  const { key } = input;
  const watches = shared.get(query) ?? new Map<string, SharedWatch>();
  const watch = watches.get(key) ?? new SharedWatch(query, input);
  shared.set(query, watches.set(key, watch));
  watch.listeners.add(listener);
  watch.start();
  return () => {
    watch.listeners.delete(listener);
    // StrictMode, and a component that replaces another, subscribe again right after they have unsubscribed.
    queueMicrotask(() => {
      if (watch.listeners.size > 0 || watches.get(key) !== watch) return;
      watches.delete(key);
      watch.stop?.();
      noteStopped(query, watch);
    });
  };
}

/** Returns the store of one hook. Without `input`, it watches nothing. */
export function watchStore(
  query: AnyQuery,
  input: WatchedInput | undefined,
  preloaded?: Preloaded<unknown>,
): Store {
  if (input === undefined)
    return { subscribe: () => ignore, read: () => IDLE, readOnServer: () => IDLE };
  const find = (): SharedWatch | undefined => shared.get(query)?.get(input.key);
  const loading = { ...LOADING, retry: () => find()?.start() };
  const offer =
    preloaded && isFor(preloaded, input.key)
      ? new PreloadOffer(query, input.key, preloaded)
      : undefined;
  const offered = { ...loading, data: offer?.result, isLoading: false };
  return {
    subscribe(listener) {
      const unsubscribe = subscribe(query, input, listener);
      const watch = find();
      offer?.subscribe((shows) =>
        shows && watch === find() ? watch?.preload(offer.result) : listener(),
      );
      return unsubscribe;
    },
    read() {
      const state = find()?.state ?? loading;
      return state.isLoading && offer?.shows() === true ? offered : state;
    },
    readOnServer: () => (offer?.showsOnServer() === true ? offered : loading),
  };
}
