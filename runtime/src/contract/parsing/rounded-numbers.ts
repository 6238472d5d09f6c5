/**
 * Keeps a JSON number that a double cannot hold from reaching a decimal or a large integer.
 *
 * A schema sees only the double, so it cannot tell 250.000000000000000001 from 250. The parser therefore notes such
 * numbers beside the parsed value, which stays as `JSON.parse` made it. Before the value is validated, `findRounded`
 * looks up what the schema expects in each noted place. A `z.number()` takes the double, as it always does.
 */
import { z } from 'zod';
import { ClusterError } from '../../foundation/errors.ts';
import { isRounded } from './number-texts.ts';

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

/** Matches every number that may be rounded: one with 16 or more digits, or with an exponent. */
const LONG_NUMBERS = /(?:^|[:,[])\s*(-?\d(?:[\d.]{15,}(?:e[+-]?\d+)?|[\d.]*e[+-]?\d+))/gi;

/** Has every object or array that contains a rounded number at any depth, with the texts of its own such numbers. */
const notes = new WeakMap<object, Map<string, string>>();

/** Returns whether JSON may contain a rounded number. A false match in a string only costs time. */
export function mayHaveRoundedNumbers(json: string): boolean {
  for (const [, text = ''] of json.matchAll(LONG_NUMBERS)) if (isRounded(text)) return true;
  return false;
}

/**
 * Like `JSON.parse`, but notes the rounded numbers, except those that the caller keeps by other means. Throws
 * `RangeError` if the nesting is too deep for the stack.
 */
export function parseNotingRounded(
  json: string,
  isKept = (_text: string): boolean => false,
): unknown {
  return JSON.parse(
    json,
    function note(this: object, key, value: unknown, context?: { readonly source?: string }) {
      const text = typeof value === 'number' ? context?.source : undefined;
      const isNoted = text !== undefined && isRounded(text) && !isKept(text);
      if (!isNoted && !hasRounded(value)) return value;
      const own = notes.get(this) ?? new Map<string, string>();
      notes.set(this, isNoted ? own.set(key, text) : own);
      return value;
    },
  );
}

export function hasRounded(value: unknown): value is Holder {
  return notes.has(value as object);
}

/** Returns the text of a property's number, if it was rounded and the application has not replaced it since. */
export function roundedText(holder: unknown, key: string): string | undefined {
  const text = notes.get(holder as object)?.get(key);
  return text !== undefined && (holder as Holder)[key] === Number(text) ? text : undefined;
}

/** Throws REQUEST_INVALID if `findRounded` finds a number in the property `key`, which may be a number itself. */
export function rejectRoundedIn(
  schema: Schema | undefined,
  holder: unknown,
  key: string,
  options?: RoundingOptions,
): void {
  if (schema === undefined || !hasRounded(holder)) return;
  reject(search({ schemas: [schema], holder, key, path: [] }, options), key);
}

/** Throws REQUEST_INVALID if `findRounded` finds a number. */
export function rejectRounded(schema: Schema | undefined, value: unknown): void {
  if (schema !== undefined) reject(findRounded(schema, value), 'input');
}

/** Returns the first rounded number inside `value` that the schema would turn into a decimal or a large integer. */
export function findRounded(schema: Schema, value: unknown): RoundedNumber | undefined {
  if (!hasRounded(value)) return undefined;
  return search({ schemas: [schema], holder: { value }, key: 'value', path: [] });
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
  readonly path: readonly string[];
}

function search(root: Place, options: RoundingOptions = {}): RoundedNumber | undefined {
  const places = [root];
  for (const { schemas: given, holder, key, path } of places) {
    const schemas = alternativesOf(given);
    const text = roundedText(holder, key);
    if (text !== undefined && needsDigits(schemas, text, options))
      return { path, message: describeRounded(text) };
    const value = holder[key];
    if (!hasRounded(value)) continue;
    const fitting = narrowed(schemas, value, options);
    for (const step of fitting.length === 0 ? [] : Object.keys(value)) {
      if (!hasRounded(value[step]) && roundedText(value, step) === undefined) continue;
      const inner = fitting.flatMap((schema) => memberOf(schema, step) ?? []);
      places.push({ schemas: inner, holder: value, key: step, path: [...path, step] });
    }
  }
  return undefined;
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
  const takesIntegers = (schema: Schema): boolean =>
    isExact(schema) ||
    isCoercedString(schema) ||
    (options.checksUntyped === true && isUntyped(schema));
  return isLargeInteger && schemas.some(takesIntegers);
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
  // The first stage of a `z.preprocess` says nothing about the value.
  const isOpen = definitionOf(definition.in).type === 'transform' || isUntyped(definition.in);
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
