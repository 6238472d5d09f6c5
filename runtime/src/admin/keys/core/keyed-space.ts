/** Reads a key that a person has typed as the sharding key of a space, and recognizes the rows that have it. */
import { bucketFieldOf, type CrudSpace } from '../../../crud/core/crud-space.ts';
import { bucketOfKey, shardingFieldsOf } from '../../../crud/core/sharding-key.ts';
import { exactNumberOf, valueOfText } from '../../../crud/core/text-values.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import { decode } from '../../../net/core/msgpack/decode.ts';
import { compareValues, type Value } from '../../../net/core/values/values.ts';
import { readSharding } from '../../../sharding/core/space-sharding.ts';
import type { Reader } from '../../../storage/core/engine.ts';
import { locateField, MISSING } from '../../../storage/core/memory/tuples/raw-values.ts';
import {
  type FieldFormat,
  type FieldType,
  fieldValue,
} from '../../../storage/core/spaces/field-types.ts';
import { isOwnSpace } from '../../../storage/core/spaces/own-spaces.ts';

/** The values that a row must have, by field number. */
export type Pattern = ReadonlyMap<number, Value>;

export interface KeyedSpace extends CrudSpace {
  readonly name: string;
  readonly values: readonly Value[];
  readonly bucketId: number;
  /** The bucket and the fields of the sharding key. */
  readonly pattern: Pattern;
}

export interface WantedKey {
  readonly key: string;
  readonly bucketCount: number;
}

interface Part {
  readonly text: string;
  readonly isQuoted: boolean;
}

const NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?(e[+-]?\d+)?$/i;
/** Matches `\x…`, and `0x…` of a length that padded Base64 never has. Responses print a binary key in Base64. */
const HEX = /^(?:\\x(?:[0-9a-f]{2})*|0x(?:[0-9a-f]{4})*)$/i;
const WRITTEN_AS_STRINGS: readonly FieldType[] = [
  'string',
  'uuid',
  'varbinary',
  'datetime',
  'decimal',
];

/** Returns the application's sharded spaces whose sharding key can have this value, sorted by name. */
export function keyedSpaces(reader: Reader, wanted: WantedKey): KeyedSpace[] {
  const spaces = reader.spaces().flatMap((definition) => {
    const sharding = isOwnSpace(definition.name) ? undefined : readSharding(reader, definition);
    return (sharding && keyedSpace({ definition, sharding }, wanted)) ?? [];
  });
  return spaces.sort((a, b) => (a.name < b.name ? -1 : 1));
}

export function keyedSpace(
  { definition, sharding }: CrudSpace,
  { key, bucketCount }: WantedKey,
): KeyedSpace | undefined {
  const space = { definition, sharding };
  const bucketField = bucketFieldOf(space);
  const hashed = shardingFieldsOf(space);
  // A sharding key defaults to the primary key, which may include the bucket. crud hashes nil in its place.
  const fields = hashed.filter((field) => field !== bucketField);
  const parts = partsOf(key);
  if (parts.length !== fields.length) return undefined;
  const values = fields.map((field, at) =>
    partValue(parts[at] ?? null, definition.format[field] as FieldFormat),
  );
  if (!values.every((value) => value !== undefined)) return undefined;
  const valueOf = (field: number): Value => values[fields.indexOf(field)] ?? null;
  const bucketId = bucketOfKey(space, hashed.map(valueOf), bucketCount);
  const pattern = new Map<number, Value>([
    [bucketField, bucketId],
    ...fields.map((field) => [field, valueOf(field)] as const),
  ]);
  return { ...space, name: definition.name, values, bucketId, pattern };
}

export function matches(pattern: Pattern, bytes: Uint8Array, start: number): boolean {
  for (const [field, value] of pattern) {
    const at = locateField(bytes, start, field);
    if (compareValues(at === MISSING ? null : decode(bytes, at), value) !== 0) return false;
  }
  return true;
}

function partsOf(key: string): readonly (Part | null)[] {
  if (!/^["[]/.test(key)) return [{ text: key, isQuoted: false }];
  try {
    return [JSON.parse(key, partOf) as Part | (Part | null)[]].flat();
  } catch {
    throw new ClusterError('REQUEST_INVALID', {
      field: 'key',
      message: `A key that starts with [ or " must be a JSON string or a flat JSON array, such as '["eu", 7]'.`,
    });
  }
}

/** A reviver for `JSON.parse`. It keeps the source of a number, which may have more digits than a double. */
function partOf(name: string, json: unknown, context?: { readonly source?: string }): unknown {
  if (json === null || (name === '' && Array.isArray(json))) return json;
  if (typeof json === 'string') return { text: json, isQuoted: true };
  if (typeof json === 'object') throw new TypeError('A part of a key cannot be nested.');
  return { text: context?.source, isQuoted: false };
}

/** Returns undefined if the field cannot hold the part. */
function partValue(part: Part | null, field: FieldFormat): Value | undefined {
  const value =
    part &&
    (WRITTEN_AS_STRINGS.includes(field.type)
      ? textValue(field.type, part.text)
      : literalOf(part, field.type));
  try {
    return value === undefined ? undefined : fieldValue(value, field);
  } catch {
    return undefined;
  }
}

function textValue(type: FieldType, text: string): Value | undefined {
  if (type !== 'varbinary' || !HEX.test(text)) return valueOfText(type, text);
  return Uint8Array.from(text.slice(2).match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
}

function literalOf({ text, isQuoted }: Part, type: FieldType): Value | undefined {
  if (isQuoted) return text;
  if (text === 'true' || text === 'false') return text === 'true';
  if (!NUMBER.test(text)) return text;
  if (/^-?\d+$/.test(text)) return BigInt(text);
  return type === 'double' ? Number(text) : exactNumberOf(text);
}
