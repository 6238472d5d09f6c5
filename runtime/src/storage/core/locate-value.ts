/** Finds a nested value in a field without decoding its MessagePack. */
import { decode } from '../../net/core/msgpack/decode.ts';
import { skip, skipMany } from '../../net/core/msgpack/skip.ts';
import type { PathStep } from './field-path.ts';
import { MISSING } from './memory/tuples/raw-values.ts';
import { mapStart } from './nested-update.ts';
import { arrayStart, isText, itemCount } from './tuple-update-operations.ts';

/** Returns the offset of the value at the path, or `MISSING` if there is none. */
export function locateValue(bytes: Uint8Array, at: number, path: readonly PathStep[]): number {
  let position = at;
  for (const step of path) {
    if (position === MISSING) break;
    position =
      typeof step === 'number' ? itemOf(bytes, position, step) : valueOf(bytes, position, step);
  }
  return position;
}

function itemOf(bytes: Uint8Array, at: number, place: number): number {
  const firstAt = arrayStart(bytes, at);
  const isThere = firstAt >= 0 && place < itemCount(bytes, at, firstAt);
  return isThere ? skipMany(bytes, firstAt, place) : MISSING;
}

function valueOf(bytes: Uint8Array, at: number, key: string): number {
  const firstAt = mapStart(bytes, at);
  let keyAt = firstAt;
  for (let left = firstAt < 0 ? 0 : itemCount(bytes, at, firstAt); left > 0; left--) {
    const valueAt = skip(bytes, keyAt);
    if (isText(bytes[keyAt] as number) && decode(bytes, keyAt) === key) return valueAt;
    keyAt = skip(bytes, valueAt);
  }
  return MISSING;
}
