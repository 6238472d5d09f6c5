/**
 * Defines the two system spaces that record how a row's bucket is computed. They have the names and layout that
 * Tarantool's ddl module uses, because clients read them directly. A sharded space that has no entry in them is sharded
 * by its primary key, with the default sharding function.
 */

import { ClusterError } from '../../../foundation/errors.ts';
import type { OwnSpace } from '../spaces/own-spaces.ts';
import type { FieldOptions, IndexOptions, SpaceDefinition } from '../spaces/space-definition.ts';

/** The name of the field that holds a row's bucket, and of the index on that field. */
export const BUCKET_ID = 'bucket_id';

export interface MetadataSpace {
  readonly name: OwnSpace;
  readonly format: readonly FieldOptions[];
  readonly index: IndexOptions;
}

const SPACE_NAME: FieldOptions = { name: 'space_name', type: 'string' };
const index: IndexOptions = { name: 'space_name', parts: ['space_name'] };

/** The space that stores each sharded space's sharding key, as a list of field names. */
export const shardingKeySpace: MetadataSpace = {
  name: '_ddl_sharding_key',
  format: [SPACE_NAME, { name: 'sharding_key', type: 'array' }],
  index,
};

/**
 * The space that stores the name of each sharded space's sharding function (one of `shardingFunctionNames`). In
 * Tarantool, `sharding_func_body` can hold Lua source. Here it is always nil.
 */
export const shardingFunctionSpace: MetadataSpace = {
  name: '_ddl_sharding_func',
  format: [
    SPACE_NAME,
    { name: 'sharding_func_name', type: 'string', isNullable: true },
    { name: 'sharding_func_body', type: 'string', isNullable: true },
  ],
  index,
};

/**
 * Whether this is one of the two spaces that store sharding keys and functions. A write to them counts as a schema
 * change, so that clients that compute bucket ids themselves reload the metadata.
 */
export function saysSharding(space: string): boolean {
  return space === shardingKeySpace.name || space === shardingFunctionSpace.name;
}

/** Another key or function would hide the stored rows, and could let a unique index accept duplicates. */
export function refuseShardingWrite(space: string): void {
  if (!saysSharding(space)) return;
  throw new ClusterError('NOT_SUPPORTED', {
    field: 'space',
    message: `Space "${space}" is read-only, because the sharding of a space cannot change. Set shardingKey in the space's definition, or sharding_key and sharding_func in the schema.`,
  });
}

/** A space is sharded if it has a suitable `bucket_id` index; see `bucketFieldIn`. */
export function isSharded(space: SpaceDefinition): boolean {
  return bucketFieldIn(space) !== undefined;
}

/**
 * Returns the number of the field that holds a row's bucket id, or undefined if the space is not sharded. A sharded
 * space has an index named `bucket_id` that starts with this unsigned field. That index must be either a non-unique
 * index on the field alone, or a primary tree index whose first field is also named `bucket_id`.
 */
export function bucketFieldIn({ format, indexes }: SpaceDefinition): number | undefined {
  const ofBuckets = indexes.find(({ name }) => name === BUCKET_ID);
  const part = ofBuckets?.parts[0];
  if (ofBuckets === undefined || part?.type !== 'unsigned') return undefined;
  const fits =
    ofBuckets === indexes[0]
      ? ofBuckets.type !== 'hash' && format[part.field]?.name === BUCKET_ID
      : !ofBuckets.unique && ofBuckets.parts.length === 1;
  return fits ? part.field : undefined;
}
