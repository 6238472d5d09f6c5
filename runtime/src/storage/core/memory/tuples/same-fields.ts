import { skip } from '../../../../net/core/msgpack/skip.ts';
import type { Arena } from '../allocation/arena.ts';
import { locateField, MISSING } from './raw-values.ts';

/** A tuple whose fields start at `positions` in `bytes`. */
interface Located {
  readonly bytes: Uint8Array;
  readonly positions: Int32Array;
}

/** Returns whether each of these fields has the same bytes in the stored tuple and in the other one, or is in neither. */
export function hasSameFields(
  arena: Arena,
  handle: number,
  { bytes, positions }: Located,
  fields: readonly number[],
): boolean {
  const stored = arena.chunkOf(handle);
  const start = arena.startOf(handle);
  for (const field of fields) {
    const own = locateField(stored, start, field);
    const other = positions[field] ?? MISSING;
    if (own === MISSING || other === MISSING) {
      if (own !== other) return false;
      continue;
    }
    // No encoded value is a prefix of another, so equal bytes up to one value's end mean equal values.
    for (let at = 0, size = skip(stored, own) - own; at < size; at++)
      if (stored[own + at] !== bytes[other + at]) return false;
  }
  return true;
}
