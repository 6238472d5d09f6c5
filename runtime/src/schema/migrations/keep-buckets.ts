/**
 * Ensures that a migration leaves each row in its bucket. A row in the wrong bucket could not be found, and a second
 * row with the same key could then be inserted.
 */

import { bucketFieldOf, type CrudSpace } from '../../crud/core/crud-space.ts';
import { bucketOfKey, shardingFieldsOf } from '../../crud/core/sharding-key.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { plainValue } from '../../net/core/msgpack/decode-exact.ts';
import { storable } from '../../net/core/values/values.ts';
import type { SpaceRow } from '../../roles/api/role-context.ts';
import { readSharding } from '../../sharding/core/space-sharding.ts';
import { requireSpace, toTuple } from '../../sharding/spaces/atomic-rows.ts';
import type { Reader } from '../../storage/core/engine.ts';

/**
 * The bucket count that is used to compare a row's bucket before and after a change. It is not the cluster's real
 * count. Two keys can share a bucket under one count and not under another. With 2^32 buckets, they share one only if
 * their 32-bit hashes are equal, and then they do so under every count.
 */
const BUCKETS = 2 ** 32;

/**
 * Returns a check that throws if a converted row would belong to a different bucket than the original. `copy` names the
 * rebuilt version of the space. If it has a different sharding key, this function throws at once.
 */
export function keepBuckets(
  reader: Reader,
  { name, copy }: { readonly name: string; readonly copy: string },
): (row: SpaceRow, remade: SpaceRow) => void {
  const [before, after] = [requireSpace(reader, name), requireSpace(reader, copy)];
  const sharding = readSharding(reader, before);
  const [key, wanted] = [before, after].map((each) =>
    each.isReference ? 'everywhere' : (readSharding(reader, each)?.key.join(', ') ?? 'none'),
  );
  if (key !== wanted) {
    throw new ClusterError('SCHEMA_CONFLICT', {
      field: `${name}.shardingKey`,
      message: `The sharding key of "${name}" cannot change when the space is remade: it is ${key}, not ${wanted}.`,
    });
  }
  if (sharding === undefined) return () => undefined;
  return (row, remade) => {
    const place = placeOf({ definition: before, sharding }, row);
    if (place === placeOf({ definition: after, sharding }, remade)) return;
    throw new ClusterError('TUPLE_INVALID', {
      field: name,
      message: `its sharding key (${key}) and its bucket_id must not change, or the row could not be found`,
    });
  };
}

function placeOf(space: CrudSpace, row: SpaceRow): string {
  const tuple = toTuple(space.definition, row);
  const key = shardingFieldsOf(space).map((field) => storable(tuple[field], 'the sharding key'));
  return `${String(plainValue(tuple[bucketFieldOf(space)]))} ${bucketOfKey(space, key, BUCKETS)}`;
}
