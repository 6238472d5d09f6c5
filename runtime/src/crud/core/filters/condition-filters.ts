/**
 * Converts conditions to the filters of a scan.
 *
 * Each condition on an array with `[*]` may be met by a different item, except that the bounds on one operand must hold
 * for the same item. Such conditions form *groups*. In a scan of a multikey index, one group applies to the scanned
 * entry, so that it can narrow the range. The others search the row's array.
 */
import { isMultikey, isMultikeyPart } from '../../../storage/core/spaces/index-paths.ts';
import type { IndexDefinition, IndexPart } from '../../../storage/core/spaces/space-definition.ts';
import { isSamePlace } from '../select/narrow-range.ts';
import type { ResolvedCondition } from '../select/resolve-conditions.ts';
import { notNil, type RowFilter } from './row-filters.ts';

export interface FilteredScan {
  readonly index: IndexDefinition;
  readonly along: 'up' | 'down';
  /** The condition that chose the index. */
  readonly lead: ResolvedCondition | undefined;
  /** Whether the range has exactly the entries that `lead` matches, so that it needs no filter. */
  readonly isLeadServed: boolean;
}

export function conditionFilters(
  conditions: readonly ResolvedCondition[],
  { index, along, lead, isLeadServed }: FilteredScan,
): readonly RowFilter[] {
  const onEntry = isMultikey(index) ? entryGroup(conditions, index, lead) : undefined;
  return conditions.flatMap((condition) => {
    if (isLeadServed && condition === lead) return [];
    const filters = filtersOf(condition, index, along);
    if (!filters.some(isMultikey)) return filters;
    const group = groupOf(conditions, condition);
    return filters.map((filter) => {
      if (!isMultikey(filter) || group === onEntry) return filter;
      return { ...filter, along: null, group };
    });
  });
}

function filtersOf(
  { operator, parts, values, required = [] }: ResolvedCondition,
  index: IndexDefinition,
  along: FilteredScan['along'],
): readonly RowFilter[] {
  const inIndex = required.map(requirement);
  const isComparison = operator !== 'in' && operator !== '!=';
  if (isComparison && values.length === 0) return inIndex;
  const isAlong = isComparison && parts.every((part, at) => isSamePlace(index.parts[at], part));
  return [{ operator, parts, values, along: isAlong ? along : null }, ...inIndex];
}

function requirement(part: IndexPart): RowFilter {
  return part.excludeNull === true ? notNil(part) : { ...notNil(part), operator: '>=' };
}

/** Returns the position of the first condition of the group. */
function groupOf(conditions: readonly ResolvedCondition[], condition: ResolvedCondition): number {
  const isBound = ({ operator }: ResolvedCondition): boolean => /^[<>]/.test(operator);
  if (!isBound(condition)) return conditions.indexOf(condition);
  return conditions.findIndex((other) => isBound(other) && other.operand === condition.operand);
}

/** Returns the first group that compares array items and reads only parts of the index. */
function entryGroup(
  conditions: readonly ResolvedCondition[],
  index: IndexDefinition,
  lead: ResolvedCondition | undefined,
): number | undefined {
  const isOnIndex = ({ parts, required = [] }: ResolvedCondition): boolean =>
    [...parts, ...required].every((part) => index.parts.some((own) => isSamePlace(own, part)));
  return (lead === undefined ? conditions : [lead, ...conditions])
    .filter(({ operator, parts }) => operator !== '!=' && parts.some(isMultikeyPart))
    .map((condition) => groupOf(conditions, condition))
    .find((group) =>
      conditions.every((other) => groupOf(conditions, other) !== group || isOnIndex(other)),
    );
}
