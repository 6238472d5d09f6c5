/**
 * Compares stored rows with the values of conditions, part by part, as indexes compare them. A condition therefore
 * means the same whether an index or a filter serves it. Nil sorts first, numbers compare by value across types, and
 * strings compare by their collation.
 */
import { decode } from '../../../net/core/msgpack/decode.ts';
import { encodeWith } from '../../../net/core/msgpack/encode.ts';
import { skip } from '../../../net/core/msgpack/skip.ts';
import { EncodedValue } from '../../../net/core/values/encoded-value.ts';
import { compareValues, type Value } from '../../../net/core/values/values.ts';
import { locateValue } from '../../../storage/core/locate-value.ts';
import { kindOf } from '../../../storage/core/memory/tuples/kind-of.ts';
import { asKey } from '../../../storage/core/memory/tuples/raw-paths.ts';
import {
  compareRaw,
  compareScalars,
  fieldCount,
  firstField,
  integerAt,
  isNil,
  kinds,
  locateField,
  MISSING,
  type RawValue,
} from '../../../storage/core/memory/tuples/raw-values.ts';
import { pathOf } from '../../../storage/core/spaces/index-paths.ts';
import type { IndexPart } from '../../../storage/core/spaces/space-definition.ts';
import { encodeField } from '../../../storage/core/spaces/tuple-bytes.ts';
import { arrayStart } from '../../../storage/core/tuple-update-operations.ts';

/**
 * Returns a negative number if the row at `at` is less than some fixed values. Parts with `[*]` are read from the array
 * item at the offset `itemAt`.
 */
export type RowComparison = (bytes: Uint8Array, at: number, itemAt: number) => number;

export function rowComparison(
  parts: readonly IndexPart[],
  values: readonly Value[],
): RowComparison {
  if (values.length === 1) return partComparison(parts[0] as IndexPart, values[0] as Value);
  const compares = values.map((value, at) => partComparison(parts[at] as IndexPart, value));
  return (bytes, at, itemAt) => {
    for (const compare of compares) {
      const side = compare(bytes, at, itemAt);
      if (side !== 0) return side;
    }
    return 0;
  };
}

function partComparison(part: IndexPart, value: Value): RowComparison {
  const { field, type, path } = part;
  if (
    path === undefined &&
    (type === 'unsigned' || type === 'integer') &&
    Number.isSafeInteger(value)
  ) {
    // A stored integer that a double cannot hold is rounded, but not into the safe range.
    return (bytes, at) => {
      const fieldAt = locateField(bytes, at, field);
      return isNil(bytes, fieldAt) ? -1 : integerAt(bytes, fieldAt) - (value as number);
    };
  }
  const compare = valueComparison(part, value);
  if (path === undefined) return (bytes, at) => compare(bytes, locateField(bytes, at, field));
  return (bytes, at, itemAt) => {
    const nested = partAt(part, bytes, at, itemAt);
    return compare(nested.bytes, nested.at);
  };
}

/** Returns the value of a part in the row at `at`. A part with `[*]` is read from the array item at `itemAt`. */
export function partAt(part: IndexPart, bytes: Uint8Array, at: number, itemAt: number): RawValue {
  const { steps, inItem } = pathOf(part);
  const from = inItem === undefined ? locateField(bytes, at, part.field) : itemAt;
  return asKey(part, bytes, locateValue(bytes, from, inItem ?? steps));
}

/** Returns the offsets of the items of the array that a part with `[*]` goes through. Anything but an array has none. */
export function itemsOf(part: IndexPart, bytes: Uint8Array, at: number): readonly number[] {
  const arrayAt = locateValue(bytes, locateField(bytes, at, part.field), pathOf(part).steps);
  if (arrayAt === MISSING || arrayStart(bytes, arrayAt) < 0) return [];
  const items: number[] = [];
  let itemAt = firstField(bytes, arrayAt);
  for (let left = fieldCount(bytes, arrayAt); left > 0; left--) {
    items.push(itemAt);
    itemAt = skip(bytes, itemAt);
  }
  return items;
}

/** Compares two keys by the parts that both have. */
export function compareKeyValues(
  parts: readonly IndexPart[],
  a: readonly Value[],
  b: readonly Value[],
): number {
  for (let at = 0; at < a.length && at < b.length; at++) {
    const part = parts[at] as IndexPart;
    const left = a[at] as Value;
    const right = b[at] as Value;
    const side =
      left instanceof EncodedValue || right instanceof EncodedValue
        ? valueComparison(part, right)(encoded(part, left), 0)
        : compareValues(left, right, part.collation);
    if (side !== 0) return side;
  }
  return 0;
}

/** Sorts keys in ascending order, and drops those that equal or extend another, so that no row matches two of them. */
export function distinctKeys(
  parts: readonly IndexPart[],
  keys: readonly (readonly Value[])[],
): readonly (readonly Value[])[] {
  const sorted = keys.toSorted((a, b) => compareKeyValues(parts, a, b) || a.length - b.length);
  const kept: (readonly Value[])[] = [];
  for (const key of sorted) {
    const last = kept.at(-1);
    if (last === undefined || compareKeyValues(parts, last, key) !== 0) kept.push(key);
  }
  return kept;
}

/** Returns the first position below `count` that is not `isBefore`, or `count`. All positions that are must come first. */
export function firstNotBefore(count: number, isBefore: (at: number) => boolean): number {
  let low = 0;
  for (let high = count; low < high;) {
    const middle = (low + high) >>> 1;
    if (isBefore(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}

function encoded({ type }: IndexPart, value: Value): Uint8Array {
  return encodeWith((writer) => encodeField(type, value, writer));
}

function valueComparison(part: IndexPart, given: Value): (bytes: Uint8Array, at: number) => number {
  const { collation, type, path } = part;
  // A nested value has its type only because of an index, which this storage may have dropped.
  const kind = type === 'any' ? undefined : path === undefined ? kindOf(part) : kinds.collated;
  const probe = encoded(part, given);
  const isProbeNil = isNil(probe, 0);
  const value = kind === undefined ? decode(probe, 0) : null;
  return (bytes, at) => {
    if (isProbeNil || isNil(bytes, at)) return Number(isProbeNil) - Number(isNil(bytes, at));
    // Raw bytes are compared in an index's order, but none is defined for type `any`, so the value is decoded. A stored
    // UUID then equals its string form, because a role's code can give a UUID in a condition only as a string.
    if (kind === undefined) return compareValues(decode(bytes, at), value, collation);
    if (kind !== kinds.collated) return compareRaw(kind, bytes, at, probe, 0);
    return compareScalars(bytes, at, probe, 0, collation);
  };
}
