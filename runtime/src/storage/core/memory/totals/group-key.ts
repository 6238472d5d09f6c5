/** Reads what a total needs from a row of its source: the key of the row's group, and where its summands are. */
import { decode } from '../../../../net/core/msgpack/decode.ts';
import { MsgpackWriter } from '../../../../net/core/msgpack/encode.ts';
import { extensionType } from '../../../../net/core/msgpack/extension.ts';
import { skip } from '../../../../net/core/msgpack/skip.ts';
import { DateTime } from '../../../../net/core/values/datetime.ts';
import { Decimal } from '../../../../net/core/values/decimal.ts';
import { compareValues } from '../../../../net/core/values/values.ts';
import type { FieldFormat, FieldType } from '../../spaces/field-types.ts';
import { withMissingValues } from '../../spaces/missing-values.ts';
import type { SpaceDefinition } from '../../spaces/space-definition.ts';
import { type GroupPart, type TotalDefinition } from '../../spaces/space-definition.ts';
import { nanosecondsAt, secondsAt } from '../tuples/raw-extensions.ts';
import {
  doubleAt,
  fieldCount,
  firstField,
  integerAt,
  isNil,
  MISSING,
  runLength,
  runStart,
} from '../tuples/raw-values.ts';
import { Periods } from './periods.ts';
import { fitsInteger } from './sums.ts';

type WriteValue = (bytes: Uint8Array, at: number, key: MsgpackWriter) => void;

const WORD = 0x1_0000_0000;

export class GroupKey {
  /** The values of `by` and then the bucket id. Equal values have equal bytes here, however a row encodes them. */
  readonly key = new MsgpackWriter();
  /** Where the values of `by` end in `key`. */
  byEnd = 0;
  /** For each field of the total that is part of the key, its offset in `key`. */
  readonly keyPositions: Int32Array;
  /** The row that was read last, and the offsets of its fields. */
  bytes: Uint8Array = new Uint8Array(0);
  readonly positions: Int32Array;
  readonly #format: readonly FieldFormat[];
  readonly #parts: readonly { readonly field: number; readonly write: WriteValue }[];
  /** The source's bucket field, or -1 if the key does not end with it. */
  readonly #bucketField: number;
  /** The fields of the total in which nil stands for a default. */
  readonly #defaulted: readonly number[];

  constructor({ format }: SpaceDefinition, total: TotalDefinition, own: SpaceDefinition) {
    const { by, sum, bucketField = -1 } = total;
    const fields = [...by.map(({ field }) => field), ...sum];
    this.#format = format;
    this.#parts = by.map((part) => ({
      field: part.field,
      write: writerOf((format[part.field] as FieldFormat).type, part),
    }));
    this.#bucketField = own.indexes[0]?.tieBreaker === undefined ? -1 : bucketField;
    this.#defaulted = fields.filter((field) => format[field]?.missingValue !== undefined);
    this.positions = new Int32Array(Math.max(bucketField, ...fields) + 1);
    this.keyPositions = new Int32Array(own.format.length);
  }

  read(bytes: Uint8Array, start: number): void {
    this.#locate(bytes, start);
    if (this.#defaulted.length > 0) this.#fillDefaults(start);
    const { key, keyPositions } = this;
    const parts = this.#parts;
    key.length = 0;
    for (let part = 0; part < parts.length; part++) {
      const { field, write } = parts[part] as (typeof parts)[number];
      keyPositions[part] = key.length;
      this.#write(field, write);
    }
    this.byEnd = key.length;
    if (this.#bucketField < 0) return;
    keyPositions[keyPositions.length - 1] = key.length;
    this.#write(this.#bucketField, writeInteger);
  }

  equals({ key: other }: GroupKey): boolean {
    const { bytes, length } = this.key;
    if (length !== other.length) return false;
    for (let at = 0; at < length; at++) if (bytes[at] !== other.bytes[at]) return false;
    return true;
  }

  #write(field: number, write: WriteValue): void {
    const at = this.positions[field] as number;
    if (isNil(this.bytes, at)) this.key.nil();
    else write(this.bytes, at, this.key);
  }

  #fillDefaults(start: number): void {
    const { bytes, positions } = this;
    if (!this.#defaulted.some((field) => isNil(bytes, positions[field] as number))) return;
    const tuple = { bytes, start, end: skip(bytes, start) };
    this.#locate(withMissingValues(this.#format, tuple).bytes, 0);
  }

  #locate(bytes: Uint8Array, start: number): void {
    const { positions } = this;
    const count = fieldCount(bytes, start);
    this.bytes = bytes;
    for (let field = 0, at = firstField(bytes, start); field < positions.length; field++) {
      positions[field] = field < count ? at : MISSING;
      if (field < count) at = skip(bytes, at);
    }
  }
}

function writerOf(type: FieldType, { per, zone }: GroupPart): WriteValue {
  if (per === undefined) return writers[type] ?? writeRaw;
  const periods = new Periods(per, zone);
  if (type !== 'datetime')
    return (bytes, at, key) => key.integer(periods.startOf(doubleAt(bytes, at)));
  return (bytes, at, key) => writeSeconds(periods.startOf(secondsAt(bytes, at) * 1000) / 1000, key);
}

const writers: Partial<Readonly<Record<FieldType, WriteValue>>> = {
  unsigned: writeInteger,
  integer: writeInteger,
  number: writeNumber,
  double: writeNumber,
  decimal: (bytes, at, key) => key.decimal((decode(bytes, at) as Decimal).trimmed()),
  datetime: (bytes, at, key) =>
    key.dateTime(DateTime.of(secondsAt(bytes, at), nanosecondsAt(bytes, at)) as DateTime),
  string: (bytes, at, key) => {
    const start = runStart(bytes, at);
    const length = runLength(bytes, at);
    key.textHeader(length);
    key.raw(bytes, start, start + length);
  },
  varbinary: (bytes, at, key) => key.binary(decode(bytes, at) as Uint8Array),
};

function writeRaw(bytes: Uint8Array, at: number, key: MsgpackWriter): void {
  key.raw(bytes, at, skip(bytes, at));
}

function writeInteger(bytes: Uint8Array, at: number, key: MsgpackWriter): void {
  const value = integerAt(bytes, at);
  if (Number.isSafeInteger(value)) key.integer(value);
  else key.value(decode(bytes, at));
}

/** Writes an integer if the value is one, or else a double if one compares as equal, or else a decimal. */
function writeNumber(bytes: Uint8Array, at: number, key: MsgpackWriter): void {
  let value = decode(bytes, at) as number | bigint | Decimal;
  if (value instanceof Decimal) {
    const trimmed = value.trimmed();
    const nearest = trimmed.toNumber();
    if (trimmed.scale === 0 && fitsInteger(trimmed.unscaled)) value = trimmed.unscaled;
    else value = compareValues(trimmed, nearest) === 0 ? nearest : trimmed;
  }
  if (typeof value === 'number' && Number.isInteger(value) && fitsInteger(BigInt(value)))
    value = BigInt(value);
  key.value(value);
}

/** Writes a datetime in UTC, without creating one. */
function writeSeconds(seconds: number, key: MsgpackWriter): void {
  const view = key.viewFor(10);
  const at = key.length;
  view.setUint8(at, 0xd7);
  view.setUint8(at + 1, extensionType.dateTime);
  view.setInt32(at + 2, seconds, true);
  view.setInt32(at + 6, Math.floor(seconds / WORD), true);
  key.length = at + 10;
}
