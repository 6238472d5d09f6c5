/** A transaction of the memory engine. It takes and returns rows as JavaScript values. */

import type { MemoryUse } from '../../../contract/capacity/memory-use.ts';
import { assert } from '../../../foundation/assert.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import { plainValue } from '../../../net/core/msgpack/decode-exact.ts';
import { decodeRemembering } from '../../../net/core/msgpack/decode-remembering.ts';
import { MsgpackWriter } from '../../../net/core/msgpack/encode.ts';
import { DEEPEST, isNestedBeyond } from '../../../net/core/msgpack/skip.ts';
import type { Tuple } from '../../../net/core/values/values.ts';
import { mergeDisk } from '../disk/disk-merge.ts';
import { type WalkOptions, walkDisk } from '../disk/disk-walk.ts';
import type {
  CreateOptions,
  IteratorType,
  KeyRange,
  OpenTransaction,
  RawRange,
  RawVisitor,
  SelectOptions,
  SpaceOptions,
  TupleDecoder,
  UpdateOperation,
} from '../engine.ts';
import type { SpaceName } from '../spaces/own-spaces.ts';
import type { Integer, SequenceDefinition, SequenceOptions } from '../spaces/sequences.ts';
import {
  type FieldOptions,
  type IndexDefinition,
  type IndexOptions,
  type SpaceDefinition,
  storedKey,
  storedTuple,
  type TotalDefinition,
} from '../spaces/space-definition.ts';
import { SpaceIds } from '../spaces/space-ids.ts';
import { refuseTotalWrite, type TotalOptions } from '../spaces/total-definition.ts';
import { encodeKey, encodeTuple } from '../spaces/tuple-bytes.ts';
import { writeKey, writeTuple } from '../spaces/write-values.ts';
import type { Arena } from './allocation/arena.ts';
import { liveMemoryBytes } from './allocation/live-memory.ts';
import { causeOfClient } from './buckets/changed-buckets.ts';
import { HeldRows } from './buckets/held-rows.ts';
import { MovingRows } from './buckets/moving-rows.ts';
import { EncodedRows } from './encoded-rows.ts';
import { memorySpaceStats, type SpaceStats } from './engine-stats.ts';
import type { MemoryIndex } from './indexes/memory-index.ts';
import type { MemoryRows } from './memory-rows.ts';
import { MemorySchema } from './memory-schema.ts';
import type { MemorySpace } from './memory-space.ts';
import { PathIndex } from './paths/path-index.ts';
import { PathScan } from './paths/path-scan.ts';
import { countOfKey, countRanges, countSpace } from './range-count.ts';
import { ReferenceRows } from './reference-rows.ts';
import { iterators, noOrder, Selection } from './selection.ts';
import { type StableRange, StableScan } from './stable-scan.ts';
import type { GroupChange, KeptTotal } from './totals/kept-totals.ts';
import { encodedOperations } from './tuples/encoded-operations.ts';
import { fieldCount } from './tuples/raw-values.ts';
import { type SimpleUpdate, writeSimpleUpdate } from './tuples/simple-update.ts';

export class MemoryTransaction implements OpenTransaction {
  readonly touched = new SpaceIds();
  /**
   * A bucket whose rows stay visible to this transaction after the bucket has moved to another replica set, or 0 for
   * none. This lets a function call that started before the move finish reading the bucket.
   */
  seen = 0;
  readonly #engine: MemoryRows;
  readonly #schema: MemorySchema;
  readonly #writer: MsgpackWriter;
  /** True while a caller's row is being encoded into `#writer`. A getter of that row may use the transaction too. */
  #isEncoding = false;
  #ended = false;
  /** The totals that keep their old groups for an open scan. */
  #scannedTotals: Set<KeptTotal<MemorySpace>> | undefined;

  constructor(engine: MemoryRows) {
    this.#engine = engine;
    this.#schema = new MemorySchema(engine);
    this.#writer = engine.lendWriter();
  }

  commit(): number {
    this.#finish();
    return this.#engine.commitChanges();
  }

  rollback(): void {
    this.#finish();
    this.#engine.rollbackChanges();
  }

  #finish(): void {
    this.#ended = true;
    this.#engine.memory.references.endTransaction();
    if (this.#scannedTotals !== undefined)
      for (const total of this.#scannedTotals) total.endJournal();
  }

  journalOf(total: KeptTotal<MemorySpace>): readonly GroupChange<MemorySpace>[] {
    (this.#scannedTotals ??= new Set()).add(total);
    return total.journal();
  }

  /** The operations that bucket transfers use. */
  get moving(): MovingRows {
    assert(!this.#ended, 'a transaction must not be used after it ends');
    return new MovingRows(this.#engine, this.touched);
  }

  /** The operations on the held writes of a locked bucket. */
  get held(): HeldRows {
    assert(!this.#ended, 'a transaction must not be used after it ends');
    return new HeldRows(this.#engine, this.touched);
  }

  /** Whether a lock rejects this transaction's writes to a bucket. */
  isLocked(bucketId: number): boolean {
    return this.#engine.memory.buckets.locks.rejects(bucketId);
  }

  /** Throws while any bucket is locked, as a schema change does. */
  requireNoLocks(): void {
    this.#schema.requireNoLocks();
  }

  /** Whether the transaction has failed because it needs all locks to end. The storage then waits, and runs it again. */
  get awaitsLocks(): boolean {
    return this.#schema.awaitsLocks;
  }

  /** The operations on reference spaces. */
  get references(): ReferenceRows {
    assert(!this.#ended, 'a transaction must not be used after it ends');
    return new ReferenceRows(this.#engine, this);
  }

  /** The operations on a system space whose rows the runtime encodes itself. */
  encodedRows(name: string): EncodedRows {
    return new EncodedRows(this.#engine, this.#changeable(name), this.#writer);
  }

  /**
   * Makes the space reject writes, and returns a function that makes it writable again. The space also becomes writable
   * if this instance loses leadership and then applies a write to the space from the new leader.
   */
  makeReadOnly(name: string): () => void {
    const space = this.#changeable(name);
    this.#schema.requireUnlocked(space);
    space.isReadOnly = true;
    return () => {
      space.isReadOnly = false;
    };
  }

  isReadOnly(name: string): boolean {
    return this.#engine.catalog.find(name)?.isReadOnly === true;
  }

  /** Returns the total size of a memory space's tuples, plus `overhead` bytes for each tuple. */
  bytesOf(name: string, overhead: number): number {
    const { tupleBytes, size } = this.#engine.catalog.byName(name);
    return tupleBytes + size * overhead;
  }

  /** The size of the WAL rows that wait for the next batch, including those of this transaction. */
  get bufferedBytes(): number {
    return this.#engine.rows.byteLength;
  }

  /** The memory that rows and indexes need, and their limit. */
  get memoryUse(): MemoryUse {
    const { memory } = this.#engine;
    return { liveBytes: liveMemoryBytes(this.#engine), limitBytes: memory.budget.limitBytes };
  }

  /** The sizes of the application's in-memory spaces and totals. */
  get spaceStats(): readonly SpaceStats[] {
    return memorySpaceStats(this.#engine);
  }

  /** Whether `memoryUse` still counts rows of dropped or truncated spaces. */
  get isFreeingSpaces(): boolean {
    return this.#engine.hasDiscardedTuples;
  }

  /** Lets `work` exceed the memory limit a little. This is for transactions that need some memory to free more. */
  withReserve<T>(work: () => T): T {
    return this.#engine.memory.budget.withReserve(work);
  }

  /** Whether writes may still take this much memory, including the reserve while `withReserve` runs. */
  hasRoomFor(bytes: number): boolean {
    return this.#engine.memory.budget.hasRoomFor(bytes);
  }

  /** Whether rows and indexes take more than the limit, which only the reserve and replication can cause. */
  get isBeyondMemoryLimit(): boolean {
    const { usedBytes, limitBytes } = this.#engine.memory.budget;
    return usedBytes > limitBytes;
  }

  /** Records that a keyed query has read the touched spaces, so that later writes to them reach its watchers. */
  markQueried(): void {
    this.#engine.changedBuckets?.queried(this.touched.list);
  }

  get touchedNames(): readonly string[] {
    return this.touched.list.map((id) => this.#engine.catalog.byId(id).name);
  }

  /** Makes a browser client's watches of a bucket run again, even if none of the rows that they read changes. */
  markChanged(bucketId: number, client: string): void {
    this.#engine.changedBuckets?.add(bucketId, causeOfClient(client));
  }

  /** Gives a bucket a new epoch and a fresh copy in every change stream. */
  restartStreamsOf(bucketId: number): void {
    assert(!this.#ended, 'a transaction must not be used after it ends');
    this.#engine.capture.restartBucket(bucketId);
  }

  /** Marks every bucket of a change stream for a fresh copy. */
  requireStreamCopies(stream: string): void {
    assert(!this.#ended, 'a transaction must not be used after it ends');
    this.#engine.capture.requireCopies(stream);
  }

  /** Ends the epoch of every bucket of a change stream. */
  endStreamEpochs(stream: string, staleOrigin: number): void {
    assert(!this.#ended, 'a transaction must not be used after it ends');
    this.#engine.capture.endEpochs(stream, staleOrigin);
  }

  spaces(): readonly SpaceDefinition[] {
    return this.#engine.catalog.definitions();
  }

  space(name: string): SpaceDefinition | undefined {
    return this.#engine.catalog.find(name)?.definition;
  }

  get(spaceName: string, key: readonly unknown[], indexName?: string): Tuple | undefined {
    const handle = this.find(spaceName, key, indexName);
    return handle === 0 ? undefined : this.#tuple(handle);
  }

  /** The memory in which the handles of `find`, `put` and `updateAt` locate their tuples. */
  get arena(): Pick<Arena, 'chunkOf' | 'startOf' | 'sizeOf'> {
    return this.#engine.memory.arena;
  }

  /** Like `get`, but returns the row's handle, or 0. The handle is valid until the next lookup or scan. */
  find(spaceName: string, key: readonly unknown[], indexName?: string): number {
    this.#engine.operations.select += 1;
    const space = this.#space(spaceName);
    const handle = this.#find(space, space.indexByName(indexName), key);
    if (space.total !== undefined && handle !== 0)
      return space.total.visibleGroup(handle, this.seen);
    return handle === 0 || space.sharding?.isHidden(handle, this.seen) === true ? 0 : handle;
  }

  /** Opens a scan that the later writes of this transaction do not disturb. */
  openScan(spaceName: string, range: StableRange): StableScan | PathScan {
    const space = this.#space(spaceName);
    if (space.indexByName(range.index.name) instanceof PathIndex)
      return new PathScan(this.#engine, this, space, range);
    return new StableScan(this.#engine, this, space, range);
  }

  /** Returns an empty writer that is valid until the next operation. */
  scratch(): MsgpackWriter {
    assert(!this.#ended, 'a transaction must not be used after it ends');
    if (this.#isEncoding) return new MsgpackWriter();
    this.#writer.length = 0;
    return this.#writer;
  }

  /** Like `insert` or `replace`, for a row with one value for each field of the format. Returns the row's handle. */
  put(spaceName: string, values: readonly unknown[], how: 'insert' | 'replace'): number {
    this.#engine.operations[how] += 1;
    const space = this.#changeable(spaceName);
    const filled = space.sequenceField < 0 ? values : this.#stored(space, values);
    const writer = this.scratch();
    const wasEncoding = this.#isEncoding;
    this.#isEncoding = true;
    try {
      writeTuple(space.definition.format, filled, writer);
    } finally {
      this.#isEncoding = wasEncoding;
    }
    const { bytes, length } = located(space, writer);
    return this.#engine[how](space, bytes, 0, length);
  }

  /** Updates the row that `find` has just returned, and returns its new handle. */
  updateAt(
    spaceName: string,
    handle: number,
    operations: readonly UpdateOperation[],
    kept: readonly number[],
  ): number {
    this.#engine.operations.update += 1;
    const space = this.#changeable(spaceName);
    const writer = this.scratch();
    if (this.#writeUpdate(space, handle, { operations, kept, writer })) {
      const { bytes, length } = writer;
      space.check.check(bytes, 0, length);
      if (kept.length > 0) space.sharding?.requireStaysHere(handle, bytes, space.check.positions);
      return this.#engine.replace(space, bytes, 0, length);
    }
    const encoded = encodedOperations(space, operations, () => this.#fieldCount(handle));
    return this.#engine.update(space, handle, encoded, { ...space.repeatableFields, kept });
  }

  /** Deletes the row that `find` has just returned. */
  deleteAt(spaceName: string, handle: number): void {
    this.#engine.operations.delete += 1;
    this.#engine.remove(this.#changeable(spaceName), handle);
  }

  /** The handle of the old tuple, right after `updateAt`. The handle that was passed to it may now name the new one. */
  get replaced(): number {
    const change = this.#engine.openChanges.at(-1);
    assert(change !== undefined && 'from' in change, 'a tuple has been replaced');
    return change.from;
  }

  /** Stores a tuple again that this transaction has replaced. */
  putBack(spaceName: string, handle: number): void {
    const space = this.#changeable(spaceName);
    const { arena } = this;
    const start = arena.startOf(handle);
    const writer = this.scratch();
    writer.raw(arena.chunkOf(handle), start, start + arena.sizeOf(handle));
    space.check.locate(writer.bytes, 0);
    this.#engine.replace(space, writer.bytes, 0, writer.length);
  }

  select(space: string, key: readonly unknown[], options: SelectOptions = {}): readonly Tuple[] {
    const tuples: Tuple[] = [];
    this.#walk(space, key, options, (handle) => tuples.push(this.#tuple(handle)));
    return tuples;
  }

  count(space: string, key: readonly unknown[] = [], options: SelectOptions = {}): number {
    const counted = this.#space(space);
    if (key.length === 0 && Object.keys(options).length === 0)
      return countSpace(counted, this.seen);
    if (counted.overlay === undefined && options.after === undefined) {
      this.#engine.operations.select += 1;
      return countOfKey(counted, key, options, this);
    }
    let count = 0;
    this.#walk(space, key, options, () => {
      count += 1;
    });
    return count;
  }

  countWithin(spaceName: string, index: string, ranges: readonly KeyRange[]): number | undefined {
    const space = this.#space(spaceName);
    if (space.overlay !== undefined) return undefined;
    this.#engine.operations.select += 1;
    return countRanges(space, space.indexByName(index), ranges, this);
  }

  visit(spaceName: string, given: RawRange, visitor: RawVisitor): void {
    const space = this.#space(spaceName);
    const index = space.indexByName(given.index);
    const { key, after, limit } = given;
    const writer = new MsgpackWriter(key.length + (after?.length ?? 0));
    writer.raw(key, 0, key.length);
    if (after !== undefined) writer.raw(after, 0, after.length);
    const range = {
      bytes: writer.bytes,
      iterator: numberOf(given.iterator),
      keyAt: 0,
      keyParts: index.keys.check(key, 0),
      afterAt: after === undefined ? -1 : key.length,
    };
    if (space.overlay !== undefined) {
      this.#engine.operations.select += 1;
      mergeDisk({ space, index, range, limit, seen: this.seen }, (bytes, start, end) => {
        visitor(bytes, start, end);
        return true;
      });
      return;
    }
    const { arena } = this.#engine.memory;
    this.#walkRange({ space, index, range, offset: 0, limit }, (handle, item) => {
      const start = arena.startOf(handle);
      visitor(arena.chunkOf(handle), start, start + arena.sizeOf(handle), item);
    });
  }

  min(space: string, key: readonly unknown[] = [], index?: string): Tuple | undefined {
    return this.#end(space, key, { index, iterator: 'EQ' });
  }

  max(space: string, key: readonly unknown[] = [], index?: string): Tuple | undefined {
    return this.#end(space, key, { index, iterator: 'REQ' });
  }

  insert(spaceName: string, values: readonly unknown[]): Tuple {
    this.#engine.operations.insert += 1;
    const space = this.#changeable(spaceName);
    const tuple = this.#stored(space, values);
    const { bytes, length } = this.#encoded(space, tuple);
    this.#engine.insert(space, bytes, 0, length);
    return tuple;
  }

  replace(spaceName: string, values: readonly unknown[]): Tuple {
    this.#engine.operations.replace += 1;
    const space = this.#changeable(spaceName);
    const tuple = this.#stored(space, values);
    const { bytes, length } = this.#encoded(space, tuple);
    this.#engine.replace(space, bytes, 0, length);
    return tuple;
  }

  update(
    spaceName: string,
    key: readonly unknown[],
    operations: readonly UpdateOperation[],
    kept: readonly number[] = [],
    decoder?: TupleDecoder,
  ): Tuple | undefined {
    const space = this.#changeable(spaceName);
    const handle = this.#find(space, space.primary(), key);
    if (handle !== 0)
      return this.#tuple(this.updateAt(spaceName, handle, operations, kept), decoder);
    this.#engine.operations.update += 1;
    return undefined;
  }

  upsert(
    spaceName: string,
    values: readonly unknown[],
    operations: readonly UpdateOperation[],
    kept: readonly number[] = [],
  ): void {
    this.#engine.operations.upsert += 1;
    const space = this.#changeable(spaceName);
    const tuple = this.#stored(space, values);
    const encoded = encodedOperations(space, operations, () => {
      const key = space.primary().definition.parts.map(({ field }) => tuple[field]);
      const handle = this.#find(space, space.primary(), key);
      return handle === 0 ? tuple.length : this.#fieldCount(handle);
    });
    const { bytes, length } = this.#encoded(space, tuple);
    const inserted = { bytes, start: 0, end: length };
    this.#engine.upsert(space, inserted, encoded, { ...space.repeatableFields, kept });
  }

  delete(spaceName: string, key: readonly unknown[], decoder?: TupleDecoder): Tuple | undefined {
    this.#engine.operations.delete += 1;
    const space = this.#changeable(spaceName);
    const handle = this.#find(space, space.primary(), key);
    if (handle === 0) return undefined;
    const tuple = this.#tuple(handle, decoder);
    this.#engine.remove(space, handle);
    return tuple;
  }

  createSpace<Name extends string>(name: SpaceName<Name>, options: SpaceOptions): SpaceDefinition {
    const space = this.#schema.createSpace(name, options);
    this.touched.add(space.id);
    return space;
  }

  alterSpace(name: string, format: readonly FieldOptions[]): SpaceDefinition {
    return this.#schema.alterSpace(this.#changeable(name), format);
  }

  renameSpace(name: string, to: string): void {
    this.#schema.renameSpace(this.#changeable(name), to);
  }

  dropSpace(name: string): void {
    this.#schema.dropSpace(this.#changeable(name));
  }

  truncate(name: string): void {
    this.#schema.truncate(this.#changeable(name));
  }

  createIndex(spaceName: string, options: IndexOptions & CreateOptions): IndexDefinition {
    return this.#schema.createIndex(this.#changeable(spaceName), options);
  }

  dropIndex(spaceName: string, indexName: string): void {
    this.#schema.dropIndex(this.#changeable(spaceName), indexName);
  }

  createTotal(spaceName: string, options: TotalOptions & CreateOptions): TotalDefinition {
    return this.#schema.createTotal(this.#changeable(spaceName), options);
  }

  dropTotal(spaceName: string, name: string): void {
    this.#schema.dropTotal(this.#changeable(spaceName), name);
  }

  sequences(): readonly SequenceDefinition[] {
    return [...this.#engine.catalog.sequences.values()].map(({ definition }) => definition);
  }

  createSequence(name: string, options: SequenceOptions & CreateOptions = {}): SequenceDefinition {
    return this.#schema.createSequence(name, options);
  }

  dropSequence(name: string): void {
    this.#schema.dropSequence(name);
  }

  nextOf(sequence: string): Integer {
    return this.#schema.nextOf(sequence);
  }

  passSequence(name: string, value: Integer): void {
    this.#schema.passSequence(name, value);
  }

  setSequence(name: string, value?: Integer): void {
    this.#schema.setSequence(name, value);
  }

  #space(name: string): MemorySpace {
    assert(!this.#ended, 'a transaction must not be used after it ends');
    const space = this.#engine.catalog.byName(name);
    this.touched.add(space.id);
    return space;
  }

  #changeable(name: string): MemorySpace {
    const space = this.#space(name);
    if (space.total !== undefined) refuseTotalWrite(space.definition);
    return space;
  }

  #tuple(handle: number, decoder = plainTuple): Tuple {
    const { arena } = this.#engine.memory;
    return decoder(arena.chunkOf(handle), arena.startOf(handle));
  }

  #fieldCount(handle: number): number {
    const { arena } = this.#engine.memory;
    return fieldCount(arena.chunkOf(handle), arena.startOf(handle));
  }

  /**
   * Validates a row and returns the tuple to store. If the primary key uses a sequence, a nil key is filled with the
   * sequence's next value, and an explicit key advances the sequence past that key.
   */
  #stored(space: MemorySpace, values: readonly unknown[]): Tuple {
    const { sequence, parts } = space.primary().definition;
    const field = parts[0]?.field ?? 0;
    if (sequence === undefined) return storedTuple(space.definition, values);
    if ((values[field] ?? null) !== null) {
      const tuple = storedTuple(space.definition, values);
      this.#schema.passSequence(sequence, plainValue(tuple[field]) as Integer);
      return tuple;
    }
    const filled = [...values];
    while (filled.length < field) filled.push(null);
    filled[field] = this.#schema.nextOf(sequence);
    return storedTuple(space.definition, filled);
  }

  #end(
    space: string,
    key: readonly unknown[],
    options: { readonly index: string | undefined; readonly iterator: IteratorType },
  ): Tuple | undefined {
    const { index, iterator } = options;
    const owner = this.#space(space);
    const { definition } = owner.indexByName(index);
    if (definition.type === 'hash') throw noOrder(owner, definition, 'ends');
    const named = index === undefined ? {} : { index };
    return this.select(space, key, { ...named, iterator, limit: 1 })[0];
  }

  /** Encodes the tuple, and records its field offsets in `space.check`. */
  #encoded(space: MemorySpace, tuple: Tuple): MsgpackWriter {
    const writer = this.scratch();
    encodeTuple(space.definition, tuple, writer);
    return located(space, writer);
  }

  #writeUpdate(space: MemorySpace, handle: number, update: SimpleUpdate): boolean {
    const wasEncoding = this.#isEncoding;
    this.#isEncoding = true;
    try {
      return writeSimpleUpdate(space, this.#engine.memory.arena, handle, update);
    } finally {
      this.#isEncoding = wasEncoding;
    }
  }

  #find(space: MemorySpace, index: MemoryIndex, key: readonly unknown[]): number {
    const { definition } = index;
    const writer = this.scratch();
    writeKey(space.definition, definition, key, writer);
    if (!definition.unique || key.length !== definition.parts.length) {
      const name = `${space.name}.${definition.name}`;
      throw new ClusterError('TUPLE_INVALID', {
        field: name,
        message: `"get" needs a full key of a unique index. Either "${name}" is not unique, or the key is partial.`,
      });
    }
    space.overlay?.warmKey(index, writer.bytes, 0);
    return index.findKey(writer.bytes, 0);
  }

  #walk(
    spaceName: string,
    key: readonly unknown[],
    options: SelectOptions,
    visit: (handle: number) => void,
  ): void {
    const space = this.#space(spaceName);
    const index = space.indexByName(options.index);
    const stored = storedKey(space.definition, index.definition, key);
    const { iterator = 'EQ', after, offset = 0, limit = Number.POSITIVE_INFINITY } = options;
    const writer = new MsgpackWriter();
    encodeKey(index.definition, stored, writer);
    const afterAt = after === undefined ? -1 : writer.length;
    if (after !== undefined) {
      encodeTuple(space.definition, storedTuple(space.definition, after), writer);
    }
    const range = {
      bytes: writer.bytes,
      iterator: numberOf(iterator),
      keyAt: 0,
      keyParts: stored.length,
      afterAt,
    };
    this.#walkRange({ space, index, range, offset, limit }, visit);
  }

  #walkRange(options: WalkOptions, visit: (handle: number, item?: number) => void): void {
    this.#engine.operations.select += 1;
    const { space, index, range, offset, limit } = options;
    const selection = new Selection();
    if (space.overlay !== undefined) {
      walkDisk(selection, { ...options, seen: this.seen }, visit);
      return;
    }
    selection.start(space, index, range, this.seen);
    for (let skipped = 0; skipped < offset; skipped++) if (selection.next() === 0) return;
    for (let given = 0; given < limit; given++) {
      const handle = selection.nextOfMany(limit - given);
      if (handle === 0) return;
      visit(handle, selection.item);
    }
  }
}

/** Checks the size and nesting of an encoded tuple, and records its field offsets in `space.check`. */
function located(space: MemorySpace, writer: MsgpackWriter): MsgpackWriter {
  space.check.checkSize(writer.length);
  if (isNestedBeyond(writer.bytes, 0, writer.length, DEEPEST)) refuseNesting(space);
  space.check.locate(writer.bytes, 0);
  return writer;
}

function plainTuple(bytes: Uint8Array, at: number): Tuple {
  return Object.freeze(decodeRemembering(bytes, at)) as Tuple;
}

function refuseNesting({ name }: MemorySpace): never {
  throw new ClusterError('TUPLE_INVALID', {
    message: `A row of "${name}" is nested beyond the limit of ${DEEPEST} levels of arrays and maps.`,
  });
}

function numberOf(iterator: IteratorType): number {
  return iterators[iterator];
}
