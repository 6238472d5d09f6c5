/** Plans a function's scan with crud's planner, and confines it to the call's sharding key. */
import { type FilteredRange, isDownward, narrowRange } from '../crud/core/narrow-range.ts';
import { planSelect, type SelectPlan } from '../crud/core/plan-select.ts';
import { resolveConditions } from '../crud/core/resolve-conditions.ts';
import { judgement, type RowFilter, type RowJudge, rowJudge } from '../crud/core/row-filters.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { Value } from '../net/core/values/values.ts';
import type { OrderOptions } from '../roles/api/transaction.ts';
import type { Condition } from '../storage/core/conditions.ts';
import { integerAt, isNil, locateField } from '../storage/core/memory/raw-values.ts';
import type { IndexDefinition } from '../storage/core/spaces/space-definition.ts';
import type { KeyScope } from './key-scope.ts';
import type { Row } from './row-decoder.ts';
import type { SpaceLayout } from './space-layout.ts';

export interface LocalPlan
  extends Pick<SelectPlan, 'index' | 'iterator' | 'key' | 'after' | 'order'> {
  /** Filters the rows of the range. It is undefined if they all match. */
  readonly judge: RowJudge | undefined;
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
  query: LocalQuery,
): SelectPlan {
  const { definition } = layout.stored;
  for (const { parts, values } of scope ? resolveConditions(definition, given, false) : [])
    scope?.requireParts(parts, values);
  const conditions = [...given, ...ownRange(scope, definition.indexes[0])];
  const bucketId = scope?.call.bucketId;
  // The last argument is the bucket count. The planner only checks that `bucketId` does not exceed it, so passing
  // `bucketId` itself is enough.
  const planFor = (all: readonly Condition[], after?: Row): SelectPlan =>
    planSelect(
      layout.stored,
      { conditions: all, after, bucketId, forceMapCall: bucketId === undefined },
      bucketId ?? 0,
    );
  const unpaged = planFor(conditions);
  const lead = leadingCondition(layout, unpaged, query);
  if (lead === undefined)
    return query.after === undefined ? unpaged : planFor(conditions, query.after);
  const plan = planFor([lead, ...conditions], query.after);
  if (plan.index.name === lead.operand) return plan;
  throw invalid(
    'index',
    `Index "${lead.operand}" of "${layout.name}" is a hash, and has no order.`,
  );
}

/**
 * Returns a condition that forces the index and direction that the caller asked for, unless `plan` already uses them.
 * It matches every row. The planner chooses both from the first condition, so the result must go before all others.
 */
function leadingCondition(
  layout: SpaceLayout,
  plan: SelectPlan,
  { index = plan.index.name, order }: OrderOptions,
): Condition | undefined {
  const planned = isDownward(plan.iterator) ? 'desc' : 'asc';
  if (index === plan.index.name && (order ?? planned) === planned) return undefined;
  const { name, indexes } = layout.stored.definition;
  if (!indexes.some((each) => each.name === index))
    throw invalid('index', `Space "${name}" has no index "${index}".`);
  return { operator: order === 'desc' ? '<=' : '>=', operand: index, values: [] };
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
