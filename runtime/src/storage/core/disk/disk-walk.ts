/**
 * Iterates over an index of a disk space, one page of results at a time, for a caller that needs the handles of the rows.
 * `disk-merge.ts` is faster for one that needs only their bytes.
 *
 * A disk space keeps its recently changed rows in memory and the rest on disk. For a page of n rows, the first n
 * on-disk rows of the range are loaded into memory too. Any row that is still only on disk sorts after those n, so it
 * cannot belong to the page. The page is therefore read from the in-memory index alone, and no merge is needed.
 */

import { assert } from '../../../foundation/assert.ts';
import { skip } from '../../../net/core/msgpack/skip.ts';
import type { MemoryIndex } from '../memory/indexes/memory-index.ts';
import type { MemorySpace } from '../memory/memory-space.ts';
import { type Range, type Selection } from '../memory/selection.ts';
import { firstField } from '../memory/tuples/raw-values.ts';
import { boundsOf } from './disk-bounds.ts';
import { joinKeys } from './index-keys.ts';
import type { OrderedRange } from './ordered-store.ts';
import type { DiskContext } from './space-overlay.ts';
import type { StoredIndex } from './stored-state.ts';

const PAGE_ROWS = 256;
/** A walk without a limit often stops early, so its pages start small and double. */
const FIRST_PAGE_ROWS = 16;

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
