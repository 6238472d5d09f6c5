/** Converts the JSON arguments of a crud call to the types of the space's fields. */

import { plainValue } from '../../net/core/msgpack/decode-exact.ts';
import { partName } from '../../storage/core/spaces/index-paths.ts';
import type {
  IndexDefinition,
  SpaceDefinition,
} from '../../storage/core/spaces/space-definition.ts';
import { Batch } from '../router/batch.ts';
import { type NamedType, valueFromJson } from './crud-json-values.ts';
import { plainNumbers } from './json-numbers.ts';

type Arguments = Readonly<Record<string, unknown>>;
type Types = readonly (NamedType | undefined)[];
type Read = (given: unknown) => unknown;

/**
 * Converts the numbers in a request's options and index id to ordinary JavaScript numbers. Rows, keys, operands and
 * `after` are left alone, because they need their numbers exactly as they were written.
 */
export function withPlainOptions(body: unknown): unknown {
  if (!isObject(body)) return body;
  const options: Read = (given) =>
    isObject(given) ? mapEntries(given, (name) => (name === 'after' ? same : plainNumbers)) : given;
  return mapEntries(body, (name) => {
    if (name === 'opts') return options;
    return name === 'index' ? plainNumbers : same;
  });
}

function isObject(json: unknown): json is Arguments {
  return typeof json === 'object' && json !== null && !Array.isArray(json);
}

/** Converts JSON arguments to the space's field types. `given` must already be validated against the call's schema. */
export function argumentsFromJson(space: SpaceDefinition, given: Arguments): Arguments {
  const { format, indexes } = space;
  const tuple: Read = (values) => typed(format, values as readonly unknown[]);
  const object: Read = (fields) => mapEntries(fields as Arguments, (name) => ofField(space, name));
  const operations: Read = (list) => (list as readonly (readonly unknown[])[]).map(operation);
  const operation = (given: readonly unknown[]): readonly unknown[] => {
    const [operator, field] = plainNumbers(given.slice(0, 2)) as readonly unknown[];
    const values = given.slice(2);
    // The operands of these operators are offsets and lengths, not field values.
    if (operator === '#' || operator === ':') return plainNumbers(given) as readonly unknown[];
    const type = typeOf(space, fromOne(format.length, field));
    return [operator, field, ...values.map((value) => valueFromJson(type, value))];
  };
  const condition = ([operator, operand, ...values]: readonly unknown[]): readonly unknown[] => {
    const index = indexes.find(({ name }) => name === operand);
    const parts =
      index === undefined
        ? [typeOf(space, operand) ?? pathType(space, operand)]
        : typesOf(space, index);
    const read: Read = (value) =>
      operator === 'in' && Array.isArray(value)
        ? value.map((key) => keyOf(parts, key))
        : keyOf(parts, value);
    return [operator, operand, ...values.map(read)];
  };
  const row: Read = (value) => (Array.isArray(value) ? tuple(value) : object(value));
  const changes = eachRow((pair) => {
    const [value, of] = pair as readonly unknown[];
    return [row(value), operations(of)];
  });
  const readers: Readonly<Record<string, Read>> = {
    tuple,
    object,
    operations,
    tuples: eachRow(tuple),
    objects: eachRow(object),
    tuples_operation_data: changes,
    objects_operation_data: changes,
    key: (key) => keyOf(typesOf(space, indexes[0]), key),
    conditions: (list) => (list as readonly (readonly unknown[])[]).map(condition),
    opts: (options) => mapEntries(options as Arguments, (name) => (name === 'after' ? row : same)),
  };
  return mapEntries(given, (name) => readers[name] ?? same);
}

const same: Read = (value) => value;

/** Applies `read` to every row of a list. For a `Batch`, that happens lazily, as each slice of rows is produced. */
function eachRow(read: Read): Read {
  return (rows) =>
    rows instanceof Batch ? rows.map(read) : (rows as readonly unknown[]).map(read);
}

function mapEntries(given: Arguments, readerOf: (name: string) => Read): Arguments {
  return Object.fromEntries(
    Object.entries(given).map(([name, value]) => [name, readerOf(name)(value)]),
  );
}

function ofField(space: SpaceDefinition, name: string): Read {
  const type = typeOf(space, name);
  return (value) => valueFromJson(type, value);
}

function typeOf({ format }: SpaceDefinition, field: unknown): NamedType | undefined {
  return typeof field === 'number' ? format[field] : format.find(({ name }) => name === field);
}

/** Returns the type that an index gives a path, such as `address.zip`. */
function pathType({ format, indexes }: SpaceDefinition, operand: unknown): NamedType | undefined {
  const part = indexes
    .flatMap(({ parts }) => parts)
    .find((one) => partName(format, one) === operand);
  return part && { name: partName(format, part), type: part.type };
}

function typesOf({ format }: SpaceDefinition, index: IndexDefinition | undefined): Types {
  return (index?.parts ?? []).map(({ field, type }) => ({ name: format[field]?.name ?? '', type }));
}

/**
 * Converts a one-based field number, or a negative one that counts from the end, to a position in the space's format.
 * For a negative number the result is only a guess, because the stored row may have fewer fields than the format.
 */
function fromOne(count: number, field: unknown): unknown {
  if (typeof field !== 'number') return field;
  return field < 0 ? count + field : field - 1;
}

function keyOf(parts: Types, key: unknown): unknown {
  return Array.isArray(key)
    ? typed(parts, key).map(plainValue)
    : plainValue(valueFromJson(parts[0], key));
}

function typed(types: Types, values: readonly unknown[]): readonly unknown[] {
  return values.map((value, at) => valueFromJson(types[at], value));
}
