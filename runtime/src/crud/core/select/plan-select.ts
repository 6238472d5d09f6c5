/**
 * The query planner of `crud.select` and `crud.count`. It chooses the index, start key, direction, filters and replica
 * sets for a list of conditions.
 *
 * The first condition that an index can serve determines the index, and so the order of the rows. Other conditions on
 * that index's leading parts narrow the range, and the rest are filters. If no index can serve any condition, rows come
 * in primary key order. A hash primary index has no order, so in that case they come in bucket order.
 * The options `index` and `order` override the index and the direction.
 *
 * To return the page before a given row, the scan runs backwards from that row. A range condition then ends the scan
 * instead of starting it. For example, with `age > 30`, the scan goes down from the given row until it reaches age 30.
 *
 * `planRange` runs once for each shape of a query (see `plan-cache.ts`). `planSelect` adds what depends on the values.
 */

import { ClusterError } from '../../../foundation/errors.ts';
import type { Value } from '../../../net/core/values/values.ts';
import { BUCKET_ID } from '../../../storage/core/buckets/sharding-metadata.ts';
import type { Condition, Operator } from '../../../storage/core/conditions.ts';
import type { IteratorType } from '../../../storage/core/engine.ts';
import {
  type IndexDefinition,
  type IndexPart,
  orderParts,
} from '../../../storage/core/spaces/space-definition.ts';
import {
  type BucketChoice,
  type BucketQuery,
  bucketFilter,
  chooseBucket,
} from '../choose-bucket.ts';
import { bucketFieldOf, type CrudSpace, primaryOf } from '../crud-space.ts';
import { fieldNumbers, withHelpers } from '../fields.ts';
import { conditionFilters } from '../filters/condition-filters.ts';
import { notingMissingValues } from '../filters/missing-filters.ts';
import type { RowFilter } from '../filters/row-filters.ts';
import { bucketOfKey, shardingFieldsOf } from '../sharding-key.ts';
import {
  bindRange,
  type FilteredRange,
  isDownward,
  iteratorOf,
  narrowRange,
} from './narrow-range.ts';
import { fieldOfRow, type PagedRange, type PageRow, positionAfter } from './page-position.ts';
import { type Compared, PlanCache } from './plan-cache.ts';
import {
  addShapes,
  type ResolvedCondition,
  resolveConditions,
  withParameters,
} from './resolve-conditions.ts';
import { perOwner } from './shape-cache.ts';
import { type IndexRange, isSplit } from './split-range.ts';

export interface SelectQuery extends BucketQuery {
  readonly conditions: readonly Condition[];
  /** The maximum number of rows. A negative number selects the rows before `after`. */
  readonly first?: number | undefined;
  /**
   * The row after which the page starts: a row of the previous page, as a tuple or an object, exactly as it was
   * returned.
   */
  readonly after?: PageRow | undefined;
  readonly fields?: readonly string[] | undefined;
  /**
   * The index that orders the rows. `true` lets the planner choose. All pages of a query must use one index, so later
   * pages pass the name of the index that it chose.
   */
  readonly index?: string | true | undefined;
  /** Default: descending if the condition that chose the index is `<` or `<=`. */
  readonly order?: 'asc' | 'desc' | undefined;
}

export interface SelectPlan {
  readonly index: IndexDefinition;
  readonly iterator: IteratorType;
  readonly key: readonly Value[];
  readonly filters: readonly RowFilter[];
  /** The position at which the previous page ended, as a tuple in which only the sort fields are set. */
  readonly after: Uint8Array | undefined;
  readonly limit: number | undefined;
  /** Whether rows are read backwards and then reversed for the result. */
  readonly isReversed: boolean;
  /** The parts by which rows are sorted. No two rows are equal in all of them. */
  readonly order: readonly IndexPart[];
  /** The fields to return, including sort fields that were added for paging. Undefined means all. */
  readonly fields: readonly number[] | undefined;
  /** The single bucket that holds all matching rows, or undefined if all replica sets are queried. */
  readonly bucketId: number | undefined;
  /** The sharding key, if `bucketId` was computed from it. */
  readonly shardingKey?: BucketChoice['shardingKey'];
  /** If there is no single bucket, those that `in` limits the rows to. */
  readonly bucketIds: readonly number[] | undefined;
  /** Whether an equality or `in` limits the rows that must be scanned. */
  readonly isNarrow: boolean;
  readonly reasons: readonly string[];
}

/** What a plan depends on besides the space, the conditions and the buckets. */
export interface QueryShape extends Pick<SelectQuery, 'index' | 'order' | 'fields'> {
  readonly isReversed?: boolean;
  readonly hasAfter?: boolean;
}

/** The buckets of a query, as the planner sees them. */
export interface PlannedBuckets {
  readonly bucketId: Value | undefined;
  readonly isBound: boolean;
  /** The filter for `BucketChoice.bucketIds`. */
  readonly listed?: RowFilter | undefined;
}

/** The plan of all queries of one shape. Its key and filters have parameters. */
export interface RangePlan extends IndexRange, Pick<SelectPlan, 'order' | 'fields' | 'isNarrow'> {
  /** Which buckets the scan reads through the bucket index, although no condition names it. */
  readonly buckets: Scan['buckets'];
  readonly reason: string;
}

/** A schema change replaces the space, and so drops its plans. */
const plansOf = perOwner((_: CrudSpace) => new PlanCache<RangePlan>());

export function planSelect(space: CrudSpace, query: SelectQuery, bucketCount: number): SelectPlan {
  const { first, after, order, fields } = query;
  const isReversed = (first ?? 0) < 0;
  const conditions = resolveConditions(space.definition, query.conditions, isReversed);
  const bucket = chooseBucket(space, query, conditions, bucketCount);
  const { bucketId, isBound } = bucket;
  const listed = bucket.bucketIds && bucketFilter(space, bucket.bucketIds);
  const ofBuckets: Compared = listed ?? { operator: '=', values: [bucketId ?? null] };
  const given = [...conditions, ofBuckets];
  const index = typeof query.index === 'string' ? query.index : undefined;
  const hasAfter = after !== undefined;
  const shape = [index, order, isReversed, hasAfter, isBound, ofBuckets.operator, fields?.length];
  const plan = plansOf(space).get(
    addShapes([...shape, ...(fields ?? [])], conditions),
    given,
    (parameters) => {
      const values = parameters[conditions.length] ?? [];
      const buckets = listed
        ? { bucketId: undefined, isBound, listed: { ...listed, values } }
        : { bucketId: values[0] ?? undefined, isBound };
      const asked = { index, order, fields, isReversed, hasAfter };
      return planRange(space, asked, withParameters(conditions, parameters), buckets);
    },
  );
  const range = bindRange(plan, given);
  return {
    index: plan.index,
    iterator: range.iterator,
    key: range.key,
    filters: range.filters,
    after:
      after &&
      positionOf(space, { ...plan, ...range, isReversed }, { after, bucketId, bucketCount }),
    limit: first === undefined ? undefined : Math.abs(first),
    isReversed,
    fields: plan.fields,
    order: plan.order,
    bucketId,
    shardingKey: bucket.shardingKey,
    bucketIds: bucket.bucketIds,
    isNarrow: plan.isNarrow,
    reasons: [plan.reason, bucket.reason],
  };
}

export function planRange(
  space: CrudSpace,
  query: QueryShape,
  resolved: readonly ResolvedCondition[],
  bucket: PlannedBuckets,
): RangePlan {
  const { definition } = space;
  const { isReversed = false } = query;
  const conditions = resolved.map((one) => (mayTake(query, one.index) ? one : withoutIndex(one)));
  const chosen = chooseScan(space, query, conditions, bucket);
  const scan = mayTake(query, chosen.index) ? chosen : namedScan(space, query);
  if (isReversed && query.hasAfter !== true)
    throw refusal(
      'first',
      'A negative "first" needs "after", because it selects the rows before that row.',
    );
  const range = isReversed === opposes(query, scan) ? forwards(scan) : backwards(scan);
  const { index, order, buckets, reason } = scan;
  const narrowed = narrowedRange(space, scan, range, { conditions, bucket });
  const helpers = buckets === 'listed' ? withShardingKey(space, order) : order;
  return {
    index,
    iterator: narrowed.iterator,
    key: narrowed.key,
    filters: notingMissingValues(definition, narrowed.filters),
    order,
    fields: withHelpers(fieldNumbers(definition, query.fields), helpers),
    isNarrow: hasEqualPrefix(range) || hasEqualPrefix(narrowed) || isSplit({ index, ...narrowed }),
    buckets,
    reason,
  };
}

function narrowedRange(
  space: CrudSpace,
  { index, lead, isExact = false }: Scan,
  { iterator, key, isOpen }: ScanRange,
  query: { readonly conditions: readonly ResolvedCondition[]; readonly bucket: PlannedBuckets },
): FilteredRange {
  const { conditions, bucket } = query;
  const along = isDownward(iterator) ? 'down' : 'up';
  const all = bucket.isBound ? [...conditions, boundTo(space, bucket)] : conditions;
  const filters = conditionFilters(all, { index, along, lead, isLeadServed: isExact && !isOpen });
  return narrowRange(index, {
    iterator,
    key,
    filters: bucket.listed ? [...filters, bucket.listed] : filters,
  });
}

function mayTake({ index: wanted }: QueryShape, index: IndexDefinition | undefined): boolean {
  return typeof wanted !== 'string' || index?.name === wanted;
}

function withoutIndex(condition: ResolvedCondition): ResolvedCondition {
  return { ...condition, index: undefined };
}

/** Whether `order` asks for the opposite direction of the scan. */
function opposes({ order }: QueryShape, { index, operator, lead }: Scan): boolean {
  if (order === undefined) return false;
  if (!['asc', 'desc'].includes(order))
    throw refusal('order', `order must be "asc" or "desc", not "${order}".`);
  if (index.type === 'hash' && lead === undefined && order === 'desc') throw unordered(index);
  const isOneRow = index.type === 'hash' && operator === '=';
  return !isOneRow && (order === 'desc') !== operator.startsWith('<');
}

interface Scan {
  readonly index: IndexDefinition;
  readonly operator: Operator;
  readonly key: readonly Value[];
  /** The condition that chose the index, or undefined if none did. */
  readonly lead: ResolvedCondition | undefined;
  /** Whether `operator` and `key` are those of `lead`. */
  readonly isExact?: boolean;
  /** Whether the scan reads the query's one bucket, or those of the sharding keys in an `in`, one after another. */
  readonly buckets?: 'one' | 'listed' | undefined;
  readonly order: readonly IndexPart[];
  readonly reason: string;
}

const WHOLE_INDEX = { operator: '>=', key: [], lead: undefined } as const;

function chooseScan(
  space: CrudSpace,
  query: QueryShape,
  conditions: readonly ResolvedCondition[],
  bucket: PlannedBuckets,
): Scan {
  const primary = primaryOf(space);
  // A hash index is unordered, so it can serve only exact lookups of valid keys.
  const lead = conditions.find(
    (one) =>
      one.index !== undefined &&
      (one.index.type !== 'hash' || one.operator === 'in' || isKeyOf(one.index, one)),
  );
  if (lead?.index !== undefined) return conditionScan(lead, lead.index, primary);
  const order = orderParts(primary, primary);
  const byBucket = space.definition.indexes.find(({ name }) => name === BUCKET_ID);
  const reason = 'no condition has an index: all rows are scanned';
  const scan = byBucket && bucketScan(byBucket, primary, query, bucket);
  return scan ?? { ...WHOLE_INDEX, index: primary, order, reason };
}

function conditionScan(
  lead: ResolvedCondition,
  index: IndexDefinition,
  primary: IndexDefinition,
): Scan {
  const { operator, operand, values: key } = lead;
  const reason = `the condition on "${operand}" uses the index "${index.name}"`;
  const order = orderParts(index, primary);
  if (operator !== 'in' && operator !== '!=' && isKeyOf(index, lead))
    return { index, operator, key, lead, isExact: true, order, reason };
  // The condition becomes a filter. The storage looks up each key of an `in`. Any other value cannot be a key of the
  // index, so the whole index is scanned.
  return { index, operator: operator.startsWith('<') ? '<=' : '>=', key: [], lead, order, reason };
}

/** Returns a scan of the bucket index, if that is better than one of the primary index. */
function bucketScan(
  index: IndexDefinition,
  primary: IndexDefinition,
  query: QueryShape,
  { bucketId, listed }: PlannedBuckets,
): Scan | undefined {
  if (bucketId !== undefined) {
    // The bucket index keeps the rows of one bucket together, in primary key order.
    const reason = 'no condition has an index: all rows of the bucket are scanned';
    const order = orderParts(primary, primary);
    return {
      index,
      operator: '=',
      key: [bucketId],
      lead: undefined,
      buckets: 'one',
      order,
      reason,
    };
  }
  const scan = { ...WHOLE_INDEX, index, order: orderParts(index, primary) };
  // A caller who asks for a direction cannot mean that of the bucket ids.
  const mayReorder = query.order === undefined || query.index === BUCKET_ID;
  if (listed !== undefined && (mayReorder || primary.type === 'hash')) {
    const reason = 'no condition has an index: the listed buckets are scanned in order';
    return { ...scan, buckets: 'listed', reason };
  }
  const reason =
    'no condition has an index, and the primary index is unordered: rows are read in bucket order';
  return primary.type === 'hash' ? { ...scan, reason } : undefined;
}

/** Returns a scan of the index that the caller has named, although no condition chooses it. */
function namedScan(space: CrudSpace, { index: name }: QueryShape): Scan {
  const index = space.definition.indexes.find((each) => each.name === name);
  if (index === undefined) {
    throw refusal(
      'index',
      `Space "${space.definition.name}" has no index "${String(name)}". If it was dropped between two pages, start again from the first page.`,
    );
  }
  if (index.type === 'hash') throw unordered(index);
  const reason = `the option "index" names the index "${index.name}"`;
  return { ...WHOLE_INDEX, index, order: orderParts(index, primaryOf(space)), reason };
}

function unordered({ name }: IndexDefinition): ClusterError {
  return refusal('index', `Index "${name}" is a hash, and has no order.`);
}

/**
 * Whether the condition's values form a valid key of the index. A condition may compare an integer field with 2.5, or a
 * non-nullable field with nil, but an index on that field accepts no such key.
 */
function isKeyOf(index: IndexDefinition, { parts, values }: ResolvedCondition): boolean {
  return parts.every(({ type }, at) => {
    const part = index.parts[at];
    return part?.type === type && (part.isNullable || values[at] !== null);
  });
}

interface ScanRange {
  readonly iterator: IteratorType;
  readonly key: readonly Value[];
  /** True if the index range is wider than the condition, so that the condition must also be applied as a filter. */
  readonly isOpen: boolean;
}

function forwards({ operator, key }: Scan): ScanRange {
  return { iterator: iteratorOf[operator], key, isOpen: false };
}

function backwards({ operator, key }: Scan): ScanRange {
  if (operator === '=') return { iterator: 'REQ', key, isOpen: false };
  const iterator = operator === '<' || operator === '<=' ? 'GE' : 'LE';
  return { iterator, key: [], isOpen: true };
}

function hasEqualPrefix({ iterator, key }: Pick<ScanRange, 'iterator' | 'key'>): boolean {
  return (iterator === 'EQ' || iterator === 'REQ') && key.length > 0;
}

function boundTo(space: CrudSpace, { bucketId }: PlannedBuckets): ResolvedCondition {
  const part = { field: bucketFieldOf(space), type: 'unsigned', isNullable: false } as const;
  const values = [bucketId ?? null];
  return { operator: '=', operand: BUCKET_ID, parts: [part], values, index: undefined };
}

function withShardingKey(
  space: CrudSpace,
  order: readonly IndexPart[],
): readonly Pick<IndexPart, 'field'>[] {
  return [...order, ...shardingFieldsOf(space).map((field) => ({ field }))];
}

/** Returns the position of the `after` row. The rows of a declared space lack the bucket id, which a scan may need. */
export function positionOf(
  space: CrudSpace,
  range: PagedRange & Pick<RangePlan, 'buckets'>,
  page: {
    readonly after: PageRow;
    readonly bucketId: number | undefined;
    readonly bucketCount: number;
  },
): Uint8Array {
  const { definition } = space;
  const { after, bucketId = null, bucketCount } = page;
  const field = range.index.parts[0]?.field ?? 0;
  if (range.buckets === 'one')
    return positionAfter(definition, range, after, { field, id: bucketId });
  if (range.buckets !== 'listed' || Array.isArray(after) || Object.hasOwn(after, BUCKET_ID))
    return positionAfter(definition, range, after);
  const row = { after, fields: range.fields };
  const key = shardingFieldsOf(space).map((each) => fieldOfRow(definition, row, each));
  const id = bucketOfKey(space, key, bucketCount);
  return positionAfter(definition, range, after, { field, id });
}

function refusal(field: string, message: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', { field, message });
}
