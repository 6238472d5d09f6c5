import { useCallback, useMemo, useState, useSyncExternalStore } from 'react';
import type { Preloaded } from '../browser-client.ts';
import { keyOf, snapshot } from '../inputs.ts';
import { checkPreloaded } from './preload-offer.ts';
import {
  type AnyQuery,
  type LiveQuery,
  type QueryState,
  type WatchedInput,
  watchStore,
} from './watch-store.ts';

declare global {
  /** Both packages declare this interface, and TypeScript merges the two. Their symbols therefore have one type. */
  interface TonearmSymbols {
    readonly skip: unique symbol;
  }
}

/** Pass this in place of an input to watch nothing. */
export const skip: TonearmSymbols['skip'] = Symbol.for('tonearm.skip') as TonearmSymbols['skip'];

/** The options of `useQuery` and `useList`. */
const OPTIONS = ['preloaded', 'keepPrevious', 'pageSize'];

export interface QueryOptions<Result = unknown> {
  /** What `preload` has returned on a server. It is shown until the watch has a result, if it is for this input and user. */
  readonly preloaded?: Preloaded<Result> | undefined;
  /** When the input changes, keeps the previous result on the page, and live, until the new one has arrived. */
  readonly keepPrevious?: boolean | undefined;
}

type QueryArguments<Input, Result> = undefined extends Input
  ? [input?: Input | typeof skip, options?: QueryOptions<Result>]
  : [input: Input | typeof skip, options?: QueryOptions<Result>];

/** Watches a query while the component is mounted. Inputs are compared by value, whatever the order of their fields. */
export function useQuery<Input, Result>(
  query: LiveQuery<Input, Result>,
  ...[input, options]: QueryArguments<NoInfer<Input>, NoInfer<Result>>
): QueryState<Result> {
  return useSeries(query, stepOf(input), options) as QueryState<Result>;
}

/** One of the inputs that a hook watches in turn. */
interface Step extends WatchedInput {
  /** The sizes of one list have the same subject. Any other input is its own. */
  readonly subject: string;
}

export function stepOf(input: unknown, subject?: string): Step | undefined {
  if (input === skip) return undefined;
  const key = keyOf(input);
  return { json: JSON.stringify(snapshot(input)), key, subject: subject ?? key };
}

/**
 * Watches an input. Until that has a result, it shows the last input that had one, if that has the same subject or
 * `keepPrevious` is set. It goes on watching that input, because a copy of its result would miss optimistic updates, and
 * outlive the user's access.
 */
export function useSeries(
  query: AnyQuery,
  step: Step | undefined,
  options: QueryOptions | undefined,
): QueryState<unknown> {
  for (const name in options)
    if (!OPTIONS.includes(name))
      throw new TypeError(`${name} is not one of ${OPTIONS.join(', ')}.`);
  const { key, subject } = step ?? {};
  const series = seriesOf(subject, options);
  const [shown, setShown] = useState({ query, step, key, subject, series });
  const wanted = useWatch(query, step, checkPreloaded(options?.preloaded), shown.key);
  const isSameSeries = shown.query === query && shown.series === series;
  const isBehind = isSameSeries && shown.key !== key;
  const showsPrevious = isBehind && wanted.data === undefined;
  const previous = useWatch(query, showsPrevious ? shown.step : undefined);
  const both = useBoth(wanted, previous, shown.subject === subject);
  if (showsPrevious) return both;
  if (isBehind || !isSameSeries) setShown({ query, step, key, subject, series });
  return wanted;
}

function seriesOf(subject: string | undefined, options?: QueryOptions): string | undefined {
  return options?.keepPrevious === true && subject !== undefined ? 'any input' : subject;
}

/** Returns the state of a wanted watch that has no result, with the result of the previous one. */
function useBoth(
  wanted: QueryState<unknown>,
  previous: QueryState<unknown>,
  isSameSubject: boolean,
): QueryState<unknown> {
  const [retryWanted, retryPrevious] = [wanted.retry, previous.retry];
  const retry = useCallback(() => {
    retryPrevious();
    retryWanted();
  }, [retryWanted, retryPrevious]);
  // If a list has lost its rows, that matters more than why it could not grow.
  const ofRows = isSameSubject ? previous.error : undefined;
  const error = wanted.error && (ofRows ?? wanted.error);
  const isStale = wanted.isStale || previous.isStale;
  return { ...wanted, data: previous.data, error, isStale, retry };
}

function useWatch(
  query: AnyQuery,
  input: WatchedInput | undefined,
  preloaded?: Preloaded<unknown>,
  previousKey?: string,
): QueryState<unknown> {
  const watched = input && { ...input, previousKey };
  // biome-ignore lint/correctness/useExhaustiveDependencies: Inputs with the same key are equal, and a later preload is no newer than the running watch.
  const store = useMemo(() => watchStore(query, watched, preloaded), [query, input?.key]);
  return useSyncExternalStore(store.subscribe, store.read, store.readOnServer);
}
