import { useMemo, useState, useSyncExternalStore } from 'react';
import { snapshot } from '../transport.ts';
import { type AnyQuery, type LiveQuery, type QueryState, watchStore } from './watch-store.ts';

/** Pass this in place of an input to watch nothing. */
export const skip: unique symbol = Symbol('skip');

export interface QueryOptions {
  /** When the input changes, keeps the previous result on the page, and live, until the new one has arrived. */
  readonly keepPrevious?: boolean | undefined;
}

type QueryArguments<Input> = undefined extends Input
  ? [input?: Input | typeof skip, options?: QueryOptions]
  : [input: Input | typeof skip, options?: QueryOptions];

/** Watches a query while the component is mounted. Inputs are compared by value. */
export function useQuery<Input, Result>(
  query: LiveQuery<Input, Result>,
  ...[input, options]: QueryArguments<NoInfer<Input>>
): QueryState<Result> {
  const json = jsonOf(input);
  return useSeries(query, json, seriesOf(json, options)) as QueryState<Result>;
}

export function jsonOf(input: unknown): string | undefined {
  return input === skip ? undefined : JSON.stringify(snapshot(input));
}

export function seriesOf(json: string | undefined, options?: QueryOptions): string | undefined {
  return options?.keepPrevious === true && json !== undefined ? 'any input' : json;
}

/**
 * Watches an input. Until that has a result, it shows the last input of the same `series` that had one. It goes on
 * watching that input, because a copy of its result would miss optimistic updates, and outlive the user's access.
 */
export function useSeries(
  query: AnyQuery,
  json: string | undefined,
  series: string | undefined,
): QueryState<unknown> {
  const wanted = useWatch(query, json);
  const [shown, setShown] = useState({ query, json, series });
  const isSameSeries = shown.query === query && shown.series === series;
  const isBehind = isSameSeries && shown.json !== json;
  const showsPrevious = isBehind && wanted.data === undefined;
  const previous = useWatch(query, showsPrevious ? shown.json : undefined);
  if (showsPrevious)
    return { ...wanted, data: previous.data, isStale: wanted.isStale || previous.isStale };
  if (isBehind || !isSameSeries) setShown({ query, json, series });
  return wanted;
}

function useWatch(query: AnyQuery, json: string | undefined): QueryState<unknown> {
  const store = useMemo(() => watchStore(query, json), [query, json]);
  return useSyncExternalStore(store.subscribe, store.read, store.readOnServer);
}
