/**
 * The in-memory part of a disk space. It holds the changes that are not yet in the on-disk store, and briefly caches
 * rows that were read from that store.
 *
 * A modified row stays in memory until the store has the change. Until then its key counts as *changed*, and the store
 * is ignored for that key. A changed key without a row in memory therefore means that the row was deleted.
 *
 * Before an operation looks up a row, the on-disk row is loaded into memory, so that indexes, checks and transactions
 * treat it like any other row. Such a cached row is called *warm*. Warm rows are evicted again at points where no code
 * refers to them, such as between the pages of a scan.
 */
import { assert } from '../../../foundation/assert.ts';
import type { MemoryIndex } from '../memory/indexes/memory-index.ts';
import type { MemorySpace } from '../memory/memory-space.ts';
import type { IndexDefinition } from '../spaces/space-definition.ts';
import { keyTooLong } from './disk-index-build.ts';
import { DiskIndexes } from './disk-indexes.ts';
import { RowDamageError } from './entry-checksum.ts';
import { behindAll, bytesOf, IndexKeys, joinKeys, textOf } from './index-keys.ts';
import type { OrderedRange } from './ordered-store.ts';
import type { DiskContext, SpaceOverlay } from './space-overlay.ts';
import type { SettledRow } from './stored-spaces.ts';
import type { StoredIndex, StoredSpace } from './stored-state.ts';

const WARM_MOST = 1000;
const WARM_BYTES_MOST = 4 * 1024 * 1024;
const PREFIX = 4;

const applied = { isInsert: false, isNew: false, isMoving: false } as const;

export class DiskOverlay implements SpaceOverlay {
  readonly context: DiskContext;
  readonly space: MemorySpace;
  readonly indexes: DiskIndexes;
  truncations: number;
  readonly #changed = new Map<string, number>();
  /** The invalid entries that `cool` has taken out of `#warm`. A rollback makes them valid again. */
  readonly #shadowed = new Map<string, number>();
  /**
   * The handles of the rows that are cached from disk, by primary key. An entry is invalid while its key is also in
   * `#changed`, because the cached row has then been replaced or deleted.
   */
  readonly #warm = new Map<string, number>();
  #warmBytes = 0;
  readonly #keys = new WeakMap<IndexDefinition, IndexKeys>();

  constructor(context: DiskContext, space: MemorySpace, truncations = 0) {
    this.context = context;
    this.space = space;
    this.indexes = new DiskIndexes(this, space, (key) => this.#changed.has(textOf(key)));
    this.truncations = truncations;
  }

  get stored(): StoredSpace | undefined {
    return this.truncations === 0 ? this.context.stored.find(this.space.id) : undefined;
  }

  change(handle: number): void {
    const key = this.#textAt(handle);
    this.#changed.set(key, (this.#changed.get(key) ?? 0) + 1);
  }

  changeKey(bytes: Uint8Array, keyAt: number, parts: number): void {
    const key = textOf(this.#keysOf(this.space.primary()).ofKey(bytes, keyAt, parts));
    this.#changed.set(key, (this.#changed.get(key) ?? 0) + 1);
  }

  unchange(handle: number): void {
    const key = this.#textAt(handle);
    const cached = this.#shadowed.get(key);
    if (this.#oneLess(key) === 0 && cached !== undefined) this.#warm.set(key, cached);
  }

  settle(row: SettledRow): number {
    const { key: keyBytes, kind, payload, at } = row;
    if (kind === 'truncate') this.truncations = Math.max(0, this.truncations - 1);
    // Nothing is evicted for a truncation or a schema change, which have no row. Nor is anything evicted while a later
    // truncation of the space waits to be flushed, because that truncation has already removed this row from memory.
    if (kind === 'truncate' || kind === 'schema' || this.truncations > 0) return 0;
    const key = textOf(keyBytes);
    if (this.#oneLess(key) > 0) return 0;
    this.#warm.delete(key);
    if (kind === 'delete') return 0;
    this.indexes.settled(row);
    const { space } = this;
    space.check.locate(payload, at);
    const handle = space.primary().findSame(payload, space.check.positions);
    assert(handle !== 0, 'a row stays in memory until the store has it');
    space.remove(handle);
    return handle;
  }

  count(): number {
    this.cool();
    return this.measure().rows;
  }

  measure(): { readonly rows: number; readonly tupleBytes: number } {
    const { stored, space } = this;
    let { size: rows, tupleBytes } = space;
    const primary = stored?.indexes.find(({ definition }) => definition.id === 0);
    if (stored === undefined || primary === undefined) return { rows, tupleBytes };
    // A row that is cached or has changed is in memory, or is deleted, so its stored version does not count.
    const subtract = (size: number | undefined): void => {
      if (size === undefined) return;
      rows -= 1;
      tupleBytes -= size;
    };
    for (const [key, handle] of this.#warm)
      if (!this.#changed.has(key)) subtract(this.context.arena.sizeOf(handle));
    for (const key of this.#changed.keys())
      subtract(this.context.stored.store.get(joinKeys(primary.prefix, bytesOf(key)))?.length);
    return { rows: rows + stored.rows, tupleBytes: tupleBytes + stored.bytes };
  }

  cool(): void {
    this.#warmBytes = 0;
    for (const [key, handle] of this.#warm) {
      if (this.#changed.has(key)) this.#shadowed.set(key, handle);
      else {
        this.space.remove(handle);
        this.context.arena.free(handle);
      }
      this.#warm.delete(key);
    }
  }

  warmKey(index: MemoryIndex, bytes: Uint8Array, keyAt: number): void {
    if (this.#warm.size > WARM_MOST || this.#warmBytes > WARM_BYTES_MOST) this.cool();
    const { stored } = this;
    if (stored === undefined) return;
    const where = this.#indexOf(stored, index.definition);
    const own = where.keys.ofKey(bytes, keyAt, index.order.ownParts);
    const key = joinKeys(where.prefix, own);
    if (key.length > this.context.keyBytesMax) return;
    if (index.definition.id === 0) this.#warmPrimary(key, own);
    else this.#warmRange(where, { from: key, to: behindAll(key) }, 1);
  }

  warmTuple(bytes: Uint8Array, at: number): void {
    const { stored, space } = this;
    const primaryKey = this.#keysOf(space.primary()).ofTuple(bytes, at);
    for (const index of space.indexes) {
      const { definition } = index;
      const keys = this.#keysOf(index);
      const own = definition.id === 0 ? primaryKey : keys.ofTuple(bytes, at);
      const length = PREFIX + own.length + (definition.id === 0 ? 0 : primaryKey.length);
      if (length > this.context.keyBytesMax) this.#refuseLength(definition, length);
      if (stored === undefined || !definition.unique || keys.hasNil(bytes, at)) continue;
      const where = this.#indexOf(stored, definition);
      const key = joinKeys(where.prefix, own);
      if (definition.id === 0) this.#warmPrimary(key, own);
      else this.#warmRange(where, { from: key, to: behindAll(key) }, 1);
    }
    space.check.locate(bytes, at);
  }

  warmFirst(
    index: MemoryIndex,
    range: (where: StoredIndex) => OrderedRange,
    most: number,
  ): { readonly count: number; readonly isAll: boolean } {
    const where = this.storedIndex(index);
    if (where === undefined) return { count: 0, isAll: true };
    return this.#warmRange(where, range(where), most);
  }

  storedIndex({ definition }: MemoryIndex): StoredIndex | undefined {
    const { stored } = this;
    return stored && this.#indexOf(stored, definition);
  }

  walkUnchanged(
    where: StoredIndex,
    range: OrderedRange,
    visit: (entryKey: Uint8Array, tuple: Uint8Array) => boolean,
  ): void {
    const isPrimary = where.definition.id === 0;
    const changed = this.#changed;
    this.context.stored.store.walk(range, (entryKey, value) => {
      if (changed.size > 0 && changed.has(textOf(isPrimary ? entryKey.subarray(PREFIX) : value)))
        return true;
      return visit(entryKey, isPrimary ? value : this.#storedRow(value));
    });
  }

  isOfStore(key: Uint8Array): boolean {
    const text = textOf(key);
    return !this.#changed.has(text) && !this.#warm.has(text);
  }

  storedVersionOf(handle: number): Uint8Array | undefined {
    return this.#storedVersion(this.primaryKeyAt(handle));
  }

  storedVersionOfKey(bytes: Uint8Array, keyAt: number): Uint8Array | undefined {
    const primary = this.space.primary();
    return this.#storedVersion(this.#keysOf(primary).ofKey(bytes, keyAt, primary.order.ownParts));
  }

  #storedVersion(key: Uint8Array): Uint8Array | undefined {
    const { stored } = this;
    if (stored === undefined || stored.rows === 0 || !this.isOfStore(key)) return undefined;
    return this.context.stored.tupleOf(stored, key);
  }

  primaryKeyAt(handle: number): Uint8Array {
    const { arena } = this.context;
    return this.primaryKeyOf(arena.chunkOf(handle), arena.startOf(handle));
  }

  primaryKeyOf(tuple: Uint8Array, at: number): Uint8Array {
    return this.#keysOf(this.space.primary()).ofTuple(tuple, at);
  }

  #warmPrimary(key: Uint8Array, own: Uint8Array): void {
    const text = textOf(own);
    if (this.#changed.has(text) || this.#warm.has(text)) return;
    const tuple = this.context.stored.store.get(key);
    if (tuple !== undefined) this.#warmRow(text, tuple);
  }

  #warmRange(
    where: StoredIndex,
    range: OrderedRange,
    most: number,
  ): { readonly count: number; readonly isAll: boolean } {
    const { store } = this.context.stored;
    const found: { readonly text: string; readonly tuple: Uint8Array }[] = [];
    const isPrimary = where.definition.id === 0;
    let count = 0;
    let bytes = 0;
    let isAll = true;
    store.walk({ ...range, expected: most + 1 }, (entryKey, value) => {
      const key = isPrimary ? entryKey.subarray(PREFIX) : value;
      const text = textOf(key);
      if (this.#changed.has(text)) return true;
      if (count === most || bytes >= this.context.pageBytes) {
        isAll = false;
        return false;
      }
      count += 1;
      if (this.#warm.has(text)) return true;
      const tuple = isPrimary ? value : this.#storedRow(key);
      bytes += tuple.length;
      found.push({ text, tuple });
      return true;
    });
    for (const { text, tuple } of found) this.#warmRow(text, tuple);
    return { count, isAll };
  }

  /** Reads the row to which an entry of a secondary index refers. */
  #storedRow(key: Uint8Array): Uint8Array {
    const primary = this.storedIndex(this.space.primary());
    const tuple = primary && this.context.stored.store.get(joinKeys(primary.prefix, key));
    if (tuple === undefined) throw new RowDamageError('an index refers to a missing row');
    return tuple;
  }

  #warmRow(text: string, tuple: Uint8Array): void {
    const { space } = this;
    space.check.locate(tuple, 0);
    this.context.needsFlush();
    this.#warmBytes += tuple.length;
    this.#warm.set(text, space.put(tuple, 0, tuple.length, applied));
  }

  #oneLess(key: string): number {
    const left = (this.#changed.get(key) ?? 0) - 1;
    assert(left >= 0, 'a change must be settled only once');
    if (left === 0) {
      this.#changed.delete(key);
      this.#shadowed.delete(key);
    } else this.#changed.set(key, left);
    return left;
  }

  #textAt(handle: number): string {
    return textOf(this.primaryKeyAt(handle));
  }

  #keysOf({ definition }: MemoryIndex): IndexKeys {
    let keys = this.#keys.get(definition);
    if (keys === undefined) {
      keys = new IndexKeys(definition);
      this.#keys.set(definition, keys);
    }
    return keys;
  }

  #indexOf(stored: StoredSpace, definition: IndexDefinition): StoredIndex {
    const index = this.context.stored.index(stored, definition);
    assert(index !== undefined, `the store has index ${definition.name} of ${this.space.name}`);
    return index;
  }

  #refuseLength({ name }: IndexDefinition, length: number): never {
    throw keyTooLong(`${this.space.name}.${name}`, length, this.context.keyBytesMax);
  }
}
