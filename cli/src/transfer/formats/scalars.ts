/** Values that are written as strings, in CSV cells and in JSON. */
import {
  DateTime,
  EncodedValue,
  encodeWith,
  type FieldType,
  type Value,
} from '@tonearm/runtime/wire';
import { quoted, RowFault } from '../fields.ts';
import {
  type DecimalMark,
  readAnyNumber,
  readDecimal,
  readDouble,
  readInteger,
} from './numbers.ts';

const UUID = /^\{?([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})\}?$/i;
const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;
const BOOLEANS = new Map([
  ...['true', 't', 'yes', 'y', '1'].map((word) => [word, true] as const),
  ...['false', 'f', 'no', 'n', '0'].map((word) => [word, false] as const),
]);

type Reader = (text: string, mark: DecimalMark) => Value;

const READERS: Partial<Record<FieldType, Reader>> = {
  unsigned(text, mark) {
    const value = readInteger(text, mark);
    return value < 0 ? fail('is negative') : value;
  },
  integer: readInteger,
  number: readAnyNumber,
  double: readDouble,
  decimal: readDecimal,
  boolean: (text) => BOOLEANS.get(text.toLowerCase()) ?? fail('is not true or false'),
  uuid(text) {
    const digits = UUID.exec(text)?.[1] ?? fail('is not a UUID');
    return new EncodedValue(encodeWith((out) => out.uuid(digits)));
  },
  varbinary: (text) =>
    BASE64.test(text) && text.length % 4 !== 1
      ? Buffer.from(text, 'base64')
      : fail('is not base64'),
  datetime: (text) =>
    DateTime.parse(text.replace(/ ?UTC$/, 'Z').replace(/ (?=[+-]\d\d:?\d\d$)/, '')) ??
    fail('is not an ISO 8601 date, such as 2026-01-31 or 2026-01-31T09:30:00+01:00'),
};

/** Undefined for a type that has no notation as a string. Throws `RowFault`. */
export function readScalar(type: FieldType, text: string, mark: DecimalMark): Value | undefined {
  try {
    return READERS[type]?.(text.trim(), mark);
  } catch (error) {
    if (error instanceof RowFault) error.message = `${quoted(text)} ${error.message}`;
    throw error;
  }
}

/** Adds the field's name to a `RowFault`. */
export function inField<T>(name: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof RowFault) error.message = `field "${name}": ${error.message}`;
    throw error;
  }
}

function fail(rule: string): never {
  throw new RowFault(rule);
}
