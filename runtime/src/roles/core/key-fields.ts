/**
 * Turns a `by` that names fields of the input into the function that reads them. All other code sees only a function,
 * and asks `keyFieldsOf` if it needs the names.
 */
import type { z } from 'zod';
import { didYouMean } from '../../foundation/suggest.ts';

type Fields = Readonly<Record<string, unknown>>;

/** The symbol is registered, because a project's command-line tool and its application may each load this module. */
const FIELDS = Symbol.for('tonearm.keyFields');
const NO_OBJECTS = ['array', 'bigint', 'boolean', 'enum', 'literal', 'number', 'string', 'tuple'];
const NO_KEYS = ['map', 'object', 'record', 'set'];

export const NAMES_INSTEAD = 'or in its place a field name or a list of field names';

/** Returns the options with `by` as a function. Anything but names is left as it is, for the role's validation. */
export function withKeyReader<Options extends { readonly by?: unknown }>(
  options: Options,
): Options {
  const names: unknown = typeof options.by === 'string' ? [options.by] : options.by;
  return areNames(names) ? { ...options, by: readerOf([...names]) } : options;
}

function areNames(given: unknown): given is readonly [string, ...string[]] {
  return Array.isArray(given) && given.length > 0 && given.every((one) => typeof one === 'string');
}

function readerOf(names: readonly [string, ...string[]]): (input: Fields) => unknown {
  const [first] = names;
  const read =
    names.length === 1
      ? (input: Fields): unknown => input[first]
      : (input: Fields): unknown => names.map((name) => input[name]);
  return Object.assign(read, { [FIELDS]: names });
}

/** Returns the names that were given as `by`, or undefined if the application wrote a function. */
export function keyFieldsOf(by: object | undefined): readonly string[] | undefined {
  return (by as { readonly [FIELDS]?: readonly string[] } | undefined)?.[FIELDS];
}

/** Returns why no input could have the named fields. A schema whose result is not known in advance passes. */
export function faultOfKeyFields({
  by,
  input,
}: {
  readonly by?: object;
  readonly input?: z.ZodType;
}): string | undefined {
  const def = (input as Partial<z.core.$ZodTypes> | undefined)?._zod?.def;
  const faultOf = (name: string): string | undefined => {
    if (input === undefined) return 'but there is no "input"';
    if (def?.type === 'object') return faultOfField(name, def);
    return NO_OBJECTS.includes(def?.type ?? '')
      ? 'but the input is not an object. If the input is the key, write "by: (input) => input"'
      : undefined;
  };
  for (const name of keyFieldsOf(by) ?? []) {
    const fault = faultOf(name);
    if (fault !== undefined) return `"by" names the field ${JSON.stringify(name)}, ${fault}`;
  }
  return undefined;
}

function faultOfField(name: string, { shape, catchall }: z.core.$ZodObjectDef): string | undefined {
  if (Object.hasOwn(shape, name)) return faultOfSchema(shape[name]?._zod);
  const keepsOthers = catchall !== undefined && catchall._zod.def.type !== 'never';
  return keepsOthers ? undefined : `which the input lacks${didYouMean(name, Object.keys(shape))}`;
}

function faultOfSchema(field: z.core.$ZodType['_zod'] | undefined): string | undefined {
  const type = field?.def.type ?? '';
  if (field?.optout === 'optional' || type === 'nullable')
    return `which is ${type === 'nullable' ? type : 'optional'}, but every call needs a sharding key`;
  return NO_KEYS.includes(type)
    ? 'which is an object. To use a value inside it, write "by" as a function that returns that value'
    : undefined;
}
