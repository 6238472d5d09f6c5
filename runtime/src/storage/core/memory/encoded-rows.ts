/**
 * Reads and writes the rows of a system space in memory, as MessagePack that the runtime has encoded itself.
 *
 * Rows are checked against the format. Keys are not, so a key must be a whole primary key of the right types.
 */
import { decode } from '../../../net/core/msgpack/decode.ts';
import type { MsgpackWriter } from '../../../net/core/msgpack/encode.ts';
import type { Tuple } from '../../../net/core/values/values.ts';
import type { MemoryRows } from './memory-rows.ts';
import type { MemorySpace } from './memory-space.ts';
import { iterators, Selection } from './selection.ts';
import { integerAt, locateField } from './tuples/raw-values.ts';

export interface Sweep {
  /** An index whose first part is an integer. */
  readonly index: string;
  readonly below: number;
  /** The most rows to visit. */
  readonly limit: number;
  /** The result of the previous step. */
  readonly after: Uint8Array | undefined;
}

export class EncodedRows {
  /** The caller encodes a key or a row here, and then calls a method, which empties it. */
  readonly writer: MsgpackWriter;
  readonly #engine: MemoryRows;
  readonly #space: MemorySpace;

  constructor(engine: MemoryRows, space: MemorySpace, writer: MsgpackWriter) {
    this.#engine = engine;
    this.#space = space;
    this.writer = writer;
    writer.length = 0;
  }

  get(): Tuple | undefined {
    this.#engine.operations.select += 1;
    const handle = this.#find();
    if (handle === 0 || this.#space.sharding?.isHidden(handle) === true) return undefined;
    const { arena } = this.#engine.memory;
    return decode(arena.chunkOf(handle), arena.startOf(handle)) as Tuple;
  }

  replace(): void {
    this.#engine.operations.replace += 1;
    const { bytes, length } = this.writer;
    this.writer.length = 0;
    this.#space.check.check(bytes, 0, length);
    this.#engine.replace(this.#space, bytes, 0, length);
  }

  /** Deletes the row with the key, unless its bucket is not writable. */
  delete(): void {
    const handle = this.#find();
    if (handle !== 0) this.#remove(handle);
  }

  /** Deletes the rows of writable buckets at the start of an index. Returns where to go on, if more may follow. */
  deleteBelow({ index: name, below, limit, after }: Sweep): Uint8Array | undefined {
    const { arena } = this.#engine.memory;
    const index = this.#space.indexByName(name);
    const field = index.definition.parts[0]?.field ?? 0;
    const selection = new Selection();
    selection.start(this.#space, index, {
      bytes: after ?? this.writer.bytes,
      iterator: iterators.GE,
      keyAt: 0,
      keyParts: 0,
      afterAt: after === undefined ? -1 : 0,
    });
    const handles: number[] = [];
    for (let at = selection.next(); at !== 0 && handles.length < limit; at = selection.next()) {
      const bytes = arena.chunkOf(at);
      if (integerAt(bytes, locateField(bytes, arena.startOf(at), field)) >= below) break;
      handles.push(at);
    }
    const last = handles[limit - 1];
    const next = last === undefined ? undefined : this.#copyOf(last);
    for (const handle of handles) this.#remove(handle);
    return next;
  }

  #find(): number {
    this.writer.length = 0;
    return this.#space.primary().findKey(this.writer.bytes, 0);
  }

  #remove(handle: number): void {
    const { sharding } = this.#space;
    if (sharding?.buckets.isWritable(sharding.bucketAt(handle)) === false) return;
    this.#engine.operations.delete += 1;
    this.#engine.remove(this.#space, handle);
  }

  #copyOf(handle: number): Uint8Array {
    const { arena } = this.#engine.memory;
    const start = arena.startOf(handle);
    return arena.chunkOf(handle).slice(start, start + arena.sizeOf(handle));
  }
}
