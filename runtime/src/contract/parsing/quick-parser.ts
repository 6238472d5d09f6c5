/**
 * Parses the values for which a schema would run none of the application's callbacks, several times as fast as zod's
 * general code. That covers a plain schema, and one with defaults if the value leaves none of them out.
 *
 * Whatever the quick parser refuses goes to the schema itself, so errors are unchanged and no callback runs twice.
 */
import { z } from 'zod';
import { isLinear, isOfOwnZod, isPlain } from './plain-schemas.ts';

type Schema = z.core.$ZodType;

export interface QuickParser {
  /** Returns the parsed value, or `z.INVALID`. */
  readonly parse: (value: unknown) => unknown;
  /** Whether it takes time in proportion to the size of the value. */
  readonly isLinear: boolean;
}

/** A recursive schema is not plain, so the search for defaults may end anywhere. */
const DEPTH_MAX = 4;

const known = new WeakMap<Schema, QuickParser | null>();

export function quickParserOf(schema: Schema): QuickParser | undefined {
  let parser = known.get(schema);
  if (parser === undefined) {
    parser = compile(withoutDefaults(schema, 0));
    known.set(schema, parser);
  }
  return parser ?? undefined;
}

function compile(schema: Schema): QuickParser | null {
  if (!isPlain(schema)) return null;
  try {
    return { parse: z.core.compileFn(schema), isLinear: isLinear(schema) };
  } catch {
    // The schema uses something that zod cannot compile, or this process forbids generated code.
    return null;
  }
}

/** Returns a schema in which the properties that had a default are required. */
function withoutDefaults(schema: Schema, depth: number): Schema {
  if (depth === DEPTH_MAX || !isOfOwnZod(schema) || isPlain(schema)) return schema;
  const { def, traits } = (schema as z.core.$ZodTypes)._zod;
  if (def.type === 'array')
    return z.clone(schema, {
      ...def,
      element: withoutDefaults(def.element, depth + 1),
    } as typeof def);
  // A space's validator has a parser of its own.
  if (def.type !== 'object' || traits.has('RowObject')) return schema;
  const members = Object.entries<Schema>(def.shape).map(
    ([name, member]) => [name, withoutDefaults(required(member), depth + 1)] as const,
  );
  return z.clone(schema, { ...def, shape: Object.fromEntries(members) } as typeof def);
}

/** Returns the schema within a default, provided that it refuses a missing value. */
function required(member: Schema): Schema {
  if (!isOfOwnZod(member)) return member;
  const { def } = (member as z.core.$ZodTypes)._zod;
  if ((def.type !== 'default' && def.type !== 'prefault') || (def.checks ?? []).length > 0)
    return member;
  const { innerType } = def;
  return isPlain(innerType) && !z.safeParse(innerType, undefined).success ? innerType : member;
}
