/** Looks up several full keys of an index together, so that their cache misses overlap. */
import { RUN_MAX } from '../../../../net/core/iproto/request-run.ts';
import type { Arena } from '../allocation/arena.ts';
import type { MemoryIndex } from '../indexes/memory-index.ts';
import type { MemorySpace } from '../memory-space.ts';
import { PathIndex } from '../paths/path-index.ts';

/** Up to `RUN_MAX` keys, each of which starts at one of `starts`. */
export interface KeyList {
  readonly bytes: Uint8Array;
  readonly starts: Int32Array;
  readonly count: number;
}

const hashes = new Uint32Array(RUN_MAX);
const leaves = new Int32Array(RUN_MAX);
const candidates = new Uint32Array(RUN_MAX);

/** Whether the index itself holds the handles of all rows, which the lookups of a run rely on. */
export function holdsRows(space: MemorySpace, index: MemoryIndex): boolean {
  return space.overlay === undefined && !(index instanceof PathIndex);
}

/**
 * Writes the handle of each key's row to `handles`, or 0 if there is no such row. Rows of hidden buckets are included.
 * The keys must be valid and full, and the index must be exact and hold its rows.
 */
export function findKeys(
  arena: Arena,
  index: MemoryIndex,
  keys: KeyList,
  handles: Uint32Array,
): void {
  if (index.isHashed) findInHash(arena, index, keys, handles);
  else findInTree(index, keys, handles);
}

function findInHash(
  arena: Arena,
  index: MemoryIndex,
  { bytes, starts, count }: KeyList,
  handles: Uint32Array,
): void {
  const { order } = index;
  for (let i = 0; i < count; i++) {
    order.probeKey(bytes, starts[i] as number, order.ownParts);
    hashes[i] = order.hashOfProbe();
  }
  index.prefetchHashes(hashes, count);
  index.firstOfHashes(hashes, count, handles);
  let found = 0;
  for (let i = 0; i < count; i++) if (handles[i] !== 0) candidates[found++] = handles[i] as number;
  arena.prefetch(candidates, found);
  for (let i = 0; i < count; i++) {
    const handle = handles[i] as number;
    if (handle === 0) continue;
    order.probeKey(bytes, starts[i] as number, order.ownParts);
    if (!order.equals(handle)) handles[i] = index.findKey(bytes, starts[i] as number);
  }
}

function findInTree(index: MemoryIndex, keys: KeyList, handles: Uint32Array): void {
  const { bytes, starts, count } = keys;
  findLeaves(index, keys, index.order.ownParts, false);
  for (let i = 0; i < count; i++) handles[i] = index.findKey(bytes, starts[i] as number);
}

/** Returns what `Tree.findLeaves` finds for keys that have this many parts. The result is valid until the next call. */
export function findLeaves(
  { order, tree }: MemoryIndex,
  { bytes, starts, count }: KeyList,
  parts: number,
  isBehind: boolean,
): Int32Array {
  const probe = (i: number): void => order.probeKey(bytes, starts[i] as number, parts);
  tree.findLeaves(probe, count, isBehind, leaves);
  return leaves;
}
