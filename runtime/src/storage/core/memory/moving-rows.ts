/**
 * Moves the rows of buckets between replica sets without decoding them, and deletes the sender's copies afterwards.
 *
 * These operations bypass the usual bucket checks: they insert into buckets that are still being received, and delete
 * from buckets that are hidden from reads. Spaces are matched by name, and must have the same definition on the sender
 * and the receiver.
 */
import { ClusterError } from '../../../foundation/errors.ts';
import { decode } from '../../../net/core/msgpack/decode.ts';
import { MsgpackWriter } from '../../../net/core/msgpack/encode.ts';
import { skip } from '../../../net/core/msgpack/skip.ts';
import { crc32 } from '../../wal/core/crc32.ts';
import { advanced, type Integer } from '../spaces/sequences.ts';
import type { IndexPart, SpaceDefinition } from '../spaces/space-definition.ts';
import { walkBucket } from './bucket-walk.ts';
import type { MemoryRows } from './memory-rows.ts';
import { MemorySchema } from './memory-schema.ts';
import type { MemorySpace } from './memory-space.ts';
import { locateField } from './raw-values.ts';

/** The concatenated tuples of one space. */
export interface RowsOfSpace {
  readonly space: string;
  /** A checksum of the space's fields and indexes. The receiver rejects the rows if its own space differs. */
  readonly schema: number;
  readonly rows: Uint8Array;
}

export interface MovingChunk {
  readonly parts: readonly RowsOfSpace[];
  readonly rowCount: number;
  /** The cursor for the next chunk, or undefined after the last row. */
  readonly next: MovingCursor | undefined;
}

export interface MovingCursor {
  readonly space: number;
  readonly bucketId: number;
  /** The last tuple of the previous chunk. */
  readonly after: Uint8Array;
}

export interface ChunkLimits {
  readonly bytes: number;
  readonly rows: number;
}

/**
 * All chunks are encoded in this one buffer. A new buffer per chunk would be slow, because V8 runs a full garbage
 * collection after every 64 MiB of newly allocated buffers.
 */
const writer = new MsgpackWriter();

export class MovingRows {
  readonly #engine: MemoryRows;
  readonly #touched: Set<number>;

  constructor(engine: MemoryRows, touched: Set<number>) {
    this.#engine = engine;
    this.#touched = touched;
  }

  /** Reads the next chunk of the buckets' rows. The rows must not change until all chunks have been read. */
  take(
    bucketIds: readonly number[],
    from: MovingCursor | undefined,
    limits: ChunkLimits,
  ): MovingChunk {
    const parts: RowsOfSpace[] = [];
    let left = limits;
    let rowCount = 0;
    for (const space of this.#spaces()) {
      if (space.id < (from?.space ?? 0)) continue;
      const begun = space.id === from?.space ? from : undefined;
      const taken = this.#takeOf(space, bucketIds, { from: begun, limits: left });
      if (taken.rowCount > 0) {
        parts.push({ space: space.name, schema: schemaOf(space.definition), rows: taken.rows });
      }
      rowCount += taken.rowCount;
      left = { bytes: left.bytes - taken.rows.length, rows: left.rows - taken.rowCount };
      if (taken.next !== undefined) return { parts, rowCount, next: taken.next };
    }
    return { parts, rowCount, next: undefined };
  }

  /** Inserts a chunk that another replica set has read with `take`. */
  receive(parts: readonly RowsOfSpace[]): void {
    for (const { space: name, schema, rows } of parts) {
      const space = this.#engine.catalog.find(name);
      if (space === undefined || schemaOf(space.definition) !== schema) refuseSchema(name);
      this.#touched.add(space.id);
      for (let at = 0; at < rows.length; ) {
        const end = skip(rows, at);
        space.check.check(rows, at, end);
        this.#engine.receive(space, rows, at, end);
        at = end;
      }
      this.#passSequence(space, rows);
    }
  }

  /** Advances the space's sequence past the keys of received rows, so that it does not generate a duplicate key. */
  #passSequence({ definition, sequenceField }: MemorySpace, rows: Uint8Array): void {
    const name = definition.indexes[0]?.sequence;
    if (name === undefined) return;
    const sequence = this.#engine.catalog.sequence(name);
    let { last } = sequence;
    for (let at = 0; at < rows.length; at = skip(rows, at)) {
      const given = decode(rows, locateField(rows, at, sequenceField)) as Integer;
      last = advanced(sequence.definition, last, given);
    }
    if (last !== undefined) new MemorySchema(this.#engine).passSequence(name, last, true);
  }

  /** Counts the rows of a bucket in all sharded spaces. */
  count(bucketId: number): number {
    let count = 0;
    for (const space of this.#spaces()) {
      walkBucket(space, { bucketId }, () => {
        count += 1;
      });
    }
    return count;
  }

  /** Deletes up to `most` rows of a bucket, and returns how many it deleted. */
  collect(bucketId: number, most: number): number {
    let count = 0;
    for (const space of this.#spaces()) {
      const handles: number[] = [];
      walkBucket(space, { bucketId, limit: most - count }, (handle) => handles.push(handle));
      if (handles.length === 0) continue;
      this.#touched.add(space.id);
      for (const handle of handles) this.#engine.collect(space, handle);
      count += handles.length;
    }
    return count;
  }

  #spaces(): readonly MemorySpace[] {
    return this.#engine.catalog.inOrder().filter(({ sharding }) => sharding !== undefined);
  }

  #takeOf(
    space: MemorySpace,
    bucketIds: readonly number[],
    { from, limits }: { readonly from: MovingCursor | undefined; readonly limits: ChunkLimits },
  ): { readonly rows: Uint8Array; readonly rowCount: number; readonly next?: MovingCursor } {
    const { arena } = this.#engine.memory;
    writer.length = 0;
    const taken = { rowCount: 0, isFull: false, last: 0 };
    for (const bucketId of bucketIds.slice(Math.max(0, bucketIds.indexOf(from?.bucketId ?? 0)))) {
      const after = bucketId === from?.bucketId ? from.after : undefined;
      walkBucket(space, { bucketId, after }, (handle) => {
        const start = arena.startOf(handle);
        writer.raw(arena.chunkOf(handle), start, start + arena.sizeOf(handle));
        taken.rowCount += 1;
        taken.last = handle;
        taken.isFull = taken.rowCount >= limits.rows || writer.length >= limits.bytes;
        return !taken.isFull;
      });
      if (!taken.isFull) continue;
      const start = arena.startOf(taken.last);
      const last = arena.chunkOf(taken.last).slice(start, start + arena.sizeOf(taken.last));
      const next = { space: space.id, bucketId, after: last };
      return { rows: writer.take(), rowCount: taken.rowCount, next };
    }
    return { rows: writer.take(), rowCount: taken.rowCount };
  }
}

const schemas = new WeakMap<SpaceDefinition, number>();

/**
 * Returns a checksum of the fields and indexes of a space. Space and index ids are omitted, because the same space may
 * have different ids on different replica sets.
 */
function schemaOf(definition: SpaceDefinition): number {
  const known = schemas.get(definition);
  if (known !== undefined) return known;
  const indexes = definition.indexes
    .map(({ name, unique, type = 'tree', parts }) => [name, unique, type, ...parts.map(partOf)])
    .toSorted((a, b) => (String(a[0]) < String(b[0]) ? -1 : 1));
  const fields = definition.format.map(({ name, type, isNullable }) => [name, type, isNullable]);
  const schema = crc32(new TextEncoder().encode(JSON.stringify([fields, indexes])));
  schemas.set(definition, schema);
  return schema;
}

function partOf({ field, type, isNullable, collation, excludeNull }: IndexPart): unknown {
  return [field, type, isNullable, collation ?? null, excludeNull ?? false];
}

function refuseSchema(space: string): never {
  throw new ClusterError('SCHEMA_CONFLICT', {
    message:
      `Space "${space}" is missing here, or its fields or indexes differ from those on the replica set that ` +
      'sends its rows. The buckets will move once the definitions match.',
    details: { space },
  });
}
