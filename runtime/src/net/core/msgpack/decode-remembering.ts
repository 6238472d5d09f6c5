/**
 * Decodes MessagePack for application code. The values are the same as those of `decode`, but wherever the conversion
 * loses information, the original encoding is recorded so that the value can be written back unchanged.
 */
import { EncodedValue } from '../values/encoded-value.ts';
import {
  type RememberedItem,
  type RememberedKey,
  rememberItem,
  rememberKeys,
} from '../values/remembered.ts';
import { setKey, type Value } from '../values/values.ts';
import { decode, keyText, MsgpackReader } from './decode.ts';
import { encodeWith } from './encode.ts';
import { pooledCopy } from './pooled-copy.ts';
import { isArrayAt, isMapAt, skip } from './skip.ts';

export function decodeRemembering(bytes: Uint8Array, at = 0): Value {
  return readRemembering(new MsgpackReader(bytes, at));
}

export function readRemembering(reader: MsgpackReader): Value {
  const { bytes, position } = reader;
  if (isArrayAt(bytes, position)) return readArray(reader);
  return isMapAt(bytes, position) ? readMap(reader) : reader.value();
}

/**
 * Reads the next value of an array or map. If decoding loses information, the original encoding is recorded for
 * `container[place]`, so the caller must store the value there.
 */
export function readItem(reader: MsgpackReader, container: object, place: string | number): Value {
  const { bytes, position: start } = reader;
  const plain = readRemembering(reader);
  const item = lossyItem(plain, bytes, start, reader.position);
  if (item !== undefined) rememberItem(container, place, item);
  return plain;
}

/** Returns what to remember about the value that these bytes decode to, or undefined if decoding lost nothing. */
export function lossyItem(
  plain: Value,
  bytes: Uint8Array,
  start: number,
  end: number,
): RememberedItem | undefined {
  if (!isLossy(plain, bytes[start] as number)) return undefined;
  if (bytes[start] === 0xd8) return new RememberedUuid(plain as string);
  return { plain, encoded: copy(bytes, start, end) };
}

/** A UUID in its usual encoding. The text determines its bytes, so they are made only if it is written back. */
class RememberedUuid implements RememberedItem {
  readonly plain: string;

  constructor(plain: string) {
    this.plain = plain;
  }

  get encoded(): EncodedValue {
    return new EncodedValue(encodeWith((writer) => writer.uuid(this.plain)));
  }
}

function readArray(reader: MsgpackReader): Value {
  const count = reader.arrayHeader();
  const items: Value[] = [];
  for (let index = 0; index < count; index++) items.push(readItem(reader, items, index));
  return items;
}

function readMap(reader: MsgpackReader): Value {
  const { bytes } = reader;
  const count = reader.mapHeader();
  const start = reader.position;
  const map: Record<string, Value> = {};
  let hasLossyKeys = false;
  for (let index = 0; index < count; index++) {
    const first = bytes[reader.position] as number;
    const key = reader.key();
    hasLossyKeys ||= isLossyKey(key, first);
    const name = keyText(key);
    setKey(map, name, readItem(reader, map, name));
  }
  if (hasLossyKeys) rememberKeysAt(map, bytes, start, count);
  return map;
}

/** Returns whether a key loses information as a property name. `first` is its first byte. */
export function isLossyKey(key: Value, first: number): boolean {
  return typeof key !== 'string' || isLossy(key, first);
}

/** Records the original keys of a map, whose `count` entries begin at `start`. */
export function rememberKeysAt(map: object, bytes: Uint8Array, start: number, count: number): void {
  rememberKeys(map, keysOf(bytes, start, count));
}

function keysOf(bytes: Uint8Array, start: number, count: number): readonly RememberedKey[] {
  const entries = [];
  const lastOfName = new Map<string, number>();
  for (let index = 0, at = start; index < count; index++) {
    const valueAt = skip(bytes, at);
    const end = skip(bytes, valueAt);
    const name = keyText(decode(bytes, at));
    entries.push({ name, at, valueAt, end });
    lastOfName.set(name, index);
    at = end;
  }
  return entries.map(({ name, at, valueAt, end }, index) => ({
    name,
    key: copy(bytes, at, valueAt),
    shadowed: lastOfName.get(name) === index ? undefined : copy(bytes, valueAt, end),
  }));
}

/**
 * Returns whether encoding `plain` again could lose its original type or bytes. A 32-bit float would come back as a
 * double or an integer, the double 2.0 as the integer 2, a UUID as a string, and invalid UTF-8 as U+FFFD.
 */
function isLossy(plain: Value, first: number): boolean {
  if (typeof plain === 'number')
    return first === 0xca || (first === 0xcb && Number.isSafeInteger(plain));
  if (typeof plain !== 'string') return false;
  return (first >= 0xc7 && first <= 0xd8) || plain.includes('\ufffd');
}

function copy(bytes: Uint8Array, start: number, end: number): EncodedValue {
  return new EncodedValue(pooledCopy(bytes, start, end));
}
