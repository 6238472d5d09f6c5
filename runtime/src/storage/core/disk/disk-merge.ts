/**
 * Reads a range of a disk space's index without loading its rows into memory. The rows that have changed since the last
 * flush are in memory, and are merged into the unchanged ones as those come from the on-disk store.
 */

import { assert } from '../../../foundation/assert.ts';
import type { MemoryIndex } from '../memory/indexes/memory-index.ts';
import type { MemorySpace } from '../memory/memory-space.ts';
import { type Range, Selection } from '../memory/selection.ts';
import { boundsOf, entryKeyOf } from './disk-bounds.ts';
import { compareKeys } from './index-keys.ts';

export interface MergedRange {
  readonly space: MemorySpace;
  readonly index: MemoryIndex;
  readonly range: Range;
  readonly limit: number;
  /** A bucket whose rows are visited even if it is arriving or was sent away, or `all`. */
  readonly seen?: number | 'all';
}

/** The tuple is valid only during the call. `handle` is 0 unless the row is in memory. False ends the scan. */
export type MergedVisitor = (
  bytes: Uint8Array,
  start: number,
  end: number,
  handle: number,
) => boolean;

export function mergeDisk(options: MergedRange, visit: MergedVisitor): void {
  const { space, index, range, limit, seen = 0 } = options;
  const { overlay, sharding } = space;
  assert(overlay !== undefined, 'only spaces of the disk engine can be scanned this way');
  const { arena } = overlay.context;
  overlay.cool();
  const changed = changedRows(options);
  let next = 0;
  let left = limit;
  const pass: MergedVisitor = (bytes, start, end, handle) => {
    left = visit(bytes, start, end, handle) ? left - 1 : 0;
    return left > 0;
  };
  const passChanged = (): boolean => {
    const handle = changed[next++] as number;
    const start = arena.startOf(handle);
    return pass(arena.chunkOf(handle), start, start + arena.sizeOf(handle), handle);
  };
  const where = overlay.storedIndex(index);
  if (where !== undefined && left > 0) {
    const { from, to, isDownward = false } = boundsOf(where, overlay, range);
    const sign = isDownward ? -1 : 1;
    const nextKey = (handle = changed[next]): Uint8Array | undefined =>
      handle === undefined
        ? undefined
        : entryKeyOf(where, overlay, arena.chunkOf(handle), arena.startOf(handle));
    let key = nextKey();
    overlay.walkUnchanged(where, { from, to, isDownward, expected: limit }, (entryKey, tuple) => {
      for (; key !== undefined && compareKeys(key, entryKey) * sign < 0; key = nextKey())
        if (!passChanged()) return false;
      const isHidden = seen !== 'all' && sharding?.hidesTuple(tuple, seen) === true;
      return isHidden || pass(tuple, 0, tuple.length, 0);
    });
  }
  while (left > 0 && next < changed.length) passChanged();
}

/** Returns the first visible rows of the range that are in memory. Throws if the index does not support the range. */
function changedRows({ space, index, range, limit, seen }: MergedRange): readonly number[] {
  const selection = new Selection();
  selection.start(space, index, range, seen === 'all' ? 0 : seen);
  const next = (): number => (seen === 'all' ? selection.nextOfAll() : selection.next());
  const handles: number[] = [];
  for (let handle = next(); handle !== 0 && handles.length < limit; handle = next())
    handles.push(handle);
  return handles;
}
