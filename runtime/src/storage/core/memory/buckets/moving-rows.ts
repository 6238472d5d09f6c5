/**
 * Moves the rows of buckets between replica sets without decoding them, and deletes the sender's copies afterwards.
 *
 * These operations bypass the usual bucket checks: they insert into buckets that are still being received, and delete
 * from buckets that are hidden from reads. Spaces are matched by name, and must have the same definition on the sender
 * and the receiver.
 */

import { ClusterError } from '../../../../foundation/errors.ts';
import { crc32 } from '../../../../foundation/node/native-bytes.ts';
import { decode } from '../../../../net/core/msgpack/decode.ts';
import { MsgpackWriter } from '../../../../net/core/msgpack/encode.ts';
import { skip } from '../../../../net/core/msgpack/skip.ts';
import { advanced, type Integer } from '../../spaces/sequences.ts';
import type { IndexPart, SpaceDefinition } from '../../spaces/space-definition.ts';
import type { SpaceIds } from '../../spaces/space-ids.ts';
import type { MemoryRows } from '../memory-rows.ts';
import { MemorySchema } from '../memory-schema.ts';
import type { MemorySpace } from '../memory-space.ts';
import { countBuckets } from '../range-count.ts';
import { RowGroup } from '../row-group.ts';
import { locateField } from '../tuples/raw-values.ts';
import { walkBucket } from './bucket-walk.ts';
import {
  type ChangedKey,
  ChangedKeys,
  findExactly,
  keyBytesOf,
  shardedSpaces,
} from './changed-keys.ts';

/** The concatenated tuples of one space, or their concatenated primary keys. */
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

export interface SpaceCount {
  readonly space: string;
  readonly rows: number;
}

export interface ChunkLimits {
  readonly bytes: number;
  readonly rows: number;
}

interface Taking {
  readonly from: MovingCursor | undefined;
  readonly limits: ChunkLimits;
  readonly changed: ChangedKeys | undefined;
}

/**
 * All chunks are encoded in this one buffer. A new buffer per chunk would be slow, because V8 runs a full garbage
 * collection after every 64 MiB of newly allocated buffers.
 */
const writer = new MsgpackWriter();
const group = new RowGroup();

export class MovingRows {
  readonly #engine: MemoryRows;
  readonly #touched: SpaceIds;

  constructor(engine: MemoryRows, touched: SpaceIds) {
    this.#engine = engine;
    this.#touched = touched;
  }

  /** Starts recording the keys that are written in these buckets. */
  watch(bucketIds: readonly number[], bytesMax: number): ChangedKeys {
    return new ChangedKeys(this.#engine, bucketIds, bytesMax);
  }

  whyIncomplete(changed: ChangedKeys): string | undefined {
    return changed.whyIncomplete(this.#engine);
  }

  /** Returns whether the buckets together reach one of these sizes. It reads no more rows than that. */
  reach(bucketIds: readonly number[], { rows, bytes }: ChunkLimits): boolean {
    const { arena } = this.#engine.memory;
    const left = { rows, bytes };
    for (const space of this.#spaces()) {
      for (const bucketId of bucketIds) {
        walkBucket(space, { bucketId, limit: left.rows }, (handle) => {
          left.rows -= 1;
          left.bytes -= arena.sizeOf(handle);
          return left.bytes > 0;
        });
        if (left.rows <= 0 || left.bytes <= 0) return true;
      }
    }
    return false;
  }

  /**
   * Reads the next chunk of the buckets' rows. Rows that `changed` has recorded are left out. Without it, the rows must
   * not change until all chunks have been read.
   */
  take(
    bucketIds: readonly number[],
    from: MovingCursor | undefined,
    limits: ChunkLimits,
    changed?: ChangedKeys,
  ): MovingChunk {
    const parts: RowsOfSpace[] = [];
    let left = limits;
    let rowCount = 0;
    for (const space of this.#spaces()) {
      if (space.id < (from?.space ?? 0)) continue;
      const begun = space.id === from?.space ? from : undefined;
      const taken = this.#takeOf(space, bucketIds, { from: begun, limits: left, changed });
      if (taken.rowCount > 0) {
        parts.push({ space: space.name, schema: schemaOf(space.definition), rows: taken.rows });
      }
      rowCount += taken.rowCount;
      left = { bytes: left.bytes - taken.rows.length, rows: left.rows - taken.rowCount };
      if (taken.next !== undefined) return { parts, rowCount, next: taken.next };
    }
    return { parts, rowCount, next: undefined };
  }

  /**
   * Reads the next chunk of a list of keys, from the position `from` and within one space. With `rowsOf`, the chunk has
   * the rows that those keys still identify, instead of the keys.
   */
  takeKeys(
    keys: readonly ChangedKey[],
    from: number,
    limits: ChunkLimits,
    rowsOf?: ChangedKeys,
  ): Omit<MovingChunk, 'next'> & { readonly next: number } {
    const { space } = keys[from] as ChangedKey;
    writer.length = 0;
    let [next, rowCount] = [from, 0];
    for (; next < from + limits.rows && writer.length < limits.bytes; next++) {
      const key = keys[next];
      if (key?.space !== space) break;
      const handle = rowsOf?.unchangedRow(key);
      if (handle === 0) continue;
      if (handle === undefined) writer.raw(keyBytesOf(key.text), 0, key.text.length);
      else this.#write(handle);
      rowCount += 1;
    }
    const part = { space: space.name, schema: schemaOf(space.definition), rows: writer.take() };
    return { parts: rowCount === 0 ? [] : [part], rowCount, next };
  }

  /** Deletes the rows of these buckets that have the keys of a chunk. A row of another bucket may have such a key too. */
  remove(parts: readonly RowsOfSpace[], bucketIds: readonly number[]): void {
    for (const part of parts) {
      const space = this.#spaceOf(part);
      for (let at = 0; at < part.rows.length; at = skip(part.rows, at)) {
        const handle = findExactly(space, part.rows, at);
        const bucketId = handle === 0 ? 0 : (space.sharding?.bucketAt(handle) ?? 0);
        const isReceiving = this.#engine.buckets.statusOf(bucketId) === 'receiving';
        if (isReceiving && bucketIds.includes(bucketId)) this.#engine.collect(space, handle);
      }
    }
  }

  /** Inserts a chunk that another replica set has read with `take`. */
  receive(parts: readonly RowsOfSpace[]): void {
    for (const part of parts) {
      const space = this.#spaceOf(part);
      const { rows } = part;
      for (let at = 0; at < rows.length;) at = this.#receiveGroup(space, rows, at);
      this.#passSequence(space, rows);
    }
  }

  /** Inserts the group of tuples that starts at `at`, or else that one tuple. Returns their end. */
  #receiveGroup(space: MemorySpace, rows: Uint8Array, at: number): number {
    const isGroup = group.readTuples(space, rows, at);
    if (isGroup) space.primary().prefetchHashes(group.hashes, group.count);
    let start = at;
    for (let i = 0; i < (isGroup ? group.count : 1); i++) {
      const end = isGroup ? (group.ends[i] as number) : skip(rows, start);
      space.check.check(rows, start, end);
      this.#engine.receive(space, rows, start, end);
      start = end;
    }
    return start;
  }

  #spaceOf({ space: name, schema }: RowsOfSpace): MemorySpace {
    const space = this.#engine.catalog.find(name);
    if (space === undefined || schemaOf(space.definition) !== schema) refuseSchema(name);
    this.#touched.add(space.id);
    return space;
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
    return this.#spaces().reduce((sum, space) => sum + countBuckets(space, [bucketId]), 0);
  }

  /** Counts the rows of buckets in each memory space. Counting those of a disk space would mean reading them all. */
  countInMemory(bucketIds: readonly number[]): readonly SpaceCount[] {
    return this.#spaces()
      .filter(({ overlay }) => overlay === undefined)
      .map((space) => ({ space: space.name, rows: countBuckets(space, bucketIds) }));
  }

  /** The ids of the sharded spaces. An id is never reused. */
  get spaceIds(): readonly number[] {
    return this.#spaces().map(({ id }) => id);
  }

  /** Deletes up to `most` rows of a bucket, and returns how many it deleted. */
  collect(bucketId: number, most: number): number {
    let count = 0;
    // A restore or a repair can give up a bucket that is locked, so this includes `_intent`.
    for (const space of this.#engine.catalog.inOrder()) {
      if (space.sharding === undefined) continue;
      // A disk space evicts the rows of one page when it loads the next, so only their keys last through the walk.
      const found: (number | Uint8Array)[] = [];
      walkBucket(space, { bucketId, limit: most - count }, (handle) =>
        found.push(
          space.overlay === undefined ? handle : this.#engine.primaryKeyOf(space, handle).take(),
        ),
      );
      if (found.length === 0) continue;
      this.#touched.add(space.id);
      for (const row of found)
        this.#engine.collect(space, typeof row === 'number' ? row : findExactly(space, row, 0));
      count += found.length;
    }
    return count;
  }

  #spaces(): readonly MemorySpace[] {
    return shardedSpaces(this.#engine);
  }

  #write(handle: number): void {
    const { arena } = this.#engine.memory;
    const start = arena.startOf(handle);
    writer.raw(arena.chunkOf(handle), start, start + arena.sizeOf(handle));
  }

  #takeOf(
    space: MemorySpace,
    bucketIds: readonly number[],
    { from, limits, changed }: Taking,
  ): { readonly rows: Uint8Array; readonly rowCount: number; readonly next?: MovingCursor } {
    const { arena } = this.#engine.memory;
    writer.length = 0;
    const taken = { rowCount: 0, visited: 0, isFull: false, last: 0 };
    for (const bucketId of bucketIds.slice(Math.max(0, bucketIds.indexOf(from?.bucketId ?? 0)))) {
      const after = bucketId === from?.bucketId ? from.after : undefined;
      walkBucket(space, { bucketId, after }, (handle) => {
        if (changed?.has(space, handle) !== true) {
          this.#write(handle);
          taken.rowCount += 1;
        }
        taken.visited += 1;
        taken.last = handle;
        taken.isFull = taken.visited >= limits.rows || writer.length >= limits.bytes;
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
  const fields = definition.format.map(({ name, type, isNullable, missingValue }) =>
    missingValue === undefined ? [name, type, isNullable] : [name, type, isNullable, missingValue],
  );
  const schema = crc32(new TextEncoder().encode(JSON.stringify([fields, indexes])));
  schemas.set(definition, schema);
  return schema;
}

function partOf({ field, type, isNullable, collation, excludeNull, path }: IndexPart): unknown {
  const plain = [field, type, isNullable, collation ?? null, excludeNull ?? false];
  return path === undefined ? plain : [...plain, path];
}

function refuseSchema(space: string): never {
  throw new ClusterError('SCHEMA_CONFLICT', {
    message:
      `Space "${space}" is missing here, or its fields or indexes differ from those on the replica set that ` +
      'sends its rows. The buckets will move once the definitions match. If this lasts, see the issues of both leaders.',
    details: { space },
  });
}
