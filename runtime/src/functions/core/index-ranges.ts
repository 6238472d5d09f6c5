/** Carries a scan over from one index to another: its range, its filters, and the position at which it starts. */

import type { RowFilter } from '../../crud/core/filters/row-filters.ts';
import {
  equalValue,
  fixedPrefix,
  isSamePlace,
  narrowRange,
  rangeFilters,
} from '../../crud/core/select/narrow-range.ts';
import { positionOfValues } from '../../crud/core/select/page-position.ts';
import { hasAllRows, isOnEntry } from '../../crud/core/select/range-rows.ts';
import type { IndexRange } from '../../crud/core/select/split-range.ts';
import { decodeAs, exactKeys } from '../../net/core/msgpack/decode-exact.ts';
import type { Tuple } from '../../net/core/values/values.ts';
import { isMultikey, partValue } from '../../storage/core/spaces/index-paths.ts';
import {
  type IndexDefinition,
  orderParts,
  type SpaceDefinition,
} from '../../storage/core/spaces/space-definition.ts';

/** Returns the range of the index with the rows that pass the filters, or undefined if the index may lack some. */
export function rangeOfFilters(
  index: IndexDefinition,
  primary: IndexDefinition,
  given: readonly RowFilter[],
  isDownward: boolean,
): IndexRange | undefined {
  const filters = isMultikey(index) ? onEntries(index, given) : given;
  if (filters === undefined || !hasAllRows(index, filters)) return undefined;
  const whole = { iterator: isDownward ? 'LE' : 'GE', key: [], filters } as const;
  const prefix = fixedPrefix(index, whole);
  if (index.type === 'hash') {
    const isLookup = prefix.length === index.parts.length && !prefix.includes(null);
    return isLookup ? { index, iterator: 'EQ', key: prefix, filters } : undefined;
  }
  const range = narrowRange(index, whole);
  // Behind its own parts, an index is ordered by the primary key. A bound on that is no key, but it can end the scan.
  const rest = orderParts(index, primary).slice(prefix.length);
  const ending = (filter: RowFilter): RowFilter =>
    /^[<>]/.test(filter.operator) &&
    filter.group === undefined &&
    filter.parts.every((part, at) => isSamePlace(rest[at], part))
      ? { ...filter, along: isDownward ? 'down' : 'up' }
      : filter;
  return { index, ...range, filters: range.filters.map(ending) };
}

/** Returns the position in `range` of a row of which only the parts that no equality fixes are known. */
export function positionIn(space: SpaceDefinition, range: IndexRange, row: Uint8Array): Uint8Array {
  const { index } = range;
  const order = orderParts(index, space.indexes[0] as IndexDefinition);
  const filters = [...rangeFilters(index, range), ...range.filters.filter(isOnEntry)];
  const tuple = decodeAs(exactKeys, row) as Tuple;
  const values = order.map((part) => {
    const fixed = equalValue(part, filters);
    return fixed === undefined ? partValue(tuple, part) : fixed;
  });
  return positionOfValues(space, order, values);
}

/** Applies one group of filters to the entries of a multikey index. Without one, a row with no items could match. */
function onEntries(
  index: IndexDefinition,
  filters: readonly RowFilter[],
): readonly RowFilter[] | undefined {
  const isOnIndex = ({ operator, parts }: RowFilter): boolean =>
    operator !== '!=' && parts.every((part) => index.parts.some((own) => isSamePlace(own, part)));
  const chosen = filters.find(
    ({ group }) =>
      group !== undefined && filters.every((one) => one.group !== group || isOnIndex(one)),
  );
  return (
    chosen &&
    filters.map((one) => (one.group === chosen.group ? { ...one, group: undefined } : one))
  );
}
