/** Converts the JSON arguments of a crud call to the types of the space's fields. */

import { plainValue } from '../../net/core/msgpack/decode-exact.ts';
import type { DeclaredSpace } from '../../roles/api/spaces/define-space.ts';
import { type JsonCondition, parseConditions } from '../../storage/core/conditions.ts';
import type { IndexPart, SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import { isUntypedPath, partNamed, partsCompared } from '../core/select/resolve-conditions.ts';
import { Batch } from '../router/batch.ts';
import { plainNumbers } from './json-numbers.ts';
import { type FieldPlaces, fieldPlaces, type JsonPlace, placeOf, readAt } from './json-place.ts';

type Arguments = Readonly<Record<string, unknown>>;
type Places = readonly (JsonPlace | undefined)[];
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
export function argumentsFromJson(
  space: SpaceDefinition,
  given: Arguments,
  declaration?: DeclaredSpace,
): Arguments {
  const fields = fieldPlaces(space, declaration);
  const tuple: Read = (values) => typed(fields, values as readonly unknown[]);
  const object: Read = (values) => mapEntries(values as Arguments, (name) => ofField(fields, name));
  const operations: Read = (list) => (list as readonly (readonly unknown[])[]).map(operation);
  const operation = (given: readonly unknown[]): readonly unknown[] => {
    const [operator, field] = plainNumbers(given.slice(0, 2)) as readonly unknown[];
    const values = given.slice(2);
    // The operands of these operators are offsets and lengths, not field values.
    if (operator === '#' || operator === ':') return plainNumbers(given) as readonly unknown[];
    const place =
      typeof field === 'string'
        ? placeOf(fields, partNamed(space, field))
        : fields[fromOne(fields.length, Number(field))];
    return [operator, field, ...values.map((value) => readAt(place, value))];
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
    key: (key) => keyOf(placesOf(fields, space.indexes[0]?.parts), key),
    conditions: (list) => conditionsOf(space, fields, list),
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

function ofField(fields: FieldPlaces, name: string): Read {
  const place = fields.find((field) => field.name === name);
  return (value) => readAt(place, value);
}

function placesOf(fields: FieldPlaces, parts: readonly IndexPart[] = []): Places {
  return parts.map((part) => placeOf(fields, part));
}

function conditionsOf(
  space: SpaceDefinition,
  fields: FieldPlaces,
  list: unknown,
): readonly JsonCondition[] {
  return parseConditions(list).map((condition) => {
    const { operator, operand, values } = condition;
    const parts = partsCompared(space, condition);
    const places = placesOf(fields, parts);
    const isUntyped = isUntypedPath(parts[0]);
    // Only the storage knows which type each row has at a path without an index, so it reads the strings.
    const read = (value: unknown, at: number): unknown =>
      isUntyped && typeof value === 'string' ? value : plainValue(readAt(places[at], value));
    const key: Read = (given) => (Array.isArray(given) ? given.map(read) : read(given, 0));
    const converted = [operator, operand, operator === 'in' ? values.map(key) : key(values)];
    const hasTexts = isUntyped && values.flat().some((value) => typeof value === 'string');
    return hasTexts ? Object.assign(converted, { textType: places[0]?.type ?? 'any' }) : converted;
  });
}

/**
 * Converts a one-based field number, or a negative one that counts from the end, to a position in the space's format.
 * For a negative number the result is only a guess, because the stored row may have fewer fields than the format.
 */
function fromOne(count: number, field: number): number {
  return field < 0 ? count + field : field - 1;
}

function keyOf(parts: Places, key: unknown): unknown {
  return Array.isArray(key) ? typed(parts, key).map(plainValue) : plainValue(readAt(parts[0], key));
}

function typed(places: Places, values: readonly unknown[]): readonly unknown[] {
  return values.map((value, at) => readAt(places[at], value));
}
