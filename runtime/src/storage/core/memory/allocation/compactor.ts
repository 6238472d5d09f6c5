/**
 * Makes the memory of deleted rows usable for rows of any size and space. A *pass* moves tuples out of sparse pages, and
 * then shrinks the indexes. It changes no row, so it writes nothing to the WAL, and each instance compacts by itself.
 *
 * A pass runs in short steps between transactions. Writes between two steps can make it miss a tuple or an index node,
 * which only leaves that memory to the next pass.
 */
import type { Catalog } from '../catalog.ts';
import type { MemoryIndex } from '../indexes/memory-index.ts';
import type { MemorySpace, SpaceMemory } from '../memory-space.ts';
import type { MemoryBudget } from './memory-budget.ts';
import { PAGE_BYTES } from './size-classes.ts';

/**
 * A page is released only when a pass has visited all rows. So a pass closes a limited share of the pages, and memory
 * comes back a little at a time.
 */
const PASS_SHARE = 1 / 8;
const PASS_PAGES_MIN = 32;
/** A step ends after this much work. Checking a tuple costs 1, and moving it costs `MOVE_COST` and 1 per 32 bytes. */
const STEP_COST = 16_384;
const MOVE_COST = 256;
/** Above this share of the limit, smaller gains are worth a pass. */
const TIGHT_SHARE = 0.75;

/** Returns how many bytes a pass must be able to gain. */
function worthwhileBytes({ usedBytes, limitBytes }: MemoryBudget): number {
  if (limitBytes === Number.POSITIVE_INFINITY) return Math.max(16 * PAGE_BYTES, usedBytes / 4);
  return Math.max(PAGE_BYTES, limitBytes / (usedBytes > TIGHT_SHARE * limitBytes ? 128 : 32));
}

interface CompactedEngine {
  readonly catalog: Catalog;
  readonly memory: SpaceMemory;
  readonly isOpen: boolean;
}

export class Compactor {
  /** Set while other work holds handles across steps. */
  isPaused = false;
  readonly #engine: CompactedEngine;
  #pass: Generator<void, void> | undefined;
  /**
   * The reclaimable bytes that were left by a pass that gained nothing, such as those in pages that hold cached rows of
   * disk spaces. They do not count toward the next pass, which would otherwise repeat for ever.
   */
  #stuckBytes = 0;

  constructor(engine: CompactedEngine) {
    this.#engine = engine;
  }

  /** Whether a pass is running, or would gain enough to be started. */
  get isDue(): boolean {
    if (this.isPaused) return false;
    if (this.#pass !== undefined) return true;
    const { budget } = this.#engine.memory;
    const worthwhile = worthwhileBytes(budget);
    if (budget.usedBytes < worthwhile) return false;
    const reclaimable = this.#reclaimableBytes();
    this.#stuckBytes = Math.min(this.#stuckBytes, reclaimable);
    return reclaimable - this.#stuckBytes >= worthwhile;
  }

  /** Works for a fraction of a millisecond. Returns false when nothing is left to gain. */
  step(): boolean {
    if (!this.isDue) return false;
    // A rollback needs the handles that the transaction has recorded.
    if (this.#engine.isOpen) return true;
    this.#pass ??= this.#run();
    if (this.#pass.next().done === true) this.#pass = undefined;
    return true;
  }

  #reclaimableBytes(): number {
    let bytes = this.#engine.memory.arena.reclaimableBytes;
    for (const { indexes } of this.#engine.catalog.withTotals()) {
      for (const index of indexes) bytes += index.reclaimableBytes;
    }
    return bytes;
  }

  *#run(): Generator<void, void> {
    const { catalog, memory } = this.#engine;
    const { arena } = memory;
    const before = this.#reclaimableBytes();
    arena.closeSparsePages(Math.max(PASS_PAGES_MIN, (PASS_SHARE * arena.usedBytes) / PAGE_BYTES));
    for (const space of catalog.withTotals()) {
      // A disk space keeps the handles of its cached rows. They are few, and are evicted soon.
      if (space.overlay === undefined && space.indexes.length > 0) yield* this.#moveTuples(space);
    }
    arena.reopenPages();
    for (const space of catalog.withTotals()) {
      for (const index of space.indexes) yield* this.#shrink(space, index);
    }
    const left = this.#reclaimableBytes();
    if (left >= before) this.#stuckBytes = left;
  }

  *#moveTuples(space: MemorySpace): Generator<void, void> {
    const { arena } = this.#engine.memory;
    const primary = space.primary();
    let cost = 0;
    for (let part = 0; arena.hasClosedPages && this.#holds(space, primary); part++) {
      const handles = primary.partOfHandles(part);
      if (handles === undefined) return;
      cost += handles.length + 1;
      for (const handle of handles) {
        if (!arena.isInClosedPage(handle)) continue;
        const size = arena.sizeOf(handle);
        // `hasRoomFor` reopens the page if writes have taken the holes that were meant for its tuples.
        if (!arena.hasRoomFor(size) || !arena.isInClosedPage(handle)) continue;
        space.relocate(handle);
        cost += MOVE_COST + (size >> 5);
      }
      if (cost < STEP_COST) continue;
      cost = 0;
      yield;
    }
  }

  *#shrink(space: MemorySpace, index: MemoryIndex): Generator<void, void> {
    const steps = index.shrinkInSteps();
    while (this.#holds(space, index) && steps.next().done !== true) yield;
  }

  /** Whether the index is still in use. A space or an index may be dropped between two steps. */
  #holds(space: MemorySpace, index: MemoryIndex): boolean {
    const found = this.#engine.catalog.findId(space.id);
    const isKept = space.total ? found?.totals?.all.includes(space.total) : found === space;
    return isKept === true && space.indexes.includes(index);
  }
}
