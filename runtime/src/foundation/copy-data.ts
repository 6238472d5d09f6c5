/**
 * Copies the data that several calls would otherwise share, such as a default or a parsed config section.
 *
 * Plain objects, arrays, maps, sets, binaries and dates are copied at every depth. Any other object, and one with
 * methods, is shared: it is either immutable, like a `Decimal`, or has state of its own that a copy would break.
 */

export function copyData<Data>(data: Data): Data {
  return isObject(data) ? (copyOf(data, new Map()) as Data) : data;
}

/** Copies an object, but not its members. Returns the object itself if it is of a kind that is shared. */
export function shallowCopy(data: object): object {
  switch (Object.getPrototypeOf(data)) {
    case Object.prototype:
      return hasMethods(data) ? data : { ...data };
    case null:
      return Object.assign(Object.create(null) as object, data);
    case Array.prototype:
      return (data as unknown[]).slice();
    // The keys of a map stay the same, like the members of a set, because they are looked up by identity.
    case Map.prototype:
      return new Map(data as Map<unknown, unknown>);
    case Set.prototype:
      return new Set(data as Set<unknown>);
    case Date.prototype:
      return structuredClone(data);
    default:
      // A `Buffer`'s own `slice` would return a view of the same bytes.
      return data instanceof Uint8Array ? Uint8Array.prototype.slice.call(data) : data;
  }
}

/** Whether it is an array or a plain object. */
export function isPlainData(data: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(data);
  return Array.isArray(data) || prototype === Object.prototype || prototype === null;
}

function isObject(data: unknown): data is object {
  return typeof data === 'object' && data !== null;
}

function hasMethods(data: object): boolean {
  return Object.values(data).some((member) => typeof member === 'function');
}

function copyOf(data: object, copies: Map<object, object>): object {
  const known = copies.get(data);
  if (known !== undefined) return known;
  const copy = shallowCopy(data);
  copies.set(data, copy);
  if (copy === data) return data;
  if (copy instanceof Map)
    for (const [key, member] of copy) if (isObject(member)) copy.set(key, copyOf(member, copies));
  if (!isPlainData(copy)) return copy;
  const members = copy as Record<string | number, unknown>;
  for (const key of Array.isArray(copy) ? copy.keys() : Object.keys(copy)) {
    const member = members[key];
    if (isObject(member)) members[key] = copyOf(member, copies);
  }
  return Object.isFrozen(data) ? Object.freeze(copy) : copy;
}
