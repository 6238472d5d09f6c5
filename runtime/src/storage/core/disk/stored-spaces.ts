/**
 * Keeps the rows of disk spaces in an ordered key-value store, together with the WAL position that they reflect.
 *
 * The store's content is derived only from the WAL. Normally only acknowledged WAL rows are applied, so no undo is
 * needed. If the WAL is truncated below the stored position anyway, the store is rebuilt from a snapshot and the WAL.
 *
 * The primary index maps a primary key to its tuple. In a secondary index, an entry's key is the secondary key followed
 * by the primary key, and its value is the primary key.
 */
import type { Position } from '../../../contract/instance-status.ts';
import { assert } from '../../../foundation/assert.ts';
import { skip } from '../../../net/core/msgpack/skip.ts';
import { fieldCount, firstField, integerAt } from '../memory/tuples/raw-values.ts';
import { type Row, RowCodec, rowKinds } from '../rows.ts';
import { type IndexDefinition, sameIndex } from '../spaces/space-definition.ts';
import { behindAll, compareKeys, joinKeys } from './index-keys.ts';
import type { OrderedStore } from './ordered-store.ts';
import {
  loadState,
  prefixOf,
  type StoredIndex,
  type StoredSpace,
  type StoredState,
  saveState,
  storedIndex,
} from './stored-state.ts';

/** A WAL row that has been applied to the on-disk store. `at` is the offset of its tuple or key in `payload`. */
export interface SettledRow {
  readonly space: number;
  readonly kind: 'replace' | 'delete' | 'truncate' | 'schema';
  /** The encoded primary key of the affected tuple. It is empty for a truncation or a schema change. */
  readonly key: Uint8Array;
  readonly payload: Uint8Array;
  readonly at: number;
}

/**
 * The WAL positions between which a snapshot was written. The snapshot contains every change up to `start`, and may
 * contain any of the changes between `start` and `end`.
 */
export interface SnapshotRange {
  readonly start: Position;
  readonly end: Position;
}

const NOTHING = new Uint8Array();
const FILL_BYTES = 1024 * 1024;
const GARBAGE_STEP = 500;

export class StoredSpaces {
  readonly store: OrderedStore;
  readonly #state: StoredState;
  readonly #codec = new RowCodec();
  #settled: SettledRow[] = [];

  constructor(store: OrderedStore) {
    this.store = store;
    this.#state = loadState(store);
  }

  get position(): Position {
    return this.#state.position;
  }

  get isFilling(): boolean {
    return this.#state.isFilling;
  }

  /**
   * If this store was filled from a snapshot, the WAL position at which that snapshot ended. Writes continue while a
   * snapshot is taken, so the store may contain changes up to that position, even if `position` is lower.
   */
  get filledTo(): Position | undefined {
    return this.#state.filledTo;
  }

  get isEmpty(): boolean {
    const { spaces, garbage, position } = this.#state;
    return spaces.size === 0 && garbage.length === 0 && position.sequence === 0;
  }

  find(id: number): StoredSpace | undefined {
    return this.#state.spaces.get(id);
  }

  /** Applies WAL batches atomically, and returns those of their rows that belong to disk spaces. */
  apply(payloads: readonly Uint8Array[], position: Position): readonly SettledRow[] {
    this.#settled = [];
    this.store.change(() => {
      for (const payload of payloads) this.#applyRows(payload);
      this.#state.position = position;
      saveState(this.store, this.#state);
    });
    return this.#settled;
  }

  /** Applies a block of snapshot rows. */
  fill(payload: Uint8Array, { start, end }: SnapshotRange): void {
    this.#state.isFilling = true;
    this.#state.filledTo = end;
    this.apply([payload], start);
  }

  endFill(): void {
    if (!this.#state.isFilling) return;
    this.#state.isFilling = false;
    this.store.change(() => saveState(this.store, this.#state));
  }

  /**
   * Finds the on-disk index with this definition. If several match, as after a drop and re-creation, returns the
   * newest.
   */
  index(space: StoredSpace, definition: IndexDefinition): StoredIndex | undefined {
    return space.indexes.findLast(
      (index) => index.definition.id === definition.id && sameIndex(index.definition, definition),
    );
  }

  /**
   * Adds an index before the WAL row that creates it has been applied to the store. Every later write maintains it, and
   * `fillIndex` adds the existing rows.
   */
  addIndex(space: StoredSpace, definition: IndexDefinition): StoredIndex {
    const index = storedIndex(definition, this.#state.nextNumber++, true);
    if (space.rows > 0) index.unfilled = { from: primaryOf(space).prefix, rows: 0 };
    space.indexes.push(index);
    return index;
  }

  /** Adds up to `most` more rows to an index, in one transaction. `onOmitted` gets the rows that have no entry. */
  fillIndex(
    space: StoredSpace,
    index: StoredIndex,
    most: number,
    onOmitted?: (key: Uint8Array, tuple: Uint8Array) => void,
  ): void {
    if (index.unfilled === undefined) return;
    const { prefix } = primaryOf(space);
    const { from, rows } = index.unfilled;
    const entries: (readonly [entry: Uint8Array, key: Uint8Array])[] = [];
    let [count, bytes] = [0, 0];
    let next: Uint8Array | undefined;
    this.store.walk({ from, to: behindAll(prefix) }, (whole, tuple) => {
      if (count >= most || bytes >= FILL_BYTES) {
        next = new Uint8Array(whole);
        return false;
      }
      const key = whole.subarray(prefix.length);
      const entry = this.#entryKey(index, tuple, 0, key);
      if (entry === undefined) onOmitted?.(key, tuple);
      else entries.push([entry, key]);
      count += 1;
      bytes += tuple.length;
      return true;
    });
    this.store.change(() => {
      for (const [entry, key] of entries) this.store.put(entry, key);
      index.unfilled = next && { from: next, rows: rows + count };
      if (!index.isEarly) saveState(this.store, this.#state);
    });
  }

  tupleOf(space: StoredSpace, key: Uint8Array): Uint8Array | undefined {
    return this.store.get(joinKeys(primaryOf(space).prefix, key));
  }

  /** Removes an index from its space, and queues the index's on-disk entries for garbage collection. */
  discard(space: StoredSpace, index: StoredIndex): void {
    space.indexes = space.indexes.filter((each) => each !== index);
    this.#state.garbage.push(index.number);
  }

  /** Removes some entries of dropped indexes. Returns false if there was nothing to remove. */
  collectGarbage(): boolean {
    const [number] = this.#state.garbage;
    if (number === undefined) return false;
    const prefix = prefixOf(number);
    const keys: Uint8Array[] = [];
    this.store.walk({ from: prefix, to: behindAll(prefix) }, (key) => {
      keys.push(key.slice());
      return keys.length < GARBAGE_STEP;
    });
    this.store.change(() => {
      for (const key of keys) this.store.remove(key);
      if (keys.length === GARBAGE_STEP) return;
      this.#state.garbage.shift();
      saveState(this.store, this.#state);
    });
    return true;
  }

  #applyRows(payload: Uint8Array): void {
    let at = firstField(payload, 0);
    for (let left = fieldCount(payload, 0); left > 0; left--) {
      const end = skip(payload, at);
      const kindAt = firstField(payload, at);
      const kind = payload[kindAt];
      if (kind === rowKinds.replace || kind === rowKinds.delete) {
        const space = this.#state.spaces.get(integerAt(payload, kindAt + 1));
        const contentAt = space === undefined ? 0 : skip(payload, kindAt + 1);
        if (space !== undefined && kind === rowKinds.delete) {
          this.#delete(space, payload, contentAt);
        } else if (space !== undefined) this.#replace(space, payload, contentAt, end);
      } else this.#applySchema(this.#codec.decodeRow(payload, at));
      at = end;
    }
  }

  #replace(space: StoredSpace, payload: Uint8Array, at: number, end: number): void {
    const primary = primaryOf(space);
    const key = primary.keys.ofTuple(payload, at);
    const whole = joinKeys(primary.prefix, key);
    const previous = this.store.get(whole);
    const others = space.indexes.filter(({ definition }) => definition.id !== 0);
    for (const index of others) {
      if (previous !== undefined) this.#replaceEntry(index, { previous, payload, at, key });
      else this.#putEntry(index, payload, at, key);
    }
    this.store.put(whole, payload.subarray(at, end));
    if (previous === undefined) space.rows += 1;
    space.bytes += end - at - (previous?.length ?? 0);
    this.#settled.push({ space: space.id, kind: 'replace', key, payload, at });
  }

  #delete(space: StoredSpace, payload: Uint8Array, at: number): void {
    const primary = primaryOf(space);
    const key = primary.keys.ofKey(payload, at, fieldCount(payload, at));
    const whole = joinKeys(primary.prefix, key);
    const previous = this.store.get(whole);
    if (previous !== undefined) {
      for (const index of space.indexes) {
        const entry = index === primary ? undefined : this.#entryKey(index, previous, 0, key);
        if (entry !== undefined) this.store.remove(entry);
      }
      this.store.remove(whole);
      space.rows -= 1;
      space.bytes -= previous.length;
    }
    this.#settled.push({ space: space.id, kind: 'delete', key, payload, at });
  }

  #putEntry(index: StoredIndex, tuple: Uint8Array, at: number, key: Uint8Array): void {
    const entry = this.#entryKey(index, tuple, at, key);
    if (entry !== undefined) this.store.put(entry, key);
  }

  #replaceEntry(
    index: StoredIndex,
    row: {
      readonly previous: Uint8Array;
      readonly payload: Uint8Array;
      readonly at: number;
      readonly key: Uint8Array;
    },
  ): void {
    const { previous, payload, at, key } = row;
    const before = this.#entryKey(index, previous, 0, key);
    const after = this.#entryKey(index, payload, at, key);
    if (before !== undefined && after !== undefined && compareKeys(before, after) === 0) return;
    if (before !== undefined) this.store.remove(before);
    if (after !== undefined) this.store.put(after, key);
  }

  /**
   * Returns the key of a tuple's entry in a secondary index, or undefined if the index omits the tuple.
   *
   * A tuple is also omitted if its key is too long for the store. An index can be created only if the keys of all
   * current tuples fit. But the store lags behind the WAL, and may still have an outdated tuple whose key does not.
   * Omitting that tuple is safe, because a queued WAL row replaces or deletes it.
   */
  #entryKey(
    { prefix, keys }: StoredIndex,
    tuple: Uint8Array,
    at: number,
    primaryKey: Uint8Array,
  ): Uint8Array | undefined {
    if (keys.excludes(tuple, at)) return undefined;
    const entry = joinKeys(prefix, keys.ofTuple(tuple, at), primaryKey);
    return entry.length > this.store.keyBytesMax ? undefined : entry;
  }

  #applySchema(row: Row): void {
    const { spaces } = this.#state;
    if (row.kind === 'create-space') {
      const { id, engine, indexes } = row.definition;
      this.#dropSpace(id);
      if (engine !== 'disk') return;
      const stored = indexes.map((index) => storedIndex(index, this.#state.nextNumber++, false));
      spaces.set(id, { id, rows: 0, bytes: 0, indexes: stored });
      this.#settledSchema(id, 'schema');
      return;
    }
    if (!('space' in row)) return;
    const space = spaces.get(row.space);
    if (space === undefined) return;
    if (row.kind === 'drop-space') this.#dropSpace(row.space);
    else if (row.kind === 'truncate') this.#truncate(space);
    else if (row.kind === 'create-index') this.#createIndex(space, row.index);
    else if (row.kind === 'drop-index') this.#dropIndex(space, row.index);
    this.#settledSchema(space.id, row.kind === 'truncate' ? 'truncate' : 'schema');
  }

  #settledSchema(space: number, kind: 'truncate' | 'schema'): void {
    this.#settled.push({ space, kind, key: NOTHING, payload: NOTHING, at: 0 });
  }

  #dropSpace(id: number): void {
    const space = this.#state.spaces.get(id);
    if (space === undefined) return;
    this.#state.spaces.delete(id);
    this.#state.garbage.push(...space.indexes.map(({ number }) => number));
  }

  #truncate(space: StoredSpace): void {
    this.#state.garbage.push(...space.indexes.map(({ number }) => number));
    space.rows = 0;
    space.bytes = 0;
    space.indexes = space.indexes.map(({ definition, isEarly }) =>
      storedIndex(definition, this.#state.nextNumber++, isEarly),
    );
  }

  #createIndex(space: StoredSpace, definition: IndexDefinition): void {
    const made = space.indexes.find(
      (index) =>
        index.isEarly &&
        index.definition.id === definition.id &&
        sameIndex(index.definition, definition),
    );
    (made ?? this.addIndex(space, definition)).isEarly = false;
  }

  #dropIndex(space: StoredSpace, id: number): void {
    const dropped = space.indexes.find(
      ({ definition, isEarly }) => definition.id === id && !isEarly,
    );
    if (dropped !== undefined) this.discard(space, dropped);
  }
}

function primaryOf(space: StoredSpace): StoredIndex {
  const primary = space.indexes.find(({ definition }) => definition.id === 0);
  assert(primary !== undefined, 'rows come after the primary index of their space');
  return primary;
}
