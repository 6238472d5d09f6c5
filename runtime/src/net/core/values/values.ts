/**
 * Defines the values that a field of a row can hold, and the order in which indexes sort them.
 *
 * The order is Tarantool's: nil, booleans, numbers of any kind by numeric value, strings (by UTF-8 bytes or a
 * collation), binaries, and timestamps. In JavaScript a UUID is a lower-case string, which sorts like the UUID's bytes.
 * Only `compareScalars`, which reads encoded values, can distinguish a UUID from a string in a `scalar` field.
 */

import { ClusterError } from '../../../foundation/errors.ts';
import { Extension } from '../msgpack/extension.ts';
import { type Collation, compareTexts } from './collations.ts';
import { DateTime } from './datetime.ts';
import { Decimal } from './decimal.ts';
import { EncodedValue, MapEntries } from './encoded-value.ts';
import { exactItem, type RememberedKey, rememberedKeys } from './remembered.ts';

export type Value =
  | null
  | boolean
  | number
  | bigint
  | string
  | Uint8Array
  | Decimal
  | DateTime
  | Extension
  | EncodedValue
  | MapEntries<Value>
  | readonly Value[]
  | { readonly [key: string]: Value };

export type Tuple = readonly Value[];

/** Any kind of number. They compare by numeric value, and NaN sorts before all others. */
export type Numeric = number | bigint | Decimal;

export function isNumeric(value: Value): value is Numeric {
  return typeof value === 'number' || typeof value === 'bigint' || value instanceof Decimal;
}

/** Negative, zero or positive as `a` is before, equal to or after `b`. Arrays and maps have no order. */
export function compareValues(a: Value, b: Value, collation?: Collation): number {
  if (typeof a === 'number' && typeof b === 'number') return compareNumbers(a, b);
  if (typeof a === 'string' && typeof b === 'string') return compareTexts(a, b, collation);
  const classes = orderClass(a) - orderClass(b);
  if (classes !== 0) return classes;
  if (isNumeric(a) && isNumeric(b)) return compareNumbers(a, b);
  return compareOthers(a, b);
}

/** Compares two booleans, two binaries or two timestamps. Any other pair counts as equal. */
function compareOthers(a: Value, b: Value): number {
  if (typeof a === 'boolean') return Number(a) - Number(b);
  if (a instanceof Uint8Array && b instanceof Uint8Array) return compareBytes(a, b);
  return a instanceof DateTime && b instanceof DateTime ? a.compare(b) : 0;
}

export function compareNumbers(a: Numeric, b: Numeric): number {
  // NaN needs its own case, because it is not equal to itself.
  if (Number.isNaN(a) || Number.isNaN(b)) return Number(Number.isNaN(b)) - Number(Number.isNaN(a));
  if (a instanceof Decimal) return a.compare(asWritten(b));
  if (b instanceof Decimal) return -b.compare(asWritten(a));
  // JavaScript compares a bigint and a number exactly, by numeric value.
  return a < b ? -1 : Number(a > b);
}

/**
 * Prepares a fractional double for comparison with a decimal. If the double can be written with 15 digits and read back
 * unchanged, it is converted to that decimal. So the double 0.1 equals the decimal 0.1, as in Tarantool.
 *
 * Tarantool also rounds all other doubles to 15 digits, but this function does not. Two different doubles could then
 * both equal the same decimal without equalling each other, and an index cannot be sorted by such an order.
 */
function asWritten(value: Numeric): Numeric {
  if (typeof value !== 'number' || Number.isInteger(value)) return value;
  const written = Decimal.fromNumber(value);
  return written?.toNumber() === value ? written : value;
}

/**
 * Orders two values that `compareValues` finds equal. The result is nonzero only for "twins", such as the decimal 0.1
 * and the double 0.1. `compareValues` treats them as equal, but the double is really 0.10000000000000000555….
 *
 * Version 0.1.0 treated twins as different keys, so old data may have a row for each. A lookup uses this function to
 * find the right one of the two.
 */
export function compareTwins(a: Value, b: Value): number {
  if (a instanceof Decimal && typeof b === 'number') return a.compare(b);
  return b instanceof Decimal && typeof a === 'number' ? -b.compare(a) : 0;
}

function orderClass(value: Value): number {
  if (value === null) return 0;
  switch (typeof value) {
    case 'boolean':
      return 1;
    case 'number':
    case 'bigint':
      return 2;
    case 'string':
      return 3;
    default:
      if (value instanceof Decimal) return 2;
      if (value instanceof Uint8Array) return 4;
      return value instanceof DateTime ? 5 : 6;
  }
}

function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const shared = Math.min(a.length, b.length);
  for (let index = 0; index < shared; index++) {
    const difference = (a[index] ?? 0) - (b[index] ?? 0);
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}

/**
 * The maximum nesting depth that `storable` copies. It is far above the depth that a row may have, but low enough that
 * the recursion cannot overflow the stack.
 */
const COPIED_LEVELS_MAX = 1000;

/**
 * Returns a private frozen copy for encoding. A bigint becomes a number if that loses no digits. A part that was read
 * by `decodeRemembering`, and has not been changed since, gets its original encoding back. Throws if the value could
 * not be written to the WAL and read back unchanged.
 */
export function storable(value: unknown, field: string): Value {
  return copyOf(value, field, 0);
}

function copyOf(value: unknown, field: string, depth: number): Value {
  switch (typeof value) {
    case 'boolean':
      return value;
    case 'number':
      // The WAL has no negative zero, so it is normalized here. Otherwise recovery would change the value.
      return value === 0 ? 0 : value;
    case 'bigint':
      return storableInteger(value, field);
    case 'string':
      if (value.isWellFormed()) return value;
      throw new ClusterError('TUPLE_INVALID', {
        field,
        message: `Field "${field}" contains an unpaired surrogate, which UTF-8 cannot represent.`,
      });
    case 'undefined':
      return null;
    case 'object':
      return value === null ? null : storableObject(value, field, depth);
    default:
      throw notStorable(value, field);
  }
}

const LEAST = -(2n ** 63n);
const GREATEST = 2n ** 64n - 1n;

function storableInteger(value: bigint, field: string): Value {
  if (value < LEAST || value > GREATEST) {
    throw new ClusterError('TUPLE_INVALID', {
      field,
      message: `Field "${field}" is ${value.toString()}, outside of -2^63 to 2^64-1.`,
    });
  }
  const exact = Number(value);
  return Number.isSafeInteger(exact) ? exact : value;
}

const OWN = { enumerable: true, configurable: true, writable: true } as const;

/** Sets a key of any name. Plain assignment to `__proto__` would change the prototype instead of adding a key. */
export function setKey(map: Record<string, Value>, name: string, value: Value): void {
  if (name === '__proto__') Object.defineProperty(map, name, { ...OWN, value });
  else map[name] = value;
}

function storableObject(value: object, field: string, depth: number): Value {
  if (value instanceof EncodedValue) return value;
  if (value instanceof Uint8Array) return new Uint8Array(value);
  if (value instanceof Decimal || value instanceof DateTime) return value;
  if (value instanceof Extension) return new Extension(value.type, Uint8Array.from(value.bytes));
  if (depth >= COPIED_LEVELS_MAX) throw tooDeep(field);
  if (Array.isArray(value)) {
    return Object.freeze(
      value.map((item, index) =>
        copyOf(exactItem(value, index, item), `${field}[${index}]`, depth + 1),
      ),
    );
  }
  return storableMap(value, field, depth);
}

function storableMap(value: object, field: string, depth: number): Value {
  if (value instanceof MapEntries) return value as MapEntries<Value>;
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== Object.prototype && prototype !== null) throw notStorable(value, field);
  const copy: Record<string, Value> = {};
  for (const [key, item] of Object.entries(value)) {
    const stored = copyOf(exactItem(value, key, item), `${field}.${key}`, depth + 1);
    setKey(copy, storable(key, field) as string, stored);
  }
  const keys = rememberedKeys(value);
  return keys === undefined ? Object.freeze(copy) : withKeys(copy, keys);
}

/** Restores the map's original keys. Properties that were added after decoding get string keys. */
function withKeys(map: Record<string, Value>, keys: readonly RememberedKey[]): Value {
  const names = new Set(keys.map(({ name }) => name));
  return new MapEntries<Value>([
    ...keys
      .filter(({ name }) => Object.hasOwn(map, name))
      .map(({ name, key, shadowed }) => [key, shadowed ?? map[name] ?? null] as const),
    ...Object.entries(map).filter(([name]) => !names.has(name)),
  ]);
}

function tooDeep(path: string): ClusterError {
  const field = path.slice(0, 60);
  return new ClusterError('TUPLE_INVALID', {
    field,
    message: `Field "${field}" is nested more than ${COPIED_LEVELS_MAX} levels deep, or contains itself.`,
  });
}

function notStorable(value: unknown, field: string): ClusterError {
  const what = typeof value === 'object' ? (value?.constructor.name ?? 'object') : typeof value;
  return new ClusterError('TUPLE_INVALID', {
    field,
    message:
      `Field "${field}" holds a ${what}; a row holds nil, booleans, numbers, strings, ` +
      'binaries, Decimal, DateTime, arrays and maps with string keys.',
  });
}
