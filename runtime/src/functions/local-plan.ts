/** Plans a function's scan with crud's planner, and confines it to the call's sharding key. */
import { type FilteredRange, isDownward, narrowRange } from '../crud/core/narrow-range.ts';
import { planSelect, type SelectPlan } from '../crud/core/plan-select.ts';
import { givenKeys, resolveConditions } from '../crud/core/resolve-conditions.ts';
import { judgement, type RowFilter, type RowJudge, rowJudge } from '../crud/core/row-filters.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { Value } from '../net/core/values/values.ts';
import type { OrderOptions } from '../roles/api/transaction.ts';
import type { Condition } from '../storage/core/conditions.ts';
import { integerAt, isNil, locateField } from '../storage/core/memory/raw-values.ts';
import { isMultikey } from '../storage/core/spaces/index-paths.ts';
import type { IndexDefinition } from '../storage/core/spaces/space-definition.ts';
import type { KeyScope } from './key-scope.ts';
import type { Row } from './row-decoder.ts';
import type { SpaceLayout } from './space-layout.ts';

export interface LocalPlan
  extends Pick<SelectPlan, 'index' | 'iterator' | 'key' | 'after' | 'order'> {
  /** Filters the rows of the range. It is undefined if they all match. */
  readonly judge: RowJudge | undefined;
  /**
   * The filters of a plan with `in` or a multikey index, which has no `judge`. Such a range is not read in one pass, so
   * whoever supplies its rows applies them.
   */
  readonly filters?: readonly RowFilter[];
}

export interface LocalQuery extends OrderOptions {
  readonly after?: Row | undefined;
}

export function planScan(
  layout: SpaceLayout,
  scope: KeyScope | undefined,
  given: readonly Condition[],
  query: LocalQuery,
): LocalPlan {
  const { order } = query;
  if (order !== undefined && !['asc', 'desc'].includes(order))
    throw invalid('order', `order must be "asc" or "desc", not "${order}".`);
  const isWholeKey = scope !== undefined && given.length === 0 && query.after === undefined;
  const own = isWholeKey ? wholeKey(layout, scope, query) : undefined;
  if (own !== undefined) return own;
  const plan = selectPlan(layout, scope, given, query);
  const { index, after } = plan;
  const { iterator, key, filters } =
    scope === undefined ? plan : narrowRange(index, withOwnFilters(layout, scope, plan));
  if (isMultikey(index) || filters.some(({ operator }) => operator === 'in'))
    return { index, iterator, key, after, order: plan.order, judge: undefined, filters };
  const judge = filters.length === 0 ? undefined : rowJudge(filters);
  return { index, iterator, key, after, order: plan.order, judge };
}

/** Plans a scan of all rows of the sharding key without the planner, if they form one range of the index. */
function wholeKey(layout: SpaceLayout, scope: KeyScope, query: LocalQuery): LocalPlan | undefined {
  const keyed = layout.keyedIndex(query.index);
  if (keyed === undefined) return undefined;
  const { index, order } = keyed;
  const iterator = query.order === 'desc' ? 'REQ' : 'EQ';
  const judge = inBucket(layout.bucketField ?? 0, scope.call.bucketId);
  return { index, iterator, key: ownPrefix(scope, index), after: undefined, order, judge };
}

/** A caller of crud can put a row in any bucket, whatever its sharding key. Scans do not return such rows. */
function inBucket(field: number, bucketId: number): RowJudge {
  return (bytes, start) => {
    const at = locateField(bytes, start, field);
    const isOwn = !isNil(bytes, at) && integerAt(bytes, at) === bucketId;
    return isOwn ? judgement.taken : judgement.leftOut;
  };
}

function selectPlan(
  layout: SpaceLayout,
  scope: KeyScope | undefined,
  given: readonly Condition[],
  { index, order, after }: LocalQuery,
): SelectPlan {
  const { definition } = layout.stored;
  if (scope !== undefined) requireOwnKey(layout, scope, given);
  const conditions = [...given, ...ownRange(scope, definition.indexes[0])];
  const bucketId = scope?.call.bucketId;
  // The last argument is the bucket count. The planner only checks that `bucketId` does not exceed it, so passing
  // `bucketId` itself is enough.
  const planFor = (query: LocalQuery): SelectPlan =>
    planSelect(
      layout.stored,
      { conditions, ...query, bucketId, forceMapCall: bucketId === undefined },
      bucketId ?? 0,
    );
  if (index === undefined || order !== undefined) return planFor({ index, order, after });
  // Only the index that the conditions choose takes its default direction from them.
  const chosen = planFor({});
  if (chosen.index.name !== index) return planFor({ index, order: 'asc', after });
  return after === undefined ? chosen : planFor({ after });
}

/** Throws if a condition gives the sharding key another value than the call's. */
function requireOwnKey(layout: SpaceLayout, scope: KeyScope, given: readonly Condition[]): void {
  const { definition } = layout.stored;
  for (const [at, resolved] of resolveConditions(definition, given, false).entries()) {
    const { operator, operand, parts, values } = resolved;
    if (operator !== 'in') scope.requireParts(parts, values);
    else if (parts.some(({ field }) => layout.keyFields.includes(field))) {
      // The resolved list lacks keys that differ from another only by collation, or that no row could have.
      const keys = givenKeys(given[at] as Condition);
      const each = keys.map((key): Condition => ({ operator: '=', operand, values: key }));
      requireOwnKey(layout, scope, each);
    }
  }
}

function ownRange(scope: KeyScope | undefined, index: IndexDefinition | undefined): Condition[] {
  if (scope === undefined || index === undefined) return [];
  const values = ownPrefix(scope, index);
  return values.length === 0 ? [] : [{ operator: '=', operand: index.name, values }];
}

/** Returns the values of the index's leading parts, as far as the call's sharding key and bucket id determine them. */
function ownPrefix(scope: KeyScope, { parts }: IndexDefinition): Value[] {
  const values: Value[] = [];
  for (const { field } of parts) {
    const value = scope.valueOf(field);
    if (value === undefined) break;
    values.push(value);
  }
  return values;
}

/**
 * Adds the filters that confine a scan to the call's sharding key. One is that key's range of the index. The other
 * excludes the rows of other keys, which the range can include, for example under a collation.
 */
function withOwnFilters(layout: SpaceLayout, scope: KeyScope, plan: SelectPlan): FilteredRange {
  const { index, iterator, key } = plan;
  const filters: RowFilter[] = [...plan.filters];
  const prefix = index.type === 'hash' ? [] : ownPrefix(scope, index);
  if (prefix.length > 0) {
    const parts = index.parts.slice(0, prefix.length);
    const along = isDownward(iterator) ? 'down' : 'up';
    filters.push({ operator: '=', parts, values: prefix, along });
  }
  filters.push({ operator: '=', parts: layout.keyParts, values: scope.call.key, along: null });
  return { iterator, key, filters };
}

function invalid(field: string, message: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', { field, message });
}
