import { COVERED_RANGE } from '../../../net/core/iproto/covered-range.ts';
import { requestType } from '../../../net/core/iproto/protocol.ts';
import type { IprotoRequest } from '../../../net/core/iproto/request.ts';
import { decode } from '../../../net/core/msgpack/decode.ts';
import { encode } from '../../../net/core/msgpack/encode.ts';
import { isArrayAt } from '../../../net/core/msgpack/skip.ts';
import type { Value } from '../../../net/core/values/values.ts';
import { shardingKeySpace } from '../../../storage/core/buckets/sharding-metadata.ts';
import type { MemoryRows } from '../../../storage/core/memory/memory-rows.ts';
import type { MemorySpace } from '../../../storage/core/memory/memory-space.ts';
import {
  fieldCount,
  locateField,
  MISSING,
} from '../../../storage/core/memory/tuples/raw-values.ts';
import type { SpaceDefinition } from '../../../storage/core/spaces/space-definition.ts';

export type KeyedEngine = Pick<MemoryRows, 'catalog' | 'memory' | 'buckets'>;

/** A tuple or an index key. The storage has not validated it yet. */
export interface Named {
  readonly bytes: Uint8Array;
  readonly at: number;
  /** The name or the ID of the index. It is undefined for a tuple. */
  readonly index?: unknown;
  readonly iterator?: unknown;
}

/** The iterators that match a whole key, by name and by number. */
const EXACT: readonly unknown[] = [undefined, 'EQ', 'REQ', 0, 1];

const known = new WeakMap<SpaceDefinition, readonly number[]>();

/** Returns the field numbers of a sharded space's key. Unlike `readSharding`, it needs no transaction. */
export function keyFieldsOf(engine: KeyedEngine, space: SpaceDefinition): readonly number[] {
  const cached = known.get(space);
  if (cached !== undefined) return cached;
  const {
    catalog,
    memory: { arena },
  } = engine;
  const source = space.totalOf && catalog.find(space.totalOf.space)?.definition;
  if (source !== undefined)
    return keyFieldsOf(engine, source).map((field) =>
      space.format.findIndex(({ name }) => name === source.format[field]?.name),
    );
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

/** Returns the tuple or the index key of a router's plain request, which must not be a batch of gets. */
export function rowsNamedBy({
  type,
  bytes,
  keyAt,
  tupleAt,
  index,
  iterator,
}: IprotoRequest): Named {
  if (type === requestType.UPDATE || type === requestType.DELETE)
    return { bytes, at: keyAt, index };
  if (type !== requestType.SELECT) return { bytes, at: tupleAt };
  if (iterator !== COVERED_RANGE) return { bytes, at: keyAt, index, iterator };
  const [name, rangeIterator] = itemsAt(bytes, keyAt, [0, 1]);
  return { bytes, at: locateField(bytes, keyAt, 2), index: name, iterator: rangeIterator };
}

/** Returns the one sharding key that a tuple or an index key is limited to, if there is one. */
export function keyIn(
  engine: KeyedEngine,
  { definition, sharding }: MemorySpace,
  { bytes, at, index, iterator }: Named,
): readonly Value[] | undefined {
  if (sharding === undefined || !isArrayAt(bytes, at)) return undefined;
  const fields = keyFieldsOf(engine, definition);
  let items = fields;
  if (index !== undefined) {
    const parts =
      definition.indexes.find(({ id, name }) => id === index || name === index)?.parts ?? [];
    // The last part of a range's key is only a bound.
    const fixed = parts.slice(0, fieldCount(bytes, at) - (EXACT.includes(iterator) ? 0 : 1));
    items = items.map((field) => fixed.findIndex((part) => part.field === field));
  }
  const key = itemsAt(bytes, at, items);
  if (key.includes(null)) return undefined;
  // A caller may spell a UUID in upper case, but it is stored in lower case.
  return key.map((part, place) => {
    const isUuid = definition.format[fields[place] ?? -1]?.type === 'uuid';
    return isUuid && typeof part === 'string' ? part.toLowerCase() : part;
  });
}
