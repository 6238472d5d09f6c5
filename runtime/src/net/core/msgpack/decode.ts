/**
 * Decodes MessagePack into plain values.
 *
 * The input must be valid: either `checkedEnd` has accepted it, or Tonearm wrote it. An integer becomes a number if it
 * is a safe integer, and a bigint otherwise. Map keys and UUIDs become strings. Data that will be stored again must be
 * read with `decode-exact.ts` or `decode-remembering.ts`, which lose nothing.
 */
import { DateTime, dateTimeFromBytes } from '../values/datetime.ts';
import { Decimal, decimalFromBytes } from '../values/decimal.ts';
import { setKey, type Value } from '../values/values.ts';
import { Extension, extensionType, uuidText } from './extension.ts';
import { unitAt } from './unit-at.ts';

const utf8 = new TextDecoder('utf-8', { ignoreBOM: true });
/** Up to this length, a loop is faster than a call of `TextDecoder`. It includes the text of a UUID. */
const SHORT_TEXT = 36;
/** Scratch arrays for building a string in one call. Appending one character at a time would copy it repeatedly. */
const unitsBySize = Array.from({ length: SHORT_TEXT + 1 }, (_, size) =>
  Array.from({ length: size }, () => 0),
);
/**
 * Recent map keys, by a hash of their bytes. V8 must look a new string up in its table of names before it can set a
 * property, which costs more than decoding the string. It does so only once for a string that is used again.
 */
const recentKeys = Array.from({ length: 512 }, () => '');
const RECENT_KEY_MAX = 64;

export function decode(bytes: Uint8Array, at = 0): Value {
  return new MsgpackReader(bytes, at).value();
}

/** Reads consecutive values. `reset` points it at another buffer. */
export class MsgpackReader {
  position: number;
  #bytes: Uint8Array;
  #view: DataView | undefined;

  constructor(bytes: Uint8Array, at = 0) {
    this.#bytes = bytes;
    this.position = at;
  }

  get bytes(): Uint8Array {
    return this.#bytes;
  }

  reset(bytes: Uint8Array, at: number): void {
    if (bytes !== this.#bytes) {
      this.#bytes = bytes;
      this.#view = undefined;
    }
    this.position = at;
  }

  /** Reads the key of a map, or another string that recurs. The result is the same as that of `value`. */
  key(): Value {
    const bytes = this.#bytes;
    const first = bytes[this.position] as number;
    const isLong = first === 0xd9;
    const size = isLong ? (bytes[this.position + 1] as number) : first - 0xa0;
    if (!(size >= 1 && size <= (isLong ? RECENT_KEY_MAX : 31))) return this.value();
    const start = this.position + (isLong ? 2 : 1);
    let hash = size;
    for (let at = 0; at < size; at++) hash = (hash * 31 + (bytes[start + at] as number)) & 0xffff;
    const slot = hash % recentKeys.length;
    const known = recentKeys[slot] as string;
    if (known.length !== size || !isAsciiAt(bytes, start, known))
      return (recentKeys[slot] = this.value() as string);
    this.position = start + size;
    return known;
  }

  value(): Value {
    const first = this.#bytes[this.position++] as number;
    if (first < 0x80) return first;
    if (first >= 0xe0) return first - 0x100;
    if (first >= 0xc0) return this.#long(first);
    if (first >= 0xa0) return this.#text(first & 0x1f);
    return first >= 0x90 ? this.#array(first & 0x0f) : this.#map(first & 0x0f);
  }

  /** Reads an integer whose first byte is one of 0xcc to 0xd3. */
  integer(): Value {
    return this.#number(this.#bytes[this.position++] as number);
  }

  /** Returns the length of the array at the current position, and advances to its first item. */
  arrayHeader(): number {
    const first = this.#bytes[this.position++] as number;
    if (first < 0xa0) return first & 0x0f;
    return first === 0xdc ? this.#uint16() : this.#uint32();
  }

  /** Returns the size of the map at the current position, and advances to its first key. */
  mapHeader(): number {
    const first = this.#bytes[this.position++] as number;
    if (first < 0x90) return first & 0x0f;
    return first === 0xde ? this.#uint16() : this.#uint32();
  }

  #long(first: number): Value {
    switch (first) {
      case 0xc2:
        return false;
      case 0xc3:
        return true;
      case 0xc4:
        return this.#binary(this.#uint8());
      case 0xc5:
        return this.#binary(this.#uint16());
      case 0xc6:
        return this.#binary(this.#uint32());
      case 0xd9:
        return this.#text(this.#uint8());
      case 0xda:
        return this.#text(this.#uint16());
      case 0xdb:
        return this.#text(this.#uint32());
      case 0xdc:
        return this.#array(this.#uint16());
      case 0xdd:
        return this.#array(this.#uint32());
      default:
        return this.#rare(first);
    }
  }

  #rare(first: number): Value {
    switch (first) {
      case 0xde:
        return this.#map(this.#uint16());
      case 0xdf:
        return this.#map(this.#uint32());
      case 0xc7:
        return this.#extension(this.#uint8());
      case 0xc8:
        return this.#extension(this.#uint16());
      case 0xc9:
        return this.#extension(this.#uint32());
      default:
        if (first >= 0xd4) return this.#extension(1 << (first - 0xd4));
        return first === 0xc0 ? null : this.#number(first);
    }
  }

  #number(first: number): Value {
    switch (first) {
      case 0xcc:
        return this.#uint8();
      case 0xcd:
        return this.#uint16();
      case 0xce:
        return this.#uint32();
      case 0xcf:
        return this.#wide(this.#uint32());
      case 0xd0:
        return (this.#uint8() << 24) >> 24;
      case 0xd1:
        return (this.#uint16() << 16) >> 16;
      case 0xd2:
        return this.#uint32() | 0;
      case 0xd3:
        return this.#wide(this.#uint32() | 0);
      case 0xca:
        return this.#dataView().getFloat32(this.#take(4));
      default:
        return this.#dataView().getFloat64(this.#take(8));
    }
  }

  /** Reads the lower half of a 64-bit integer, and combines it with the given upper half. */
  #wide(upper: number): number | bigint {
    const lower = this.#uint32();
    if (upper >= -0x20_0000 && upper < 0x20_0000) {
      const value = upper * 0x1_0000_0000 + lower;
      if (Number.isSafeInteger(value)) return value;
    }
    return (BigInt(upper) << 32n) | BigInt(lower);
  }

  #text(size: number): string {
    const bytes = this.#bytes;
    const start = this.#take(size);
    const end = start + size;
    if (size <= SHORT_TEXT) {
      const units = unitsBySize[size] as number[];
      let all = 0;
      for (let at = 0; at < size; at++) all |= units[at] = bytes[start + at] as number;
      if (all < 0x80) return String.fromCharCode(...units);
    }
    return utf8.decode(bytes.subarray(start, end));
  }

  #binary(size: number): Uint8Array {
    const start = this.#take(this.#fitting(size));
    // `slice` would return a view instead of a copy if the input is a Buffer.
    const copy = new Uint8Array(size);
    copy.set(this.#bytes.subarray(start, start + size));
    return copy;
  }

  #array(count: number): readonly Value[] {
    const items: Value[] = [];
    for (let left = this.#fitting(count); left > 0; left--) items.push(this.value());
    return items;
  }

  #map(count: number): { readonly [key: string]: Value } {
    const map: Record<string, Value> = {};
    for (let left = this.#fitting(count); left > 0; left--) {
      const key = this.key();
      const name = typeof key === 'string' ? key : keyText(key);
      setKey(map, name, this.value());
    }
    return map;
  }

  #extension(size: number): Value {
    const type = (this.#uint8() << 24) >> 24;
    const start = this.#take(this.#fitting(size));
    const bytes = this.#bytes;
    const known = knownExtension(type, bytes, start, start + size);
    return known ?? new Extension(type, Uint8Array.from(bytes.subarray(start, start + size)));
  }

  /**
   * Returns `count`, or throws if fewer bytes remain. A file can hold a wrong length despite a valid checksum, and that
   * must not make the decoder allocate gigabytes.
   */
  #fitting(count: number): number {
    if (count <= this.#bytes.length - this.position) return count;
    throw new RangeError(`a MessagePack value of length ${count} goes past the end of its data`);
  }

  #uint8(): number {
    return this.#bytes[this.position++] as number;
  }

  #uint16(): number {
    const at = this.#take(2);
    return ((this.#bytes[at] as number) << 8) | (this.#bytes[at + 1] as number);
  }

  #uint32(): number {
    const bytes = this.#bytes;
    const at = this.#take(4);
    const upper = ((bytes[at] as number) << 8) | (bytes[at + 1] as number);
    return upper * 0x1_0000 + (((bytes[at + 2] as number) << 8) | (bytes[at + 3] as number));
  }

  #take(size: number): number {
    const at = this.position;
    this.position = at + size;
    return at;
  }

  #dataView(): DataView {
    const { buffer, byteOffset, byteLength } = this.#bytes;
    this.#view ??= new DataView(buffer, byteOffset, byteLength);
    return this.#view;
  }
}

/** Returns the property name for a map key. Arrays, maps and binaries all become `[object]`. */
export function keyText(key: Value): string {
  if (typeof key !== 'object' || key === null) return String(key);
  return key instanceof Decimal || key instanceof DateTime ? key.toString() : '[object]';
}

function knownExtension(
  type: number,
  bytes: Uint8Array,
  start: number,
  end: number,
): Value | undefined {
  if (type === extensionType.decimal) return decimalFromBytes(bytes, start, end);
  if (type === extensionType.dateTime) return dateTimeFromBytes(bytes, start, end);
  return type === extensionType.uuid && end - start === 16 ? uuidText(bytes, start) : undefined;
}

/** Returns whether `text` is ASCII, and the bytes from `start` on spell it. */
export function isAsciiAt(bytes: Uint8Array, start: number, text: string): boolean {
  // Strings that are compared often share their beginning, as ids do.
  for (let at = text.length - 1; at >= 0; at--) {
    const unit = unitAt(text, at);
    if (unit >= 0x80 || unit !== bytes[start + at]) return false;
  }
  return true;
}
