/** Parses the text of a CSV cell or JSON string as a number, boolean, UUID, binary value or datetime. */

import {
  DateTime,
  EncodedValue,
  encodeWith,
  type FieldType,
  type Value,
} from '@tonearm/runtime/internal/wire';
import { quoted, RowFault } from '../fields.ts';
import { readBinary } from './binaries.ts';
import {
  type DecimalMark,
  readAnyNumber,
  readDecimal,
  readDouble,
  readInteger,
} from './numbers.ts';

const UUID = /^\{?([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})\}?$/i;
const LOCAL_DATE =
  /^(\d{1,4})([./-])(\d{1,2})\2(\d{1,4})(?:(?:,? +|T)(\d{1,2})(:\d\d.*?)(?: ?([AP])M)?)?$/i;
const BOOLEANS = new Map([
  ...['true', 't', 'yes', 'y', '1'].map((word) => [word, true] as const),
  ...['false', 'f', 'no', 'n', '0'].map((word) => [word, false] as const),
]);

export const dateOrders = ['dmy', 'mdy', 'ymd'] as const;
export type DateOrder = (typeof dateOrders)[number];

/** How a file writes numbers and dates. */
export interface Notation {
  readonly mark: DecimalMark;
  readonly dateOrder?: DateOrder | undefined;
  /** The first of the 100 years that a two-digit year can mean, in four digits. */
  readonly century?: string | undefined;
}

export const JSON_NOTATION: Notation = { mark: 'bare-point' };

type Reader = (text: string, notation: Notation) => Value;

const READERS: Partial<Record<FieldType, Reader>> = {
  unsigned(text, { mark }) {
    const value = readInteger(text, mark);
    return value < 0 ? fail('is negative') : value;
  },
  integer: (text, { mark }) => readInteger(text, mark),
  number: (text, { mark }) => readAnyNumber(text, mark),
  double: (text, { mark }) => readDouble(text, mark),
  decimal: (text, { mark }) => readDecimal(text, mark),
  boolean: (text) => BOOLEANS.get(text.toLowerCase()) ?? fail('is not true or false'),
  uuid(text) {
    const digits = UUID.exec(text)?.[1] ?? fail('is not a UUID');
    return new EncodedValue(encodeWith((out) => out.uuid(digits)));
  },
  varbinary: (text) => readBinary(text),
  datetime: (text, notation) =>
    DateTime.parse(text) ??
    DateTime.parse(isoOrdered(text, notation)) ??
    fail('is not an ISO 8601 date, such as 2026-01-31 or 2026-01-31T09:30:00+01:00'),
};

/**
 * Returns the options that a date such as `31.01.26` still needs, or undefined if it needs none. The order of day and
 * month and the century are never guessed, even if one of the numbers is too large to be a month.
 */
export function missingDateOptions(
  text: string,
  { dateOrder, century }: Omit<Notation, 'mark'>,
): string | undefined {
  if (/^\d{4}/.test(text)) return undefined;
  const [, first, , , last = ''] = LOCAL_DATE.exec(text) ?? [];
  if (first === undefined) return undefined;
  if (last.length === 4)
    return dateOrder === 'dmy' || dateOrder === 'mdy'
      ? undefined
      : '--date-order dmy or --date-order mdy';
  const year = dateOrder === 'ymd' ? first : last;
  return year.length === 2 ? missingForShortYear({ dateOrder, century }) : undefined;
}

function missingForShortYear({ dateOrder, century }: Omit<Notation, 'mark'>): string | undefined {
  const missing = [
    ...(century === undefined ? ['--century 2000 for 2000 to 2099, or another first year'] : []),
    ...(dateOrder === undefined ? ['--date-order dmy, mdy or ymd'] : []),
  ];
  return missing.length === 0 ? undefined : missing.join(', and ');
}

/** Rewrites a date such as `31.01.2026 9:30` in ISO 8601 order, if the notation says how. */
function isoOrdered(text: string, notation: Notation): string {
  const [, first, , middle = '', last = '', hour, rest = '', half] = LOCAL_DATE.exec(text) ?? [];
  if (first === undefined || missingDateOptions(text, notation) !== undefined) return text;
  const parts =
    first.length === 4 ? [first, middle, last] : yearFirst([first, middle, last], notation);
  const date = parts.map((part) => part.padStart(2, '0')).join('-');
  return hour === undefined ? date : `${date}T${hourOf(Number(hour), half)}${rest}`;
}

function yearFirst(
  [first, middle, last]: readonly [string, string, string],
  { dateOrder, century }: Notation,
): string[] {
  const year = dateOrder === 'ymd' ? first : last;
  const full = year.length === 4 ? year : fullYear(year, Number(century));
  if (dateOrder === 'ymd') return [full, middle, last];
  return dateOrder === 'dmy' ? [full, middle, first] : [full, first, middle];
}

function fullYear(year: string, start: number): string {
  if (year.length !== 2) fail('needs a year of four digits');
  return String(start + ((Number(year) + 100 - (start % 100)) % 100));
}

/** Returns an hour in two-digit 24-hour form. `half` is `A` for AM, `P` for PM, or undefined for a 24-hour time. */
function hourOf(hour: number, half: string | undefined): string {
  if (half !== undefined && hour > 12) fail('has an hour above 12 with AM or PM');
  const hours = half === undefined ? hour : (hour % 12) + (/p/i.test(half) ? 12 : 0);
  return String(hours).padStart(2, '0');
}

/**
 * Parses `text` as a value of the given field type, and throws `RowFault` if it is invalid. Returns undefined if the
 * type has no text form to parse.
 */
export function readScalar(type: FieldType, text: string, notation: Notation): Value | undefined {
  const read = READERS[type];
  return read && withText(text, read, notation);
}

/** Returns what `readScalar` does for one type, or undefined if the type has no text form to parse. */
export function scalarReader(
  type: FieldType,
  notation: Notation,
): ((text: string) => Value) | undefined {
  const read = READERS[type];
  return read && ((text) => withText(text, read, notation));
}

/** Calls `read` with the trimmed text, and adds the text to the message of any `RowFault` that it throws. */
export function withText<T, With>(
  text: string,
  read: (trimmed: string, how: With) => T,
  how: With,
): T {
  try {
    return read(text.trim(), how);
  } catch (error) {
    if (error instanceof RowFault) error.message = `${quoted(text)} ${error.message}`;
    throw error;
  }
}

/** Calls `read`, and adds the field's name to the message of any `RowFault` that it throws. */
export function inField<T, From>(name: string, read: (from: From) => T, from: From): T {
  try {
    return read(from);
  } catch (error) {
    if (error instanceof RowFault) error.message = `field "${name}": ${error.message}`;
    throw error;
  }
}

function fail(rule: string): never {
  throw new RowFault(rule);
}
