/**
 * Keeps a JSON number that a double cannot hold from reaching a decimal or a large integer.
 *
 * A schema sees only the double, so it cannot tell 250.000000000000000001 from 250. The parser therefore notes such
 * numbers beside the parsed value, which stays as `JSON.parse` made it. Before the value is validated, `findRounded`
 * looks up what the schema expects in each noted place. A `z.number()` takes the double, as it always does.
 */
import { z } from 'zod';
import { ClusterError } from '../../foundation/errors.ts';
import { isRounded, mayBeRounded } from './number-texts.ts';
import { visitLongNumbers } from './visit-numbers.ts';

type Schema = z.core.$ZodType;
type Definition = z.core.$ZodTypes['_zod']['def'];
type Holder = Readonly<Record<string, unknown>>;

export interface RoundedNumber {
  readonly path: readonly string[];
  readonly message: string;
}

export interface RoundingOptions {
  /** Also finds a rounded integer for which the schema names no type. */
  readonly checksUntyped?: boolean;
}

/** Has every object or array that may contain a rounded number at any depth, with the texts of its own such numbers. */
const notes = new WeakMap<object, Map<string, string>>();

/**
 * Notes the numbers of a parsed value that may be rounded, except those that the caller keeps by other means. Most never
 * reach a decimal or a large integer, so the exact test is left to `roundedText`.
 */
export function noteRounded(
  json: string,
  parsed: unknown,
  isKept?: (text: string) => boolean,
): void {
  visitLongNumbers(json, parsed, {
    isWanted: (text) => mayBeRounded(text) && isKept?.(text) !== true,
    enter: (holder) => notes.set(holder, notes.get(holder) ?? new Map<string, string>()),
    visit: (holder, key, text) => notes.get(holder)?.set(key, text),
  });
}

export function parseNotingRounded(json: string, isKept?: (text: string) => boolean): unknown {
  const parsed: unknown = JSON.parse(json);
  noteRounded(json, parsed, isKept);
  return parsed;
}

/** Returns whether a value may contain a rounded number. */
export function hasRounded(value: unknown): value is Holder {
  return notes.has(value as object);
}

/** Returns the text of a property's number, if it was rounded and the application has not replaced it since. */
export function roundedText(holder: unknown, key: string): string | undefined {
  const text = notes.get(holder as object)?.get(key);
  const isThere = text !== undefined && (holder as Holder)[key] === Number(text);
  return isThere && isRounded(text) ? text : undefined;
}

/** Throws REQUEST_INVALID if `findRounded` finds a number in the property `key`, which may be a number itself. */
export function rejectRoundedIn(
  schema: Schema | undefined,
  holder: unknown,
  key: string,
  options?: RoundingOptions,
): void {
  if (schema === undefined || !hasRounded(holder)) return;
  reject(search({ schemas: [schema], holder, key, options }), key);
}

/** For a row or an input, which may be stored with all that it has in untyped places. */
export const STORED: RoundingOptions = { checksUntyped: true };

/** Throws REQUEST_INVALID if `findRounded` finds a number in the input of a function or a job. */
export function rejectRounded(schema: Schema | undefined, value: unknown): void {
  if (schema !== undefined) reject(findRounded(schema, value, STORED), 'input');
}

/** Returns the first rounded number inside `value` that the schema would turn into a decimal or a large integer. */
export function findRounded(
  schema: Schema,
  value: unknown,
  options?: RoundingOptions,
): RoundedNumber | undefined {
  if (!hasRounded(value)) return undefined;
  return search({ schemas: [schema], holder: { value }, key: 'value', options });
}

function reject(found: RoundedNumber | undefined, whole: string): void {
  if (found === undefined) return;
  const steps = found.path.map((step) => (/^\d+$/.test(step) ? `[${step}]` : `.${step}`));
  const field = steps.join('').replace(/^\./, '') || whole;
  throw new ClusterError('REQUEST_INVALID', { field, message: `${field}: ${found.message}` });
}

export function describeRounded(text: string): string {
  return `The number ${text.slice(0, 60)} would be rounded. Send it as a string.`;
}

interface Place {
  /** The schemas that may apply there, in the order in which unions try them. */
  readonly schemas: readonly Schema[];
  readonly holder: Holder;
  readonly key: string;
  readonly outer?: Place;
  readonly options?: RoundingOptions | undefined;
}

function search(root: Place): RoundedNumber | undefined {
  const places = [{ ...root, schemas: alternativesOf(root.schemas) }];
  for (const place of places) {
    const { schemas, holder, key, options = {} } = place;
    const value = holder[key];
    if (hasRounded(value)) {
      for (const inner of placesIn(place, value, schemas.some(isRow) ? STORED : options))
        places.push(inner);
      continue;
    }
    const text = roundedText(holder, key);
    if (text !== undefined && needsDigits(schemas, text, options))
      return { path: pathOf(place), message: describeRounded(text) };
  }
  return undefined;
}

/** Returns the members that need a closer look. It skips the others quickly, because a body can have very many. */
function* placesIn(outer: Place, holder: Holder, options: RoundingOptions): Generator<Place> {
  const fitting = narrowed(outer.schemas, holder, options);
  const own = notes.get(holder);
  let given: readonly Schema[] = [];
  let schemas: readonly Schema[] = [];
  for (const key of fitting.length === 0 ? [] : Object.keys(holder)) {
    const isNumber = own?.has(key) === true;
    if (!isNumber && !hasRounded(holder[key])) continue;
    const members = fitting
      .map((schema) => memberOf(schema, key))
      .filter((member) => member != null);
    if (members.length !== given.length || members.some((member, at) => member !== given[at]))
      schemas = alternativesOf((given = members));
    if (!isNumber || schemas.some((schema) => takesIntegers(schema, options)))
      yield { schemas, holder, key, outer, options };
  }
}

function pathOf(place: Place): readonly string[] {
  const path = [];
  for (let at = place; at.outer !== undefined; at = at.outer) path.push(at.key);
  return path.reverse();
}

function takesIntegers(schema: Schema, { checksUntyped }: RoundingOptions): boolean {
  return (
    isExact(schema) || isCoercedString(schema) || (checksUntyped === true && isUntyped(schema))
  );
}

function needsDigits(schemas: readonly Schema[], text: string, options: RoundingOptions): boolean {
  const nearest = Number(text);
  const taker = schemas.find(
    (schema) =>
      (isExact(schema) || definitionOf(schema).type === 'number') &&
      z.safeParse(schema, nearest).success,
  );
  if (taker !== undefined && isExact(taker)) return true;
  // JavaScript prints a large double without a fraction too, but in the form that `String` returns.
  const isLargeInteger = /^-?\d{16,20}$/.test(text) && text !== String(nearest);
  return isLargeInteger && schemas.some((schema) => takesIntegers(schema, options));
}

function definitionOf(schema: Schema): Definition {
  return (schema as z.core.$ZodTypes)._zod.def;
}

/** The schemas of `roles/api/spaces/value-schemas.ts` are pipes whose end names their type. */
function valueTypeOf(definition: Definition): unknown {
  if (definition.type !== 'pipe') return undefined;
  const end = definitionOf(definition.out);
  return end.type === 'custom' ? end.params?.['valueType'] : undefined;
}

function isExact(schema: Schema): boolean {
  const definition = definitionOf(schema);
  const type = valueTypeOf(definition) ?? definition.type;
  return type === 'decimal' || type === 'integer' || type === 'unsigned' || type === 'bigint';
}

/** Whether it is a space's validator, which `roles/api/spaces/row-object.ts` builds. */
function isRow(schema: Schema): boolean {
  return schema._zod.traits.has('RowObject');
}

function isCoercedString(schema: Schema): boolean {
  const definition = definitionOf(schema);
  return definition.type === 'string' && definition.coerce === true;
}

function isUntyped(schema: Schema): boolean {
  return ['any', 'unknown'].includes(definitionOf(schema).type);
}

/** Removes wrappers such as `optional`, and replaces a union or an intersection with its members. */
function alternativesOf(schemas: readonly Schema[], seen = new Set<Schema>()): readonly Schema[] {
  return schemas.flatMap((schema) => {
    if (seen.has(schema)) return [];
    const inner = innerOf(definitionOf(schema));
    seen.add(schema);
    return inner === undefined ? schema : alternativesOf(inner, seen);
  });
}

function innerOf(definition: Definition): readonly Schema[] | undefined {
  if ('innerType' in definition) return [definition.innerType];
  if (definition.type === 'lazy') return [definition.getter()];
  if (definition.type === 'union') return definition.options;
  if (definition.type === 'intersection') return [definition.left, definition.right];
  if (definition.type !== 'pipe' || valueTypeOf(definition) !== undefined) return undefined;
  // The first stage of a `z.preprocess` says nothing about the value, and neither does a coercion for an exact type.
  const isOpen =
    definitionOf(definition.in).type === 'transform' ||
    isUntyped(definition.in) ||
    (isCoercedString(definition.in) && isExact(definition.out));
  return [isOpen ? definition.out : definition.in];
}

/**
 * Rules out the members of a union that have another value of a discriminator, or that need a missing property. If that
 * leaves none, the property may still be added, as the ID of a browser's user is.
 */
function narrowed(
  schemas: readonly Schema[],
  value: Holder,
  options: RoundingOptions,
): readonly Schema[] {
  const fits = (schema: Schema): boolean => {
    const definition = definitionOf(schema);
    return Object.entries(definition.type === 'object' ? definition.shape : {}).every(
      ([key, { _zod: member }]) =>
        value[key] === undefined
          ? member.optin !== undefined
          : member.values?.has(value[key] as string) !== false,
    );
  };
  const checked = schemas.filter((schema) => options.checksUntyped === true || !isUntyped(schema));
  return checked.some(fits) ? checked.filter(fits) : checked;
}

function memberOf(schema: Schema, step: string): Schema | null | undefined {
  const definition = definitionOf(schema);
  switch (definition.type) {
    case 'object':
      return Object.hasOwn(definition.shape, step) ? definition.shape[step] : definition.catchall;
    case 'array':
      return definition.element;
    case 'tuple':
      return definition.items[Number(step)] ?? definition.rest;
    case 'record':
      return definition.valueType;
    default:
      return isUntyped(schema) ? schema : undefined;
  }
}
