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

/** The items of a container, which become a map when one is first looked up. Most rows are only read. */
type Items = Map<Place, RememberedItem> | readonly (readonly [Place, RememberedItem])[];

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

/** Its constructor returns the given object, so a subclass adds its private fields to that object. */
// eslint-disable-next-line @typescript-eslint/no-extraneous-class -- Only a base class can choose the object that gets the fields.
export class Existing {
  constructor(container: object) {
    // biome-ignore lint/correctness/noConstructorReturn: That is the purpose of this class.
    return container;
  }
}

/**
 * Keeps a container's items in a private field of the container, which is as invisible to a role as a `WeakMap`. Every
 * row with a UUID needs one, and an entry in a `WeakMap` costs more than decoding the row.
 */
class Remembering extends Existing {
  /** It is made for the first map that needs it. Most processes see none, and so never search it. */
  static keys: WeakMap<object, readonly RememberedKey[]> | undefined;
  #items: Items;

  private constructor(container: object, items: Items) {
    super(container);
    this.#items = items;
  }

  static itemsOf(container: object): Map<Place, RememberedItem> | undefined {
    if (!(#items in container)) return undefined;
    if (!(container.#items instanceof Map)) container.#items = new Map(container.#items);
    return container.#items;
  }

  static attach(container: object, items: Items): object {
    return new Remembering(container, items);
  }
}

/** Records an item's encoding. The container must not be frozen yet. */
export function rememberItem(container: object, place: Place, item: RememberedItem): void {
  const known = itemsOf(container);
  if (known === undefined)
    rememberItems(container, new Map<Place, RememberedItem>().set(place, item));
  else known.set(place, item);
}

/** Records all items of a new container at once. */
export function rememberItems(container: object, items: Items): void {
  Remembering.attach(container, items);
}

/** A caller's key or row may turn out to be any value. */
function itemsOf(container: unknown): Map<Place, RememberedItem> | undefined {
  return typeof container === 'object' && container !== null
    ? Remembering.itemsOf(container)
    : undefined;
}

export function rememberKeys(map: object, original: readonly RememberedKey[]): void {
  Remembering.keys ??= new WeakMap();
  Remembering.keys.set(map, original);
}

export function isRemembered(container: object): boolean {
  return itemsOf(container) !== undefined || Remembering.keys?.has(container) === true;
}

/**
 * Returns the original keys of a decoded map, or undefined if they were all valid UTF-8 strings, which lose nothing.
 */
export function rememberedKeys(map: object): readonly RememberedKey[] | undefined {
  return Remembering.keys?.get(map);
}

/** Returns the original encoding of the item at `place` if `value` is unchanged, and otherwise `value`. */
export function exactItem(container: object, place: Place, value: unknown): unknown {
  const item = itemsOf(container)?.get(place);
  return item !== undefined && Object.is(item.plain, value) ? item.encoded : value;
}

/** Lets a shallow copy of a row keep the original encodings of its values. */
export function rememberCopy(original: object, copy: object): void {
  for (const [place, item] of itemsOf(original) ?? []) rememberItem(copy, place, item);
}

/** Lets a value keep its original encoding when it is copied to another row under the name `as`. */
export function rememberAs(original: object, name: string, copy: object, as: string): void {
  const item = itemsOf(original)?.get(name);
  if (item !== undefined) rememberItem(copy, as, item);
}

/** Copies the remembered encodings of a tuple's fields to the row object that was built from it. */
export function rememberFields(
  tuple: object,
  row: object,
  format: readonly { readonly name: string }[],
): void {
  const items = itemsOf(tuple);
  if (items === undefined) return;
  for (const [field, item] of items) {
    const name = format[field as number]?.name;
    if (name !== undefined) rememberItem(row, name, item);
  }
}

/** Copies the remembered encodings of some items of a row or tuple to the key that was built from them. */
export function rememberParts(row: object, key: object, places: readonly Place[]): void {
  for (const [part, place] of places.entries()) {
    const item = itemsOf(row)?.get(place);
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
