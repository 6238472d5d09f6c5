/** Reads a page of a space's rows for the admin API. Values are converted to strings, so that JSON loses no digits. */
import type { z } from 'zod';
import type { RowsPage, rowsRequestSchema } from '../../contract/admin/spaces.ts';
import type { PlanExplanation } from '../../crud/core/select/explain-plan.ts';
import { exactNumberOf } from '../../crud/core/text-values.ts';
import { argumentsFromJson } from '../../crud/json/crud-json-arguments.ts';
import { valueToJson } from '../../crud/json/crud-json-values.ts';
import { base64OfBytes, fromBase64 } from '../../foundation/node/native-bytes.ts';
import { decode, MsgpackReader } from '../../net/core/msgpack/decode.ts';
import { exactTuple, plainValue } from '../../net/core/msgpack/decode-exact.ts';
import type { Tuple, Value } from '../../net/core/values/values.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import { badCursor, type SpaceReading } from './space-holders.ts';

type Condition = readonly [operator: string, operand: string, value: string | string[] | null];

/** Every value in a field of these types is shown as a string, so no quotes are needed to tell "1" from 1. */
const BARE_TYPES: readonly unknown[] = ['string', 'uuid', 'varbinary', 'datetime'];
/**
 * If a filter condition is on a field of one of these types, its value is parsed as JSON where possible. `undefined`
 * stands for a field of unknown type.
 */
const LITERAL_TYPES: readonly unknown[] = ['boolean', 'scalar', 'any', undefined];

export async function rowsAsText(
  { definition: space, read }: SpaceReading,
  request: z.output<typeof rowsRequestSchema>,
): Promise<RowsPage> {
  const written = request.conditions.map((one) => withLiterals(space, one));
  const { conditions } = argumentsFromJson(space, { conditions: written });
  const found = await read({ ...request, conditions, after: cursorOf(request.after) });
  const rows: (string | null)[][] = [];
  for (const reader = new MsgpackReader(found.rows); reader.position < found.rows.length;) {
    const tuple = exactTuple(reader) as Tuple;
    rows.push(tuple.map((value, at) => cellOf(value, space.format[at]?.type)));
  }
  const { failures = [], warning, rowSets } = found;
  return {
    fields: space.format.map(({ name }) => name),
    rows,
    next: found.next && base64OfBytes(found.next),
    plan: planOf(found.plan),
    missing: failures.map(({ name, error }) => ({ name, error: error.message })),
    ...(warning !== undefined && { warning }),
    ...(rowSets && { rowSets: [...rowSets] }),
  };
}

function cursorOf(text: string | undefined): Uint8Array | undefined {
  if (text === undefined) return undefined;
  const bytes = fromBase64(text);
  if (bytes !== undefined && isTuple(bytes)) return bytes;
  throw badCursor();
}

function isTuple(bytes: Uint8Array): boolean {
  try {
    return Array.isArray(decode(bytes));
  } catch {
    return false;
  }
}

function withLiterals(space: SpaceDefinition, [operator, operand, value]: Condition): unknown {
  const types = space.indexes.find(({ name }) => name === operand)?.parts ?? [
    space.format.find(({ name }) => name === operand),
  ];
  const values = [value]
    .flat()
    .map((text, at) =>
      text !== null && LITERAL_TYPES.includes(types[at]?.type) ? literalOf(text) : text,
    );
  return [operator, operand, values];
}

function literalOf(text: string): unknown {
  if (/^-?\d{16,20}$/.test(text)) return BigInt(text);
  if (/^\s*[[{]/.test(text)) return text;
  try {
    const value: unknown = JSON.parse(text);
    if (typeof value === 'number') return exactNumberOf(text.trim()) ?? value;
    return typeof value === 'object' ? text : value;
  } catch {
    return text;
  }
}

function cellOf(value: Value, type: string | undefined): string | null {
  if (value === null) return null;
  const json = valueToJson(value, 'number');
  // JSON has no infinity and no NaN.
  if (json === null) return String(Number(plainValue(value)));
  // A string is quoted only in a field that can hold other types too, so that "1" looks different from 1. Decimals,
  // datetimes and binary values are never quoted, although JSON represents them as strings.
  const isBare = BARE_TYPES.includes(type) || typeof plainValue(value) !== 'string';
  return typeof json === 'string' && isBare ? json : JSON.stringify(json);
}

function planOf(plan: PlanExplanation): RowsPage['plan'] {
  const show = (value: Value): string => cellOf(value, undefined) ?? 'null';
  return {
    index: plan.index,
    iterator: plan.iterator,
    key: plan.key.map(show),
    filters: plan.filters.map(
      ([operator, fields, values]) =>
        `${fields.join(', ')} ${operator} ${values.map(show).join(', ')}`,
    ),
    order: [...plan.order],
    bucketId: plan.bucketId,
    reasons: [...plan.reasons],
  };
}
