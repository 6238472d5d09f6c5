/** Converts a range of a disk space's index to a range of keys in the on-disk store. */

import { iterators, type Range } from '../memory/selection.ts';
import { behindAll, compareKeys, joinKeys } from './index-keys.ts';
import type { OrderedRange } from './ordered-store.ts';
import type { SpaceOverlay } from './space-overlay.ts';
import type { StoredIndex } from './stored-state.ts';

const { EQ, REQ, LT, LE, GT } = iterators;
const downward: ReadonlySet<number> = new Set([REQ, LE, LT]);

/** Returns the key that the tuple at `at` has, or would have, in the store. */
export function entryKeyOf(
  where: StoredIndex,
  overlay: SpaceOverlay,
  bytes: Uint8Array,
  at: number,
): Uint8Array {
  const own = where.keys.ofTuple(bytes, at);
  if (where.definition.id === 0) return joinKeys(where.prefix, own);
  return joinKeys(where.prefix, own, overlay.primaryKeyOf(bytes, at));
}

export function boundsOf(where: StoredIndex, overlay: SpaceOverlay, range: Range): OrderedRange {
  const { bytes, afterAt } = range;
  const isDownward = downward.has(range.iterator);
  let { from, to } = boundsOfKey(where, range);
  if (afterAt >= 0) {
    const after = entryKeyOf(where, overlay, bytes, afterAt);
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
