/**
 * Describes which values a zod schema accepts, as JSON that two versions of an application can compare.
 *
 * A description depends neither on the order of keys nor on messages and metadata. It says that there is a default, but
 * not its value, which may be computed. Of a callback it says only that there is one, because a bundler may rewrite it.
 */
import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import type { z } from 'zod';

/** The checks on a value. The bounds are inclusive, and apply to a number or to the length of a string or an array. */
export interface InputRules {
  readonly min?: number;
  readonly max?: number;
  /** The other checks, such as `int` or `email`. */
  readonly rules?: readonly string[];
}

export type InputDescription = InputRules &
  (
    | { readonly type: 'none' | 'any' | 'never' | 'undefined' | 'string' | 'number' }
    | { readonly type: 'values'; readonly values: readonly (string | number | boolean | null)[] }
    | { readonly type: 'optional' | 'default' | 'array'; readonly of: InputDescription }
    | { readonly type: 'record'; readonly key: InputDescription; readonly of: InputDescription }
    | { readonly type: 'union'; readonly options: readonly InputDescription[] }
    | {
        readonly type: 'object';
        readonly fields: Readonly<Record<string, InputDescription>>;
        /** What the other keys may hold. Without it, they are stripped. */
        readonly rest?: InputDescription;
      }
    /** Two opaque descriptions can only be compared for equality. */
    | {
        readonly type: 'opaque';
        readonly name: string;
        readonly parts: readonly InputDescription[];
      }
  );

type Schema = z.core.$ZodType;
type Definition = z.core.$ZodTypes['_zod']['def'];
type Describe = (schema: Schema) => InputDescription;

/** A function that builds a new schema for each level would otherwise be followed forever. */
const DEPTH_MAX = 48;
const SCHEMAS_MAX = 20_000;
const FINGERPRINT_BYTES = 6;
const PARTS = ['innerType', 'in', 'out', 'left', 'right', 'items', 'rest', 'keyType', 'valueType'];

/** Describes a schema. Without one, the function or job takes no input. */
export function describeInput(schema: z.ZodType | undefined): InputDescription {
  if (schema === undefined) return { type: 'none' };
  const parents: Schema[] = [];
  let count = 0;
  const describe: Describe = (part) => {
    const at = parents.indexOf(part);
    if (at >= 0) return opaque(`recursion ${parents.length - at}`);
    if (parents.length > DEPTH_MAX || ++count > SCHEMAS_MAX) return opaque('too large');
    parents.push(part);
    try {
      return describeOne(part, describe);
    } catch {
      // A lazy schema or a getter can throw, and so can a schema of another library.
      return opaque('unreadable');
    } finally {
      parents.pop();
    }
  };
  return describe(schema);
}

/** Returns a short hash of a description, or of other JSON data. The order of keys does not matter. */
export function fingerprintOf(description: unknown): string {
  return bytesToHex(sha256(utf8ToBytes(canonicalJson(description))).subarray(0, FINGERPRINT_BYTES));
}

export function isSameDescription(one: unknown, other: unknown): boolean {
  return canonicalJson(one) === canonicalJson(other);
}

function canonicalJson(data: unknown): string {
  return JSON.stringify(data ?? null, (_key, value: unknown) =>
    typeof value === 'object' && value !== null && !Array.isArray(value)
      ? Object.fromEntries(sortedEntries(value as Record<string, unknown>))
      : value,
  );
}

function sortedEntries<T>(object: Readonly<Record<string, T>>): [string, T][] {
  return Object.entries(object).sort(([one], [other]) => (one < other ? -1 : 1));
}

function describeOne(schema: Schema, describe: Describe): InputDescription {
  const { def } = (schema as z.core.$ZodTypes)._zod;
  const inner =
    def.type === 'lazy'
      ? describe((schema as z.core.$ZodLazy)._zod.innerType)
      : (containerOf(def, describe) ?? leafOf(def) ?? opaqueOf(schema, describe));
  const checks = [...('check' in def ? [def] : []), ...(def.checks ?? []).map((c) => c._zod.def)];
  const checked = checks.reduce<InputDescription>(
    (sum, check) => ({ ...sum, ...withCheck(sum, check as z.core.$ZodChecks['_zod']['def']) }),
    inner,
  );
  return 'coerce' in def && def.coerce ? opaque('coerce', [checked]) : checked;
}

function containerOf(def: Definition, describe: Describe): InputDescription | undefined {
  switch (def.type) {
    case 'object': {
      const fields = sortedEntries(def.shape).map(
        ([name, field]) => [name, describe(field)] as const,
      );
      const rest = def.catchall === undefined ? {} : { rest: describe(def.catchall) };
      return { type: 'object', fields: Object.fromEntries(fields), ...rest };
    }
    case 'array':
      return { type: 'array', of: describe(def.element) };
    case 'record':
      return { type: 'record', key: describe(def.keyType), of: describe(def.valueType) };
    case 'union':
      return { type: 'union', options: def.options.map(describe) };
    case 'nullable':
      return { type: 'union', options: [valuesOf([null]), describe(def.innerType)] };
    case 'optional':
      return { type: 'optional', of: describe(def.innerType) };
    case 'default':
    case 'prefault':
      return { type: 'default', of: describe(def.innerType) };
    case 'readonly':
      return describe(def.innerType);
    default:
      return undefined;
  }
}

function leafOf(def: Definition): InputDescription | undefined {
  switch (def.type) {
    case 'string':
    case 'number':
    case 'never':
      return { type: def.type };
    case 'any':
    case 'unknown':
      return { type: 'any' };
    case 'undefined':
    case 'void':
      return { type: 'undefined' };
    case 'null':
      return valuesOf([null]);
    case 'boolean':
      return valuesOf([false, true]);
    default:
      return undefined;
  }
}

/** Describes the remaining types, of which only enums and literals of JSON values are not opaque. */
function opaqueOf(schema: Schema, describe: Describe): InputDescription {
  const { def, values, pattern } = schema._zod;
  if (def.type === 'enum' || def.type === 'literal') return valuesOf([...(values ?? [])]);
  if (def.type === 'template_literal') return { type: 'string', rules: [String(pattern)] };
  // The schemas of decimals, datetimes and the like are all custom ones, and name their type.
  const { valueType } = (def as z.core.$ZodCustomDef).params ?? {};
  if (typeof valueType === 'string') return opaque(valueType);
  const parts = PARTS.flatMap((key) => (Reflect.get(def, key) ?? []) as Schema | Schema[]);
  return opaque(def.type, parts.map(describe));
}

function valuesOf(given: readonly unknown[]): InputDescription {
  const isJson = (value: unknown): value is string | number | boolean | null =>
    value === null || ['string', 'boolean'].includes(typeof value) || Number.isFinite(value);
  const text = (value: unknown): string => `${typeof value} ${String(value)}`;
  const values = given.toSorted((one, other) => (text(one) < text(other) ? -1 : 1));
  return values.every(isJson) ? { type: 'values', values } : opaque(values.map(text).join(', '));
}

function opaque(name: string, parts: readonly InputDescription[] = []): InputDescription {
  return { type: 'opaque', name, parts };
}

function withCheck(known: InputRules, check: z.core.$ZodChecks['_zod']['def']): InputRules {
  const { min, max, rule } = readCheck(check);
  return {
    ...(Number.isFinite(min) && { min: Math.max(min as number, known.min ?? -Infinity) }),
    ...(Number.isFinite(max) && { max: Math.min(max as number, known.max ?? Infinity) }),
    ...(rule !== undefined && { rules: [...(known.rules ?? []), rule].sort() }),
  };
}

function readCheck(check: z.core.$ZodChecks['_zod']['def']): {
  readonly min?: unknown;
  readonly max?: unknown;
  readonly rule?: string;
} {
  switch (check.check) {
    case 'min_length':
      return { min: check.minimum };
    case 'max_length':
      return { max: check.maximum };
    case 'length_equals':
      return { min: check.length, max: check.length };
    case 'greater_than':
      return { min: check.value, ...boundRule('>', check) };
    case 'less_than':
      return { max: check.value, ...boundRule('<', check) };
    case 'multiple_of':
      return { rule: `multiple of ${check.value}` };
    case 'number_format':
      return { rule: check.format === 'safeint' ? 'int' : check.format };
    case 'string_format':
      return { rule: formatRule(check) };
    default:
      return { rule: check.check };
  }
}

/** An exclusive bound is the inclusive one and a rule. The bound of a bigint or a date is only a rule. */
function boundRule(
  sign: string,
  { value, inclusive }: { readonly value: unknown; readonly inclusive: boolean },
): { readonly rule?: string } {
  if (inclusive && typeof value === 'number') return {};
  // A date is often computed when the process starts.
  const bound = value instanceof Date ? 'a date' : String(value);
  return { rule: `${sign}${inclusive ? '=' : ''} ${bound}` };
}

/** The pattern of a built-in format is left out, because it changes between versions of zod. */
function formatRule(check: {
  readonly format: string;
  readonly pattern?: RegExp | undefined;
}): string {
  if (check.format === 'regex') return String(check.pattern);
  const options = [
    'prefix',
    'suffix',
    'includes',
    'version',
    'offset',
    'local',
    'precision',
  ].flatMap((key) => {
    const value = Reflect.get(check, key) as string | number | boolean | null | undefined;
    return value == null || value === false ? [] : [`${key}=${value}`];
  });
  return [check.format, ...options].join(' ');
}
