/**
 * Fills a total from the rows of its source in steps, while writes continue. As in an index build, the rows are read in
 * primary key order, and a write counts only if the build has passed its key.
 */
import { mergeDisk } from '../../disk/disk-merge.ts';
import type { PendingTotal } from '../../spaces/pending-index.ts';
import type { SpaceDefinition } from '../../spaces/space-definition.ts';
import { type TotalDefinition } from '../../spaces/space-definition.ts';
import { KeyOrder } from '../indexes/key-order.ts';
import type { MemorySpace, SpaceMemory } from '../memory-space.ts';
import { iterators } from '../selection.ts';
import { locateField } from '../tuples/raw-values.ts';
import type { Total } from './total.ts';

/** A step ends early once it has read this many bytes of a disk space. */
const STEP_BYTES = 1024 * 1024;

export class TotalBuild implements PendingTotal {
  readonly total: Total;
  isOver = false;
  readonly #memory: SpaceMemory;
  readonly #source: MemorySpace;
  /** A write is using the comparator of the primary index, so the build has its own. */
  readonly #order: KeyOrder;
  /** A copy of the last row that was read, or undefined before the first. `#lastPositions` locates its key. */
  #last: Uint8Array | undefined;
  readonly #lastPositions: Int32Array;
  #scanned = 0;
  #isFilled = false;

  constructor(memory: SpaceMemory, source: MemorySpace, total: Total) {
    const primary = source.primary().definition;
    this.total = total;
    this.#memory = memory;
    this.#source = source;
    this.#order = new KeyOrder(memory.arena, primary, primary, source.overlay !== undefined);
    this.#lastPositions = new Int32Array(source.check.positions.length);
  }

  get space(): SpaceDefinition {
    return this.#source.definition;
  }

  get definition(): TotalDefinition {
    return this.total.definition;
  }

  get share(): number {
    if (this.#isFilled) return 1;
    return this.#scanned / Math.max(this.#scanned + 1, this.#source.roughSize);
  }

  step(rows: number): boolean {
    if (this.#isFilled || this.isOver) return false;
    const last = this.#source.overlay === undefined ? this.#readMemory(rows) : this.#readDisk(rows);
    this.#isFilled = last === undefined;
    if (last === undefined) return false;
    this.#last = last;
    for (const { field } of this.#source.primary().definition.parts)
      this.#lastPositions[field] = locateField(last, 0, field);
    this.#order.probeTuple(last, this.#lastPositions);
    return true;
  }

  requirePossible(): void {
    const { budget } = this.#memory;
    const hasGrown = !this.#isFilled && this.total.space.size > 0;
    if (hasGrown && !budget.hasRoomFor(0)) budget.refuse(this.total.space.name);
  }

  change(from: number, to: number): void {
    const hasPassed =
      this.#isFilled || (this.#last !== undefined && this.#order.compare(to || from) <= 0);
    if (hasPassed) this.total.change(from, to);
  }

  giveUp(): void {
    this.#source.totals?.giveUp(this);
  }

  #add(bytes: Uint8Array, start: number): void {
    this.total.add(bytes, start);
    this.#scanned += 1;
  }

  /** Counts the next rows. Returns a copy of the last one, or undefined at the end of the space. */
  #readMemory(rows: number): Uint8Array | undefined {
    const { arena } = this.#memory;
    const { tree, order } = this.#source.primary();
    const place = { leaf: 0, slot: 0 };
    if (this.#last === undefined) tree.toStart(place);
    else {
      order.probeTuple(this.#last, this.#lastPositions);
      tree.seek(true, place);
    }
    for (let left = rows; ;) {
      const handle = tree.handleAt(place);
      if (handle === 0) return undefined;
      const start = arena.startOf(handle);
      this.#add(arena.chunkOf(handle), start);
      if (--left <= 0) return arena.chunkOf(handle).slice(start, start + arena.sizeOf(handle));
      tree.forward(place);
    }
  }

  /** Like `#readMemory`, for the stored rows of a disk space together with its changes in memory. */
  #readDisk(rows: number): Uint8Array | undefined {
    const space = this.#source;
    const bytes = this.#last ?? new Uint8Array(0);
    const afterAt = this.#last === undefined ? -1 : 0;
    const range = { bytes, iterator: iterators.GE, keyAt: 0, keyParts: 0, afterAt };
    let last: Uint8Array | undefined;
    let [left, bytesLeft] = [rows, STEP_BYTES];
    mergeDisk(
      { space, index: space.primary(), range, limit: rows, seen: 'all' },
      (tuple, start, end) => {
        this.#add(tuple, start);
        bytesLeft -= end - start;
        if (--left <= 0 || bytesLeft <= 0) last = new Uint8Array(tuple.subarray(start, end));
        return last === undefined;
      },
    );
    return last;
  }
}
