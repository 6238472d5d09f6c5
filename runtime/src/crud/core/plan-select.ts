/**
 * The query planner of `crud.select` and `crud.count`. It chooses the index, start key, direction, filters and replica
 * sets for a list of conditions.
 *
 * The first condition that an index can serve determines the index, and so the order of the rows. Other conditions on
 * that index's leading parts narrow the range, and the rest are filters. If no index can serve any condition, rows come
 * in primary key order. A hash primary index has no order, so in that case they come in bucket order.
 *
 * To return the page before a given row, the scan runs backwards from that row. A range condition then ends the scan
 * instead of starting it. For example, with `age > 30`, the scan goes down from the given row until it reaches age 30.
 */

import { ClusterError } from '../../foundation/errors.ts';
import { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { exactPart } from '../../net/core/values/remembered.ts';
import type { Value } from '../../net/core/values/values.ts';
import { BUCKET_ID } from '../../storage/core/buckets/sharding-metadata.ts';
import type { Condition, Operator } from '../../storage/core/conditions.ts';
import type { IteratorType } from '../../storage/core/engine.ts';
import { kindOf } from '../../storage/core/memory/kind-of.ts';
import { fieldValue } from '../../storage/core/spaces/field-types.ts';
import {
  type IndexDefinition,
  type IndexPart,
  orderParts,
  storedKey,
} from '../../storage/core/spaces/space-definition.ts';
import { encodeTuple } from '../../storage/core/spaces/tuple-bytes.ts';
import { type BucketChoice, type BucketQuery, chooseBucket } from './choose-bucket.ts';
import { bucketFieldOf, type CrudSpace, primaryOf } from './crud-space.ts';
import { fieldNumbers, withHelpers } from './fields.ts';
import type { RowObject } from './flatten.ts';
import type { RowOrder } from './merge-rows.ts';
import { isDownward, iteratorOf, narrowRange } from './narrow-range.ts';
import { type ResolvedCondition, resolveConditions } from './resolve-conditions.ts';
import type { RowFilter } from './row-filters.ts';

export interface SelectQuery extends BucketQuery {
  readonly conditions: readonly Condition[];
  /** The maximum number of rows. A negative number selects the rows before `after`. */
  readonly first?: number | undefined;
  /**
   * The row after which the page starts: a row of the previous page, as a tuple or an object, exactly as it was
   * returned.
   */
  readonly after?: readonly unknown[] | RowObject | undefined;
  readonly fields?: readonly string[] | undefined;
  /**
   * Keeps all pages of a query on one index, because another index would order the rows differently. For the first
   * page, `true` lets the planner choose. Later pages pass the name of the index that it chose.
   */
  readonly index?: string | true | undefined;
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
  /** Whether an equality limits the rows that must be scanned. */
  readonly isNarrow: boolean;
  readonly reasons: readonly string[];
}

export function planSelect(space: CrudSpace, query: SelectQuery, bucketCount: number): SelectPlan {
  const { definition } = space;
  const isReversed = (query.first ?? 0) < 0;
  const resolved = resolveConditions(definition, query.conditions, isReversed);
  const conditions = resolved.map((one) => (mayTake(query, one.index) ? one : withoutIndex(one)));
  const bucket = chooseBucket(space, query, conditions, bucketCount);
  const scan = chooseScan(space, conditions, bucket);
  if (!mayTake(query, scan.index)) throw refuseIndex(query, scan.index);
  if (isReversed && query.after === undefined)
    throw refusal(
      'first',
      'A negative "first" needs "after", because it selects the rows before that row.',
    );
  const range = isReversed ? backwards(scan) : forwards(scan);
  const filtered = conditions.filter((one) => one !== scan.condition || range.isOpen);
  const bound = bucket.isBound ? [boundTo(space, bucket)] : [];
  const fields = withHelpers(fieldNumbers(definition, query.fields), scan.order);
  const { iterator, key, filters } = narrowRange(scan.index, {
    iterator: range.iterator,
    key: storedKey(definition, scan.index, range.key),
    filters: [...filtered, ...bound].flatMap((one) => filterOf(one, scan.index, range.iterator)),
  });
  return {
    index: scan.index,
    iterator,
    key,
    filters,
    after: query.after && behind(space, { after: query.after, fields, scan }),
    limit: query.first === undefined ? undefined : Math.abs(query.first),
    isReversed,
    fields,
    order: scan.order,
    bucketId: bucket.bucketId,
    isNarrow: hasEqualPrefix(range) || hasEqualPrefix({ iterator, key }),
    reasons: [scan.reason, bucket.reason],
  };
}

function mayTake({ index: wanted }: SelectQuery, index: IndexDefinition | undefined): boolean {
  return typeof wanted !== 'string' || index?.name === wanted;
}

function withoutIndex(condition: ResolvedCondition): ResolvedCondition {
  return { ...condition, index: undefined };
}

function refuseIndex({ index }: SelectQuery, { name }: IndexDefinition): ClusterError {
  return refusal(
    'index',
    `These conditions no longer use the index "${String(index)}", which may have been dropped, ` +
      `but "${name}". Start again from the first page.`,
  );
}

interface Scan {
  readonly index: IndexDefinition;
  readonly operator: Operator;
  readonly key: readonly Value[];
  /** The condition from which `operator` and `key` were taken, or undefined if they come from no condition. */
  readonly condition: ResolvedCondition | undefined;
  readonly order: readonly IndexPart[];
  readonly reason: string;
}

function chooseScan(
  space: CrudSpace,
  conditions: readonly ResolvedCondition[],
  bucket: BucketChoice,
): Scan {
  const primary = primaryOf(space);
  // A hash index is unordered, so it can serve only an exact lookup of a valid key.
  const condition = conditions.find(
    (one) => one.index !== undefined && (one.index.type !== 'hash' || isKeyOf(one.index, one)),
  );
  if (condition?.index !== undefined) {
    const { index, operator, operand, values: key } = condition;
    const reason = `the condition on "${operand}" uses the index "${index.name}"`;
    const order = orderParts(index, primary);
    if (isKeyOf(index, condition)) return { index, operator, key, condition, order, reason };
    // The value cannot be a key of the index, so the whole index is scanned and the condition becomes a filter.
    const direction = operator.startsWith('<') ? '<=' : '>=';
    return { index, operator: direction, key: [], condition: undefined, order, reason };
  }
  const order = orderParts(primary, primary);
  const byBucket = space.definition.indexes.find(({ name }) => name === BUCKET_ID);
  if (bucket.bucketId !== undefined && byBucket !== undefined) {
    // The bucket index keeps the rows of one bucket together, in primary key order.
    const reason = `no condition has an index: all rows of bucket ${bucket.bucketId} are scanned`;
    const key = [bucket.bucketId];
    return { index: byBucket, operator: '=', key, condition: undefined, order, reason };
  }
  const scan = { operator: '>=', key: [], condition: undefined } as const;
  if (primary.type === 'hash' && byBucket !== undefined) {
    const reason =
      'no condition has an index, and the primary index is unordered: rows are read in bucket order';
    return { ...scan, index: byBucket, order: orderParts(byBucket, primary), reason };
  }
  const reason = 'no condition has an index: all rows are scanned';
  return { ...scan, index: primary, order, reason };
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

function boundTo(space: CrudSpace, { bucketId }: BucketChoice): ResolvedCondition {
  const part = { field: bucketFieldOf(space), type: 'unsigned', isNullable: false } as const;
  const values = [bucketId ?? null];
  return { operator: '=', operand: BUCKET_ID, parts: [part], values, index: undefined };
}

function filterOf(
  { operator, parts, values, neverNil = [] }: ResolvedCondition,
  index: IndexDefinition,
  iterator: IteratorType,
): readonly RowFilter[] {
  const notNil = neverNil.map(
    (part): RowFilter => ({ operator: '>', parts: [part], values: [null], along: null }),
  );
  if (values.length === 0) return notNil;
  const isAlong = parts.every(({ field, collation, path }, at) => {
    const part = index.parts[at];
    return part?.field === field && part.collation === collation && path === undefined;
  });
  const direction = isDownward(iterator) ? 'down' : 'up';
  return [{ operator, parts, values, along: isAlong ? direction : null }, ...notNil];
}

/** Returns the sort order of the plan's result rows, in terms of their columns. */
export function rowOrderOf({ order, fields, iterator }: SelectPlan): RowOrder {
  return {
    columns: order.map((part) => ({
      column: fields === undefined ? part.field : fields.indexOf(part.field),
      kind: kindOf(part),
      collation: part.collation,
    })),
    isDownward: isDownward(iterator),
  };
}

interface PageEnd {
  readonly after: readonly unknown[] | RowObject;
  readonly fields: readonly number[] | undefined;
  readonly scan: Scan;
}

/** Converts the `after` row to a tuple of the space in which only the sort fields are set. */
function behind({ definition }: CrudSpace, { after, fields, scan }: PageEnd): Uint8Array {
  const tuple: Value[] = Array.from(
    { length: Math.max(...scan.order.map(({ field }) => field)) + 1 },
    () => null,
  );
  for (const { field } of scan.order) {
    const format = definition.format[field];
    if (format === undefined) continue;
    const place = fields === undefined ? field : fields.indexOf(field);
    const value = isTuple(after)
      ? exactPart(after, place, after[place])
      : exactPart(after, format.name, after[format.name]);
    tuple[field] = pageField(value, format);
  }
  const [bucket] = scan.index.parts;
  if (scan.condition === undefined && bucket !== undefined && scan.key.length > 0)
    tuple[bucket.field] = scan.key[0] ?? null;
  const writer = new MsgpackWriter();
  encodeTuple(definition, tuple, writer);
  return writer.take();
}

function isTuple(row: PageEnd['after']): row is readonly unknown[] {
  return Array.isArray(row);
}

function pageField(value: unknown, format: Parameters<typeof fieldValue>[1]): Value {
  try {
    return fieldValue(value, format);
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    throw refusal(
      'after',
      `"after" must be a row of the previous page, with the same fields: ${error.message}`,
    );
  }
}

function refusal(field: string, message: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', { field, message });
}
