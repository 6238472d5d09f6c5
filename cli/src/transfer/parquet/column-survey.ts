/**
 * Chooses a type that holds every value of a field exactly. The declared type is not enough for that: a decimal has no
 * declared scale, an `integer` spans both 64-bit ranges, and an `any` field holds whatever was written.
 */
import {
  DateTime,
  Decimal,
  decode,
  type FieldType,
  hasOnlyUtf8,
  isArrayAt,
  isMapAt,
  type Value,
} from '@tonearm/runtime/internal/wire';

type PlainName = 'BIGINT' | 'UBIGINT' | 'DOUBLE' | 'BOOLEAN' | 'VARCHAR' | 'UUID' | 'BLOB' | 'JSON';

/** The names are DuckDB's. `TEXT` is a `VARCHAR` whose values fit no other type. */
export type ColumnType =
  | { readonly name: PlainName | 'TIMESTAMP' | 'TIMESTAMP_NS' }
  | { readonly name: 'DECIMAL'; readonly precision: number; readonly scale: number }
  | { readonly name: 'TEXT'; readonly reason: string; readonly isJson: boolean };

/** The type of a value. An `extension` is one that MessagePack carries but Tonearm does not know. */
type Kind = Exclude<FieldType, 'unsigned' | 'number' | 'scalar' | 'any'> | 'extension';

const PLAIN_TYPES: Readonly<Partial<Record<Kind, PlainName>>> = {
  boolean: 'BOOLEAN',
  string: 'VARCHAR',
  uuid: 'UUID',
  varbinary: 'BLOB',
  array: 'JSON',
  map: 'JSON',
};

/** The kind that a field is taken to have if all its values are null. */
const DECLARED_KINDS: Readonly<Record<FieldType, Kind>> = {
  unsigned: 'integer',
  integer: 'integer',
  number: 'double',
  double: 'double',
  string: 'string',
  boolean: 'boolean',
  uuid: 'uuid',
  varbinary: 'varbinary',
  decimal: 'decimal',
  datetime: 'datetime',
  scalar: 'string',
  array: 'array',
  map: 'map',
  any: 'string',
};

const DECIMAL_DIGITS = 38;
/**
 * Decimals get the same type whatever their values, as far as those fit. DuckDB rounds a list of files to the scale of
 * the first, and sums or products in a `UNION` or `CASE` to the smallest scale among them. Six places leave room for a
 * product of four columns.
 */
const USUAL_SCALE = 6;
/** A greater scale is a multiple of this, so that exports of similar values still agree. */
const SCALE_STEP = 3;
/**
 * This many digits before the point hold any 64-bit integer. The digits that remain unused let DuckDB combine two scales
 * without rounding. A precision of 18 or less would make its products overflow.
 */
const USUAL_WHOLE_DIGITS = 20;
/** A 64-bit count of nanoseconds reaches this many seconds from 1970, which covers the years 1679 to 2260. */
const NANOSECOND_RANGE = 9.2e9;

export class ColumnSurvey {
  hasOffsets = false;
  hasNamedZones = false;
  readonly #declared: FieldType;
  readonly #kinds = new Set<Kind>();
  #least: number | bigint = 0;
  #greatest: number | bigint = 0;
  #wholeDigits = 0;
  /** The greatest scale without trailing zeros. */
  #neededScale = 0;
  #hasNanoseconds = false;
  #hasDistantTimes = false;
  #hasBrokenText = false;

  constructor(declared: FieldType) {
    this.#declared = declared;
  }

  /** Takes note of the MessagePack value from `start` to `end`. */
  add(row: Uint8Array, start: number, end: number): void {
    if (!isNilAt(row, start)) this.#kinds.add(this.#examine(row, start, end));
  }

  choose(): ColumnType {
    const kinds = this.#kinds.size === 0 ? [DECLARED_KINDS[this.#declared]] : [...this.#kinds];
    if (areAmong(kinds, 'integer', 'double', 'decimal')) return this.#numeric(kinds);
    if (areAmong(kinds, 'datetime')) return this.#timestamp();
    if (areAmong(kinds, 'string') && this.#hasBrokenText) return text('some strings are not UTF-8');
    const [name, ...others] = new Set(kinds.map((kind) => PLAIN_TYPES[kind]));
    if (name !== undefined && others.length === 0) return { name };
    const types = `${kinds.length === 1 ? 'type' : 'types'} ${kinds.toSorted().join(', ')}`;
    return { name: 'TEXT', reason: `it has values of the ${types}`, isJson: true };
  }

  #numeric(kinds: readonly Kind[]): ColumnType {
    const hasDoubles = kinds.includes('double');
    if (kinds.includes('decimal'))
      return hasDoubles ? text('it has both doubles and decimals') : this.#decimal();
    const isSafe = this.#least >= -(2 ** 53) && this.#greatest <= 2 ** 53;
    if (isSafe && (hasDoubles || this.#declared === 'double')) return { name: 'DOUBLE' };
    if (hasDoubles) return text('it has both doubles and integers beyond 2^53');
    // Another export of such a field may have fractions, which an integer column in the first file would round away.
    return ['number', 'decimal'].includes(this.#declared) ? this.#decimal() : this.#integer();
  }

  #integer(): ColumnType {
    if (this.#greatest < 2n ** 63n) return { name: 'BIGINT' };
    if (this.#least >= 0) return { name: 'UBIGINT' };
    return { name: 'DECIMAL', precision: USUAL_WHOLE_DIGITS, scale: 0 };
  }

  #decimal(): ColumnType {
    const whole = Math.max(this.#wholeDigits, digitsOf(this.#least), digitsOf(this.#greatest));
    const room = DECIMAL_DIGITS - whole;
    if (this.#neededScale > room)
      return text(
        `its numbers need ${whole} digits before the point and ${this.#neededScale} after it, and a DECIMAL has ${DECIMAL_DIGITS}`,
      );
    const stepped = Math.ceil(this.#neededScale / SCALE_STEP) * SCALE_STEP;
    const scale = Math.min(Math.max(stepped, USUAL_SCALE), room);
    const precision = Math.min(Math.max(whole, USUAL_WHOLE_DIGITS) + scale, DECIMAL_DIGITS);
    return { name: 'DECIMAL', precision, scale };
  }

  #timestamp(): ColumnType {
    if (!this.#hasNanoseconds) return { name: 'TIMESTAMP' };
    if (!this.#hasDistantTimes) return { name: 'TIMESTAMP_NS' };
    return text('it has both nanoseconds and times outside the years 1679 to 2260');
  }

  #examine(row: Uint8Array, start: number, end: number): Kind {
    const first = row[start] ?? 0;
    if (first === 0xca || first === 0xcb) return 'double';
    if (isArrayAt(row, start)) return 'array';
    if (isMapAt(row, start)) return 'map';
    if (!startsString(first)) return this.#addDecoded(decode(row, start));
    this.#hasBrokenText ||= !hasOnlyUtf8(row, start, end);
    return 'string';
  }

  #addDecoded(value: Value): Kind {
    if (typeof value === 'number' || typeof value === 'bigint') return this.#addInteger(value);
    if (value instanceof Decimal) return this.#addDecimal(value);
    if (value instanceof DateTime) return this.#addDateTime(value);
    if (value instanceof Uint8Array) return 'varbinary';
    if (typeof value === 'boolean') return 'boolean';
    return typeof value === 'string' ? 'uuid' : 'extension';
  }

  #addInteger(value: number | bigint): Kind {
    if (value < this.#least) this.#least = value;
    if (value > this.#greatest) this.#greatest = value;
    return 'integer';
  }

  #addDecimal(value: Decimal): Kind {
    if (value.unscaled !== 0n)
      this.#wholeDigits = Math.max(this.#wholeDigits, digitsOf(value.unscaled) - value.scale);
    if (value.scale > this.#neededScale)
      this.#neededScale = Math.max(this.#neededScale, value.trimmed().scale);
    return 'decimal';
  }

  #addDateTime({ seconds, nanoseconds, tzoffset, tzindex }: DateTime): Kind {
    this.#hasNanoseconds ||= nanoseconds % 1000 !== 0;
    this.#hasDistantTimes ||= Math.abs(seconds) > NANOSECOND_RANGE;
    this.hasOffsets ||= tzoffset !== 0;
    this.hasNamedZones ||= tzindex !== 0;
    return 'datetime';
  }
}

export function isNilAt(row: Uint8Array, at: number): boolean {
  return row[at] === 0xc0;
}

function startsString(first: number): boolean {
  return (first >= 0xa0 && first < 0xc0) || (first >= 0xd9 && first <= 0xdb);
}

function areAmong(kinds: readonly Kind[], ...some: readonly Kind[]): boolean {
  return kinds.every((kind) => some.includes(kind));
}

function text(reason: string): ColumnType {
  return { name: 'TEXT', reason, isJson: false };
}

function digitsOf(integer: number | bigint): number {
  return integer < 0 ? digitsOf(-integer) : integer > 0 ? String(integer).length : 0;
}
