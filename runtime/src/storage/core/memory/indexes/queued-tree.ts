/**
 * Delays the inserts into a tree, so that a batch of them can descend together and their cache misses overlap.
 *
 * Nothing can see the delay:
 *
 * - The tree is private. The only way to reach it is `current`, which first inserts the queued tuples. A caller must
 *   therefore not keep the tree across a write. It cannot keep a position in the tree across one either.
 * - A tuple stays queued only if the tree has already allocated every node that the queue could need. Emptying the queue
 *   therefore takes no memory, and the memory figures are at all times those of immediate inserts. They are read without
 *   emptying the queue, so that a look at all spaces causes no long pause.
 * - A queued tuple cannot be freed, because it must first be removed from the tree.
 */
import type { MemoryBudget } from '../allocation/memory-budget.ts';
import type { KeyOrder } from './key-order.ts';
import { BATCH_MAX, Tree } from './tree.ts';

export class QueuedTree {
  readonly #tree: Tree;
  readonly #order: KeyOrder;
  readonly #queue = new Uint32Array(BATCH_MAX);
  #queued = 0;

  constructor(order: KeyOrder, budget: MemoryBudget) {
    this.#tree = new Tree(order, budget);
    this.#order = order;
  }

  /** The tree with all its tuples. Reading this leaves the search key of the `KeyOrder` as it is. */
  get current(): Tree {
    if (this.#queued > 0) this.flush();
    return this.#tree;
  }

  get size(): number {
    return this.#tree.size + this.#queued;
  }

  get searchedInserts(): number {
    return this.#tree.searchedInserts;
  }

  get usedBytes(): number {
    return this.#tree.usedBytes;
  }

  /** About how many bytes `Tree.shrinkInSteps` would free. */
  get reclaimableBytes(): number {
    return this.#tree.bytesBeyond(this.size);
  }

  /** Adds a tuple that is not in the tree yet. */
  insert(handle: number): void {
    this.#queue[this.#queued++] = handle;
    const canWait =
      this.#queued < BATCH_MAX &&
      this.#queued <= this.#tree.reservedInserts &&
      this.#order.comparesQuickly(handle);
    if (!canWait) this.flush();
  }

  /** Inserts the queued tuples. This is a write even if a read causes it (see `critical-sections.ts`). */
  flush(): void {
    const count = this.#queued;
    this.#queued = 0;
    // If inserts alternate with range reads, each is alone, and would only pay for the extra passes of a batch.
    if (count === 1) this.#tree.insert(this.#queue[0] as number);
    else this.#tree.insertAll(this.#queue, count);
  }

  /** The queued tuples are not read, because they may have been freed since their index was dropped. */
  dispose(): void {
    this.#queued = 0;
    this.#tree.dispose();
  }
}
