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
 *
 * The tree of a space with short-lived rows keeps its newest tuples, which are called *young*, waiting for much longer.
 * One that is removed meanwhile never enters the tree. Young tuples reserve no nodes. Those come from the reserve of the
 * memory budget, like the nodes of any write that has passed its check, so their insert cannot fail either.
 */
import type { MemoryBudget } from '../allocation/memory-budget.ts';
import { HandleQueue } from './handle-queue.ts';
import type { KeyOrder } from './key-order.ts';
import { BATCH_MAX, Tree } from './tree.ts';

/** At this many young tuples, the oldest enter the tree. This limits the pause of a read that has to insert them all. */
export const YOUNG_MAX = 1024;

export class QueuedTree {
  readonly #tree: Tree;
  readonly #order: KeyOrder;
  readonly #queue = new Uint32Array(BATCH_MAX);
  /** The young tuples, oldest first, if the rows are short-lived. All tuples then wait here, and not in `#queue`. */
  readonly #young: HandleQueue | undefined;
  #waiting = 0;
  /** How many tuples may wait in `#queue` until it is next emptied. */
  #capacity = 0;

  constructor(order: KeyOrder, budget: MemoryBudget, isShortLived = false) {
    this.#tree = new Tree(order, budget);
    this.#order = order;
    this.#young = isShortLived ? new HandleQueue(YOUNG_MAX) : undefined;
  }

  /** The tree with all its tuples. Reading this leaves the search key of the `KeyOrder` as it is. */
  get current(): Tree {
    if (this.#waiting > 0) this.flush();
    return this.#tree;
  }

  get size(): number {
    return this.#tree.size + this.#waiting;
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
    if (this.#young !== undefined) return this.#insertYoung(this.#young, handle);
    if (this.#waiting === 0) this.#capacity = Math.min(BATCH_MAX - 1, this.#tree.reservedInserts);
    this.#queue[this.#waiting++] = handle;
    if (this.#waiting > this.#capacity || !this.#order.comparesQuickly(handle)) this.flush();
  }

  /** Like `Tree.remove`. The young tuples stay as they are, except for this one. */
  remove(probed: number): boolean {
    const young = this.#young;
    if (young === undefined) return this.current.remove(probed);
    if (!young.delete(probed)) return this.#tree.remove(probed);
    this.#waiting -= 1;
    return true;
  }

  /** Inserts the waiting tuples. This is a write even if a read causes it (see `critical-sections.ts`). */
  flush(): void {
    const young = this.#young;
    if (young === undefined) this.#insertQueue(this.#waiting);
    else while (this.#waiting > 0) this.#insertQueue(young.takeOldest(this.#queue));
  }

  /** The waiting tuples are not read, because they may have been freed since their index was dropped. */
  dispose(): void {
    this.#waiting = 0;
    this.#young?.clear();
    this.#tree.dispose();
  }

  #insertYoung(young: HandleQueue, handle: number): void {
    young.add(handle);
    this.#waiting += 1;
    if (this.#waiting === YOUNG_MAX) this.#insertQueue(young.takeOldest(this.#queue));
  }

  #insertQueue(count: number): void {
    this.#waiting -= count;
    // If inserts alternate with range reads, each is alone, and would only pay for the extra passes of a batch.
    if (count === 1) this.#tree.insert(this.#queue[0] as number);
    else this.#tree.insertAll(this.#queue, count);
  }
}
