import { decode } from '../../../net/core/msgpack/decode.ts';
import { encode } from '../../../net/core/msgpack/encode.ts';
import type { Value } from '../../../net/core/values/values.ts';
import { shardingKeySpace } from '../../../storage/core/buckets/sharding-metadata.ts';
import type { MemoryRows } from '../../../storage/core/memory/memory-rows.ts';
import { locateField, MISSING } from '../../../storage/core/memory/tuples/raw-values.ts';
import type { SpaceDefinition } from '../../../storage/core/spaces/space-definition.ts';

export type KeyedEngine = Pick<MemoryRows, 'catalog' | 'memory' | 'buckets'>;

const known = new WeakMap<SpaceDefinition, readonly number[]>();

/** Returns the field numbers of a sharded space's key. Unlike `readSharding`, it needs no transaction. */
export function keyFieldsOf(
  { catalog, memory: { arena } }: KeyedEngine,
  space: SpaceDefinition,
): readonly number[] {
  const cached = known.get(space);
  if (cached !== undefined) return cached;
  const handle = catalog.find(shardingKeySpace.name)?.indexes[0]?.findKey(encode([space.name]), 0);
  if (!handle) return space.indexes[0]?.parts.map(({ field }) => field) ?? [];
  const [, names] = decode(arena.chunkOf(handle), arena.startOf(handle)) as [string, string[]];
  const fields = names.map((name) => space.format.findIndex((field) => field.name === name));
  known.set(space, fields);
  return fields;
}

/** Decodes some items of the MessagePack array at `at`. An absent item is null. */
export function itemsAt(bytes: Uint8Array, at: number, items: readonly number[]): Value[] {
  return items.map((item) => {
    const position = item < 0 ? MISSING : locateField(bytes, at, item);
    return position === MISSING ? null : decode(bytes, position);
  });
}
