/**
 * Encodes index keys as bytes that sort in index order.
 *
 * Every part is self-delimiting, so the encoding of a partial key is a prefix of exactly the full keys that match it.
 * Nil sorts first. Values that a memory space finds equal, such as 1.0 and 1.00, have the same bytes. Collated strings
 * have no such encoding, and are rejected when the index is created.
 */
import { ClusterError } from '../../../foundation/errors.ts';
import { decode } from '../../../net/core/msgpack/decode.ts';
import { isUuidAt } from '../../../net/core/msgpack/extension.ts';
import { skip } from '../../../net/core/msgpack/skip.ts';
import { DateTime } from '../../../net/core/values/datetime.ts';
import { Decimal } from '../../../net/core/values/decimal.ts';
import { tenTo } from '../../../net/core/values/digits.ts';
import { kindOf } from '../memory/tuples/kind-of.ts';
import { nanosecondsAt, secondsAt } from '../memory/tuples/raw-extensions.ts';
import {
  compareWithDouble,
  doubleAt,
  firstField,
  integerAt,
  isNil,
  type Kind,
  kinds,
  locateField,
  runLength,
  runStart,
} from '../memory/tuples/raw-values.ts';
import type { IndexDefinition, IndexPart } from '../spaces/space-definition.ts';

const NIL = 0;
const LOW = 1;
const HIGH = 2;
const FIRST_CAPACITY = 256;
const WORD = 0x1_0000_0000;
/** A decimal has at most this many digits on either side of its point. */
const DECIMAL_DIGITS = 38;
/** Adding this makes every decimal positive, once its point is moved behind its last possible digit. */
const DECIMAL_BIAS = 10n ** BigInt(2 * DECIMAL_DIGITS);
const DECIMAL_BITS = 256n;
/** The first byte of a value in a `scalar` part, which orders the types. */
const scalarTags = { boolean: 1, number: 2, string: 3, binary: 4, uuid: 5, datetime: 6 } as const;

const double = new DataView(new ArrayBuffer(8));
const utf8 = new TextEncoder();

export class IndexKeys {
  readonly definition: IndexDefinition;
  readonly #parts: readonly IndexPart[];
  readonly #kinds: readonly Kind[];
  #bytes = new Uint8Array(FIRST_CAPACITY);
  #length = 0;

  constructor(definition: IndexDefinition) {
    this.definition = definition;
    this.#parts = definition.parts;
    this.#kinds = definition.parts.map(kindOf);
  }

  /** Encodes the full key of a tuple. */
  ofTuple(bytes: Uint8Array, at: number): Uint8Array {
    this.#length = 0;
    this.#parts.forEach(({ field }, part) =>
      this.#part(part, bytes, locateField(bytes, at, field)),
    );
    return this.#bytes.slice(0, this.#length);
  }

  /** Encodes a key of `count` parts that is given as a MessagePack array. */
  ofKey(bytes: Uint8Array, keyAt: number, count: number): Uint8Array {
    this.#length = 0;
    let at = count === 0 ? 0 : firstField(bytes, keyAt);
    for (let part = 0; part < count; part++) {
      this.#part(part, bytes, at);
      at = skip(bytes, at);
    }
    return this.#bytes.slice(0, this.#length);
  }

  /** Whether the index omits the tuple because it has nil in an `excludeNull` part. */
  excludes(bytes: Uint8Array, at: number): boolean {
    return this.#parts.some(
      ({ field, excludeNull }) =>
        excludeNull === true && isNil(bytes, locateField(bytes, at, field)),
    );
  }

  /** Whether the tuple's key has a nil part. Such keys never conflict in a unique index. */
  hasNil(bytes: Uint8Array, at: number): boolean {
    return this.#parts.some(
      ({ field, isNullable }) => isNullable && isNil(bytes, locateField(bytes, at, field)),
    );
  }

  #part(part: number, bytes: Uint8Array, at: number): void {
    if (isNil(bytes, at)) this.#byte(NIL);
    else this.#value(this.#kinds[part] as Kind, bytes, at);
  }

  #value(kind: Kind, bytes: Uint8Array, at: number): void {
    switch (kind) {
      case kinds.integer:
        this.#integer(bytes, at);
        return;
      case kinds.boolean:
        this.#byte(bytes[at] === 0xc3 ? HIGH : LOW);
        return;
      case kinds.uuid:
        this.#byte(LOW);
        for (let i = 0; i < 16; i++) this.#byte(bytes[at + 2 + i] as number);
        return;
      case kinds.datetime:
        this.#safeInteger(secondsAt(bytes, at));
        this.#word(nanosecondsAt(bytes, at));
        return;
      case kinds.number:
        this.#number(bytes, at);
        return;
      case kinds.scalar:
        this.#scalar(bytes, at);
        return;
      default:
        this.#run(bytes, runStart(bytes, at), runLength(bytes, at));
    }
  }

  /** Writes a sign byte, which sorts negative numbers first, and then 64 bits in two's complement. */
  #integer(bytes: Uint8Array, at: number): void {
    const value = integerAt(bytes, at);
    if (Number.isSafeInteger(value)) {
      this.#safeInteger(value);
      return;
    }
    this.#byte(value < 0 ? LOW : HIGH);
    for (let i = 1; i <= 8; i++) this.#byte(bytes[at + i] as number);
  }

  #safeInteger(value: number): void {
    const high = Math.floor(value / WORD);
    this.#byte(value < 0 ? LOW : HIGH);
    this.#word(high);
    this.#word(value - high * WORD);
  }

  /**
   * Writes the double nearest to a number, and whether the number is below, equal to or above that double. Unless they
   * are equal, the number is a long decimal or integer, and its exact value follows.
   */
  #number(bytes: Uint8Array, at: number): void {
    const nearest = doubleAt(bytes, at);
    // Adding zero turns negative zero into zero.
    double.setFloat64(0, nearest + 0);
    const sign = double.getInt32(0) >> 31;
    this.#byte(LOW);
    this.#word(double.getInt32(0) ^ (sign | (1 << 31)));
    this.#word(double.getInt32(4) ^ sign);
    const side = Math.sign(compareWithDouble(bytes, at, nearest));
    this.#byte(1 + side);
    if (side === 0) return;
    const value = decode(bytes, at) as Decimal | bigint;
    const { unscaled, scale } = value instanceof Decimal ? value : { unscaled: value, scale: 0 };
    const exact = unscaled * tenTo(DECIMAL_DIGITS - scale) + DECIMAL_BIAS;
    for (let shift = DECIMAL_BITS - 32n; shift >= 0n; shift -= 32n)
      this.#word(Number(BigInt.asUintN(32, exact >> shift)));
  }

  #scalar(bytes: Uint8Array, at: number): void {
    const isUuid = isUuidAt(bytes, at);
    const value = isUuid ? null : decode(bytes, at);
    const write = (tag: number, kind: Kind): void => {
      this.#byte(tag);
      this.#value(kind, bytes, at);
    };
    if (isUuid) write(scalarTags.uuid, kinds.uuid);
    else if (typeof value === 'boolean') write(scalarTags.boolean, kinds.boolean);
    else if (value instanceof Uint8Array) write(scalarTags.binary, kinds.bytes);
    else if (value instanceof DateTime) write(scalarTags.datetime, kinds.datetime);
    else if (typeof value !== 'string') write(scalarTags.number, kinds.number);
    else {
      // A `scalar` part compares decoded strings, in which invalid UTF-8 has become U+FFFD.
      const text = utf8.encode(value);
      this.#byte(scalarTags.string);
      this.#run(text, 0, text.length);
    }
  }

  /** Writes a string or binary. A zero byte is escaped as 0x00 0xff, and 0x00 0x00 ends the value. */
  #run(bytes: Uint8Array, start: number, length: number): void {
    this.#byte(LOW);
    for (let i = start; i < start + length; i++) {
      const byte = bytes[i] as number;
      this.#byte(byte);
      if (byte === 0) this.#byte(0xff);
    }
    this.#byte(0);
    this.#byte(0);
  }

  #word(value: number): void {
    for (let shift = 24; shift >= 0; shift -= 8) this.#byte((value >>> shift) & 0xff);
  }

  #byte(value: number): void {
    if (this.#length === this.#bytes.length) {
      const larger = new Uint8Array(2 * this.#bytes.length);
      larger.set(this.#bytes);
      this.#bytes = larger;
    }
    this.#bytes[this.#length++] = value;
  }
}

/** Rejects an index with a part that has no order-preserving encoding. */
export function requireKeptOrder(
  space: { readonly name: string; readonly format: readonly { readonly name: string }[] },
  { name, parts }: IndexDefinition,
): void {
  const part = parts.find(({ collation }) => collation !== undefined);
  if (part === undefined) return;
  const field = space.format[part.field]?.name ?? `[${part.field}]`;
  throw new ClusterError('REQUEST_INVALID', {
    field: `${space.name}.${name}`,
    message:
      `Field "${field}" has the collation ${part.collation}, which the "disk" engine cannot ` +
      'index. Give the index part the collation binary, or keep the space in memory.',
  });
}

/** Returns the smallest key that is greater than every key with this prefix. The prefix must not be all 0xff. */
export function behindAll(bytes: Uint8Array): Uint8Array {
  let last = bytes.length - 1;
  while (bytes[last] === 0xff) last--;
  const behind = bytes.slice(0, last + 1);
  behind[last] = (behind[last] as number) + 1;
  return behind;
}

export function compareKeys(a: Uint8Array, b: Uint8Array): number {
  const shared = Math.min(a.length, b.length);
  for (let i = 0; i < shared; i++) {
    const difference = (a[i] as number) - (b[i] as number);
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}

export function joinKeys(...keys: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(keys.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const key of keys) {
    whole.set(key, at);
    at += key.length;
  }
  return whole;
}

export function bytesOf(text: string): Uint8Array {
  return Uint8Array.from(text, (character) => character.charCodeAt(0));
}

/** Converts a key to a string, so that a `Map` compares it by value. */
export function textOf(key: Uint8Array): string {
  // Spreading a typed array goes through its iterator, which is several times slower.
  return Reflect.apply(String.fromCharCode, undefined, key) as string;
}
