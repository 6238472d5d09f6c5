/** Validates, stores and reads a space's sharding key and sharding function. */

import type { Tuple } from '../../net/core/values/values.ts';
import {
  BUCKET_ID,
  bucketFieldIn,
  isSharded,
  type MetadataSpace,
  shardingFunctionSpace,
  shardingKeySpace,
} from '../../storage/core/buckets/sharding-metadata.ts';
import type { Reader, Transaction } from '../../storage/core/engine.ts';
import type { FieldFormat } from '../../storage/core/spaces/field-types.ts';
import { invalidSchema } from '../../storage/core/spaces/schema-place.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import {
  DEFAULT_SHARDING_FUNCTION,
  type ShardingFunctionName,
  shardingFunctionName,
  shardingFunctionNames,
} from './sharding-functions.ts';

export interface Sharding {
  /** The names of the sharding key's fields. */
  readonly key: readonly string[];
  readonly func: ShardingFunctionName;
}

export interface ShardingDescription {
  readonly sharding_key?: readonly string[] | undefined;
  readonly sharding_func?: string | undefined;
}

/** Validates a schema's sharding settings against the space. Returns undefined if the space is not sharded. */
export function shardingOf(
  place: string,
  space: SpaceDefinition,
  description: ShardingDescription,
): Sharding | undefined {
  const { sharding_key: key, sharding_func: func } = description;
  if (key === undefined) {
    refuseBuckets(place, space);
    if (func === undefined) return undefined;
    throw invalidSchema(`${place}.sharding_func`, 'a function needs a "sharding_key"');
  }
  requireBuckets(place, space);
  for (const [position, name] of key.entries()) {
    const keyPlace = `${place}.sharding_key[${position}]`;
    if (key.indexOf(name) !== position) throw invalidSchema(keyPlace, `"${name}" is listed twice`);
    requireKeyField(keyPlace, name, space.format);
  }
  return { key, func: functionOf(place, func) };
}

function functionOf(place: string, name: string | undefined): ShardingFunctionName {
  if (name === undefined) return DEFAULT_SHARDING_FUNCTION;
  const known = shardingFunctionName(name);
  if (known !== undefined) return known;
  throw invalidSchema(
    `${place}.sharding_func`,
    `functions are ${shardingFunctionNames.join(' and ')}, not "${name}"`,
  );
}

function requireKeyField(place: string, name: string, format: readonly FieldFormat[]): void {
  const field = format.find((each) => each.name === name);
  if (field === undefined) throw invalidSchema(place, `there is no field "${name}" in the format`);
  if (field.type !== 'map' && field.type !== 'array') return;
  throw invalidSchema(place, `field "${name}" is of type ${field.type}, which has no single value`);
}

/**
 * Throws unless rows with equal primary keys always map to the same bucket. Otherwise two such rows could be stored in
 * different buckets on different replica sets. Moving one bucket to the other's replica set would then always fail
 * with a duplicate key.
 */
export function requireOwnBucket(
  place: string,
  space: SpaceDefinition,
  key: readonly string[],
): void {
  const risk = duplicateKeyRisk(place, space, key);
  if (risk !== undefined) throw invalidSchema(risk.place, risk.reason);
}

/** Returns why two replica sets could hold rows with equal primary keys, or undefined if they cannot. */
function duplicateKeyRisk(
  place: string,
  { format, indexes: [primary] }: SpaceDefinition,
  key: readonly string[],
): { readonly place: string; readonly reason: string } | undefined {
  const parts = (primary?.parts ?? []).map(({ field, collation }) => ({
    name: format[field]?.name ?? '',
    collation,
  }));
  const loose = parts.find(({ name, collation }) => collation !== undefined && key.includes(name));
  if (loose !== undefined) {
    return {
      place: `${place}.indexes[0]`,
      reason: `"${loose.name}" decides the bucket by its bytes: it needs the collation "none" here`,
    };
  }
  if (primary?.sequence === undefined || parts.some(({ name }) => name === BUCKET_ID))
    return undefined;
  return {
    place: `${place}.indexes[0].sequence`,
    reason: `each replica set has its own sequence: add "${BUCKET_ID}" to the parts, so that rows from several replica sets cannot collide`,
  };
}

export function requireBuckets(place: string, space: SpaceDefinition): void {
  const field = space.format.findIndex(({ name }) => name === BUCKET_ID);
  const format = space.format[field];
  if (format?.type !== 'unsigned') {
    throw invalidSchema(
      `${place}.format`,
      `a sharded space needs a field "${BUCKET_ID}" of type unsigned`,
    );
  }
  if (bucketFieldIn(space) === field) return;
  throw invalidSchema(
    `${place}.indexes`,
    `a sharded space needs an index "${BUCKET_ID}" over the field "${BUCKET_ID}" alone, with "unique: false", or a primary TREE index of that name that starts with the field`,
  );
}

function refuseBuckets(place: string, space: SpaceDefinition): void {
  const what = (parts: readonly { readonly name: string }[]): boolean =>
    parts.some(({ name }) => name === BUCKET_ID);
  const where = what(space.format) ? 'format' : 'indexes';
  if (!what(space.format) && !what(space.indexes)) return;
  throw invalidSchema(
    `${place}.${where}`,
    `"${BUCKET_ID}" is reserved for spaces with a "sharding_key": add one, or use another name`,
  );
}

/** Returns a space's sharding, or undefined if it is not sharded. The key defaults to the primary key, and a total has its source's. */
export function readSharding(reader: Reader, space: SpaceDefinition): Sharding | undefined {
  if (!isSharded(space)) return undefined;
  const source = space.totalOf && reader.space(space.totalOf.space);
  if (source !== undefined) return readSharding(reader, source);
  const primary = space.indexes[0]?.parts ?? [];
  const key = metadataOf(reader, shardingKeySpace, space.name)?.[1] as
    | readonly string[]
    | undefined;
  const func = metadataOf(reader, shardingFunctionSpace, space.name)?.[1];
  return {
    key: key ?? primary.map(({ field }) => space.format[field]?.name ?? ''),
    func:
      (typeof func === 'string' ? shardingFunctionName(func) : undefined) ??
      DEFAULT_SHARDING_FUNCTION,
  };
}

export function declaresShardingKey(reader: Reader, space: string): boolean {
  return metadataOf(reader, shardingKeySpace, space) !== undefined;
}

export function storeSharding(transaction: Transaction, space: string, sharding: Sharding): void {
  createMetadata(transaction);
  transaction.replace(shardingKeySpace.name, [space, sharding.key]);
  if (sharding.func === DEFAULT_SHARDING_FUNCTION) return;
  transaction.replace(shardingFunctionSpace.name, [space, sharding.func, null]);
}

export function createMetadata(transaction: Transaction): void {
  for (const { name, format, index } of [shardingKeySpace, shardingFunctionSpace]) {
    transaction.createSpace(name, { format, ifNotExists: true });
    transaction.createIndex(name, { ...index, ifNotExists: true });
  }
}

function metadataOf(reader: Reader, { name }: MetadataSpace, space: string): Tuple | undefined {
  return reader.space(name) === undefined ? undefined : reader.get(name, [space]);
}
