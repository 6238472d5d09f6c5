/** Passes the sharding keys of the crud requests that a storage receives to `BusyKeys`. It decodes only sampled ones. */
import { COVERED_RANGE } from '../../net/core/iproto/covered-range.ts';
import { EACH_KEY } from '../../net/core/iproto/each-key.ts';
import { requestType } from '../../net/core/iproto/protocol.ts';
import type { IprotoRequest } from '../../net/core/iproto/request.ts';
import type { RequestRun } from '../../net/core/iproto/request-run.ts';
import { isArrayAt } from '../../net/core/msgpack/skip.ts';
import type { Value } from '../../net/core/values/values.ts';
import type { MemorySpace } from '../../storage/core/memory/memory-space.ts';
import { fieldCount, locateField } from '../../storage/core/memory/tuples/raw-values.ts';
import type { CountRequest, GetRequest, WriteRequest } from '../core/storage-messages.ts';
import type { BusyKeys } from './busy-keys.ts';
import { itemsAt, type KeyedEngine, keyFieldsOf } from './core/key-fields.ts';

/** A tuple or an index key. The storage has not validated it yet. */
interface Named {
  readonly bytes: Uint8Array;
  readonly at: number;
  /** The name or the ID of the index. It is undefined for a tuple. */
  readonly index?: unknown;
  readonly iterator?: unknown;
}

/** The iterators that match a whole key, by name and by number. */
const EXACT: readonly unknown[] = [undefined, 'EQ', 'REQ', 0, 1];

export class CrudKeys {
  readonly #busy: BusyKeys;
  readonly #engine: () => KeyedEngine | undefined;

  /** `engine` returns undefined while the rows cannot be read. */
  constructor(busy: BusyKeys, engine: () => KeyedEngine | undefined) {
    this.#busy = busy;
    this.#engine = engine;
  }

  /** Counts a router's plain SELECT, which is a range read, or one or more gets. */
  plainRead({ space, bytes, keyAt, index, iterator }: IprotoRequest): void {
    if (iterator === EACH_KEY) {
      for (let item = 1, count = fieldCount(bytes, keyAt); item < count; item += 2)
        if (this.#busy.isDue())
          this.#record(space, { bytes, at: locateField(bytes, keyAt, item), index });
      return;
    }
    if (!this.#busy.isDue()) return;
    if (iterator === COVERED_RANGE) {
      const [index, iterator] = itemsAt(bytes, keyAt, [0, 1]);
      this.#record(space, { bytes, at: locateField(bytes, keyAt, 2), index, iterator });
    } else this.#record(space, { bytes, at: keyAt, index, iterator });
  }

  plainWrite({ type, space, bytes, keyAt, tupleAt, index }: IprotoRequest): void {
    const hasKey = type === requestType.UPDATE || type === requestType.DELETE;
    if (this.#busy.isDue())
      this.#record(space, hasKey ? { bytes, at: keyAt, index } : { bytes, at: tupleAt });
  }

  /** Like `plainRead` or `plainWrite`, for the first `count` requests of a run. */
  plainRun({ type, space, bytes, starts, index, iterator }: RequestRun, count: number): void {
    for (let i = 0; i < count; i++) {
      if (!this.#busy.isDue()) continue;
      const at = starts[i] as number;
      const isRead = type === requestType.SELECT;
      this.#record(space, isRead ? { bytes, at, index, iterator } : { bytes, at });
    }
  }

  read(request: GetRequest | CountRequest): void {
    if (this.#busy.isDue())
      this.#record(request.space, { index: 0, ...request, bytes: request.key, at: 0 });
  }

  write({ space, change, values: bytes }: WriteRequest): void {
    const index = change === 'update' || change === 'delete' ? 0 : undefined;
    if (this.#busy.isDue()) this.#record(space, { bytes, at: 0, index });
  }

  #record(id: string | number, named: Named): void {
    const engine = this.#engine();
    const space = typeof id === 'string' ? engine?.catalog.find(id) : engine?.catalog.findId(id);
    this.#busy.record(engine && space && keyIn(engine, space, named), `crud ${space?.name}`);
  }
}

function keyIn(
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
