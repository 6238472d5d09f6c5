/** Finds the rows for a run of selects (`request-run.ts`). Each step is a loop over the whole run. */
import { type RequestRun, RUN_MAX } from '../../../../net/core/iproto/request-run.ts';
import type { FoundRows } from '../../../../net/core/iproto/run-replies.ts';
import type { Arena } from '../allocation/arena.ts';
import type { MemoryIndex } from '../indexes/memory-index.ts';
import type { MemorySpace } from '../memory-space.ts';
import { iterators, type Range, Selection, startsBehindKey } from '../selection.ts';
import { findKeys, findLeaves, holdsRows } from './find-keys.ts';

/** A run ends before the select with which it would have more rows than this. They must fit the CPU cache. */
const ROWS_MAX = 1024;

export class RunReads implements FoundRows {
  count = 0;
  readonly handles = new Uint32Array(ROWS_MAX);
  readonly sizes = new Int32Array(ROWS_MAX);
  readonly ends = new Int32Array(RUN_MAX);
  readonly #selection = new Selection();
  readonly #range: Range = {
    bytes: new Uint8Array(),
    iterator: 0,
    keyAt: 0,
    keyParts: 0,
    afterAt: -1,
    leaf: 0,
  };

  /** Finds the rows of the run's first `count` selects. The others must be executed by themselves. */
  find(arena: Arena, space: MemorySpace, run: RequestRun): void {
    this.count = 0;
    const index = indexOf(space, run.index);
    if (index === undefined || !holdsRows(space, index) || run.limit === 0) return;
    const keyParts = admitKeys(index, run);
    if (keyParts <= 0) return;
    if (run.iterator === iterators.EQ && index.isExact && keyParts === index.order.ownParts) {
      findKeys(arena, index, run, this.handles);
      this.#keepVisible(space, run.count);
    } else if (run.iterator <= iterators.GT && index.definition.type !== 'hash') {
      arena.prefetch(this.handles, this.#walk(space, index, run, keyParts));
    }
    const rows = this.count === 0 ? 0 : (this.ends[this.count - 1] as number);
    for (let row = 0; row < rows; row++)
      this.sizes[row] = arena.sizeOf(this.handles[row] as number);
  }

  /** Turns one handle or 0 for each select into a list of rows. */
  #keepVisible({ sharding }: MemorySpace, count: number): void {
    const { handles, ends } = this;
    const hiding = sharding?.hidesSome === true ? sharding : undefined;
    let rows = 0;
    for (let i = 0; i < count; i++) {
      const handle = handles[i] as number;
      if (handle !== 0 && hiding?.isHidden(handle) !== true) handles[rows++] = handle;
      ends[i] = rows;
    }
    this.count = count;
  }

  /** Reads each range, and returns the total number of rows. */
  #walk(space: MemorySpace, index: MemoryIndex, run: RequestRun, keyParts: number): number {
    const leaves = findLeaves(index, run, keyParts, startsBehindKey(run.iterator));
    const selection = this.#selection;
    const range = this.#range;
    range.bytes = run.bytes;
    range.iterator = run.iterator;
    range.keyParts = keyParts;
    let rows = 0;
    for (let i = 0; i < run.count; i++) {
      range.keyAt = run.starts[i] as number;
      range.leaf = leaves[i] as number;
      selection.start(space, index, range);
      const most = Math.min(run.limit, ROWS_MAX - rows);
      const found = selection.fill(this.handles, most, rows);
      if (found === most && most < run.limit) break;
      rows += found;
      this.ends[i] = rows;
      this.count = i + 1;
    }
    return rows;
  }
}

function indexOf({ indexes }: MemorySpace, id: number): MemoryIndex | undefined {
  for (const index of indexes) if (index.definition.id === id) return index;
  return undefined;
}

/**
 * Ends the run before the first key that is not sure to be valid, or that has another number of parts than the first.
 * Returns that number, or -1 if no key is left.
 */
function admitKeys({ keys }: MemoryIndex, run: RequestRun): number {
  const { bytes, starts, ends, count } = run;
  let keyParts = -1;
  let admitted = 0;
  for (; admitted < count; admitted++) {
    const parts = keys.admit(bytes, starts[admitted] as number, ends[admitted] as number);
    if (parts < 0 || (admitted > 0 && parts !== keyParts)) break;
    keyParts = parts;
  }
  run.count = admitted;
  return keyParts;
}
