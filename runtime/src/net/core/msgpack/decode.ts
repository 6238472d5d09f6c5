/**
 * Reads values from MessagePack.
 *
 * The bytes are known to be valid (`checkedEnd` has accepted them, or we wrote them). Integers are numbers where these
 * are exact and bigints beyond 2^53. Keys of maps become text: a number its digits. A UUID is its text.
 * What is stored again must be read with `decode-exact.ts` or `decode-remembering.ts`, which lose nothing.
 */
import { DateTime, dateTimeFromBytes } from '../values/datetime.ts';
import { Decimal, decimalFromBytes } from '../values/decimal.ts';
import { setKey, type Value } from '../values/values.ts';
import { Extension, extensionType, uuidText } from './extension.ts';

const utf8 = new TextDecoder('utf-8', { ignoreBOM: true });
/** Up to here a loop costs less than a call. */
const SHORT_TEXT = 24;
/** A text is made in one piece: one that grows by a sign at a time is copied as often. */
const unitsBySize = Array.from({ length: SHORT_TEXT + 1 }, (_, size) =>
  Array.from({ length: size }, () => 0),
);

export function decode(bytes: Uint8Array, at = 0): Value {
  return new MsgpackReader(bytes, at).value();
}

/** Reads value after value; `reset` gives it other bytes. */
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

  value(): Value {
    const first = this.#bytes[this.position++] as number;
    if (first < 0x80) return first;
    if (first >= 0xe0) return first - 0x100;
    if (first >= 0xc0) return this.#long(first);
    if (first >= 0xa0) return this.#text(first & 0x1f);
    return first >= 0x90 ? this.#array(first & 0x0f) : this.#map(first & 0x0f);
  }

  /** The number of values in the array here; the position is then that of the first. */
  arrayHeader(): number {
    const first = this.#bytes[this.position++] as number;
    if (first < 0xa0) return first & 0x0f;
    return first === 0xdc ? this.#uint16() : this.#uint32();
  }

  /** The number of entries in the map here; the position is then that of the first key. */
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

  /** An integer of 64 bits by its upper half; the lower follows. */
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
    // Not `slice`: of a Buffer that would be a view.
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
      const key = this.value();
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

  /** A checksum does not prove that a file's lengths are true, and a false one must not allocate gigabytes. */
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
    return this.#uint16() * 0x1_0000 + this.#uint16();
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

/** The property that stands for a key. Arrays, maps and binaries have no name of their own. */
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
