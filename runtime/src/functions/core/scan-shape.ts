/**
 * Plans all scans of one shape in a function: crud's planner chooses the order, the range is confined to the call's
 * sharding key, and a cheaper index may be read in its place. All values here are parameters (see `plan-cache.ts`).
 */

import { type CrudSpace, primaryOf } from '../../crud/core/crud-space.ts';
import type { RowFilter } from '../../crud/core/filters/row-filters.ts';
import {
  type FilteredRange,
  fixedPrefix,
  isDownward,
  narrowRange,
} from '../../crud/core/select/narrow-range.ts';
import { planRange, type QueryShape, type RangePlan } from '../../crud/core/select/plan-select.ts';
import { type ResolvedCondition, shapeOf } from '../../crud/core/select/resolve-conditions.ts';
import type { IndexRange } from '../../crud/core/select/split-range.ts';
import type { Value } from '../../net/core/values/values.ts';
import { isMultikey } from '../../storage/core/spaces/index-paths.ts';
import type { IndexDefinition, IndexPart } from '../../storage/core/spaces/space-definition.ts';
import { chooseIndex } from './index-choice.ts';

export interface PlannedSpace {
  readonly stored: CrudSpace;
  readonly bucketField: number | undefined;
  readonly keyFields: readonly number[];
  readonly keyParts: readonly IndexPart[];
}

/** A count needs no order. A loop that may write would have to read a multikey index to its end before it begins. */
export type ScanUse = 'rows' | 'count' | 'writing loop';

export interface ScanShape extends Pick<QueryShape, 'index' | 'order'> {
  readonly hasAfter: boolean;
  /** Lets the planner read another index than the one that orders the rows. */
  readonly use: ScanUse | undefined;
}

/** The sharding key and the bucket of a call. */
export interface OwnKey {
  readonly key: readonly Value[];
  readonly bucketId: Value;
}

export interface ScanPlan {
  /** The range that defines the order of the rows, and their cursors. */
  readonly ordered: RangePlan;
  /** The range to read instead. It has the same rows, in the same order unless they are only counted. */
  readonly substitute?: IndexRange | undefined;
  /** Whether `ordered` starts at a bound for which the substitute may have no part. */
  readonly startsAtBound?: boolean;
  /** The indexes that would narrow the scan further, if the caller named one. */
  readonly suggested?: readonly IndexDefinition[];
}

export function planShape(
  space: PlannedSpace,
  own: OwnKey | undefined,
  conditions: readonly ResolvedCondition[],
  shape: ScanShape,
): ScanPlan {
  const plan = orderedRange(space, own, conditions, shape);
  if (own === undefined) return { ordered: plan };
  const ordered = { ...plan, ...narrowRange(plan.index, withOwnFilters(space, own, plan)) };
  return shape.use === undefined ? { ordered } : withBestIndex(space, ordered, shape);
}

function orderedRange(
  space: PlannedSpace,
  own: OwnKey | undefined,
  given: readonly ResolvedCondition[],
  { index, order }: ScanShape,
): RangePlan {
  const conditions = own === undefined ? given : [...given, ...ownRange(space, own)];
  const bucket = { bucketId: own?.bucketId, isBound: own !== undefined };
  const planFor = (query: QueryShape): RangePlan =>
    planRange(space.stored, query, conditions, bucket);
  if (index === undefined) {
    const plan = planFor({ order });
    // A total's other indexes rank the groups of all keys, so one key's groups are read from the primary index.
    const isOfTotal = own !== undefined && space.stored.definition.totalOf !== undefined;
    if (!isOfTotal || isKeyed(space, plan.index)) return plan;
    return planFor({ index: primaryOf(space.stored).name, order: order ?? 'asc' });
  }
  if (order !== undefined) return planFor({ index, order });
  // Only the index that the conditions choose takes its default direction from them.
  const chosen = planFor({});
  return chosen.index.name === index ? chosen : planFor({ index, order: 'asc' });
}

function withBestIndex(space: PlannedSpace, ordered: RangePlan, shape: ScanShape): ScanPlan {
  const { keyFields, bucketField = 0, stored } = space;
  const { use, hasAfter } = shape;
  const isCompared = ({ field }: IndexPart): boolean =>
    !isFixed(space, field) &&
    ordered.filters.some(({ parts }) => parts.some((part) => part.field === field));
  // A scan that already reads its key's range gains only from an index that serves one of its filters.
  const isOfKey = isKeyed(space, ordered.index);
  const others = stored.definition.indexes.filter(
    (index) =>
      index !== ordered.index &&
      (!isOfKey || index.parts.some(isCompared)) &&
      (index.type !== 'hash' || !hasAfter) &&
      (use !== 'writing loop' || !isMultikey(index)),
  );
  if (others.length === 0) return { ordered };
  const keyed = { primary: primaryOf(stored), keyFields, bucketField };
  const { substitute, isInOrder, suggested } = chooseIndex(keyed, ordered, others, use !== 'count');
  const isBound = ordered.key.length === fixedPrefix(ordered.index, ordered).length + 1;
  return { ordered, substitute, startsAtBound: isInOrder && isBound, suggested };
}

function isFixed({ bucketField, keyFields }: PlannedSpace, field: number): boolean {
  return field === bucketField || keyFields.includes(field);
}

/** Whether the rows of each sharding key are exactly one range of the index. */
function isKeyed(space: PlannedSpace, { type, parts }: IndexDefinition): boolean {
  if (type === 'hash' || parts.some(({ excludeNull }) => excludeNull)) return false;
  if (isMultikey({ parts })) return false;
  const end = parts.findIndex(({ field }) => !isFixed(space, field));
  const leading = end < 0 ? parts : parts.slice(0, end);
  const { format } = space.stored.definition;
  return (
    leading.every(
      (part) => part.collation === undefined && part.type === format[part.field]?.type,
    ) && space.keyFields.every((key) => leading.some(({ field }) => field === key))
  );
}

/** Returns the sharding key as a condition on the primary index, if that index starts with it. */
function ownRange(space: PlannedSpace, own: OwnKey): readonly ResolvedCondition[] {
  const primary = primaryOf(space.stored);
  const values = ownPrefix(space, own, primary);
  if (values.length === 0) return [];
  const condition = { operator: '=', operand: primary.name, values } as const;
  return [{ ...shapeOf(space.stored.definition, condition, false, 0), values }];
}

/** Returns the values of the index's leading parts, as far as the call's sharding key and bucket id determine them. */
function ownPrefix(space: PlannedSpace, own: OwnKey, { parts }: IndexDefinition): Value[] {
  const values: Value[] = [];
  for (const { field } of parts) {
    const value =
      field === space.bucketField ? own.bucketId : own.key[space.keyFields.indexOf(field)];
    if (value === undefined) break;
    values.push(value);
  }
  return values;
}

/**
 * Adds the filters that confine a scan to the call's sharding key. One is that key's range of the index. The other
 * excludes the rows of other keys, which the range can include, for example under a collation.
 */
function withOwnFilters(space: PlannedSpace, own: OwnKey, plan: RangePlan): FilteredRange {
  const { index, iterator, key } = plan;
  const filters: RowFilter[] = [...plan.filters];
  const prefix = index.type === 'hash' ? [] : ownPrefix(space, own, index);
  if (prefix.length > 0) {
    const parts = index.parts.slice(0, prefix.length);
    const along = isDownward(iterator) ? 'down' : 'up';
    filters.push({ operator: '=', parts, values: prefix, along });
  }
  filters.push({ operator: '=', parts: space.keyParts, values: own.key, along: null });
  return { iterator, key, filters };
}
