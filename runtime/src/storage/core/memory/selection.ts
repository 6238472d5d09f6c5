/**
 * Iterates over an index. The iterator type (EQ, GT and so on) determines the start, the direction and the end.
 *
 * For pagination, the iteration can resume after a given tuple, even one that has since been deleted. If that tuple
 * lies before the requested key range, the iteration starts at the beginning of the range.
 */

import { errorNumber } from '../../../foundation/error-numbers.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import { isMultikey } from '../spaces/index-paths.ts';
import type { IndexDefinition } from '../spaces/space-definition.ts';
import type { ShardedRows } from './buckets/sharded-rows.ts';
import type { MemoryIndex } from './indexes/memory-index.ts';
import type { MemorySpace } from './memory-space.ts';
import { PathIndex } from './paths/path-index.ts';
import type { RawValue } from './tuples/raw-values.ts';

/** The iterator numbers of the binary protocol. */
export const iterators = { EQ: 0, REQ: 1, ALL: 2, LT: 3, LE: 4, GE: 5, GT: 6 } as const;

export interface Range {
  bytes: Uint8Array;
  iterator: number;
  keyAt: number;
  keyParts: number;
  /** The offset in `bytes` of the tuple after which this page of results starts, or -1 for the first page. */
  afterAt: number;
  /** The leaf in which the search for the key ends, if `Tree.findLeaves` has already found it. */
  leaf?: number;
}

/** Whether an iteration starts after the entries that equal its key, and not before them. */
export function startsBehindKey(iterator: number): boolean {
  return iterator === iterators.GT || iterator === iterators.LE || iterator === iterators.REQ;
}

export function isDownward(iterator: number): boolean {
  return iterator === iterators.REQ || iterator === iterators.LE || iterator === iterators.LT;
}

export class Selection {
  readonly #place = { leaf: 0, slot: 0 };
  #index: MemoryIndex | undefined;
  /** The index again if it has paths. Its tree then holds entries, which name their rows. */
  #paths: PathIndex | undefined;
  #isDownward = false;
  #isEqual = false;
  #handle = 0;
  #isAtEnd = true;
  /** Identifies the rows to skip because their bucket is arriving or was sent away. Undefined if there are none. */
  #hiding: ShardedRows | undefined;
  #seen = 0;
  #prefetched = 0;

  /**
   * Positions the selection so that `next` returns the first tuple. `next` normally skips the rows of buckets that have
   * moved to another replica set. `seen` is the id of one bucket to exempt from that, or 0 for none.
   */
  start(space: MemorySpace, index: MemoryIndex, range: Range, seen = 0): void {
    if (index.definition.type === 'hash') checkHashRange(space, index, range);
    this.startUnchecked(space, index, range, seen);
  }

  /** Like `start`, but accepts any range of a hash index, whose tree is ordered like any other. */
  startUnchecked(space: MemorySpace, index: MemoryIndex, range: Range, seen = 0): void {
    const { iterator, keyParts } = range;
    this.#seen = seen;
    this.#prefetched = 0;
    this.#hiding = space.sharding?.hidesSome === true ? space.sharding : undefined;
    this.#index = index;
    this.#paths = index instanceof PathIndex ? index : undefined;
    this.#isDownward = isDownward(iterator);
    // An empty key is a prefix of every key, so it matches all rows, even with GT or LT.
    const isEverything = keyParts === 0;
    const fromUpper = startsBehindKey(iterator);
    this.#isEqual = !isEverything && (iterator === iterators.EQ || iterator === iterators.REQ);
    this.#isAtEnd = false;
    if (range.afterAt >= 0) this.#startBehind(space, range, fromUpper);
    else if (isEverything) this.#startAtEnd();
    else this.#startAtKey(range, fromUpper);
    if (this.#isDownward) this.#isAtEnd = !index.tree.backward(this.#place);
  }

  /**
   * Like `next`, for a caller that will read up to `most` tuples. It loads several into the CPU cache together, so that
   * their cache misses overlap.
   */
  nextOfMany(most: number): number {
    if (this.#prefetched <= 0 && most > 2 && !this.#isAtEnd && this.#paths === undefined) {
      const { tree } = this.#index as MemoryIndex;
      this.#prefetched = tree.prefetchFrom(this.#place, this.#isDownward ? -1 : 1, most);
    }
    this.#prefetched -= 1;
    return this.next();
  }

  /** Returns the handle of the next visible tuple, or 0 at the end. */
  next(): number {
    let handle = this.nextOfAll();
    const hiding = this.#hiding;
    if (hiding === undefined) return handle;
    while (handle !== 0 && hiding.isHidden(handle, this.#seen)) handle = this.nextOfAll();
    return handle;
  }

  /** Writes up to `most` handles into `handles`, from position `at` on, and returns how many it wrote. */
  fill(handles: Uint32Array, most: number, at = 0): number {
    const isPlain = this.#hiding === undefined && this.#paths === undefined && !this.#isEqual;
    if (isPlain && !this.#isDownward && !this.#isAtEnd)
      return (this.#index as MemoryIndex).tree.copyForward(this.#place, handles, at, most);
    for (let count = 0; count < most; count++) {
      const handle = this.next();
      if (handle === 0) return count;
      handles[at + count] = handle;
    }
    return most;
  }

  /** Like `next`, but includes the rows of buckets that are arriving or have been sent away. */
  nextOfAll(): number {
    const index = this.#index as MemoryIndex;
    if (this.#isAtEnd) return 0;
    const handle = index.tree.handleAt(this.#place);
    if (handle === 0 || (this.#isEqual && index.order.compare(handle) !== 0)) {
      this.#isAtEnd = true;
      return 0;
    }
    if (this.#isDownward) this.#isAtEnd = !index.tree.backward(this.#place);
    else index.tree.forward(this.#place);
    this.#handle = handle;
    return this.#paths === undefined ? handle : this.#paths.rowOf(handle);
  }

  get isMultikey(): boolean {
    return this.#paths !== undefined && isMultikey(this.#paths.definition);
  }

  /** The handle in the tree at which the last row was found. */
  get entry(): number {
    return this.#handle;
  }

  /** The array item that led to the last row in a multikey index, or else 0. */
  get item(): number {
    const paths = this.#paths;
    return paths === undefined ? 0 : paths.itemOf(paths.entryAt(this.#handle));
  }

  #startAtEnd(): void {
    const { tree } = this.#index as MemoryIndex;
    if (this.#isDownward) tree.toEnd(this.#place);
    else tree.toStart(this.#place);
  }

  #startAtKey(range: Range, fromUpper: boolean): void {
    const { order, tree } = this.#index as MemoryIndex;
    order.probeKey(range.bytes, range.keyAt, range.keyParts);
    if (range.leaf === undefined) tree.seek(fromUpper, this.#place);
    else tree.seekIn(range.leaf, fromUpper, this.#place);
  }

  #startBehind(space: MemorySpace, range: Range, fromUpper: boolean): void {
    const { order, tree } = this.#index as MemoryIndex;
    const { check } = space;
    if (this.#paths === undefined) {
      check.locate(range.bytes, range.afterAt);
      order.probeTuple(range.bytes, check.positions);
    } else this.#paths.probeEntry(entryAfter(space, this.#paths, range));
    tree.seek(!this.#isDownward, this.#place);
    if (range.keyParts === 0) return;
    order.probeKey(range.bytes, range.keyAt, range.keyParts);
    if (this.#isBeforeRange(fromUpper)) tree.seek(fromUpper, this.#place);
  }

  /** Whether the cursor's first result would lie before the requested key range, in the direction of iteration. */
  #isBeforeRange(fromUpper: boolean): boolean {
    const { order, tree } = this.#index as MemoryIndex;
    const first = { ...this.#place };
    if (this.#isDownward && !tree.backward(first)) return false;
    const handle = tree.handleAt(first);
    if (handle === 0) return false;
    const side = order.compare(handle);
    if (this.#isDownward) return fromUpper ? side > 0 : side >= 0;
    return fromUpper ? side <= 0 : side < 0;
  }
}

/** Returns the entry after which a range of an index with paths resumes. */
export function entryAfter({ check }: MemorySpace, index: PathIndex, range: Range): RawValue {
  check.locate(range.bytes, range.afterAt);
  const position = { bytes: range.bytes, positions: check.positions };
  return index.entryOfPosition(position, (entry) => isInRange(index, range, entry));
}

export function isInRange(index: PathIndex, range: Range, entry: RawValue): boolean {
  const { bytes, keyAt, keyParts } = range;
  return admitsSide(range, index.entries.compareKeys(entry, { bytes, at: keyAt }, keyParts));
}

/** Whether a range has the entries that are before (negative), at or after its key. */
export function admitsSide({ iterator, keyParts }: Range, side: number): boolean {
  if (side === 0) return keyParts === 0 || (iterator !== iterators.GT && iterator !== iterators.LT);
  if (iterator === iterators.EQ || iterator === iterators.REQ) return false;
  return isDownward(iterator) ? side < 0 : side > 0;
}

/** Rejects anything but a full-key lookup or a full scan, because a hash index guarantees no order. */
export function checkHashRange(
  space: MemorySpace,
  { definition }: MemoryIndex,
  { iterator, keyParts }: Pick<Range, 'iterator' | 'keyParts'>,
): void {
  const { EQ, ALL, GT } = iterators;
  const isAll = keyParts === 0 && (iterator === EQ || iterator === ALL || iterator === GT);
  if (isAll || (iterator === EQ && keyParts === definition.parts.length)) return;
  const name = Object.entries(iterators).find(([, number]) => number === iterator)?.[0];
  throw noOrder(space, definition, `iterator ${name} for a key of ${keyParts} parts`);
}

/** The error for a client's `EQ` without a key. Tarantool rejects that too, because a lost key must not match every row. */
export function noHashKey(space: string, { name, parts }: IndexDefinition): ClusterError {
  return new ClusterError('TUPLE_INVALID', {
    field: 'key',
    message: `"${space}.${name}" is a hash index, so EQ needs a key of ${parts.length} parts. To read every row, use the iterator ALL.`,
    protocolNumber: errorNumber.PARTIAL_KEY,
  });
}

export function noOrder(space: MemorySpace, { name }: IndexDefinition, what: string): ClusterError {
  return new ClusterError('TUPLE_INVALID', {
    field: `${space.name}.${name}`,
    message: `"${space.name}.${name}" is a hash index, which has no ${what}.`,
    protocolNumber: errorNumber.UNSUPPORTED_INDEX_FEATURE,
  });
}
