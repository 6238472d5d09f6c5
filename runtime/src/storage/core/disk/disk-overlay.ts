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
import { ClusterError } from '../../../foundation/errors.ts';
import type { MemoryIndex } from '../memory/indexes/memory-index.ts';
import type { MemorySpace } from '../memory/memory-space.ts';
import { TupleCheck } from '../memory/tuple-check.ts';
import type { IndexDefinition, SpaceDefinition } from '../spaces/space-definition.ts';
import { behindAll, bytesOf, compareKeys, IndexKeys, joinKeys, textOf } from './index-keys.ts';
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

  settle({ key: keyBytes, kind, payload, at }: SettledRow): number {
    if (kind === 'truncate') this.truncations = Math.max(0, this.truncations - 1);
    // Nothing is evicted for a truncation or a schema change, which have no row. Nor is anything evicted while a later
    // truncation of the space waits to be flushed, because that truncation has already removed this row from memory.
    if (kind === 'truncate' || kind === 'schema' || this.truncations > 0) return 0;
    const key = textOf(keyBytes);
    if (this.#oneLess(key) > 0) return 0;
    this.#warm.delete(key);
    if (kind === 'delete') return 0;
    const { space } = this;
    space.check.locate(payload, at);
    const handle = space.primary().findSame(payload, space.check.positions);
    assert(handle !== 0, 'a row stays in memory until the store has it');
    space.remove(handle);
    return handle;
  }

  count(): number {
    const { stored, space } = this;
    // `cool` evicts the rows cached from disk, so memory then holds only rows whose changes are not on disk yet.
    this.cool();
    const { size } = space.primary();
    if (stored === undefined) return size;
    const { store } = this.context.stored;
    const primary = this.#indexOf(stored, space.primary().definition);
    let known = 0;
    for (const key of this.#changed.keys()) {
      if (store.get(joinKeys(primary.prefix, bytesOf(key))) !== undefined) known += 1;
    }
    return size + stored.rows - known;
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
    else this.#warmRange(stored, where, { from: key, to: behindAll(key) }, 1);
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
      else this.#warmRange(stored, where, { from: key, to: behindAll(key) }, 1);
    }
    space.check.locate(bytes, at);
  }

  warmFirst(
    index: MemoryIndex,
    range: (where: StoredIndex) => OrderedRange,
    most: number,
  ): { readonly count: number; readonly isAll: boolean } {
    const { stored } = this;
    if (stored === undefined) return { count: 0, isAll: true };
    const where = this.#indexOf(stored, index.definition);
    return this.#warmRange(stored, where, range(where), most);
  }

  isOfStore(key: Uint8Array): boolean {
    const text = textOf(key);
    return !this.#changed.has(text) && !this.#warm.has(text);
  }

  primaryKeyAt(handle: number): Uint8Array {
    const { arena } = this.context;
    return this.primaryKeyOf(arena.chunkOf(handle), arena.startOf(handle));
  }

  primaryKeyOf(tuple: Uint8Array, at: number): Uint8Array {
    return this.#keysOf(this.space.primary()).ofTuple(tuple, at);
  }

  requireBuildable(definition: IndexDefinition): void {
    const rows = this.count();
    if (rows > this.context.builtRows) this.#refuseBuild(definition, rows);
    const keys = new IndexKeys(definition);
    const { arena } = this.context;
    for (const handle of this.space.primary().handles()) {
      const key = this.primaryKeyAt(handle);
      this.#requireLength(keys, arena.chunkOf(handle), arena.startOf(handle), key);
    }
  }

  addIndex(next: SpaceDefinition, index: MemoryIndex): boolean {
    const { stored } = this;
    const { definition } = index;
    if (this.context.isCatchingUp) return false;
    if (stored === undefined) return false;
    const check = new TupleCheck(next);
    const keys = new IndexKeys(definition);
    try {
      const built = this.context.stored.build(stored, definition, (key, tuple) => {
        if (!this.isOfStore(key)) return;
        check.check(tuple, 0, tuple.length);
        this.#requireLength(keys, tuple, 0, key);
      });
      if (!definition.unique || !this.#hasDuplicate(built, index)) return false;
      this.context.stored.discard(stored, built);
      return true;
    } catch (error) {
      index.dispose();
      throw error;
    }
  }

  removeIndex(definition: IndexDefinition): void {
    const { stored } = this;
    const built = stored === undefined ? undefined : this.context.stored.index(stored, definition);
    if (stored !== undefined && built?.isEarly === true) this.context.stored.discard(stored, built);
  }

  completeIndexes(): void {
    const { stored } = this;
    if (stored === undefined) return;
    for (const { definition } of this.space.indexes) {
      if (this.context.stored.index(stored, definition) === undefined) {
        this.context.stored.build(stored, definition);
      }
    }
  }

  #hasDuplicate(built: StoredIndex, index: MemoryIndex): boolean {
    const { store } = this.context.stored;
    const { prefix } = built;
    let before: Uint8Array | undefined;
    const found = { isTwice: false };
    store.walk({ from: prefix, to: behindAll(prefix) }, (key, primaryKey) => {
      if (!this.isOfStore(primaryKey)) return true;
      const own = key.slice(0, key.length - primaryKey.length);
      const isAgain = before !== undefined && compareKeys(before, own) === 0;
      found.isTwice = isAgain && !this.#isNil(built, own);
      before = own;
      return !found.isTwice;
    });
    return found.isTwice || this.#hasInBoth(built, index);
  }

  /** Whether a row in memory and a different row on disk have the same key in this index. */
  #hasInBoth({ prefix, keys }: StoredIndex, index: MemoryIndex): boolean {
    const { store } = this.context.stored;
    const { arena } = this.context;
    let found = false;
    for (const handle of index.handles()) {
      const bytes = arena.chunkOf(handle);
      const at = arena.startOf(handle);
      if (keys.hasNil(bytes, at)) continue;
      const from = joinKeys(prefix, keys.ofTuple(bytes, at));
      store.walk({ from, to: behindAll(from) }, (_key, primaryKey) => {
        found ||= this.isOfStore(primaryKey);
        return !found;
      });
    }
    return found;
  }

  /**
   * Whether an encoded index key has a nil part. Rather than parse the encoded key, this method looks up an on-disk row
   * with that key and checks the row's fields.
   */
  #isNil({ keys }: StoredIndex, own: Uint8Array): boolean {
    let isNil = false;
    const { store } = this.context.stored;
    const { stored } = this;
    store.walk({ from: own, to: behindAll(own) }, (_key, primaryKey) => {
      const primary = stored?.indexes.find(({ definition }) => definition.id === 0);
      const tuple = primary && store.get(joinKeys(primary.prefix, primaryKey));
      isNil = tuple !== undefined && keys.hasNil(tuple, 0);
      return false;
    });
    return isNil;
  }

  #warmPrimary(key: Uint8Array, own: Uint8Array): void {
    const text = textOf(own);
    if (this.#changed.has(text) || this.#warm.has(text)) return;
    const tuple = this.context.stored.store.get(key);
    if (tuple !== undefined) this.#warmRow(text, tuple);
  }

  #warmRange(
    stored: StoredSpace,
    where: StoredIndex,
    range: OrderedRange,
    most: number,
  ): { readonly count: number; readonly isAll: boolean } {
    const { store } = this.context.stored;
    const found: { readonly text: string; readonly tuple: Uint8Array }[] = [];
    const isPrimary = where.definition.id === 0;
    const primary = stored.indexes.find(({ definition }) => definition.id === 0);
    let count = 0;
    let bytes = 0;
    let isAll = true;
    store.walk(range, (entryKey, value) => {
      const key = isPrimary ? entryKey.subarray(PREFIX) : value;
      const text = textOf(key);
      if (this.#changed.has(text)) return true;
      if (count === most || bytes >= this.context.pageBytes) {
        isAll = false;
        return false;
      }
      count += 1;
      if (this.#warm.has(text)) return true;
      const tuple = isPrimary ? value : primary && store.get(joinKeys(primary.prefix, key));
      assert(tuple !== undefined, 'an index must refer only to existing rows');
      bytes += tuple.length;
      found.push({ text, tuple });
      return true;
    });
    for (const { text, tuple } of found) this.#warmRow(text, tuple);
    return { count, isAll };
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

  #requireLength(keys: IndexKeys, tuple: Uint8Array, at: number, key: Uint8Array): void {
    if (keys.excludes(tuple, at)) return;
    const length = PREFIX + keys.ofTuple(tuple, at).length + key.length;
    if (length > this.context.keyBytesMax) this.#refuseLength(keys.definition, length);
  }

  #refuseLength({ name }: IndexDefinition, length: number): never {
    throw new ClusterError('TUPLE_INVALID', {
      field: `${this.space.name}.${name}`,
      message:
        `A key of "${this.space.name}.${name}" would have ${length} bytes; the "disk" engine ` +
        `allows at most ${this.context.keyBytesMax}, including the primary key.`,
    });
  }

  #refuseBuild({ name }: IndexDefinition, rows: number): never {
    throw new ClusterError('REQUEST_INVALID', {
      field: `${this.space.name}.${name}`,
      message:
        `"${this.space.name}" has ${rows} rows; an index can be added to a disk space with at most ` +
        `${this.context.builtRows} rows. Create a space with all its indexes and move the rows there.`,
    });
  }
}
