/**
 * Iterates over an index of a disk space, one page of results at a time.
 *
 * A disk space keeps its recently changed rows in memory and the rest on disk. For a page of n rows, the first n
 * on-disk rows of the range are loaded into memory too. Any row that is still only on disk sorts after those n, so it
 * cannot belong to the page. The page is therefore read from the in-memory index alone, and no merge is needed.
 */

import { assert } from '../../../foundation/assert.ts';
import { skip } from '../../../net/core/msgpack/skip.ts';
import type { MemoryIndex } from '../memory/indexes/memory-index.ts';
import type { MemorySpace } from '../memory/memory-space.ts';
import { iterators, type Range, type Selection } from '../memory/selection.ts';
import { firstField } from '../memory/tuples/raw-values.ts';
import { behindAll, compareKeys, joinKeys } from './index-keys.ts';
import type { OrderedRange } from './ordered-store.ts';
import type { DiskContext, SpaceOverlay } from './space-overlay.ts';
import type { StoredIndex } from './stored-state.ts';

const PAGE_ROWS = 256;
/** A walk without a limit often stops early, so its pages start small and double. */
const FIRST_PAGE_ROWS = 16;
const { EQ, REQ, LT, LE, GT } = iterators;
const downward: ReadonlySet<number> = new Set([REQ, LE, LT]);

export interface WalkOptions {
  readonly space: MemorySpace;
  readonly index: MemoryIndex;
  readonly range: Range;
  readonly offset: number;
  readonly limit: number;
  /**
   * The walk normally skips the rows of buckets that are arriving or were sent away. Set this to a bucket id to visit
   * that bucket's rows anyway, or to `all` to skip no rows.
   */
  readonly seen?: number | 'all';
}

/** Calls `visit` with the handle of each row in a range of a disk space's index, until `visit` returns false. */
export function walkDisk(
  selection: Selection,
  options: WalkOptions,
  visit: (handle: number) => unknown,
): void {
  const { space, index, range, offset, limit } = options;
  const isHidden = hiderOf(options);
  const { overlay } = space;
  assert(overlay !== undefined, 'only spaces of the disk engine can be scanned this way');
  const { context } = overlay;
  // This call only validates the range: it throws if the index does not support it, before any disk read.
  selection.start(space, index, range);
  let page = range;
  let skipped = 0;
  let pageRows = firstPageRows(limit);
  for (let left = offset + limit; left > 0; pageRows *= 2) {
    overlay.cool();
    const bounds = (where: StoredIndex): OrderedRange => boundsOf(where, overlay, page);
    const { count, isAll } = overlay.warmFirst(index, bounds, Math.min(left, pageRows, PAGE_ROWS));
    selection.start(space, index, page);
    let last = 0;
    for (let passed = 0; left > 0 && (isAll || passed < count); passed++) {
      last = selection.nextOfAll();
      if (last === 0) return;
      if (isHidden(last)) continue;
      left -= 1;
      if (skipped < offset) skipped += 1;
      else if (visit(last) === false) return;
    }
    if (isAll) return;
    page = behind(context, range, last);
  }
}

function firstPageRows(limit: number): number {
  return Number.isFinite(limit) ? PAGE_ROWS : FIRST_PAGE_ROWS;
}

function hiderOf({ space: { sharding }, seen }: WalkOptions): (handle: number) => boolean {
  if (sharding === undefined || seen === 'all') return () => false;
  return (handle) => sharding.isHidden(handle, seen);
}

/** Returns a copy of `range` that resumes after the tuple `handle`, for reading the next page. */
function behind({ arena }: DiskContext, range: Range, handle: number): Range {
  const { bytes, keyAt, keyParts } = range;
  let end = firstField(bytes, keyAt);
  for (let part = 0; part < keyParts; part++) end = skip(bytes, end);
  const start = arena.startOf(handle);
  const tuple = arena.chunkOf(handle).subarray(start, start + arena.sizeOf(handle));
  const key = bytes.subarray(keyAt, end);
  return { ...range, bytes: joinKeys(key, tuple), keyAt: 0, afterAt: key.length };
}

function boundsOf(where: StoredIndex, overlay: SpaceOverlay, range: Range): OrderedRange {
  const { bytes, afterAt } = range;
  const isDownward = downward.has(range.iterator);
  let { from, to } = boundsOfKey(where, range);
  if (afterAt >= 0) {
    const own = where.keys.ofTuple(bytes, afterAt);
    const isPrimary = where.definition.id === 0;
    const rest = isPrimary ? new Uint8Array() : overlay.primaryKeyOf(bytes, afterAt);
    const after = joinKeys(where.prefix, own, rest);
    const behind = behindAll(after);
    if (isDownward) to = compareKeys(after, to) < 0 ? after : to;
    else if (compareKeys(behind, from) > 0) from = behind;
  }
  const { keyBytesMax } = overlay.context;
  return { from: shortened(from, keyBytesMax), to: shortened(to, keyBytesMax), isDownward };
}

function boundsOfKey({ prefix, keys }: StoredIndex, range: Range): OrderedRange {
  const { bytes, iterator, keyAt, keyParts } = range;
  const all = { from: prefix, to: behindAll(prefix) };
  if (keyParts === 0) return all;
  const key = joinKeys(prefix, keys.ofKey(bytes, keyAt, keyParts));
  const behind = behindAll(key);
  switch (iterator) {
    case EQ:
    case REQ:
      return { from: key, to: behind };
    case GT:
      return { ...all, from: behind };
    case LE:
      return { ...all, to: behind };
    case LT:
      return { ...all, to: key };
    default:
      return { ...all, from: key };
  }
}

/**
 * Replaces a range bound that exceeds the store's key size limit, `most`, with a shorter one that selects the same
 * rows. With a limit of 3 bytes, `abcde` becomes `abd`. No key of at most 3 bytes lies between those two.
 */
function shortened(key: Uint8Array, most: number): Uint8Array {
  return key.length <= most ? key : behindAll(key.subarray(0, most));
}
