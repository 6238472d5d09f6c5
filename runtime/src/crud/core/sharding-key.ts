/**
 * Computes the bucket of a row from its tuple, or from its primary key if that contains the sharding key.
 *
 * Keys that an index treats as equal must map to the same bucket however they are written: 5, 5.0, a bigint, or a
 * decimal with trailing zeros. Key parts are therefore normalized before they are hashed.
 */

import { errorNumber } from '../../foundation/error-numbers.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { plainScalar } from '../../net/core/msgpack/decode-exact.ts';
import type { Value } from '../../net/core/values/values.ts';
import { KEY_HASHES } from '../../sharding/core/bucket-id.ts';
import { type KeyLayout, keyBucket } from '../../sharding/core/key-bucket.ts';
import { DEFAULT_SHARDING_FUNCTION } from '../../sharding/core/sharding-functions.ts';
import { showValue } from '../../storage/core/spaces/show-value.ts';
import { bucketFieldOf, type CrudSpace, fieldNumberOf, primaryOf } from './crud-space.ts';

/** The properties of a space that are needed to compute buckets. */
interface Sharded extends Pick<CrudSpace, 'sharding'> {
  readonly definition: Pick<CrudSpace['definition'], 'name' | 'format'>;
}

export interface BucketOptions {
  readonly bucketCount: number;
  /** The caller's `bucket_id` option. If it is undefined, the bucket comes from the row or its sharding key. */
  readonly bucketId?: unknown;
  /**
   * Unless this is false, a row whose `bucket_id` field differs from the bucket of its sharding key is rejected. The
   * check is skipped if the `bucketId` option is given.
   */
  readonly checksBucket?: boolean | undefined;
}

/** Returns the row's bucket, and the tuple with that bucket filled in. */
export function placeTuple(
  space: CrudSpace,
  tuple: readonly Value[],
  options: BucketOptions,
): { readonly tuple: readonly Value[]; readonly bucketId: number } {
  const field = bucketFieldOf(space);
  const named = namedBucket('row', tuple[field], options);
  const isFree =
    named !== undefined &&
    (options.checksBucket === false || options.bucketId !== undefined || hasNoKey(space, tuple));
  const bucketId = isFree
    ? named
    : bucketOfKey(space, shardingKeyOf(space, tuple, options), options.bucketCount);
  if (named === undefined || named === bucketId)
    return { tuple: withField(tuple, field, bucketId), bucketId };
  throw bucketRefusal(
    `The row has bucket_id ${named}, but its sharding key maps to bucket ${bucketId}, where calls by key would look for it. ` +
      `Leave bucket_id nil. To store it in bucket ${named}, write it alone with the option bucket_id, or set ${NO_CHECK}.`,
  );
}

const NO_CHECK = 'check_bucket_id: false in the crud section of the cluster config';

/**
 * Whether a row has no sharding key to compare its bucket with. Either that key is only the bucket itself, or a
 * sequence has yet to fill it and the primary key includes the bucket.
 */
function hasNoKey(space: CrudSpace, tuple: readonly Value[]): boolean {
  const bucketField = bucketFieldOf(space);
  const fields = shardingFieldsOf(space).filter((field) => field !== bucketField);
  const { sequence, parts } = primaryOf(space);
  if (sequence === undefined || !parts.some(({ field }) => field === bucketField))
    return fields.length === 0;
  return fields.every((field) => field === parts[0]?.field && (tuple[field] ?? null) === null);
}

/**
 * Returns the values of a tuple's sharding key. Throws if a non-nullable field of that key is nil.
 *
 * If `checksBucket` is false, a field that a sequence will fill can be nil, as in Tarantool's crud. The bucket is then
 * computed from that nil, and does not match the key of the stored row.
 */
function shardingKeyOf(
  space: CrudSpace,
  tuple: readonly Value[],
  { checksBucket }: BucketOptions,
): readonly Value[] {
  const { name: spaceName, format } = space.definition;
  const bucketField = bucketFieldOf(space);
  const { sequence, parts } = primaryOf(space);
  const generated = sequence === undefined ? undefined : parts[0]?.field;
  return shardingFieldsOf(space).map((number) => {
    if (number === bucketField) return null;
    const value = tuple[number] ?? null;
    if (number === generated && checksBucket === false) return value;
    const { name, type, isNullable } = format[number] ?? {};
    if (value !== null || isNullable === true || type === 'any') return value;
    const advice =
      number === generated
        ? ` before its sequence could fill it. Give it a value, pass the option bucket_id, or set ${NO_CHECK}`
        : '';
    throw new ClusterError('TUPLE_INVALID', {
      field: name ?? `[${number}]`,
      message: `Field "${name}" of "${spaceName}" must not be nil: the bucket of the row is computed from it${advice}.`,
    });
  });
}

/**
 * Returns the bucket of a primary key, together with the key. If `bucket_id` is a part of the primary key, its value is
 * the bucket, and a nil there is replaced with the computed bucket.
 */
export function placeKey(
  space: CrudSpace,
  key: readonly Value[],
  options: BucketOptions,
): { readonly key: readonly Value[]; readonly bucketId: number } {
  const bucketField = bucketFieldOf(space);
  const { parts } = primaryOf(space);
  if (key.length !== parts.length) throw notExact(space, key.length);
  const place = parts.findIndex(({ field }) => field === bucketField);
  const bucketId =
    namedBucket('key', place === -1 ? undefined : key[place], options) ??
    bucketOfKey(space, shardingKeyIn(space, key), options.bucketCount);
  return { key: place === -1 ? key : withField(key, place, bucketId), bucketId };
}

function notExact(space: CrudSpace, given: number): ClusterError {
  const wanted = primaryOf(space).parts.length;
  return new ClusterError('TUPLE_INVALID', {
    field: 'key',
    message: `A key of "${space.definition.name}" has ${wanted} parts, not ${given}.`,
    protocolNumber: errorNumber.EXACT_MATCH,
  });
}

/** Returns the bucket that the row, key or options name explicitly, if any. Throws if they disagree. */
function namedBucket(
  what: 'row' | 'key',
  value: Value | undefined,
  { bucketCount, bucketId }: BucketOptions,
): number | undefined {
  const own = givenBucket(plainScalar(value) ?? undefined, bucketCount, `the ${what}`);
  const wanted = givenBucket(bucketId, bucketCount, 'the options');
  if (own === undefined || wanted === undefined || own === wanted) return own ?? wanted;
  throw bucketRefusal(`The ${what} has bucket ${own}, but the options specify bucket ${wanted}.`);
}

/** Returns the field numbers of the sharding key. */
export function shardingFieldsOf({ definition, sharding }: Sharded): readonly number[] {
  return sharding.key.map((name) => {
    const field = fieldNumberOf(definition, name);
    if (field !== undefined) return field;
    // The sharding key can name a missing field only if its metadata was written directly, bypassing schema validation.
    throw new ClusterError('SCHEMA_CONFLICT', {
      field: name,
      message: `The sharding key of "${definition.name}" names the field "${name}", which it does not have.`,
    });
  });
}

/**
 * Returns the fields that no update may change: the sharding key and, unless `crud.check_bucket_id` is off, `bucket_id`.
 */
export function fixedFieldsOf(space: CrudSpace, checksBucket: boolean): readonly number[] {
  const key = shardingFieldsOf(space);
  return checksBucket ? [bucketFieldOf(space), ...key] : key;
}

/** Whether the primary key contains every field of the sharding key. */
export function isFoundByKey(space: CrudSpace): boolean {
  const { parts } = primaryOf(space);
  return shardingFieldsOf(space).every((field) => parts.some((part) => part.field === field));
}

export function bucketOfKey(space: Sharded, key: readonly Value[], bucketCount: number): number {
  const { definition, sharding } = space;
  const layout = {
    format: definition.format,
    fields: shardingFieldsOf(space),
    func: sharding.func,
  };
  return keyBucket(layout, key, bucketCount);
}

/** Returns the hash that a function's call for the same sharding key has, or undefined if that is not known. */
export function keyHashOf(space: Sharded, key: readonly Value[] | undefined): number | undefined {
  return hashOfKey(space.definition.format, shardingFieldsOf(space), key);
}

/** Like `keyHashOf`, given the numbers of the key's fields. The hash does not depend on the space's sharding function. */
export function hashOfKey(
  format: KeyLayout['format'],
  fields: readonly number[],
  key: readonly Value[] | undefined,
): number | undefined {
  if (key === undefined || key.includes(null)) return undefined;
  return keyBucket({ format, fields, func: DEFAULT_SHARDING_FUNCTION }, key, KEY_HASHES);
}

/** Like `keyHashOf`, for a tuple or a primary key. */
export function keyHashIn(
  space: CrudSpace,
  values: readonly Value[],
  isKey: boolean,
): number | undefined {
  try {
    if (!isKey)
      return keyHashOf(
        space,
        shardingFieldsOf(space).map((field) => values[field] ?? null),
      );
    return isFoundByKey(space) ? keyHashOf(space, shardingKeyIn(space, values)) : undefined;
  } catch {
    // An operation that names its bucket needs no valid sharding key.
    return undefined;
  }
}

/** Validates a bucket id from the caller. Returns undefined if none was given. */
export function givenBucket(
  given: unknown,
  bucketCount: number,
  where: string,
): number | undefined {
  if (given === undefined) return undefined;
  if (typeof given === 'number' && Number.isInteger(given) && given >= 1 && given <= bucketCount)
    return given;
  throw bucketRefusal(
    `The bucket in ${where} must be an integer from 1 to ${bucketCount}, not ${showValue(given)}.`,
  );
}

function shardingKeyIn(space: CrudSpace, key: readonly Value[]): readonly Value[] {
  const { parts } = primaryOf(space);
  return shardingFieldsOf(space).map((field) => {
    const position = parts.findIndex((part) => part.field === field);
    if (position !== -1) return key[position] ?? null;
    const { name } = space.definition;
    throw new ClusterError('REQUEST_INVALID', {
      field: 'bucket_id',
      message:
        `The sharding key of "${name}" is not part of its primary key, so the key does not determine ` +
        'the bucket: give bucket_id.',
      details: { class: 'ShardingKeyError' },
    });
  });
}

function withField(values: readonly Value[], field: number, value: Value): readonly Value[] {
  const filled = [...values];
  while (filled.length < field) filled.push(null);
  filled[field] = value;
  return filled;
}

function bucketRefusal(message: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', {
    field: 'bucket_id',
    message,
    details: { class: 'BucketIDError' },
  });
}
