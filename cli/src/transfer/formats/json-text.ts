/**
 * Converts rows from MessagePack to JSON for export, without losing any value or type. `json-values.ts` parses that
 * JSON again on import.
 */
import { isUtf8 } from 'node:buffer';
import {
  DateTime,
  Decimal,
  decode,
  type FieldType,
  isArrayAt,
  isMapAt,
  MsgpackReader,
  type Value,
} from '@tonearm/runtime/internal/wire';
import type { Field } from '../fields.ts';
import type { SpaceLayout } from '../space-layout.ts';
import type { RowWriter } from './file-format.ts';
import { isTag } from './json-values.ts';
import { bytesWhere, TextOutput } from './text-output.ts';

/** The JSON key that holds a row's extra values, if the row has more values than the space has declared fields. */
export const EXTRA_KEY = '$extra';
/**
 * An export sets this key on a row whose bucket is not the one computed from its sharding key. An import then keeps
 * that bucket.
 */
export const OWN_BUCKET_KEY = '$own_bucket';

/** A datetime within this many seconds of 1970 (about 1,900 years) can always be written as text without loss. */
const USUAL_SECONDS = 6e10;
const FLOAT = 0xca;
const DOUBLE = 0xcb;
const FIXED_EXTENSION_16 = 0xd8;

const ESCAPED = bytesWhere((byte) => byte < 0x20 || byte === 0x22 || byte === 0x5c);

export function jsonLinesWriter(space: SpaceLayout): RowWriter {
  const { fields, shardingKey, bucketField } = space;
  const names = namesOfMembers(fields);
  const out = new TextOutput();
  const writeRow = (row: Uint8Array): void => {
    const starts = writeMembers(out, row, fields, names);
    const valueAt = (at: number): Value => (at < starts.length ? decode(row, starts[at]) : null);
    const key: Value[] = [];
    for (const at of shardingKey) key[at] = valueAt(at);
    const isOwn = bucketField < starts.length && valueAt(bucketField) !== space.bucketOf(key);
    out.write(isOwn ? `,"${OWN_BUCKET_KEY}":true}\n` : '}\n');
  };
  const lines = (rows: readonly Uint8Array[]): Buffer => {
    for (const row of rows) writeRow(row);
    return out.take();
  };
  return { header: '', lines, warnings: () => [] };
}

/** Renders a row as one line of JSON. `more` holds extra members to add to the object, already encoded as JSON. */
export function jsonLine(
  fields: readonly Field[],
  row: Uint8Array,
  more: readonly string[],
): string {
  const out = new TextOutput();
  writeMembers(out, row, fields, namesOfMembers(fields));
  return `${[out.take().toString(), ...more].join()}}\n`;
}

/** Returns what precedes the value of each field, and then the first value beyond the format. */
function namesOfMembers(fields: readonly Field[]): readonly string[] {
  const names = [...fields.map(({ name }) => `${JSON.stringify(name)}:`), `"${EXTRA_KEY}":[`];
  return names.map((name, at) => (at === 0 ? name : [',', name].join('')));
}

/** Writes a row as a JSON object without its closing brace, and returns the byte offset of each field. */
function writeMembers(
  out: TextOutput,
  row: Uint8Array,
  fields: readonly Field[],
  names: readonly string[],
): readonly number[] {
  const reader = new MsgpackReader(row);
  const length = reader.arrayHeader();
  const starts: number[] = [];
  out.write('{');
  for (let at = 0; at < length; at++) {
    starts.push(reader.position);
    out.write(names[at] ?? ',');
    const { length: start } = out;
    out.write('"');
    if (out.copyString(reader, ESCAPED)) out.write('"');
    else {
      out.length = start;
      out.write(nextJson(reader, fields[at]?.type ?? 'any'));
    }
  }
  if (length > fields.length) out.write(']');
  return starts;
}

/**
 * Renders the reader's next value as JSON. A value such as a decimal is wrapped in a type tag, as in `{"$decimal": …}`,
 * unless the field's declared type already identifies it.
 */
export function nextJson(reader: MsgpackReader, fieldType: FieldType): string {
  const { bytes, position } = reader;
  if (isArrayAt(bytes, position))
    return `[${Array.from({ length: reader.arrayHeader() }, () => nextJson(reader, 'any')).join()}]`;
  if (isMapAt(bytes, position)) return nextMap(reader);
  const scalar = nextScalar(reader);
  if (scalar === undefined)
    return `{"$msgpack":"${base64(bytes.subarray(position, reader.position))}"}`;
  const { type, text } = scalar;
  if (type === 'literal') return text;
  if (type === 'string') return JSON.stringify(text);
  if (type === fieldType && type !== 'double') return `"${text}"`;
  return `{"$${type === 'varbinary' ? 'binary' : type}":"${text}"}`;
}

export interface Scalar {
  /** `literal` is a JSON number, boolean or null. `double` is an infinity or NaN. */
  readonly type: 'literal' | 'string' | 'decimal' | 'datetime' | 'uuid' | 'varbinary' | 'double';
  readonly text: string;
}

/** Reads a value that is not an array or a map. Returns undefined if no text represents it exactly. */
export function nextScalar(reader: MsgpackReader): Scalar | undefined {
  const start = reader.position;
  const first = reader.bytes[start];
  const value = reader.value();
  if (first === FLOAT) return undefined;
  if (first === DOUBLE) return doubleOf(value as number);
  if (typeof value === 'string') return stringOf(value, reader, start);
  if (typeof value !== 'object' || value === null) return { type: 'literal', text: String(value) };
  if (value instanceof Uint8Array) return { type: 'varbinary', text: base64(value) };
  if (value instanceof DateTime) return dateTimeOf(value);
  if (!(value instanceof Decimal)) return undefined;
  const text = value.scale < 0 ? `${value.unscaled}e${-value.scale}` : value.toString();
  return { type: 'decimal', text };
}

/** Converts a double to text. An integer value keeps its decimal point, so that it is not read back as an integer. */
export function doubleOf(value: number): Scalar {
  const text = Object.is(value, -0) ? '-0' : String(value);
  if (!Number.isFinite(value)) return { type: 'double', text };
  return {
    type: 'literal',
    text: !Number.isInteger(value) || text.includes('e') ? text : `${text}.0`,
  };
}

function stringOf(
  text: string,
  { bytes, position }: MsgpackReader,
  start: number,
): Scalar | undefined {
  const first = bytes[start] ?? 0;
  if (first >= 0xc7 && first <= FIXED_EXTENSION_16) return { type: 'uuid', text };
  return text.includes('\ufffd') && !isUtf8(stringBytes(bytes, start, position))
    ? undefined
    : { type: 'string', text };
}

/** Returns the bytes of a MessagePack string without its header. */
export function stringBytes(bytes: Uint8Array, start = 0, end = bytes.length): Uint8Array {
  const first = bytes[start] ?? 0;
  return bytes.subarray(start + (first < 0xc0 ? 1 : 1 + (1 << (first - 0xd9))), end);
}

function dateTimeOf(value: DateTime): Scalar | undefined {
  const text = value.toString();
  const isUsual = Math.abs(value.seconds) < USUAL_SECONDS && Math.abs(value.tzoffset) < 24 * 60;
  const read = isUsual ? value : DateTime.parse(text);
  const isExact =
    read?.compare(value) === 0 && read.tzoffset === value.tzoffset && value.tzindex === 0;
  return isExact ? { type: 'datetime', text } : undefined;
}

function nextMap(reader: MsgpackReader): string {
  const next = (): string => nextJson(reader, 'any');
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
