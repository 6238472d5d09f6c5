/**
 * Remembers the original MessagePack encoding of those items of a decoded array or map that plain JavaScript cannot
 * represent exactly, such as the double 2.0.
 *
 * A role that reads a row and writes it back must not change the values that it did not touch. When an array or object
 * is encoded again, each item that still has its decoded value is therefore written in its original encoding.
 */
import type { EncodedValue } from './encoded-value.ts';

type Place = string | number;

export interface RememberedItem {
  readonly plain: unknown;
  readonly encoded: EncodedValue;
}

export interface RememberedKey {
  /** The property name that represents the key. */
  readonly name: string;
  readonly key: EncodedValue;
  /**
   * Two different keys, such as `1` and `"1"`, can become the same JavaScript property, which keeps only the later
   * value. For the earlier key, this holds the value that was overwritten. Otherwise it is undefined.
   */
  readonly shadowed: EncodedValue | undefined;
}

const items = new WeakMap<object, Map<Place, RememberedItem>>();
const keys = new WeakMap<object, readonly RememberedKey[]>();

export function rememberItem(container: object, place: Place, item: RememberedItem): void {
  const known = items.get(container);
  if (known === undefined) items.set(container, new Map([[place, item]]));
  else known.set(place, item);
}

export function rememberKeys(map: object, original: readonly RememberedKey[]): void {
  keys.set(map, original);
}

export function isRemembered(container: object): boolean {
  return items.has(container) || keys.has(container);
}

/**
 * Returns the original keys of a decoded map, or undefined if they were all valid UTF-8 strings, which lose nothing.
 */
export function rememberedKeys(map: object): readonly RememberedKey[] | undefined {
  return keys.get(map);
}

/** Returns the original encoding of the item at `place` if `value` is unchanged, and otherwise `value`. */
export function exactItem(container: object, place: Place, value: unknown): unknown {
  const item = items.get(container)?.get(place);
  return item !== undefined && Object.is(item.plain, value) ? item.encoded : value;
}

/** Lets a shallow copy of a row keep the original encodings of its values. */
export function rememberCopy(original: object, copy: object): void {
  for (const [place, item] of items.get(original) ?? []) rememberItem(copy, place, item);
}

/** Copies the remembered encodings of a tuple's fields to the row object that was built from it. */
export function rememberFields(
  tuple: object,
  row: object,
  format: readonly { readonly name: string }[],
): void {
  for (const [field, item] of items.get(tuple) ?? []) {
    const name = format[field as number]?.name;
    if (name !== undefined) rememberItem(row, name, item);
  }
}

/** Copies the remembered encodings of some items of a row or tuple to the key that was built from them. */
export function rememberParts(row: object, key: object, places: readonly Place[]): void {
  for (const [part, place] of places.entries()) {
    const item = items.get(row)?.get(place);
    if (item !== undefined) rememberItem(key, part, item);
  }
}

/**
 * Like `exactItem`, but for a part of a key or a cursor, so the encoding is restored only where it affects comparison.
 * That is so for a string, which may have been a UUID or bytes that are not UTF-8. It is not so for a number: the
 * double 2.0 and the integer 2 are the same key.
 */
export function exactPart<Item>(container: object, place: Place, value: Item): Item | EncodedValue {
  return typeof value === 'string' ? (exactItem(container, place, value) as Item) : value;
}
