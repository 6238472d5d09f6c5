/**
 * A sharded space as routers and storages share it: its definition and its sharding key.
 *
 * A request carries a hash of the schema that it was built for. A storage with a different schema rejects the request
 * before it does anything, and responds with its own schema.
 */

import { assert } from '../../foundation/assert.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { crc32 } from '../../foundation/node/native-bytes.ts';
import type { Sharding } from '../../sharding/core/space-sharding.ts';
import { BUCKET_ID } from '../../storage/core/buckets/sharding-metadata.ts';
import type {
  IndexDefinition,
  SpaceDefinition,
} from '../../storage/core/spaces/space-definition.ts';

export interface CrudSpace {
  readonly definition: SpaceDefinition;
  readonly sharding: Sharding;
}

export function primaryOf({ definition }: CrudSpace): IndexDefinition {
  const [primary] = definition.indexes;
  if (primary !== undefined) return primary;
  throw new ClusterError('SCHEMA_MISSING', {
    message: `Space "${definition.name}" has no index yet: it needs a primary one.`,
  });
}

/** Returns the zero-based position of the bucket id in a tuple. */
export function bucketFieldOf({ definition }: CrudSpace): number {
  const field = definition.indexes.find(({ name }) => name === BUCKET_ID)?.parts[0]?.field;
  assert(field !== undefined, 'a sharded space must have a bucket_id index');
  return field;
}

/** Whether plain requests can name the space. A total has the id of its source, so they would reach that instead. */
export function hasOwnId({ definition }: CrudSpace): boolean {
  return definition.totalOf === undefined;
}

export function fieldNumberOf(
  { format }: Pick<SpaceDefinition, 'format'>,
  name: string,
): number | undefined {
  const field = format.findIndex((each) => each.name === name);
  return field === -1 ? undefined : field;
}

/** Compares two spaces, ignoring space and index ids, because each storage assigns its own. */
export function isSameSpace(a: CrudSpace, b: CrudSpace): boolean {
  const withoutId = (key: string, value: unknown): unknown => (key === 'id' ? 0 : value);
  return JSON.stringify(a, withoutId) === JSON.stringify(b, withoutId);
}

interface KnownHashes {
  readonly sharding: Sharding;
  readonly byIndex: Map<string, number>;
}

/**
 * The schema hashes by space definition. Keying by object identity is safe, because a schema change creates a new
 * definition object.
 */
const hashes = new WeakMap<SpaceDefinition, KnownHashes>();

/**
 * Hashes everything that a request depends on: the format, the primary key, the sharding, a total's groups, and the index
 * that it uses, if any. Creating or dropping other indexes does not change the hash.
 */
export function schemaHash({ definition, sharding }: CrudSpace, indexName = ''): number {
  let known = hashes.get(definition);
  if (known === undefined || !isSameSharding(known.sharding, sharding)) {
    known = { sharding, byIndex: new Map() };
    hashes.set(definition, known);
  }
  const hash = known.byIndex.get(indexName) ?? computeHash({ definition, sharding }, indexName);
  known.byIndex.set(indexName, hash);
  return hash;
}

function isSameSharding(a: Sharding, b: Sharding): boolean {
  if (a.func !== b.func || a.key.length !== b.key.length) return false;
  return a.key.every((name, at) => name === b.key[at]);
}

function computeHash({ definition, sharding }: CrudSpace, indexName: string): number {
  const partsOf = (name: string): unknown =>
    definition.indexes.find((index) => index.name === name)?.parts ?? null;
  const all = [
    definition.format,
    definition.indexes[0]?.parts,
    partsOf(BUCKET_ID),
    partsOf(indexName),
    sharding.key,
    sharding.func,
    ...(definition.totalOf ? [definition.totalOf.groups] : []),
  ];
  return crc32(new TextEncoder().encode(JSON.stringify(all)));
}
