/**
 * Builds an index of a non-empty space incrementally, while writes continue.
 *
 * The build scans the rows in primary key order. A write to a row that was already scanned also updates the new index.
 * A write to any other row needs no action, because the scan will read that row later.
 *
 * A duplicate key does not fail the build at once, because a later write or rollback may remove it. Duplicates are
 * counted instead, and `take` rejects the finished index if any remain. Rows whose nested values do not fit the paths
 * of the index are counted in the same way. The format of the space guarantees the types of all other parts.
 */
import { assert } from '../../../../foundation/assert.ts';
import { duplicateKey, nameRow, type PendingIndex } from '../../spaces/pending-index.ts';
import type { IndexDefinition, SpaceDefinition } from '../../spaces/space-definition.ts';
import { MisfitRows } from '../paths/misfit-rows.ts';
import { newIndex, PathIndex } from '../paths/path-index.ts';
import { TupleCheck } from '../tuples/tuple-check.ts';
import { KeyOrder } from './key-order.ts';
import type { IndexMemory, MemoryIndex } from './memory-index.ts';

/** More than one duplicate is remembered, because writes can correct rows during the build. */
const EXAMPLES_MAX = 100;

export interface BuiltSpace {
  /** The definition of the space, including the new index. */
  readonly definition: SpaceDefinition;
  readonly primary: MemoryIndex;
}

export class IndexBuild implements PendingIndex {
  readonly index: MemoryIndex;
  readonly #memory: IndexMemory;
  readonly #space: BuiltSpace;
  readonly #check: TupleCheck;
  /**
   * The build's own comparator for the primary key. A comparator is stateful: it holds the key that is being searched
   * for. The build is called during writes, which use the primary index's comparator, so it must not share that one.
   */
  readonly #order: KeyOrder;
  readonly #place = { leaf: 0, slot: 0 };
  /** A copy of the last scanned row, or undefined before the first step. `#lastPositions` has its field offsets. */
  #last: Uint8Array | undefined;
  readonly #lastPositions: Int32Array;
  #scanned = 0;
  #isFilled = false;
  #isOver = false;
  /** How many rows in the new index repeat the key of another row. It stays 0 for an index that is not unique. */
  #duplicates = 0;
  /** The handles of some rows that repeated a key when they were added. */
  readonly #examples = new Set<number>();
  readonly #misfits: MisfitRows | undefined;

  constructor(memory: IndexMemory, space: BuiltSpace, definition: IndexDefinition) {
    const primary = space.primary.definition;
    this.#memory = memory;
    this.#space = space;
    this.#check = new TupleCheck(space.definition);
    this.#order = new KeyOrder(memory.arena, primary, primary);
    this.#lastPositions = new Int32Array(this.#check.positions.length);
    this.index = newIndex(memory, space.definition, definition);
    if (this.index instanceof PathIndex)
      this.#misfits = new MisfitRows(memory.arena, space.definition, this.index);
  }

  get space(): SpaceDefinition {
    return this.#space.definition;
  }

  get definition(): IndexDefinition {
    return this.index.definition;
  }

  get share(): number {
    if (this.#isFilled) return 1;
    return this.#scanned / Math.max(this.#scanned + 1, this.#space.primary.size);
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  step(rows: number): boolean {
    if (this.#isFilled || this.#isOver) return false;
    const { tree, order } = this.#space.primary;
    const place = this.#place;
    if (this.#last === undefined) tree.toStart(place);
    else {
      order.probeTuple(this.#last, this.#lastPositions);
      tree.seek(true, place);
    }
    let last = 0;
    for (let left = rows; left > 0; left--) {
      const handle = tree.handleAt(place);
      if (handle === 0) {
        this.#isFilled = true;
        return false;
      }
      this.#add(handle);
      last = handle;
      tree.forward(place);
    }
    this.#scanned += rows;
    if (last !== 0) this.#pass(last);
    return true;
  }

  requirePossible(): void {
    const { budget } = this.#memory;
    if (!this.#isFilled) {
      if (!budget.hasRoomFor(0)) budget.refuse(this.space.name);
      return;
    }
    const error = this.#misfits?.error();
    if (error !== undefined) throw error;
    if (this.#duplicates > 0)
      throw duplicateKey(this.space.name, this.definition.name, this.#nameDuplicate());
  }

  /**
   * Applies a write to the new index, if the build has already scanned that primary key. `handle` is the new tuple, and
   * `previous` is the tuple that it replaced, or 0 for an insert.
   */
  stored(previous: number, handle: number): void {
    if (!this.#hasPassed(handle)) return;
    if (previous !== 0) this.#take(previous);
    this.#add(handle);
  }

  removed(handle: number): void {
    if (this.#hasPassed(handle)) this.#take(handle);
  }

  /** Returns the finished index and ends the build. Throws if the rows violate the index. */
  take(): MemoryIndex {
    assert(
      this.#isFilled && !this.#isOver,
      'a built index must be taken only once, after its build finishes',
    );
    this.requirePossible();
    this.#isOver = true;
    return this.index;
  }

  giveUp(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.index.dispose();
  }

  #add(handle: number): void {
    this.#misfits?.add(handle);
    const shared = this.#sharedKeys(handle);
    this.#duplicates += shared;
    if (shared > 0 && this.#examples.size < EXAMPLES_MAX) this.#examples.add(handle);
    this.index.add(handle);
  }

  #take(handle: number): void {
    this.index.remove(handle);
    this.#duplicates -= this.#sharedKeys(handle);
    this.#misfits?.remove(handle);
    this.#examples.delete(handle);
  }

  #nameDuplicate(): string | undefined {
    const { arena } = this.#memory;
    for (const handle of [...this.#examples]) {
      // Adding the row again tells whether the other row with its key still exists.
      this.#take(handle);
      this.#add(handle);
      if (this.#examples.has(handle))
        return nameRow(this.space, arena.chunkOf(handle), arena.startOf(handle));
    }
    return undefined;
  }

  /** Counts the keys of this tuple that a unique index already has. */
  #sharedKeys(handle: number): number {
    if (!this.index.definition.unique) return 0;
    const { arena } = this.#memory;
    const bytes = arena.chunkOf(handle);
    this.#check.locate(bytes, arena.startOf(handle));
    return this.index.countSame(bytes, this.#check.positions);
  }

  #pass(handle: number): void {
    const { arena } = this.#memory;
    const start = arena.startOf(handle);
    this.#last = arena.chunkOf(handle).slice(start, start + arena.sizeOf(handle));
    this.#check.locate(this.#last, 0);
    this.#lastPositions.set(this.#check.positions);
  }

  #hasPassed(handle: number): boolean {
    if (this.#isFilled) return true;
    if (this.#last === undefined) return false;
    this.#order.probeTuple(this.#last, this.#lastPositions);
    return this.#order.compare(handle) <= 0;
  }
}
