/**
 * Copies the data that several calls would otherwise share, such as a default or a parsed config section.
 *
 * Plain objects, arrays, maps, sets, binaries and dates are copied at every depth. Any other object, and one with
 * methods, is shared: it is either immutable, like a `Decimal`, or has state of its own that a copy would break.
 */

type Copies = Map<object, object>;

/** Copying more values than this for every call would cost more than the call itself. */
const COPIED_VALUES_MAX = 500;

export function copyData<Data>(data: Data): Data {
  return isObject(data) ? (copyOf(data, new Map()) as Data) : data;
}

/**
 * Returns a function that hands out the data, so that no caller can change it for another. Each gets its own copy of
 * small data. Large data is shared, with its objects and arrays frozen.
 */
export function protectedData<Data>(data: Data): () => Data {
  const copies: Copies = new Map();
  const own = copyOf(data, copies) as Data;
  const size = [...copies.values()].reduce((sum, copy) => sum + sizeOf(copy), 0);
  if (size <= COPIED_VALUES_MAX) return () => copyData(own);
  for (const copy of copies.values()) if (!(copy instanceof Uint8Array)) Object.freeze(copy);
  return () => own;
}

function sizeOf(copy: object): number {
  if (copy instanceof Uint8Array) return copy.length / Float64Array.BYTES_PER_ELEMENT;
  return copy instanceof Map || copy instanceof Set ? copy.size : Object.keys(copy).length;
}

function isObject(data: unknown): data is object {
  return typeof data === 'object' && data !== null;
}

function copyOf(data: unknown, copies: Copies): unknown {
  if (!isObject(data)) return data;
  const copy = copies.get(data) ?? newCopy(data, copies);
  if (copy !== data) copies.set(data, copy);
  return copy;
}

function newCopy(data: object, copies: Copies): object {
  switch (Object.getPrototypeOf(data)) {
    case Object.prototype:
      return hasMethods(data) ? data : withMembers(data, { ...data }, copies);
    case null:
      return withMembers(data, Object.assign(Object.create(null) as object, data), copies);
    case Array.prototype:
      return withMembers(data, (data as unknown[]).slice(), copies);
    case Map.prototype:
      return mapCopy(data as Map<unknown, unknown>, copies);
    case Set.prototype:
      return new Set(data as Set<unknown>);
    case Date.prototype:
      return structuredClone(data);
    default:
      // A `Buffer`'s own `slice` would return a view of the same bytes.
      return data instanceof Uint8Array ? Uint8Array.prototype.slice.call(data) : data;
  }
}

function hasMethods(data: object): boolean {
  return Object.values(data).some((member) => typeof member === 'function');
}

function withMembers(data: object, shallow: object, copies: Copies): object {
  const copy = shallow as Record<string | number, unknown>;
  copies.set(data, copy);
  for (const key of Array.isArray(shallow) ? shallow.keys() : Object.keys(shallow)) {
    const member = copy[key];
    if (isObject(member)) copy[key] = copyOf(member, copies);
  }
  return Object.isFrozen(data) ? Object.freeze(copy) : copy;
}

/** The keys stay the same, like the members of a set, because they are looked up by identity. */
function mapCopy(data: ReadonlyMap<unknown, unknown>, copies: Copies): object {
  const copy = new Map<unknown, unknown>();
  copies.set(data, copy);
  for (const [key, member] of data) copy.set(key, copyOf(member, copies));
  return copy;
}
