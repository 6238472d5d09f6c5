/**
 * Counts the rows of a planned range without reading them, if they are consecutive entries of some tree index.
 *
 * A count has no order, so any index will do. One qualifies if equalities fix its leading parts, and every other filter
 * bounds the next part. The engine then finds the rank of each bound. Values may be parameters (see `plan-cache.ts`).
 */
import type { Value } from '../../../net/core/values/values.ts';
import { bucketFieldIn } from '../../../storage/core/buckets/sharding-metadata.ts';
import type { KeyRange, Reader } from '../../../storage/core/engine.ts';
import { hasPaths, isMultikey } from '../../../storage/core/spaces/index-paths.ts';
import { orderParts } from '../../../storage/core/spaces/space-definition.ts';
import { type CrudSpace, fieldNumberOf, primaryOf } from '../crud-space.ts';
import { missingValueIn } from '../filters/missing-filters.ts';
import { keysIn, type RowFilter } from '../filters/row-filters.ts';
import { type Comparison, rangesIn } from './key-ranges.ts';
import { bindKey, type Compared, PlanCache } from './plan-cache.ts';
import { filtersOfRange, hasAllRows } from './range-rows.ts';
import type { IndexRange } from './split-range.ts';

/** The entries of an index that are in all the ranges. */
interface Entries {
  readonly index: string;
  readonly ranges: readonly KeyRange[];
}

export interface CountPlan extends Entries {
  /**
   * Set if the entries ignore a filter on the bucket, as every function with a key has. It removes nothing if the sharding key has as many rows
   * in the bucket as it has in all, which is so unless a write has named another bucket.
   */
  readonly ifEqual?: readonly [ofKey: Entries, inBucket: Entries];
}

/** Returns undefined if the rows have to be scanned. The range must have no parameters. */
export function countRange(
  reader: Reader,
  space: CrudSpace,
  range: IndexRange,
): number | undefined {
  const filters = filtersToCount(range);
  if (filters === undefined) return undefined;
  const list = filters.find(({ operator }) => operator === 'in');
  if (list !== undefined) {
    const others = filters.filter((filter) => filter !== list);
    return countListed(reader, space, list, others);
  }
  const plan = planFilters(space, filters);
  return plan && countPlanned(reader, space, plan, []);
}

/** Like `countRange`, for a range with parameters and without `in`. Pass the result to `countPlanned`. */
export function planCount(space: CrudSpace, range: IndexRange): CountPlan | undefined {
  const filters = filtersToCount(range);
  return filters && planFilters(space, filters);
}

export function countPlanned(
  reader: Reader,
  space: CrudSpace,
  plan: CountPlan,
  given: readonly Compared[],
): number | undefined {
  const count = ({ index, ranges }: Entries): number | undefined =>
    reader.countWithin(
      space.definition.name,
      index,
      ranges.map(({ iterator, key }) => ({ iterator, key: bindKey(key, given) })),
    );
  const { ifEqual } = plan;
  return ifEqual === undefined || count(ifEqual[0]) === count(ifEqual[1]) ? count(plan) : undefined;
}

/** The keys of a list are distinct, so no row is counted twice. */
function countListed(
  reader: Reader,
  space: CrudSpace,
  list: RowFilter,
  others: readonly RowFilter[],
): number | undefined {
  const plans = new PlanCache<CountPlan | undefined>();
  const planKey = ([values = []]: readonly (readonly Value[])[]): CountPlan | undefined =>
    planFilters(space, [...others, { ...list, operator: '=', values }]);
  let sum = 0;
  for (const values of keysIn(list)) {
    const given: readonly Compared[] = [{ operator: '=', values }];
    const plan = plans.get([], given, planKey);
    const count = plan && countPlanned(reader, space, plan, given);
    if (count === undefined) return undefined;
    sum += count;
  }
  return sum;
}

/** A multikey index has several entries for a row, and a hash index finds its one row faster than a tree. */
function filtersToCount(range: IndexRange): readonly RowFilter[] | undefined {
  const { index, key } = range;
  const isLookup = index.type === 'hash' && key.length > 0;
  return isLookup || isMultikey(index) ? undefined : filtersOfRange(range);
}

function planFilters(space: CrudSpace, given: readonly RowFilter[]): CountPlan | undefined {
  if (!given.every(isComparison)) return undefined;
  const filters = given.flatMap(partByPart);
  return findEntries(space, filters) ?? planWithoutBucket(space, filters);
}

function planWithoutBucket(
  space: CrudSpace,
  filters: readonly Comparison[],
): CountPlan | undefined {
  const equalities = (fields: readonly (number | undefined)[]): readonly Comparison[] =>
    filters.filter(({ operator, parts }) => operator === '=' && fields.includes(parts[0]?.field));
  const onBucket = equalities([bucketFieldIn(space.definition)]);
  const onKey = equalities(space.sharding.key.map((name) => fieldNumberOf(space.definition, name)));
  if (onBucket.length === 0 || onKey.length === 0) return undefined;
  const others = filters.filter((filter) => !onBucket.includes(filter));
  const entries = findEntries(space, others);
  const ofKey = findEntries(
    space,
    onKey.filter((filter) => others.includes(filter)),
  );
  const inBucket = findEntries(space, [...onBucket, ...onKey]);
  return entries && ofKey && inBucket && { ...entries, ifEqual: [ofKey, inBucket] };
}

function isComparison(filter: RowFilter): filter is Comparison {
  const { operator, group } = filter;
  const isPlain = group === undefined && missingValueIn(filter) === undefined;
  return isPlain && operator !== 'in' && operator !== '!=';
}

/** Splits an equality, because another index may have its parts in another order. */
function partByPart(filter: Comparison): readonly Comparison[] {
  if (filter.operator !== '=') return [filter];
  return filter.values.map((value, at) => ({
    ...filter,
    parts: filter.parts.slice(at, at + 1),
    values: [value],
  }));
}

function findEntries(space: CrudSpace, filters: readonly Comparison[]): Entries | undefined {
  for (const index of space.definition.indexes) {
    if (isMultikey(index) || !hasAllRows(index, filters)) continue;
    if (index.type === 'hash' && filters.length > 0) continue;
    const order = hasPaths(index) ? index.parts : orderParts(index, primaryOf(space));
    const ranges = rangesIn(order, filters);
    if (ranges !== undefined) return { index: index.name, ranges };
  }
  return undefined;
}
