/**
 * Decides whether all rows of a query are in one bucket, so that the query can go to a single replica set.
 *
 * That is the case if the caller names a bucket, or if equality conditions cover every field of the sharding key. With
 * `in`, the rows are in a few known buckets, and the query goes to the replica sets that have those.
 */
import type { Value } from '../../net/core/values/values.ts';
import { BUCKET_ID } from '../../storage/core/buckets/sharding-metadata.ts';
import { bucketFieldOf, type CrudSpace } from './crud-space.ts';
import { keysIn, type RowFilter } from './filters/row-filters.ts';
import type { ResolvedCondition } from './select/resolve-conditions.ts';
import { bucketOfKey, givenBucket, shardingFieldsOf } from './sharding-key.ts';

type Asked = Pick<ResolvedCondition, 'operator' | 'parts' | 'values'>;

export interface BucketChoice {
  /** The bucket that holds all matching rows, or undefined if they may be in any bucket. */
  readonly bucketId: number | undefined;
  /** The sharding key, if `bucketId` was computed from it. */
  readonly shardingKey?: readonly Value[] | undefined;
  /** If there is no single bucket, those that `in` limits the rows to, in ascending order. */
  readonly bucketIds?: readonly number[];
  /**
   * True if the caller named the bucket, in the options or in a condition. The query must then filter out the rows of
   * other buckets. False if the bucket was computed from the sharding key, or if there is no single bucket.
   */
  readonly isBound: boolean;
  readonly reason: string;
}

export interface BucketQuery {
  readonly bucketId?: unknown;
  /** Queries all replica sets, whatever the conditions and `bucketId` are. */
  readonly forceMapCall?: boolean | undefined;
}

export function chooseBucket(
  space: CrudSpace,
  query: BucketQuery,
  conditions: readonly Asked[],
  bucketCount: number,
): BucketChoice {
  if (query.forceMapCall === true) return everywhere('force_map_call queries all replica sets');
  const bucketId = givenBucket(query.bucketId, bucketCount, 'the options');
  if (bucketId !== undefined)
    return { bucketId, isBound: true, reason: `bucket_id limits the query to bucket ${bucketId}` };
  const equal = equalFields(conditions);
  const named = equal.get(bucketFieldOf(space));
  if (typeof named === 'number' && Number.isInteger(named) && named >= 1 && named <= bucketCount) {
    const reason = `a condition on "${BUCKET_ID}" limits the query to bucket ${named}`;
    return { bucketId: named, isBound: true, reason };
  }
  const fields = shardingFieldsOf(space);
  if (!fields.every((field) => equal.has(field))) {
    return (
      listedBuckets(space, conditions, equal, bucketCount) ??
      everywhere('no equality matches the full sharding key: all replica sets are queried')
    );
  }
  const key = fields.map((field) => equal.get(field) ?? null);
  const deduced = bucketOfKey(space, key, bucketCount);
  const reason = `the sharding key is given: all rows are in bucket ${deduced}`;
  return { bucketId: deduced, shardingKey: key, isBound: false, reason };
}

/** The most sharding keys that are hashed for one query. Several `in` conditions multiply their number. */
const LISTED_KEYS_MAX = 1000;

function listedBuckets(
  space: CrudSpace,
  conditions: readonly Asked[],
  equal: ReadonlyMap<number, Value>,
  bucketCount: number,
): BucketChoice | undefined {
  const lists = conditions.filter(({ operator }) => operator === 'in');
  if (lists.length === 0) return undefined;
  if (lists.some(({ values }) => values.length === 0)) return inBuckets([]);
  const named = combinations([bucketFieldOf(space)], lists, new Map());
  if (named !== undefined) {
    const ids = named.map(([id]) => Number(id));
    return inBuckets(ids.filter((id) => id >= 1 && id <= bucketCount));
  }
  const keys = combinations(shardingFieldsOf(space), lists, equal);
  return keys && inBuckets(keys.map((key) => bucketOfKey(space, key, bucketCount)));
}

function inBuckets(listed: readonly number[]): BucketChoice {
  const bucketIds = [...new Set(listed)].sort((a, b) => a - b);
  const [bucketId] = bucketIds;
  if (bucketIds.length === 1)
    return { bucketId, isBound: false, reason: `"in" limits the query to bucket ${bucketId}` };
  const reason = `"in" limits the query to ${bucketIds.length} buckets: only their replica sets are queried`;
  return { bucketId: undefined, bucketIds, isBound: false, reason };
}

/** Returns all values that the fields can have together, or undefined if they are not known or too many. */
function combinations(
  fields: readonly number[],
  lists: readonly Asked[],
  equal: ReadonlyMap<number, Value>,
): readonly (readonly Value[])[] | undefined {
  let rows: readonly ReadonlyMap<number, Value>[] = [equal];
  const isOpen = (field: number): boolean => rows.some((row) => !row.has(field));
  for (const list of lists) {
    if (!list.parts.some(({ field }) => fields.includes(field) && isOpen(field))) continue;
    if (rows.length * list.values.length > LISTED_KEYS_MAX) return undefined;
    const options = keysIn(list).map((values) => equalFields([{ ...list, operator: '=', values }]));
    rows = rows.flatMap((row) => options.map((option) => new Map([...option, ...row])));
  }
  if (fields.some(isOpen)) return undefined;
  return rows.map((row) => fields.map((field) => row.get(field) ?? null));
}

/** Returns a filter that accepts only the rows of these buckets. */
export function bucketFilter(space: CrudSpace, bucketIds: readonly number[]): RowFilter {
  const field = bucketFieldOf(space);
  const type = space.definition.format[field]?.type ?? 'unsigned';
  const values = bucketIds.map((id) => [id]);
  return { operator: 'in', parts: [{ field, type, isNullable: false }], values, along: null };
}

function everywhere(reason: string): BucketChoice {
  return { bucketId: undefined, isBound: false, reason };
}

/**
 * Returns the values that the `=` conditions require, by field number. If two conditions require different values of
 * one field, only one value is kept. That is harmless, because no row matches such a query in any bucket.
 *
 * Conditions that use a collation are ignored. For example, "a" and "A" can be equal under a collation, and still hash
 * to different buckets.
 */
function equalFields(conditions: readonly Asked[]): ReadonlyMap<number, Value> {
  const equal = new Map<number, Value>();
  for (const { operator, parts, values } of conditions) {
    if (operator !== '=') continue;
    for (const [at, { field, collation, path }] of parts.entries()) {
      const value = values[at] ?? null;
      const isExact = value !== null && collation === undefined && path === undefined;
      if (isExact && !equal.has(field)) equal.set(field, value);
    }
  }
  return equal;
}
