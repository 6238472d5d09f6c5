/**
 * Validates rows against a space's declaration. The storage engine checks only the field types, so element types, zod
 * schemas and defaults are handled here.
 */
import { z } from 'zod';
import { compiledIfPlain, isPlain } from '../../../contract/parsing/plain-schemas.ts';
import { copyData } from '../../../foundation/copy-data.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import { DateTime } from '../../../net/core/values/datetime.ts';
import { Decimal } from '../../../net/core/values/decimal.ts';
import { rememberCopy } from '../../../net/core/values/remembered.ts';
import { setKey, type Value } from '../../../net/core/values/values.ts';
import { BUCKET_ID } from '../../../storage/core/buckets/sharding-metadata.ts';
import type { FieldType } from '../../../storage/core/spaces/field-types.ts';
import { rowObject } from './row-object.ts';
import type { FieldSpec, FieldSpecs } from './space-declaration.ts';
import { fieldSpec } from './stored-space.ts';
import {
  bigIntegerSchema,
  bigUnsignedSchema,
  binarySchema,
  dateTimeSchema,
  decimalSchema,
  uuidSchema,
} from './value-schemas.ts';

interface Declared {
  readonly name: string;
  readonly fields: FieldSpecs;
}

type Row = Readonly<Record<string, unknown>>;

/** Returns the next value of `source`: what `generate` returns, or what it has returned for an earlier run of the caller. */
export type Repeat = <T>(source: object, generate: () => T) => T;

const bytes = z.instanceof(Uint8Array);
const decimal = z.custom((value) => value instanceof Decimal, 'Invalid input: expected a Decimal');
const datetime = z.custom(
  (value) => value instanceof DateTime,
  'Invalid input: expected a DateTime',
);

/** The values that a write may store. A write stores what it was given, so these schemas convert nothing. */
const schemasByType: Readonly<Record<FieldType, z.ZodType>> = {
  unsigned: z.int().nonnegative(),
  integer: z.int(),
  number: z.number(),
  double: z.number(),
  string: z.string(),
  boolean: z.boolean(),
  uuid: z.guid(),
  varbinary: bytes,
  decimal,
  datetime,
  scalar: z.union([z.string(), z.number(), z.bigint(), z.boolean(), bytes, decimal, datetime]),
  array: z.array(z.unknown()),
  map: z.record(z.string(), z.unknown()),
  any: z.unknown(),
};

function valueSchema({ type, of, schema, isBigint }: FieldSpec): z.ZodType {
  if (schema !== undefined) return schema as z.ZodType;
  if (of === undefined) {
    const bigint = type === 'unsigned' ? z.bigint().nonnegative() : z.bigint();
    return isBigint === true ? z.union([schemasByType[type], bigint]) : schemasByType[type];
  }
  const element = typeof of === 'string' ? schemasByType[of] : (of as z.ZodType);
  return type === 'array' ? z.array(element) : z.record(z.string(), element);
}

/** The types that JSON writes as strings. */
const fromJson: Partial<Record<FieldType, z.ZodType>> = {
  varbinary: binarySchema,
  decimal: decimalSchema,
  datetime: dateTimeSchema,
};

const bigFromJson: Partial<Record<FieldType, z.ZodType>> = {
  unsigned: bigUnsignedSchema,
  integer: bigIntegerSchema,
  number: z.union([z.number(), bigIntegerSchema]),
  double: z.union([z.number(), bigIntegerSchema]),
};

/** Like `valueSchema`, but also accepts the JSON of a value, and converts it. */
function inputSchema(spec: FieldSpec): z.ZodType {
  const reader = readerOf(spec);
  if (reader === undefined) return valueSchema(spec);
  if (spec.schema === undefined) return reader;
  const schema = spec.schema as z.ZodType;
  // The schema of a UUID comes first, because it describes the string better than the general one does.
  return spec.type === 'uuid' ? schema.pipe(reader) : reader.pipe(schema);
}

function readerOf({ type, of, isBigint }: FieldSpec): z.ZodType | undefined {
  if (type === 'uuid') return uuidSchema;
  const element = typeof of === 'string' ? fromJson[of] : undefined;
  if (element !== undefined)
    return type === 'array' ? z.array(element) : z.record(z.string(), element);
  return fromJson[type] ?? (isBigint === true ? bigFromJson[type] : undefined);
}

function fieldSchema(spec: FieldSpec, schemaOf = valueSchema): z.ZodType {
  const isNullable = spec.isNullable === true || spec.type === 'any';
  const value = isNullable ? schemaOf(spec).nullable() : schemaOf(spec);
  // Unlike `default`, `prefault` validates the value that it fills in.
  if (spec.default !== undefined) return value.prefault(spec.default);
  return isNullable ? value.optional() : value;
}

export function rowValidator({ fields }: Declared): z.ZodType {
  const entries = Object.entries(fields).map(([name, spec]) => [
    name,
    fieldSchema(fieldSpec(spec), inputSchema),
  ]);
  return rowObject(Object.fromEntries(entries) as z.ZodRawShape);
}

interface FieldCheck {
  readonly name: string;
  readonly schema: z.ZodType;
  /** True if the field has an element type or a schema, which the engine cannot check. */
  readonly isNarrowed: boolean;
  /** True if the value for a row that omits the field may differ each time. */
  readonly isGenerated: boolean;
}

const checksByFields = new WeakMap<FieldSpecs, readonly FieldCheck[]>();

/**
 * Returns validators for the fields that have a default, an element type or a schema. The storage engine checks the
 * other fields, so those are not validated twice.
 */
function checksOf({ fields }: Declared): readonly FieldCheck[] {
  const known = checksByFields.get(fields);
  if (known !== undefined) return known;
  const checks: FieldCheck[] = [];
  for (const [name, given] of Object.entries(fields)) {
    const spec = fieldSpec(given);
    const isNarrowed = spec.of !== undefined || spec.schema !== undefined;
    if (!isNarrowed && spec.default === undefined) continue;
    const isGenerated =
      typeof spec.default === 'function' || (isNarrowed && !isPlain(valueSchema(spec)));
    checks.push({ name, schema: fieldSchema(spec), isNarrowed, isGenerated });
  }
  checksByFields.set(fields, checks);
  return checks;
}

/**
 * Returns the row to write, with defaults filled in. Any `bucket_id` is removed, because it may have been copied from
 * another row. Undeclared fields are kept, because a newer version of the application may have added them to the space.
 * If the space has no such field, the storage engine rejects the row.
 */
export function rowToWrite(space: Declared, row: Row): Record<string, unknown> {
  const { [BUCKET_ID]: _bucket, ...written }: Record<string, unknown> = row;
  rememberCopy(row, written);
  return withDefaults(space, written);
}

/** Validates a row. Returns the row itself, or a copy if a default has to be filled in. */
export function withDefaults(space: Declared, row: Row, repeat?: Repeat): Row {
  let filled: Record<string, Value> | undefined;
  for (const { name, schema, isNarrowed, isGenerated } of checksOf(space)) {
    const value = Object.hasOwn(row, name) ? row[name] : undefined;
    // A value that the caller gave is validated, but the original is stored rather than zod's output. zod would strip
    // any nested keys that a newer version of the application has added.
    if (value === undefined) {
      filled ??= { ...(row as Record<string, Value>) };
      setKey(filled, name, defaultOf(space, name, schema, isGenerated ? repeat : undefined));
    } else if (isNarrowed) parseField(space, name, schema, value);
  }
  if (filled !== undefined) rememberCopy(row, filled);
  return filled ?? row;
}

function defaultOf(space: Declared, name: string, schema: z.ZodType, repeat?: Repeat): Value {
  const generate = (): Value => copyData(parseField(space, name, schema, undefined)) as Value;
  return repeat === undefined ? generate() : repeat(schema, generate);
}

/** Checks a row that an update has produced. Its transaction must roll back if this throws. */
export function checkUpdatedRow(space: Declared, row: Row): void {
  for (const { name, schema, isNarrowed } of checksOf(space))
    if (isNarrowed) parseField(space, name, schema, row[name]);
}

/**
 * Checks the values that `=` operations assign to whole fields. crud does that before it sends an update, and leaves
 * the results of the other operations to the storage.
 */
export function checkAssignments(
  space: Declared,
  operations: readonly (readonly unknown[])[],
): void {
  for (const [operator, name, value] of operations) {
    if (operator !== '=' || typeof name !== 'string') continue;
    const check = checksOf(space).find((each) => each.name === name);
    if (check?.isNarrowed === true) parseField(space, name, check.schema, value);
  }
}

function parseField(space: Declared, name: string, schema: z.ZodType, value: unknown): unknown {
  const parsed = (compiledIfPlain(schema) ?? schema).safeParse(value);
  const issue = parsed.success ? undefined : parsed.error.issues[0];
  if (issue === undefined) return parsed.data;
  const path = issue.path.map((part) =>
    typeof part === 'number' ? `[${part}]` : `.${String(part)}`,
  );
  const field = `${name}${path.join('')}`;
  const message = `Field "${field}" of "${space.name}" is invalid. ${issue.message}.`;
  throw new ClusterError('TUPLE_INVALID', { field, message });
}
