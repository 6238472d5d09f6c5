/**
 * Describes a space to crud clients. They need not know about buckets, so the bucket field is shown as nullable, and
 * its index is hidden unless it is the primary index.
 */
import { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import type { Value } from '../../net/core/values/values.ts';
import { BUCKET_ID } from '../../storage/core/buckets/sharding-metadata.ts';
import type { IndexDefinition } from '../../storage/core/spaces/space-definition.ts';
import { bucketFieldOf, type CrudSpace } from './crud-space.ts';
import { describeFormat, type NotNullFields } from './fields.ts';

export interface DescribedSpace {
  readonly format: readonly Value[];
  /** The descriptions of the space's indexes, keyed by index id. */
  readonly indexes: { readonly [id: string]: Value };
}

export function describeSpace(space: CrudSpace, notNull: NotNullFields): DescribedSpace {
  const { format, indexes } = space.definition;
  const bucket = bucketFieldOf(space);
  return {
    format: describeFormat(
      format.map((field, at) => (at === bucket ? { ...field, isNullable: true } : field)),
      notNull.get(space.definition.name),
    ),
    indexes: Object.fromEntries(
      indexes
        .filter(({ id, name }) => id === 0 || name !== BUCKET_ID)
        .map((index) => [String(index.id), describeIndex(index)]),
    ),
  };
}

function describeIndex({ id, name, unique, type, parts }: IndexDefinition): Value {
  return {
    id,
    name,
    unique,
    type: type === 'hash' ? 'HASH' : 'TREE',
    parts: parts.map((part) => ({
      fieldno: part.field + 1,
      type: part.type,
      is_nullable: part.isNullable,
      exclude_null: part.excludeNull ?? false,
      ...(part.collation === undefined ? {} : { collation: part.collation }),
      ...(part.path === undefined ? {} : { path: part.path }),
    })),
  };
}

/**
 * Writes a space's description as MessagePack. It is encoded by hand because clients expect integer keys in the map of
 * indexes, which a JavaScript object cannot have.
 */
export function writeSpace({ format, indexes }: DescribedSpace, writer: MsgpackWriter): void {
  writer.mapHeader(2);
  writer.text('format');
  writer.value(format);
  writer.text('indexes');
  const entries = Object.entries(indexes);
  writer.mapHeader(entries.length);
  for (const [id, index] of entries) {
    writer.uint(Number(id));
    writer.value(index);
  }
}
