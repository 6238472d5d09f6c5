/** Finds the plan for the shape of a function's scan, and binds the call's values, sharding key and cursor to it. */

import type { SuggestedIndexes } from '../../contract/admin/function-stats.ts';
import { type RowFilter, type RowJudge, rowJudge } from '../../crud/core/filters/row-filters.ts';
import { rowComparison } from '../../crud/core/select/compare-rows.ts';
import { bindRange, fixedPrefix } from '../../crud/core/select/narrow-range.ts';
import { type Compared, PlanCache } from '../../crud/core/select/plan-cache.ts';
import {
  type CountPlan,
  countPlanned,
  countRange,
  planCount,
} from '../../crud/core/select/plan-count.ts';
import { positionOf, type SelectPlan } from '../../crud/core/select/plan-select.ts';
import {
  addShapes,
  type GivenCondition,
  givenKeys,
  resolveConditions,
  withParameters,
} from '../../crud/core/select/resolve-conditions.ts';
import { perOwner } from '../../crud/core/select/shape-cache.ts';
import type { IndexRange } from '../../crud/core/select/split-range.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { pooledCopy } from '../../net/core/msgpack/pooled-copy.ts';
import type { OrderOptions } from '../../roles/api/transaction.ts';
import type { Condition } from '../../storage/core/conditions.ts';
import type { IteratorType } from '../../storage/core/engine.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { MISSING } from '../../storage/core/memory/tuples/raw-values.ts';
import { isMultikey } from '../../storage/core/spaces/index-paths.ts';
import { positionIn } from '../core/index-ranges.ts';
import { planShape, type ScanPlan, type ScanUse } from '../core/scan-shape.ts';
import type { KeyScope } from './key-scope.ts';
import type { Row } from './row-decoder.ts';
import type { SpaceLayout } from './space-layout.ts';

/** The range that a scan reads. */
export interface LocalRange
  extends Pick<SelectPlan, 'index' | 'iterator' | 'key' | 'after' | 'order'> {
  /** Filters the rows of the range. It is undefined if they all match. */
  readonly judge: RowJudge | undefined;
  /**
   * The filters of a range with `in` or a multikey index, which has no `judge`. Such a range is not read in one pass, so
   * whoever supplies its rows applies them.
   */
  readonly filters: readonly RowFilter[] | undefined;
}

/** Cursors refer to `index`, `order` and `after`, even if the range is one of another index. */
export interface LocalPlan extends Pick<SelectPlan, 'index' | 'after' | 'order'> {
  readonly range: LocalRange;
  /** The indexes that would narrow the scan further, if the caller named one. */
  readonly suggestion: SuggestedIndexes | undefined;
}

export interface LocalQuery extends OrderOptions {
  readonly after?: Row | undefined;
  /** Without it, the plan reads exactly the index that orders its rows. */
  readonly use?: ScanUse | undefined;
}

export interface PlannedScope {
  readonly engine: MemoryTransaction;
  readonly layout: SpaceLayout;
  readonly scope: KeyScope | undefined;
}

interface KnownPlan
  extends Pick<ScanPlan, 'ordered' | 'substitute'>,
    Pick<LocalPlan, 'suggestion'> {
  readonly startsAtBound: boolean;
  /** Whether the range to read has an `in` or a multikey index. */
  readonly isRanged: boolean;
  /** How to count the rows without a scan, if the plan is for a count and the range has no `in`. */
  readonly counted: CountPlan | undefined;
}

/** A plan with the values of one call. */
interface GivenPlan {
  readonly plan: KnownPlan;
  readonly given: readonly Compared[];
}

const COUNT: LocalQuery = { use: 'count' };

/** The iterator that finds the rows on the other side of a bound. */
const OUTSIDE: Partial<Record<IteratorType, IteratorType>> = {
  GT: 'LE',
  GE: 'LT',
  LT: 'GE',
  LE: 'GT',
};

/** A schema change replaces the layout of a space, and so drops its plans. */
const plansOf = perOwner((_: SpaceLayout) => new PlanCache<KnownPlan>());

export function planScan(
  planned: PlannedScope,
  asked: readonly Condition[],
  query: LocalQuery,
): LocalPlan {
  return bindPlan(planned, findPlan(planned, asked, query), query);
}

/** Returns the number of matching rows if an index knows it, and otherwise the plan of a scan that counts them. */
export function countOrPlan(
  planned: PlannedScope,
  asked: readonly Condition[],
): number | LocalPlan {
  const { engine, layout } = planned;
  const found = findPlan(planned, asked, COUNT);
  const { plan, given } = found;
  const { ordered, counted } = plan;
  const count = plan.isRanged
    ? countRange(engine, layout.stored, { index: ordered.index, ...bindRange(ordered, given) })
    : counted && countPlanned(engine, layout.stored, counted, given);
  return count ?? bindPlan(planned, found, COUNT);
}

function findPlan(
  { layout, scope }: PlannedScope,
  asked: readonly Condition[],
  query: LocalQuery,
): GivenPlan {
  const { stored } = layout;
  requireOrder(query.order);
  const conditions = resolveConditions(stored.definition, asked, false);
  const given: Compared[] = conditions.slice();
  if (scope !== undefined) {
    requireOwnKey(layout, scope, asked, conditions);
    given.push(
      { operator: '=', values: scope.call.key },
      { operator: '=', values: [scope.call.bucketId] },
    );
  }
  return { plan: knownPlan(layout, conditions, given, query), given };
}

function bindPlan(
  { engine, layout, scope }: PlannedScope,
  { plan, given }: GivenPlan,
  query: LocalQuery,
): LocalPlan {
  const { stored } = layout;
  const bucketId = scope?.call.bucketId;
  const { ordered, substitute, suggestion } = plan;
  const { index, order } = ordered;
  const after =
    query.after &&
    positionOf(
      stored,
      { ...ordered, ...bindRange(ordered, given) },
      { after: query.after, bucketId, bucketCount: 0 },
    );
  const read = substitute ?? ordered;
  const { iterator, key, filters } = bindRange(read, given);
  let start = after;
  if (substitute !== undefined) {
    if (plan.startsAtBound)
      start ??= rowBefore(engine, layout.name, { index, ...bindRange(ordered, given) });
    start &&= positionIn(stored.definition, { index: read.index, iterator, key, filters }, start);
  }
  const range = {
    index: read.index,
    iterator,
    key,
    after: start,
    order,
    judge: plan.isRanged || filters.length === 0 ? undefined : rowJudge(filters),
    filters: plan.isRanged ? filters : undefined,
  };
  return { index, order, after, range, suggestion };
}

/** `given` has the conditions, and then the sharding key and the bucket if the call has them. */
function knownPlan(
  layout: SpaceLayout,
  conditions: readonly GivenCondition[],
  given: readonly Compared[],
  { index, order, after, use }: LocalQuery,
): KnownPlan {
  const hasAfter = after !== undefined;
  const steps = addShapes([index, order, hasAfter, use], conditions);
  return plansOf(layout).get(steps, given, (parameters) => {
    const [key, [bucketId = null] = []] = parameters.slice(conditions.length);
    const resolved = withParameters(conditions, parameters);
    const plan = planShape(layout, key && { key, bucketId }, resolved, {
      index,
      order,
      hasAfter,
      use,
    });
    const { ordered, substitute, startsAtBound = false, suggested = [] } = plan;
    const read = substitute ?? ordered;
    const isRanged =
      isMultikey(read.index) || read.filters.some(({ operator }) => operator === 'in');
    return {
      ordered,
      substitute,
      startsAtBound,
      isRanged,
      counted: use === 'count' ? planCount(layout.stored, ordered) : undefined,
      suggestion: layout.suggestionOf(suggested),
    };
  });
}

/**
 * Returns the row that precedes a range which starts at a bound. A substitute may have no part for that bound, but it
 * can start after this row.
 */
function rowBefore(
  engine: MemoryTransaction,
  space: string,
  range: IndexRange,
): Uint8Array | undefined {
  const { index, key } = range;
  const iterator = OUTSIDE[range.iterator];
  if (iterator === undefined) return undefined;
  const compare = rowComparison(index.parts, fixedPrefix(index, range));
  let row: Uint8Array | undefined;
  engine.openScan(space, { index, iterator, key }).read(1, {
    take: (bytes, start, size) => {
      if (compare(bytes, start, MISSING) === 0) row = pooledCopy(bytes, start, start + size);
      return false;
    },
  });
  return row;
}

/** Throws if a condition gives the sharding key another value than the call's. */
function requireOwnKey(
  layout: SpaceLayout,
  scope: KeyScope,
  asked: readonly Condition[],
  resolved: readonly GivenCondition[],
): void {
  for (let at = 0; at < resolved.length; at++) {
    const { operator, parts, values, shape } = resolved[at] as GivenCondition;
    if (operator !== 'in') scope.requireParts(parts, values);
    else if (parts.some(({ field }) => layout.keyFields.includes(field))) {
      // The resolved list lacks keys that differ from another only by collation, or that no row could have.
      const keys = givenKeys(asked[at] as Condition);
      const each = keys.map(
        (key): Condition => ({ operator: '=', operand: shape.operand, values: key }),
      );
      requireOwnKey(layout, scope, each, resolveConditions(layout.stored.definition, each, false));
    }
  }
}

function requireOrder(order: string | undefined): void {
  if (order === undefined || order === 'asc' || order === 'desc') return;
  const message = `order must be "asc" or "desc", not "${order}".`;
  throw new ClusterError('REQUEST_INVALID', { field: 'order', message });
}
