/**
 * Appends an event to a stream's log for each change of a captured space, in the same step as the change.
 *
 * An event's number follows the last one in its bucket's log, or the cursor if that log is empty. So a write adds only one
 * row, and a rollback needs no further work. Bucket transfers and WAL replay do not pass through here.
 *
 * `requireRoom` runs before the change. Nothing can fail afterwards, because events are exempt from the memory budget:
 * the stream's own limit bounds them, and a delete must work when memory is full.
 */
import { ClusterError } from '../../../foundation/errors.ts';
import { decode } from '../../../net/core/msgpack/decode.ts';
import { MsgpackWriter } from '../../../net/core/msgpack/encode.ts';
import type { Tuple } from '../../../net/core/values/values.ts';
import { type Arena, TUPLE_BYTES_MAX } from '../memory/allocation/arena.ts';
import type { BucketTable } from '../memory/buckets/bucket-table.ts';
import { walkBucket } from '../memory/buckets/bucket-walk.ts';
import type { Catalog } from '../memory/catalog.ts';
import type { MemorySpace } from '../memory/memory-space.ts';
import { iterators, type Range, Selection } from '../memory/selection.ts';
import { integerAt, locateField } from '../memory/tuples/raw-values.ts';
import {
  ACKNOWLEDGED_FIELD,
  COPYING_FIELD,
  type Cursor,
  cursorName,
  cursorOf,
  cursorTuple,
  EVENT_OVERHEAD_BYTES,
  layoutOf,
  logName,
  OPERATION,
  SKIPPING_FIELD,
  STREAM_SPACE,
  type StoredStream,
  streamOf,
  withoutCopyOf,
} from './stream-spaces.ts';

export interface CapturedEngine {
  readonly catalog: Catalog;
  readonly buckets: BucketTable;
  readonly memory: { readonly arena: Arena };
  readonly schemaVersion: number;
  readonly isOpen: boolean;
  /** Stores and logs a tuple of a system space without any check. */
  storeUnchecked(space: MemorySpace, tuple: MsgpackWriter): void;
}

export interface CapturingStream extends StoredStream {
  readonly log: MemorySpace;
  readonly cursors: MemorySpace;
}

type Streams = readonly CapturingStream[];
type WithCursors = Pick<CapturingStream, 'cursors'>;

/** The rest of the largest tuple is left for the other fields of an event. */
const IMAGES_BYTES_MAX = TUPLE_BYTES_MAX - 4096;
const MSGPACK_TRUE = 0xc3;
const WRITER_BYTES_KEPT = 64 * 1024;
/** Bucket ids are below this, so a space id and a bucket id fit into one number. */
const BUCKET_RANGE = 2 ** 21;

export class ChangeCapture {
  /** The ids of the system spaces that were written since the last commit. The store empties it. */
  readonly written = new Set<number>();
  /** The `_stream` space as it was last read. The engine calls `forget` when a row of it changes. */
  definitions: MemorySpace | undefined;
  readonly #engine: CapturedEngine;
  readonly #wallMs: () => number;
  readonly #selection = new Selection();
  readonly #key = new MsgpackWriter();
  readonly #range: Range = {
    bytes: new Uint8Array(),
    iterator: iterators.REQ,
    keyAt: 0,
    keyParts: 1,
    afterAt: -1,
  };
  /** The number of the open transaction's first event, for each log and bucket. */
  readonly #firstNumbers = new Map<number, number>();
  #writer = new MsgpackWriter();
  #bySpace: Map<string, CapturingStream[]> | undefined;
  #schemaVersion = 0;

  constructor(engine: CapturedEngine, wallMs: () => number) {
    this.#engine = engine;
    this.#wallMs = wallMs;
  }

  forget(): void {
    this.#schemaVersion = 0;
  }

  beginTransaction(): void {
    if (this.#firstNumbers.size > 0) this.#firstNumbers.clear();
  }

  /** Returns the streams that capture a space, or undefined if there are none. */
  streamsOf(space: MemorySpace): Streams | undefined {
    if (this.#schemaVersion !== this.#engine.schemaVersion) this.#load();
    if (this.#bySpace === undefined || space.sharding === undefined) return undefined;
    return this.#bySpace.get(space.name);
  }

  /** Returns each stream with the size of its backlog. */
  backlogs(): readonly { readonly stream: StoredStream; readonly bytes: number }[] {
    const { catalog } = this.#engine;
    const definitions = catalog.find(STREAM_SPACE);
    if (definitions === undefined || definitions.size === 0) return [];
    return [...definitions.handles()].flatMap((handle) => {
      const stream = streamOf(this.#decode(handle));
      // The log can be missing while a snapshot loads.
      const log = catalog.find(logName(stream.name));
      return log === undefined ? [] : [{ stream, bytes: backlogBytes(log) }];
    });
  }

  /** Throws if a change cannot be captured. `size` is that of the new tuple, or 0 for a delete. */
  requireRoom(streams: Streams, space: MemorySpace, size: number): void {
    if (size > IMAGES_BYTES_MAX) {
      throw new ClusterError('TUPLE_INVALID', {
        message: `A stream captures "${space.name}", so its rows may take at most ${IMAGES_BYTES_MAX} bytes.`,
      });
    }
    for (const stream of streams) {
      if (stream.whenFull !== 'reject' || !isFull(stream)) continue;
      throw new ClusterError('STREAM_FULL', {
        message: `Nothing was written to "${space.name}": the backlog of stream "${stream.name}" has reached its limit of ${stream.limitBytes} bytes on this replica set. Run or resume its consumer, raise the limit, or drop the stream.`,
        details: { stream: stream.name },
      });
    }
  }

  /** Captures a change from the tuple `from` to the tuple `to`. One of the handles may be 0. */
  changed(streams: Streams, space: MemorySpace, from: number, to: number): void {
    const oldBucket = bucketOf(space, from);
    const newBucket = bucketOf(space, to);
    const isUpdate = oldBucket === newBucket && this.#fit(from, to);
    for (const stream of streams) {
      if (isUpdate) this.#capture(stream, space.name, newBucket, from, to);
      else {
        this.#capture(stream, space.name, oldBucket, from, 0);
        this.#capture(stream, space.name, newBucket, 0, to);
      }
    }
  }

  /** Runs before a space is truncated, and appends `clear` to each bucket that has rows in it. */
  emptying(space: MemorySpace): void {
    const streams = this.streamsOf(space);
    if (streams === undefined) return;
    // A bucket in transit cannot take an event.
    if (this.#engine.buckets.countOf('sending') > 0) space.sharding?.requireNoMoves();
    for (const bucketId of this.#ownBuckets()) {
      walkBucket(space, { bucketId, limit: 1 }, () => {
        for (const stream of streams)
          if (!this.#isSkipping(stream, bucketId)) this.#append(stream, space.name, bucketId, 0, 0);
      });
    }
  }

  /** Runs before a space loses its name. The events that are still in the log keep the field names that it had. */
  leaving(space: MemorySpace): void {
    this.emptying(space);
    const layout = layoutOf(space.definition);
    this.#changeCursors(space, (stream, bucketId) => {
      // Most buckets have neither events nor a copy. Rewriting their cursors would block the leader for a long time.
      const last = this.#lastEvent(stream, bucketId);
      if (last === 0 && !this.#hasFlag(stream, bucketId, COPYING_FIELD)) return undefined;
      const cursor = withoutCopyOf(this.#cursor(stream, bucketId), space.name);
      const upTo = this.#lastNumber(stream, bucketId);
      if (upTo <= cursor.acknowledged) return cursor;
      return { ...cursor, layouts: [...cursor.layouts, [space.name, upTo, layout]] };
    });
  }

  /** Runs after a space has taken a new name. Its rows were not captured under that name, so they are copied. */
  arrived(space: MemorySpace): void {
    if (this.streamsOf(space) === undefined) return;
    if (this.#engine.buckets.countOf('sending') > 0) space.sharding?.requireNoMoves();
    this.#changeCursors(space, (stream, bucketId) => {
      const others = withoutCopyOf(this.#cursor(stream, bucketId), space.name);
      return { ...others, copySpaces: [...others.copySpaces, space.name] };
    });
  }

  /**
   * Records that changes may be missing from a stream's log, so that its consumer gets a fresh copy of every bucket. That
   * includes the buckets in transit that may yet stay here.
   */
  requireCopies(name: string): void {
    this.#changeAllCursors(name, (cursor) =>
      cursor.isSkipping ? undefined : { ...cursor, isSkipping: true },
    );
  }

  /** Makes every bucket of a stream start a new epoch when it is next read, by giving it an origin that is not current. */
  endEpochs(name: string, staleOrigin: number): void {
    this.#changeAllCursors(name, (cursor) =>
      cursor.epoch === 0 ? undefined : { ...cursor, origin: staleOrigin },
    );
  }

  /** Starts a bucket again in every stream, in an epoch above any that another copy of the bucket has had so far. */
  restartBucket(bucketId: number): void {
    this.#load();
    for (const stream of new Set([...(this.#bySpace?.values() ?? [])].flat())) {
      const cursor = this.#cursor(stream, bucketId);
      const epoch = Math.max(cursor.epoch + 1, Math.floor(this.#wallMs()));
      this.#storeCursor(stream, { ...cursor, epoch, isSkipping: true, isFirstCopy: false });
    }
  }

  /** `change` returns undefined for a cursor that stays as it is. */
  #changeAllCursors(name: string, change: (cursor: Cursor) => Cursor | undefined): void {
    const { catalog, buckets } = this.#engine;
    const stream = { cursors: catalog.byName(cursorName(name)) };
    for (const bucketId of buckets.idsOf('active', 'pinned', 'sending', 'received')) {
      const changed = change(this.#cursor(stream, bucketId));
      if (changed !== undefined) this.#storeCursor(stream, changed);
    }
  }

  #changeCursors(
    space: MemorySpace,
    change: (stream: CapturingStream, bucketId: number) => Cursor | undefined,
  ): void {
    for (const stream of this.streamsOf(space) ?? []) {
      for (const bucketId of this.#ownBuckets()) {
        const changed = change(stream, bucketId);
        if (changed !== undefined) this.#storeCursor(stream, changed);
      }
    }
  }

  #ownBuckets(): readonly number[] {
    return this.#engine.buckets.idsOf('active', 'pinned');
  }

  #load(): void {
    const { catalog, schemaVersion } = this.#engine;
    this.#schemaVersion = schemaVersion;
    this.#bySpace = undefined;
    this.definitions = catalog.find(STREAM_SPACE);
    if (this.definitions === undefined || this.definitions.size === 0) return;
    const bySpace = new Map<string, CapturingStream[]>();
    for (const handle of this.definitions.handles()) {
      const stored = streamOf(this.#decode(handle));
      const log = catalog.byName(logName(stored.name));
      const stream = { ...stored, log, cursors: catalog.byName(cursorName(stored.name)) };
      for (const name of stored.spaces) bySpace.set(name, [...(bySpace.get(name) ?? []), stream]);
    }
    this.#bySpace = bySpace;
  }

  #capture(
    stream: CapturingStream,
    space: string,
    bucketId: number,
    from: number,
    to: number,
  ): void {
    if (bucketId === 0) return;
    const mayOverflow = stream.whenFull === 'recopy';
    if (mayOverflow && this.#isSkipping(stream, bucketId)) return;
    // Only a row that is older than the stream can be too large for an event.
    if ((mayOverflow && isFull(stream)) || !this.#fit(from, to))
      this.#storeCursor(stream, { ...this.#cursor(stream, bucketId), isSkipping: true });
    else this.#append(stream, space, bucketId, from, to);
  }

  /** Without either tuple, the event is `clear`. */
  #append(
    stream: CapturingStream,
    space: string,
    bucketId: number,
    from: number,
    to: number,
  ): void {
    const number = this.#lastNumber(stream, bucketId) + 1;
    const writer = this.#writer;
    writer.length = 0;
    writer.arrayHeader(8);
    writer.uint(bucketId);
    writer.uint(number);
    writer.uint(this.#transactionOf(stream.log.id * BUCKET_RANGE + bucketId, number));
    writer.uint(Math.floor(this.#wallMs()));
    writer.uint(operationOf(from, to));
    writer.text(space);
    this.#writeImage(from);
    this.#writeImage(to);
    this.#store(stream.log);
  }

  #transactionOf(logAndBucket: number, number: number): number {
    if (!this.#engine.isOpen) return number;
    const first = this.#firstNumbers.get(logAndBucket);
    if (first === undefined) this.#firstNumbers.set(logAndBucket, number);
    return first ?? number;
  }

  #writeImage(handle: number): void {
    if (handle === 0) {
      this.#writer.nil();
      return;
    }
    const { arena } = this.#engine.memory;
    const start = arena.startOf(handle);
    this.#writer.binary(arena.chunkOf(handle).subarray(start, start + arena.sizeOf(handle)));
  }

  #fit(from: number, to: number): boolean {
    const { arena } = this.#engine.memory;
    const size = (from === 0 ? 0 : arena.sizeOf(from)) + (to === 0 ? 0 : arena.sizeOf(to));
    return size <= IMAGES_BYTES_MAX;
  }

  /** Returns the handle of a bucket's last event, or 0. */
  #lastEvent({ log }: CapturingStream, bucketId: number): number {
    this.#range.bytes = this.#keyOf(bucketId);
    this.#selection.start(log, log.primary(), this.#range);
    return this.#selection.nextOfAll();
  }

  #lastNumber(stream: CapturingStream, bucketId: number): number {
    const last = this.#lastEvent(stream, bucketId);
    if (last !== 0) return this.#integerOf(last, 1);
    const cursor = stream.cursors.primary().findKey(this.#keyOf(bucketId), 0);
    return cursor === 0 ? 0 : this.#integerOf(cursor, ACKNOWLEDGED_FIELD);
  }

  #isSkipping(stream: WithCursors, bucketId: number): boolean {
    return this.#hasFlag(stream, bucketId, SKIPPING_FIELD);
  }

  #hasFlag({ cursors }: WithCursors, bucketId: number, field: number): boolean {
    const handle = cursors.primary().findKey(this.#keyOf(bucketId), 0);
    if (handle === 0) return false;
    const { arena } = this.#engine.memory;
    const bytes = arena.chunkOf(handle);
    return bytes[locateField(bytes, arena.startOf(handle), field)] === MSGPACK_TRUE;
  }

  #cursor({ cursors }: WithCursors, bucketId: number): Cursor {
    const handle = cursors.primary().findKey(this.#keyOf(bucketId), 0);
    return cursorOf(bucketId, handle === 0 ? undefined : this.#decode(handle));
  }

  #storeCursor({ cursors }: WithCursors, cursor: Cursor): void {
    this.#writer.length = 0;
    this.#writer.value(cursorTuple(cursor));
    this.#store(cursors);
  }

  #store(space: MemorySpace): void {
    this.#engine.storeUnchecked(space, this.#writer);
    this.written.add(space.id);
    if (this.#writer.bytes.length > WRITER_BYTES_KEPT) this.#writer = new MsgpackWriter();
  }

  #keyOf(bucketId: number): Uint8Array {
    this.#key.length = 0;
    this.#key.arrayHeader(1);
    this.#key.uint(bucketId);
    return this.#key.bytes;
  }

  #integerOf(handle: number, field: number): number {
    const { arena } = this.#engine.memory;
    const bytes = arena.chunkOf(handle);
    return integerAt(bytes, locateField(bytes, arena.startOf(handle), field));
  }

  #decode(handle: number): Tuple {
    const { arena } = this.#engine.memory;
    return decode(arena.chunkOf(handle), arena.startOf(handle)) as Tuple;
  }
}

function isFull({ log, limitBytes }: CapturingStream): boolean {
  return backlogBytes(log) >= limitBytes;
}

function backlogBytes(log: MemorySpace): number {
  return log.tupleBytes + log.size * EVENT_OVERHEAD_BYTES;
}

function bucketOf({ sharding }: MemorySpace, handle: number): number {
  return handle === 0 || sharding === undefined ? 0 : sharding.bucketAt(handle);
}

function operationOf(from: number, to: number): number {
  if (from === 0) return to === 0 ? OPERATION.clear : OPERATION.insert;
  return to === 0 ? OPERATION.delete : OPERATION.update;
}
