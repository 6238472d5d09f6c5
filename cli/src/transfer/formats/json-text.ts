/** Writes rows as JSON that keeps every value and type. `json-values.ts` reads it. */
import { isUtf8 } from 'node:buffer';
import {
  DateTime,
  Decimal,
  decode,
  EncodedValue,
  type FieldType,
  isArrayAt,
  isMapAt,
  MsgpackReader,
  skip,
} from '@tonearm/runtime/wire';
import type { Field } from '../fields.ts';
import { itemsOf } from '../pages.ts';
import type { RemoteSpace } from '../remote-space.ts';
import type { RowWriter } from './file-format.ts';
import { isTag } from './json-values.ts';

/** The fields beyond the format. */
export const EXTRA_KEY = '$extra';
/** True if the bucket does not follow from the sharding key, so that an import keeps it. */
export const OWN_BUCKET_KEY = '$own_bucket';

const FLOAT = 0xca;
const DOUBLE = 0xcb;
const FIXED_EXTENSION_16 = 0xd8;

export function jsonLinesWriter(space: RemoteSpace): RowWriter {
  const line = (row: Uint8Array): string => {
    const items = itemsOf(row, 0);
    const tuple = items.map((item) => new EncodedValue(item));
    const given = items[space.bucketField];
    const isOwn = given !== undefined && decode(given) !== space.bucketOf(tuple);
    return jsonLine(space.fields, items, isOwn ? [`"${OWN_BUCKET_KEY}":true`] : []);
  };
  return { header: '', lines: (rows) => rows.map(line).join(''), warnings: () => [] };
}

/** `more` are further members of the object, as JSON. */
export function jsonLine(
  fields: readonly Field[],
  items: readonly Uint8Array[],
  more: readonly string[],
): string {
  const members: string[] = [];
  const extra: string[] = [];
  for (const [at, item] of items.entries()) {
    const field = fields[at];
    if (field === undefined) extra.push(jsonOf(item, 'any'));
    else members.push(`${JSON.stringify(field.name)}:${jsonOf(item, field.type)}`);
  }
  if (extra.length > 0) members.push(`"${EXTRA_KEY}":[${extra.join()}]`);
  return `{${[...members, ...more].join()}}\n`;
}

/** One encoded value. The field's type makes a tag unnecessary. */
export function jsonOf(bytes: Uint8Array, fieldType: FieldType): string {
  if (isArrayAt(bytes, 0))
    return `[${itemsOf(bytes, 0)
      .map((item) => jsonOf(item, 'any'))
      .join()}]`;
  if (isMapAt(bytes, 0)) return mapOf(bytes);
  const scalar = scalarOf(bytes);
  if (scalar === undefined) return `{"$msgpack":"${base64(bytes)}"}`;
  const { type, text } = scalar;
  if (type === 'literal') return text;
  if (type === 'string' || (type === fieldType && type !== 'double')) return JSON.stringify(text);
  return `{"$${type === 'varbinary' ? 'binary' : type}":"${text}"}`;
}

export interface Scalar {
  /** `literal`: a JSON number, boolean or null. `double` is infinite or NaN. */
  readonly type: 'literal' | 'string' | 'decimal' | 'datetime' | 'uuid' | 'varbinary' | 'double';
  readonly text: string;
}

/** Undefined for a value that no text describes exactly. */
export function scalarOf(bytes: Uint8Array): Scalar | undefined {
  const [first] = bytes;
  if (first === FLOAT) return undefined;
  const value = decode(bytes);
  if (first === DOUBLE) return doubleOf(value as number);
  if (typeof value === 'string') return stringOf(value, bytes);
  if (typeof value !== 'object' || value === null) return { type: 'literal', text: String(value) };
  if (value instanceof Uint8Array) return { type: 'varbinary', text: base64(value) };
  if (value instanceof DateTime) return dateTimeOf(value);
  if (!(value instanceof Decimal)) return undefined;
  const text = value.scale < 0 ? `${value.unscaled}e${-value.scale}` : value.toString();
  return { type: 'decimal', text };
}

/** A whole double keeps its point, so that it is not read as an integer. */
export function doubleOf(value: number): Scalar {
  const text = Object.is(value, -0) ? '-0' : String(value);
  if (!Number.isFinite(value)) return { type: 'double', text };
  return { type: 'literal', text: /[.e]/.test(text) ? text : `${text}.0` };
}

function stringOf(text: string, bytes: Uint8Array): Scalar | undefined {
  const [first = 0] = bytes;
  if (first >= 0xc7 && first <= FIXED_EXTENSION_16) return { type: 'uuid', text };
  return text.includes('\ufffd') && !isUtf8(stringBytes(bytes))
    ? undefined
    : { type: 'string', text };
}

/** The content of an encoded string. */
export function stringBytes(bytes: Uint8Array): Uint8Array {
  const [first = 0] = bytes;
  return bytes.subarray(first < 0xc0 ? 1 : 1 + 2 ** (first - 0xd9));
}

function dateTimeOf(value: DateTime): Scalar | undefined {
  const text = value.toString();
  const read = DateTime.parse(text);
  const isExact =
    read?.compare(value) === 0 && read.tzoffset === value.tzoffset && value.tzindex === 0;
  return isExact ? { type: 'datetime', text } : undefined;
}

function mapOf(bytes: Uint8Array): string {
  const reader = new MsgpackReader(bytes);
  const next = (): string => {
    const start = reader.position;
    reader.position = skip(bytes, start);
    return jsonOf(bytes.subarray(start, reader.position), 'any');
  };
  const entries = Array.from({ length: reader.mapHeader() }, () => [next(), next()] as const);
  const names = new Set(entries.map(([key]) => key).filter((key) => key.startsWith('"')));
  const looksTagged = names.size === 1 && isTag([...names].join().slice(1, -1));
  if (names.size === entries.length && !looksTagged)
    return `{${entries.map((entry) => entry.join(':')).join()}}`;
  return `{"$map":[${entries.map((entry) => `[${entry.join()}]`).join()}]}`;
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64');
}
