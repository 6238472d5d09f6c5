/**
 * Finds a cheaper index for a scan within one sharding key.
 *
 * The planner's index defines the order of the rows and the cursors. Another index is read in its place only if it
 * returns the same rows in the same order, from a range that is at least as narrow in every respect. With the primary key
 * (team, number), the index (team, assignee) qualifies for `assignee = "ada"`. For `assignee > "ada"` it has another
 * order, so it is only suggested.
 */

import type { RowFilter } from '../../crud/core/filters/row-filters.ts';
import {
  equalValue,
  fixedPrefix,
  isDownward,
  isSamePlace,
} from '../../crud/core/select/narrow-range.ts';
import { filtersOfRange } from '../../crud/core/select/range-rows.ts';
import { type IndexRange, isSplit } from '../../crud/core/select/split-range.ts';
import { isMultikey, isMultikeyPart } from '../../storage/core/spaces/index-paths.ts';
import {
  type IndexDefinition,
  type IndexPart,
  orderParts,
} from '../../storage/core/spaces/space-definition.ts';
import { rangeOfFilters } from './index-ranges.ts';

export interface KeyedSpace {
  readonly primary: IndexDefinition;
  readonly keyFields: readonly number[];
  readonly bucketField: number;
}

export interface IndexChoice {
  /** The range to read instead of the planned one. */
  readonly substitute: IndexRange | undefined;
  /** Whether the substitute is sorted like the planned range, so that positions carry over. */
  readonly isInOrder: boolean;
  /** The indexes that would narrow the scan further, if the caller named one. Only the data decides which is best. */
  readonly suggested: readonly IndexDefinition[];
}

/** How far the conditions narrow the range of one index. */
interface Reach {
  readonly range: IndexRange;
  /** The leading parts that have one value in the whole range. */
  readonly equal: readonly IndexPart[];
  /** The next part, if a bound or an `in` limits it. */
  readonly limited: IndexPart | undefined;
  readonly isSplit: boolean;
  readonly isOneRow: boolean;
  /** A higher score means a narrower range. There are no statistics, so it only counts the parts. */
  readonly score: number;
}

const AS_PLANNED: IndexChoice = { substitute: undefined, isInOrder: false, suggested: [] };

export function chooseIndex(
  space: KeyedSpace,
  planned: IndexRange,
  others: readonly IndexDefinition[],
  isOrdered: boolean,
): IndexChoice {
  if (planned.index.type === 'hash' || isMultikey(planned.index)) return AS_PLANNED;
  const filters = filtersOfRange(planned);
  const base = reachOf(space, planned);
  const narrower = others
    .flatMap(
      (index) => rangeOfFilters(index, space.primary, filters, isDownward(planned.iterator)) ?? [],
    )
    .map((range) => reachOf(space, range))
    .filter(({ score }) => score > base.score)
    .sort((a, b) => b.score - a.score);
  const order = openOrder(space, base, filters);
  const isInOrder = (other: Reach): boolean =>
    other.range.index.type !== 'hash' && isSameOrder(order, openOrder(space, other, filters));
  const used = narrower.find((other) => {
    const mayRead = !isOrdered || other.range.index.type === 'hash' || isInOrder(other);
    return mayRead && isWithin(space, other, base, isInOrder(other));
  });
  const better = narrower.filter(({ score }) => isOrdered && score > (used ?? base).score);
  return {
    substitute: used?.range,
    isInOrder: used !== undefined && isInOrder(used),
    suggested: better.map(({ range }) => range.index),
  };
}

function reachOf(space: KeyedSpace, range: IndexRange): Reach {
  const { index, key, filters } = range;
  const prefix = fixedPrefix(index, range);
  const equal = index.parts.slice(0, prefix.length);
  const next = index.parts[prefix.length];
  const isListed = isSplit(range);
  const isBounded =
    key.length > prefix.length ||
    filters.some(
      ({ along, parts }) => along !== null && parts.some((part) => isSamePlace(next, part)),
    );
  const limited = isListed || isBounded ? next : undefined;
  const isOneRow = index.unique && next === undefined && !prefix.includes(null);
  const has = (field: number): boolean => equal.some((part) => part.field === field);
  // A bucket holds several keys, so it confines a scan a little less than the key does.
  const confined = space.keyFields.every(has) ? 5 : has(space.bucketField) ? 4 : 0;
  const equalities = equal.filter((part) => !isOfKey(space, part)).length;
  const limit = limited === undefined ? 0 : isListed ? 3 : 2;
  const score = isOneRow ? Number.MAX_SAFE_INTEGER : confined + 4 * equalities + limit;
  return { range, equal, limited, isSplit: isListed, isOneRow, score };
}

function isOfKey({ keyFields, bucketField }: KeyedSpace, { field }: IndexPart): boolean {
  return field === bucketField || keyFields.includes(field);
}

/** Whether everything that narrows `base` also narrows `other`, which therefore cannot be the slower one. */
function isWithin(space: KeyedSpace, other: Reach, base: Reach, isInOrder: boolean): boolean {
  if (other.isOneRow) return true;
  const isEqual = (part: IndexPart): boolean =>
    other.equal.some(
      (own) => isSamePlace(own, part) || (isOfKey(space, own) && isOfKey(space, part)),
    );
  if (!base.equal.every(isEqual)) return false;
  if (base.limited === undefined || isSamePlace(other.limited, base.limited)) return true;
  // In the same order, a scan can start and end where the planned one does.
  return isInOrder && !base.isSplit;
}

/** Returns the parts that decide the order of the matching rows. A part with one value for all of them does not. */
function openOrder(
  { primary }: KeyedSpace,
  { range, equal }: Reach,
  filters: readonly RowFilter[],
): readonly IndexPart[] {
  return orderParts(range.index, primary)
    .slice(equal.length)
    .filter((part) => isMultikeyPart(part) || equalValue(part, filters) === undefined);
}

function isSameOrder(a: readonly IndexPart[], b: readonly IndexPart[]): boolean {
  return (
    a.length === b.length &&
    a.every((part, at) => isSamePlace(b[at], part) && b[at]?.type === part.type)
  );
}
