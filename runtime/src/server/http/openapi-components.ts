/** Converts an application's zod schemas to the `components.schemas` of an OpenAPI 3.1 document. */
import { z } from 'zod';

interface NamedSchema {
  readonly name: string;
  readonly schema: z.ZodType | undefined;
  readonly io: 'input' | 'output';
}

type JsonSchema = z.core.JSONSchema.BaseSchema;

/**
 * Returns a component for each schema, and one for each of its `$defs`, named `<schema>-<definition>`. Definitions are
 * not shared between schemas, because one zod schema describes its input and its output differently.
 */
export function openApiComponents(named: readonly NamedSchema[]): Record<string, unknown> {
  const taken = new Set(named.map(({ name }) => name));
  const components = named.flatMap(({ name, schema, io }) => {
    if (schema === undefined) return [];
    const made = z.toJSONSchema(schema, { io, unrepresentable: 'any', override: dropDefault });
    const { $schema: _dialect, $defs = {}, ...root } = made;
    const parts = [
      { name, ref: '#', json: root },
      ...Object.entries($defs).map(([id, json]) => ({
        name: takeName(taken, `${name}-${id.replace(/^__/, '').replace(/[^\w.-]/g, '_')}`),
        ref: `#/$defs/${id.replaceAll('~', '~0').replaceAll('/', '~1')}`,
        json,
      })),
    ];
    const refs = new Map(parts.map((part) => [part.ref, `#/components/schemas/${part.name}`]));
    return parts.map(
      ({ name, ref, json }) => [name, withRefs(simplified(json, ref), refs)] as const,
    );
  });
  return Object.fromEntries(components);
}

const DEFAULTING: ReadonlySet<string> = new Set(['default', 'prefault', 'catch']);

/**
 * Removes a default, which the server fills in anyway. zod does not reveal whether a default is a constant or the result
 * of a function, and a generated client would send one published ID or time with every call.
 */
function dropDefault(made: { zodSchema: z.core.$ZodTypes; jsonSchema: JsonSchema }): void {
  if (DEFAULTING.has(made.zodSchema._zod.def.type)) delete made.jsonSchema.default;
}

function takeName(taken: Set<string>, wanted: string): string {
  let name = wanted;
  for (let count = 2; taken.has(name); count++) name = `${wanted}-${count}`;
  taken.add(name);
  return name;
}

/**
 * Replaces the recursive union that describes `z.json()` with the empty schema, which allows the same values.
 * openapi-typescript turns that union into a type that does not compile.
 */
function simplified(json: JsonSchema, ref: string): JsonSchema {
  const { anyOf, ...rest } = json;
  const anyJson = z.toJSONSchema(z.json()).anyOf;
  const isAny = JSON.stringify(anyOf) === JSON.stringify(withRefs(anyJson, new Map([['#', ref]])));
  return isAny ? rest : json;
}

function withRefs(json: unknown, refs: ReadonlyMap<string, string>): unknown {
  return JSON.parse(JSON.stringify(json), (key, value: unknown) =>
    key === '$ref' && typeof value === 'string' ? (refs.get(value) ?? value) : value,
  );
}
