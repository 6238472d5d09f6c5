/** Looks at all rows of a space, and then lays out the columns of its Parquet file. */
import {
  type DateTime,
  Decimal,
  decode,
  EncodedValue,
  encode,
} from '@tonearm/runtime/internal/wire';
import type { SchemaElement } from 'hyparquet-writer';
import { type Field, quoted } from '../fields.ts';
import { EXTRA_KEY, stringBytes } from '../formats/json-text.ts';
import { itemsOf, offsetsOf } from '../pages.ts';
import { plainJson, plainText, taggedJson } from './cell-text.ts';
import { ColumnSurvey, type ColumnType } from './column-survey.ts';
import { distinctNames } from './distinct-names.ts';

type Convert = (row: Uint8Array, start: number, end: number) => unknown;

interface Encoding {
  /** The type that DuckDB reports. */
  readonly type: string;
  readonly element: Omit<SchemaElement, 'name'>;
  /** What only the file's footer adds to `element`. The library would convert the values of such a type itself. */
  readonly annotation?: Omit<SchemaElement, 'name'>;
  /** Converts a MessagePack value that is not nil to what the Parquet library takes. */
  readonly convert: Convert;
}

export interface Column extends Encoding {
  readonly name: string;
  /** The position of its value in a row that `normalize` has returned. */
  readonly at: number;
}

export interface Layout {
  readonly columns: readonly Column[];
  readonly warnings: readonly string[];
  normalize(row: Uint8Array): Uint8Array;
}

export class SpaceSurvey {
  readonly #fields: readonly (Field & { readonly survey: ColumnSurvey })[];
  #hasExtra = false;

  constructor(fields: readonly Field[]) {
    this.#fields = fields.map((field) => ({ ...field, survey: new ColumnSurvey(field.type) }));
  }

  add(row: Uint8Array): void {
    const offsets = offsetsOf(row, 0);
    const count = offsets.length - 1;
    this.#hasExtra ||= count > this.#fields.length;
    for (let at = 0; at < count; at++)
      this.#fields[at]?.survey.add(row, offsets[at] as number, offsets[at + 1] as number);
  }

  layout(): Layout {
    const count = this.#fields.length;
    const warnings: string[] = [];
    const added: Column[] = [];
    const own = this.#fields.map(({ name, survey }, at): Column => {
      const type = survey.choose();
      const isJsonText = type.name === 'TEXT' && type.isJson;
      if (type.name === 'TEXT')
        warnings.push(
          `the field ${quoted(name)} is written as ${isJsonText ? 'JSON text' : 'text'}, because ${type.reason}.`,
        );
      if (survey.hasNamedZones && !isJsonText)
        warnings.push(
          `the field ${quoted(name)} keeps its offsets, but not the names of its time zones.`,
        );
      if (survey.hasOffsets && type.name.startsWith('TIMESTAMP'))
        added.push({ name: `${name}_offset`, at, ...OFFSET });
      return { name, at, ...encodingOf(type) };
    });
    if (this.#hasExtra) added.push({ name: EXTRA_KEY, at: count, ...encodingOf({ name: 'JSON' }) });
    const wanted = [...own, ...added];
    const names = distinctNames(wanted.map(({ name }) => name));
    const columns = wanted.map((column, at) => {
      const name = names[at] ?? '';
      if (name !== column.name)
        warnings.push(
          `the column ${quoted(column.name)} is named ${quoted(name)}, because SQL would confuse it with another.`,
        );
      return { ...column, name };
    });
    return {
      columns,
      warnings,
      normalize: (row) => (this.#hasExtra ? withExtraJoined(row, count) : row),
    };
  }
}

/** Puts the values beyond the space's format into one array. */
function withExtraJoined(row: Uint8Array, count: number): Uint8Array {
  const cells = itemsOf(row, 0).map((cell) => new EncodedValue(cell));
  return cells.length <= count ? row : encode([...cells.slice(0, count), cells.slice(count)]);
}

const STRING = { type: 'BYTE_ARRAY', converted_type: 'UTF8' } as const;
const BYTES_16 = { type: 'FIXED_LEN_BYTE_ARRAY', type_length: 16 } as const;
const integerOf: Convert = (row, at) => BigInt(decode(row, at) as number | bigint);
const valueOf: Convert = (row, at) => decode(row, at);

function ofCell(convert: (cell: Uint8Array) => unknown): Convert {
  return (row, start, end) => convert(row.subarray(start, end));
}

const OFFSET: Encoding = {
  type: 'INTEGER',
  element: { type: 'INT32' },
  convert: (row, at) => (decode(row, at) as DateTime).tzoffset,
};

const ENCODINGS = {
  BIGINT: { element: { type: 'INT64' }, convert: integerOf },
  UBIGINT: { element: { type: 'INT64', converted_type: 'UINT_64' }, convert: integerOf },
  DOUBLE: { element: { type: 'DOUBLE' }, convert: (row, at) => Number(decode(row, at)) },
  BOOLEAN: { element: { type: 'BOOLEAN' }, convert: valueOf },
  VARCHAR: { element: STRING, convert: stringBytes },
  // The library would use `JSON.stringify`, which cannot write large integers.
  JSON: { element: STRING, annotation: { converted_type: 'JSON' }, convert: ofCell(plainJson) },
  BLOB: { element: { type: 'BYTE_ARRAY' }, convert: valueOf },
  UUID: {
    element: { ...BYTES_16, logical_type: { type: 'UUID' } },
    convert: (row, _, end) => row.subarray(end - 16, end),
  },
  TIMESTAMP: timestamp('MICROS', 1000n),
  TIMESTAMP_NS: timestamp('NANOS', 1n),
} satisfies Readonly<Record<string, Omit<Encoding, 'type'>>>;

function encodingOf(type: ColumnType): Encoding {
  if (type.name === 'DECIMAL') return decimal(type.precision, type.scale);
  if (type.name !== 'TEXT') return { type: type.name, ...ENCODINGS[type.name] };
  return {
    type: 'VARCHAR',
    element: STRING,
    convert: ofCell(type.isJson ? taggedJson : plainText),
  };
}

/**
 * The values are in UTC, but are not marked so. DuckDB would show marked ones in the analyst's own zone, and functions
 * such as `date_trunc` reject them if they have nanoseconds.
 */
function timestamp(unit: 'MICROS' | 'NANOS', unitNs: bigint): Omit<Encoding, 'type'> {
  return {
    element: { type: 'INT64', logical_type: { type: 'TIMESTAMP', isAdjustedToUTC: false, unit } },
    convert(row, at) {
      const { seconds, nanoseconds } = decode(row, at) as DateTime;
      return (BigInt(seconds) * 1_000_000_000n + BigInt(nanoseconds)) / unitNs;
    },
  };
}

/** The library would take a bigint apart byte by byte, which is many times slower. */
function decimal(precision: number, scale: number): Encoding {
  const bytes = new Uint8Array(16);
  const view = new DataView(bytes.buffer);
  const powers = Array.from({ length: scale + 1 }, (_, shift) => 10n ** BigInt(shift));
  return {
    type: `DECIMAL(${precision},${scale})`,
    element: BYTES_16,
    annotation: { converted_type: 'DECIMAL', precision, scale },
    convert(row, at) {
      const value = decode(row, at) as Decimal | number | bigint;
      const digits = value instanceof Decimal ? value.unscaled : BigInt(value);
      const shift = value instanceof Decimal ? scale - value.scale : scale;
      const power = powers[Math.abs(shift)] ?? 10n ** BigInt(Math.abs(shift));
      const scaled = shift < 0 ? digits / power : digits * power;
      view.setBigInt64(0, scaled >> 64n);
      view.setBigUint64(8, scaled);
      return bytes.slice();
    },
  };
}
