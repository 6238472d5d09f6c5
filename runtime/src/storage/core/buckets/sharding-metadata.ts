/**
 * The two spaces that say how buckets of rows are found, as Tarantool's ddl module keeps them, so that clients find
 * them there. A sharded space without a row in them goes by its primary key and the default function.
 */
import type { FieldOptions, IndexOptions, SpaceDefinition } from '../spaces/space-definition.ts';

/** Of the field that says where a row is, and of the index over it. */
export const BUCKET_ID = 'bucket_id';

export interface MetadataSpace {
  readonly name: string;
  readonly format: readonly FieldOptions[];
  readonly index: IndexOptions;
}

const SPACE_NAME: FieldOptions = { name: 'space_name', type: 'string' };
const index: IndexOptions = { name: 'space_name', parts: ['space_name'] };

/** The key is a list of names of fields. */
export const shardingKeySpace: MetadataSpace = {
  name: '_ddl_sharding_key',
  format: [SPACE_NAME, { name: 'sharding_key', type: 'array' }],
  index,
};

/** The name is one of `shardingFunctionNames`; the body, which is source in Lua there, is always nil here. */
export const shardingFunctionSpace: MetadataSpace = {
  name: '_ddl_sharding_func',
  format: [
    SPACE_NAME,
    { name: 'sharding_func_name', type: 'string', isNullable: true },
    { name: 'sharding_func_body', type: 'string', isNullable: true },
  ],
  index,
};

/** Whoever finds buckets by themselves has to hear of changes in these as of those of the spaces. */
export function saysSharding(space: string): boolean {
  return space === shardingKeySpace.name || space === shardingFunctionSpace.name;
}

/** Do its rows belong to buckets? Then it has an index that tells those of each. */
export function isSharded(space: SpaceDefinition): boolean {
  return bucketFieldIn(space) !== undefined;
}

/**
 * The field that holds a row's bucket; undefined if the space is not sharded. The index `bucket_id` is either non-unique
 * and on that field alone, or a primary tree that starts with it.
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
