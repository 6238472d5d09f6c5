/** Frees the tuples of dropped and truncated spaces incrementally. */

import type { MemoryIndex } from '../indexes/memory-index.ts';
import type { TreePlace } from '../indexes/tree.ts';
import type { MemorySpace } from '../memory-space.ts';
import type { Arena } from './arena.ts';

interface Discarded {
  readonly primary: MemoryIndex;
  readonly place: TreePlace;
}

export class DiscardedTuples {
  readonly #arena: Arena;
  #all: Discarded[] = [];

  constructor(arena: Arena) {
    this.#arena = arena;
  }

  get isEmpty(): boolean {
    return this.#all.length === 0;
  }

  add(space: MemorySpace): void {
    space.giveUpBuilds();
    const [primary, ...others] = space.indexes;
    for (const index of others) index.dispose();
    if (primary === undefined) return;
    if (primary.isLoading) {
      // The instance is still loading its data and serves no requests, so all tuples can be freed in one step.
      for (const handle of primary.handles()) this.#arena.free(handle);
      primary.dispose();
      return;
    }
    const place = { leaf: 0, slot: 0 };
    primary.tree.toStart(place);
    this.#all.push({ primary, place });
  }

  /** Frees up to `count` tuples. Returns false when nothing is left. */
  free(count: number): boolean {
    const [first] = this.#all;
    if (first === undefined) return false;
    const { primary, place } = first;
    for (let left = count; left > 0; left--) {
      const handle = primary.tree.handleAt(place);
      if (handle === 0) {
        primary.dispose();
        this.#all.shift();
        break;
      }
      primary.tree.forward(place);
      this.#arena.free(handle);
    }
    return this.#all.length > 0;
  }
}
