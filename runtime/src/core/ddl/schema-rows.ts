/** The schema of an engine: read in one step, and completed in one transaction. */

import { isOwnSpace } from '../schema/own-spaces.ts';
import type { SpaceDefinition } from '../schema/space-definition.ts';
import type { Tuple } from '../schema/values.ts';
import { DEFAULT_SHARDING_FUNCTION, shardingFunctionName } from '../sharding/sharding-functions.ts';
import {
  isSharded,
  type MetadataSpace,
  shardingFunctionSpace,
  shardingKeySpace,
} from '../sharding/sharding-metadata.ts';
import type { Reader, Transaction } from '../storage/engine.ts';
import type { ExistingSchema, MissingParts } from './plan-schema.ts';
import type { Sharding } from './sharding.ts';

/** Of the application: spaces whose names begin with "_" are the runtime's. */
export function readExisting(reader: Reader): ExistingSchema {
  const spaces = reader.spaces().filter(({ name }) => !isOwnSpace(name));
  return {
    spaces: spaces.map((definition) => ({
      definition,
      sharding: readSharding(reader, definition),
    })),
    sequences: reader.sequences().filter(({ name }) => !name.startsWith('_')),
  };
}

/** Where nothing is said, rows are found by their primary key. Undefined for a space that is not sharded. */
export function readSharding(reader: Reader, space: SpaceDefinition): Sharding | undefined {
  if (!isSharded(space)) return undefined;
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

/** All of it is there after the transaction, or nothing. */
export function createMissing(transaction: Transaction, missing: MissingParts): void {
  createMetadata(transaction);
  for (const { name, ...options } of missing.sequences) transaction.createSequence(name, options);
  for (const { name, options, indexes, sharding } of missing.spaces) {
    transaction.createSpace(name, options);
    for (const index of indexes) transaction.createIndex(name, index);
    if (sharding !== undefined) storeSharding(transaction, name, sharding);
  }
}

export function storeSharding(transaction: Transaction, space: string, sharding: Sharding): void {
  createMetadata(transaction);
  transaction.replace(shardingKeySpace.name, [space, sharding.key]);
  if (sharding.func === DEFAULT_SHARDING_FUNCTION) return;
  transaction.replace(shardingFunctionSpace.name, [space, sharding.func, null]);
}

function createMetadata(transaction: Transaction): void {
  for (const { name, format, index } of [shardingKeySpace, shardingFunctionSpace]) {
    transaction.createSpace(name, { format, ifNotExists: true });
    transaction.createIndex(name, { ...index, ifNotExists: true });
  }
}

function metadataOf(reader: Reader, { name }: MetadataSpace, space: string): Tuple | undefined {
  return reader.space(name) === undefined ? undefined : reader.get(name, [space]);
}
