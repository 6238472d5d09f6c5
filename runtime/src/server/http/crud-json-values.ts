/**
 * Values of rows in JSON, which has no sign for many of them: those are texts there, as the type of a field tells.
 *
 * Whole numbers beyond 2^53 are texts of digits, binaries are base64. What is not well written stays a text: the storage
 * refuses it, and names the field.
 */
import type { Json } from '../../contract/json.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { base64, fromBase64 } from '../../net/core/iproto/greeting.ts';
import { Extension } from '../../net/core/msgpack/extension.ts';
import { DateTime } from '../../net/core/values/datetime.ts';
import { Decimal } from '../../net/core/values/decimal.ts';
import type { Value } from '../../net/core/values/values.ts';
import type { FieldFormat, FieldType } from '../../storage/core/spaces/field-types.ts';

export type NamedType = Pick<FieldFormat, 'name' | 'type'>;

const INTEGER = /^-?\d{1,20}$/;

/** Undefined where the text is none. */
const readers: Partial<Record<FieldType, (text: string) => Value | undefined>> = {
  decimal: (text) => Decimal.parse(text),
  datetime: (text) => DateTime.parse(text),
  varbinary: fromBase64,
  unsigned: integerOf,
  integer: integerOf,
  number: numberOf,
  double: numberOf,
};

export function valueFromJson(field: NamedType | undefined, json: unknown): unknown {
  if (field?.type === 'decimal' && typeof json === 'number') return decimalOf(json, field.name);
  return (field && typeof json === 'string' ? readers[field.type]?.(json) : undefined) ?? json;
}

/** A number with more digits than JSON's are sure to keep may have been another one when it was sent. */
function decimalOf(number: number, field: string): Decimal {
  const decimal = Decimal.fromNumber(number);
  if (decimal !== undefined && Number(decimal.toString()) === number) return decimal;
  throw new ClusterError('REQUEST_INVALID', {
    field,
    message: `"${field}" is a decimal, and the number ${number} may have lost digits in JSON: give one with more than 15 as a text.`,
  });
}

/** Fields of these types hold decimals too, and answers have them as texts: as `after` they come back. */
function numberOf(text: string): bigint | Decimal | undefined {
  const whole = integerOf(text);
  const fits = whole !== undefined && whole >= -(2n ** 63n) && whole < 2n ** 64n;
  return fits ? whole : Decimal.parse(text);
}

function integerOf(text: string): bigint | undefined {
  return INTEGER.test(text) ? BigInt(text) : undefined;
}

export function valueToJson(value: Value): Json {
  if (typeof value === 'bigint') return value.toString();
  // JSON has no other numbers.
  if (typeof value === 'number') return Number.isFinite(value) ? value : null;
  if (typeof value !== 'object' || value === null) return value;
  if (value instanceof Uint8Array) return base64(value);
  if (value instanceof Decimal || value instanceof DateTime) return value.toString();
  if (value instanceof Extension) return { extension: value.type, bytes: base64(value.bytes) };
  if (Array.isArray(value)) return (value as readonly Value[]).map(valueToJson);
  return Object.fromEntries(
    Object.entries(value as { readonly [key: string]: Value }).map(([key, item]) => [
      key,
      valueToJson(item),
    ]),
  );
}
