/**
 * Checks a caller's values and encodes them in the same pass, without the private copy that `storable` makes.
 *
 * `fieldValue` defines what a field accepts. These functions write the values that it would return unchanged, and pass
 * it every other value, so that conversions and errors have one source.
 */
import type { MsgpackWriter } from '../../../net/core/msgpack/encode.ts';
import { DateTime } from '../../../net/core/values/datetime.ts';
import { Decimal } from '../../../net/core/values/decimal.ts';
import { isRemembered } from '../../../net/core/values/remembered.ts';
import { type FieldFormat, type FieldType, fieldValue } from './field-types.ts';
import {
  type IndexDefinition,
  keyPartValue,
  requireKeyLength,
  type SpaceDefinition,
} from './space-definition.ts';
import { encodeField } from './tuple-bytes.ts';

/** Deeper values, and values that contain themselves, are left to `storable`. */
const LEVELS_MAX = 16;

/** Writes a tuple that has one value for each field of the format, or throws `TUPLE_INVALID`. */
export function writeTuple(
  format: readonly FieldFormat[],
  values: readonly unknown[],
  writer: MsgpackWriter,
): void {
  writer.arrayHeader(format.length);
  for (let at = 0; at < format.length; at++) {
    const field = format[at] as FieldFormat;
    const value = values[at];
    if (!writeAsIs(field.type, value, writer))
      encodeField(field.type, fieldValue(value, field), writer);
  }
}

/** Writes a full or partial key, or throws `TUPLE_INVALID`. */
export function writeKey(
  space: SpaceDefinition,
  index: IndexDefinition,
  key: readonly unknown[],
  writer: MsgpackWriter,
): void {
  requireKeyLength(space, index, key);
  const isPlain = !isRemembered(key);
  writer.arrayHeader(key.length);
  for (let at = 0; at < key.length; at++) {
    const type = index.parts[at]?.type ?? 'any';
    if (!isPlain || !writeAsIs(type, key[at], writer))
      encodeField(type, keyPartValue(space, index, key, at), writer);
  }
}

/** Writes a value that a field of this type stores without conversion. Otherwise writes nothing and returns false. */
export function writeAsIs(type: FieldType, value: unknown, writer: MsgpackWriter): boolean {
  if (!isOfType(type, value)) return false;
  const { length } = writer;
  if (writePlain(value, writer, 0)) return true;
  writer.length = length;
  return false;
}

function isOfType(type: FieldType, value: unknown): boolean {
  switch (type) {
    case 'string':
      return typeof value === 'string';
    case 'unsigned':
      return Number.isSafeInteger(value) && (value as number) >= 0;
    case 'integer':
      return Number.isSafeInteger(value);
    case 'array':
      return Array.isArray(value);
    case 'map':
      return isPlainObject(value);
    case 'varbinary':
      return value instanceof Uint8Array;
    default:
      // `fieldValue` checks the remaining types without copying anything.
      return type === 'any';
  }
}

function writePlain(value: unknown, writer: MsgpackWriter, depth: number): boolean {
  switch (typeof value) {
    case 'string':
      if (!value.isWellFormed()) return false;
      writer.text(value);
      return true;
    case 'number':
    case 'boolean':
    case 'undefined':
      writer.value(value);
      return true;
    case 'object':
      return writeObject(value, writer, depth);
    default:
      return false;
  }
}

function writeObject(value: object | null, writer: MsgpackWriter, depth: number): boolean {
  if (value === null || isLeaf(value)) {
    writer.value(value);
    return true;
  }
  if (depth >= LEVELS_MAX || isRemembered(value)) return false;
  if (Array.isArray(value)) return writeArray(value, writer, depth + 1);
  return isPlainObject(value) && writeMap(value, writer, depth + 1);
}

function isLeaf(value: object): value is Uint8Array | Decimal | DateTime {
  return value instanceof Uint8Array || value instanceof Decimal || value instanceof DateTime;
}

function writeArray(items: readonly unknown[], writer: MsgpackWriter, depth: number): boolean {
  const { length } = items;
  writer.arrayHeader(length);
  for (let at = 0; at < length; at++) if (!writePlain(items[at], writer, depth)) return false;
  return true;
}

function writeMap(map: Record<string, unknown>, writer: MsgpackWriter, depth: number): boolean {
  const names = Object.keys(map);
  writer.mapHeader(names.length);
  for (const name of names) {
    if (!writePlain(name, writer, depth) || !writePlain(map[name], writer, depth)) return false;
  }
  return true;
}

function isPlainObject(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null;
}
