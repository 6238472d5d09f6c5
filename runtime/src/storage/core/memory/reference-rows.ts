/** The operations of a transaction on reference spaces. Copies are read and written without decoding their rows. */

import { assert } from '../../../foundation/assert.ts';
import { MsgpackWriter } from '../../../net/core/msgpack/encode.ts';
import { skip } from '../../../net/core/msgpack/skip.ts';
import type { Transaction } from '../engine.ts';
import { readVersion, writeVersion } from '../spaces/reference-spaces.ts';
import type { SpaceIds } from '../spaces/space-ids.ts';
import { findExactly } from './buckets/changed-keys.ts';
import type { MemoryRows } from './memory-rows.ts';
import type { MemorySpace } from './memory-space.ts';
import type { RowChange, RowChanges } from './row-changes.ts';
import { locateField } from './tuples/raw-values.ts';

const key = new MsgpackWriter();

export class ReferenceRows {
  readonly #engine: MemoryRows;
  readonly #transaction: Transaction & { readonly touched: SpaceIds };

  constructor(engine: MemoryRows, transaction: Transaction & { readonly touched: SpaceIds }) {
    this.#engine = engine;
    this.#transaction = transaction;
  }

  /** Lets a mutation on the owner write to a space, and raises the version once per transaction. */
  open(name: string): void {
    const { references } = this.#engine.memory;
    if (!references.isRaised) this.#set(this.#after(readVersion(this.#transaction)), false);
    references.isRaised = true;
    references.permit(name);
  }

  /** Whether a mutation has written to a reference space in this transaction. */
  get isWritten(): boolean {
    return this.#engine.memory.references.isRaised;
  }

  /** Lets a migration change a space. Every replica set runs the migration, so the version stays. */
  openForMigration(name: string): void {
    this.#engine.memory.references.permit(name);
  }

  /** Gives the rows a version above that of another replica set, which then replaces its own with them. */
  outrank(version: number): void {
    this.#set(this.#after(version), true);
  }

  /** Records the version of the rows that were copied in this transaction. */
  adopt(version: number): void {
    this.#set(version, true);
  }

  /** Returns the concatenated tuples of a space in the order of its primary key. */
  read(name: string): Uint8Array {
    const space = this.#space(name);
    const writer = new MsgpackWriter(space.tupleBytes + 1);
    const range = { index: space.primary().definition.name, key: Uint8Array.of(0x90) };
    this.#transaction.visit(name, { ...range, iterator: 'ALL', limit: space.size }, (...tuple) =>
      writer.raw(tuple[0], tuple[1], tuple[2]),
    );
    return writer.take();
  }

  /** Starts to record the changes of a space. The transaction must not have written to it. */
  record(name: string): RowChanges {
    return this.#space(name).recordChanges();
  }

  /** Returns what a record has gathered, or undefined if it has missed something, such as the replacement of the space. */
  takeChanges(name: string, record: RowChanges): readonly RowChange[] | undefined {
    return this.#space(name).isRecordedBy(record) ? record.take() : undefined;
  }

  /**
   * Makes a space hold exactly these tuples, and leaves those that it has already untouched. All deletes come first, so
   * that rows can swap the values of a unique index. Like a bucket transfer, it works in a read-only cluster.
   */
  overwrite(name: string, rows: Uint8Array): void {
    const space = this.#space(name);
    const kept = new Set<number>();
    const added: Uint8Array[] = [];
    for (const tuple of tuplesIn(rows)) {
      const handle = this.#find(space, tuple);
      if (handle === 0) added.push(tuple);
      else kept.add(handle);
    }
    for (const handle of space.handles())
      if (!kept.has(handle)) this.#engine.collect(space, handle);
    for (const tuple of added) this.#add(space, tuple);
  }

  /** Like `overwrite`, but is given only the tuples to remove, which must exist, and those to add. */
  patch(name: string, removed: Uint8Array, added: Uint8Array): void {
    const space = this.#space(name);
    for (const tuple of tuplesIn(removed)) {
      const handle = this.#find(space, tuple);
      assert(handle !== 0, 'a copy has the rows that its checksum stands for');
      this.#engine.collect(space, handle);
    }
    for (const tuple of tuplesIn(added)) this.#add(space, tuple);
  }

  #add(space: MemorySpace, tuple: Uint8Array): void {
    space.check.check(tuple, 0, tuple.length);
    this.#engine.receive(space, tuple, 0, tuple.length);
  }

  /** Returns the handle of the row that has exactly these bytes, or 0. */
  #find(space: MemorySpace, tuple: Uint8Array): number {
    const { arena } = this.#engine.memory;
    writePrimaryKey(space, tuple, key);
    const handle = findExactly(space, key.bytes, 0);
    if (handle === 0 || arena.sizeOf(handle) !== tuple.length) return 0;
    const [chunk, start] = [arena.chunkOf(handle), arena.startOf(handle)];
    for (let at = 0; at < tuple.length; at++) if (chunk[start + at] !== tuple[at]) return 0;
    return handle;
  }

  #after(version: number): number {
    return Math.max(version + 1, Math.floor(this.#engine.memory.references.wallMs()));
  }

  #set(version: number, isDerived: boolean): void {
    writeVersion(this.#transaction, version, isDerived);
    this.#engine.memory.references.versionWrites += 1;
  }

  #space(name: string): MemorySpace {
    const space = this.#engine.catalog.byName(name);
    this.#transaction.touched.add(space.id);
    return space;
  }
}

/** Splits concatenated tuples. */
export function* tuplesIn(rows: Uint8Array): Generator<Uint8Array> {
  for (let at = 0, end = 0; at < rows.length; at = end) {
    end = skip(rows, at);
    yield rows.subarray(at, end);
  }
}

function writePrimaryKey(space: MemorySpace, tuple: Uint8Array, writer: MsgpackWriter): void {
  const { parts } = space.primary().definition;
  writer.length = 0;
  writer.arrayHeader(parts.length);
  for (const { field } of parts) {
    const start = locateField(tuple, 0, field);
    writer.raw(tuple, start, skip(tuple, start));
  }
}
