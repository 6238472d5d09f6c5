/**
 * The interface of a disk space's *overlay*, which keeps recently changed and recently read rows in memory, and loads
 * other rows from disk on demand. The storage engine calls it, and `disk-overlay.ts` implements it.
 */

import type { Arena } from '../memory/allocation/arena.ts';
import type { MemoryIndex } from '../memory/indexes/memory-index.ts';
import type { PendingIndex } from '../spaces/pending-index.ts';
import type { IndexDefinition } from '../spaces/space-definition.ts';
import type { OrderedRange } from './ordered-store.ts';
import type { SettledRow, StoredSpaces } from './stored-spaces.ts';
import type { StoredIndex, StoredSpace } from './stored-state.ts';

/** The state that all disk spaces of an engine share. */
export interface DiskContext {
  readonly stored: StoredSpaces;
  readonly arena: Arena;
  readonly keyBytesMax: number;
  /** How many bytes of on-disk rows an index scan may load into memory at a time. */
  readonly pageBytes: number;
  /** True while a snapshot and the WAL are being loaded. New indexes are filled afterwards. */
  readonly isLoading: boolean;
  /**
   * True while recovery replays a part of the snapshot or the WAL that the on-disk store already contains. The engine
   * then skips the writes to disk spaces, and applies only their schema changes.
   */
  readonly isCatchingUp: boolean;
  /** Reports work for the next flush, such as a cached row to evict. */
  needsFlush(): void;
}

export interface SpaceOverlay {
  readonly context: DiskContext;
  readonly indexes: OverlayIndexes;
  /** How many truncations of the space are not on disk yet. While this is above 0, the on-disk rows are ignored. */
  truncations: number;
  /**
   * The space's data in the on-disk store. It is undefined until the creation of the space has been flushed to disk,
   * and while a truncation waits to be flushed.
   */
  readonly stored: StoredSpace | undefined;
  /** Records that a tuple was written or deleted in memory, so that the on-disk row with its key is ignored. */
  change(handle: number): void;
  /**
   * Records that the row with this primary key was deleted by a replayed WAL row, so that the on-disk row is ignored.
   * It takes a key instead of a handle, because the row may not be in memory.
   */
  changeKey(bytes: Uint8Array, keyAt: number, parts: number): void;
  /** Undoes `change` on a rollback. */
  unchange(handle: number): void;
  /**
   * Called when a change has been flushed to disk. If the row has no other unflushed changes, it is removed from the
   * in-memory indexes, and its handle is returned for the caller to free. Otherwise the result is 0.
   */
  settle(row: SettledRow): number;
  /** Counts the rows of the space, both on disk and in memory. A row that is in both places counts once. */
  count(): number;
  /** Returns the number and total size of the space's tuples. It reads only the rows that have unflushed changes. */
  measure(): { readonly rows: number; readonly tupleBytes: number };
  /** Evicts the unchanged rows that were cached from disk, which invalidates their handles. */
  cool(): void;
  /** Loads the on-disk row with this full key into memory, if there is one, so that a lookup in `index` finds it. */
  warmKey(index: MemoryIndex, bytes: Uint8Array, keyAt: number): void;
  /**
   * Loads the on-disk rows that share a unique key with a tuple that is about to be written. Loading a row overwrites
   * the field offsets in the space's `TupleCheck`. The caller still needs those of its own tuple, so they are restored.
   */
  warmTuple(bytes: Uint8Array, at: number): void;
  /**
   * Loads up to `most` on-disk rows from the start of a range into memory. Returns how many rows that was, and whether
   * they were all the rows of the range.
   */
  warmFirst(
    index: MemoryIndex,
    range: (where: StoredIndex) => OrderedRange,
    most: number,
  ): { readonly count: number; readonly isAll: boolean };
  /** Returns the on-disk part of an index, or undefined if all rows of the space are in memory. */
  storedIndex(index: MemoryIndex): StoredIndex | undefined;
  /** Visits the on-disk rows of a range that have not changed, without loading them, until `visit` returns false. */
  walkUnchanged(
    where: StoredIndex,
    range: OrderedRange,
    visit: (entryKey: Uint8Array, tuple: Uint8Array) => boolean,
  ): void;
  /** Whether the row with this primary key must be read from disk, because it is neither changed nor cached. */
  isOfStore(key: Uint8Array): boolean;
  /** Returns the on-disk row with the primary key of this tuple, unless that key has changed or is cached. */
  storedVersionOf(handle: number): Uint8Array | undefined;
  /** Like `storedVersionOf`, for a primary key in MessagePack. */
  storedVersionOfKey(bytes: Uint8Array, keyAt: number): Uint8Array | undefined;
  primaryKeyAt(handle: number): Uint8Array;
  primaryKeyOf(tuple: Uint8Array, at: number): Uint8Array;
}

/** The on-disk side of creating a disk space's indexes. */
export interface OverlayIndexes {
  readonly builds: readonly PendingIndex[];
  /** Starts or finds the build of this index. Returns undefined if all rows of the space are in memory. */
  begin(definition: IndexDefinition): PendingIndex | undefined;
  /** Creates an index, and does what is left of its build. With `isNew`, it throws if the rows violate the index. */
  add(definition: IndexDefinition, isNew: boolean): void;
  /** Undoes `add` on a rollback. */
  remove(definition: IndexDefinition): void;
  /**
   * Fills the indexes that were created during loading, or before their space was in the store. It yields the share
   * that is done before each step.
   */
  complete(): Generator<number, void>;
}
