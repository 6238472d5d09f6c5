/**
 * Converts a zod schema into the structural OpenAPI schema that Kubernetes requires in a CRD.
 *
 * zod's own `openapi-3.0` output is close, and this module adjusts it so that:
 * - `additionalProperties` does not appear beside `properties`;
 * - every value has a type unless it is declared opaque;
 * - integers have the format `int32` or `int64`, instead of JavaScript's safe integer range as their bounds;
 * - the only union of types is int-or-string;
 * - validation rules have only their CEL form, without the equivalent JavaScript function.
 */
import { z } from 'zod';
import { RULES_KEY, type Rule } from './rules.ts';

export type JsonSchema = Readonly<Record<string, unknown>>;

/**
 * The metadata key that lists the properties to declare on an object that otherwise accepts any key. CEL rules can
 * refer only to declared properties.
 */
const DECLARED_KEY = 'x-tonearm-declared-properties';

/** The metadata key of a field whose zod default must not be in the CRD. */
export const NO_DEFAULT_KEY = 'x-tonearm-no-default';

const OPAQUE = { 'x-kubernetes-preserve-unknown-fields': true } as const;

export function structuralSchema(schema: z.ZodType): JsonSchema {
  const raw = z.toJSONSchema(schema, {
    target: 'openapi-3.0',
    io: 'input',
    override: ({ jsonSchema }) => {
      const rules = jsonSchema[RULES_KEY];
      if (Array.isArray(rules)) jsonSchema[RULES_KEY] = rules.flatMap(renderRule);
    },
  });
  return convert(raw);
}

function renderRule(rule: Rule<unknown>): readonly JsonSchema[] {
  if (rule.rule === undefined) return [];
  // zod visits a wrapped schema twice, and the second time finds the rendered rule.
  if (!Object.hasOwn(rule, 'holds')) return [{ ...rule }];
  const { message, fieldPath } = rule;
  // Kubernetes ratchets rules by itself, but its older versions do not when the status is written.
  const check = rule.ratchets
    ? {
        rule: `(oldSelf.hasValue() && oldSelf.value() == self) || (${rule.rule})`,
        optionalOldSelf: true,
      }
    : { rule: rule.rule };
  return [{ ...check, message, ...(fieldPath === undefined ? {} : { fieldPath }) }];
}

function convert(schema: JsonSchema): JsonSchema {
  if (NO_DEFAULT_KEY in schema) return convert(without(without(schema, NO_DEFAULT_KEY), 'default'));
  const { properties, items, additionalProperties, anyOf, ...rest } = schema;
  if (rest['x-kubernetes-int-or-string'] === true) return without(rest, 'type');
  if (anyOf !== undefined) {
    throw new Error('a structural schema has no alternatives but x-kubernetes-int-or-string');
  }
  return {
    ...convertValue(rest),
    ...(properties === undefined ? {} : { properties: convertAll(properties as JsonSchema) }),
    ...(items === undefined ? {} : { items: convert(items as JsonSchema) }),
    ...convertMap(rest, properties, additionalProperties),
  };
}

function convertAll(schemas: JsonSchema): JsonSchema {
  return Object.fromEntries(
    Object.entries(schemas).map(([name, schema]) => [name, convert(schema as JsonSchema)]),
  );
}

function convertValue(schema: JsonSchema): JsonSchema {
  const { type, minimum, maximum, ...rest } = without(schema, DECLARED_KEY);
  const isInteger =
    type === 'integer' ||
    (Array.isArray(schema['enum']) && schema['enum'].every((value) => Number.isInteger(value)));
  if (!isInteger) return type === undefined ? { ...OPAQUE, ...rest } : { type, ...rest };
  return {
    type: 'integer',
    format: maximum !== undefined && Number(maximum) < 2 ** 31 ? 'int32' : 'int64',
    ...(isBound(minimum) ? { minimum } : {}),
    ...(isBound(maximum) ? { maximum } : {}),
    ...rest,
  };
}

function isBound(value: unknown): boolean {
  return (
    value !== undefined && Number.isSafeInteger(value) && Math.abs(Number(value)) < 2 ** 53 - 1
  );
}

/**
 * Converts the value type of a map. A map with values of any type becomes an opaque object (one whose fields the API
 * server does not check), which declares only the properties listed under `DECLARED_KEY`.
 */
function convertMap(rest: JsonSchema, properties: unknown, additional: unknown): JsonSchema {
  if (properties !== undefined || additional === undefined || additional === false) return {};
  if (Object.keys(additional as JsonSchema).length > 0) {
    return { additionalProperties: convert(additional as JsonSchema) };
  }
  const declared = (rest[DECLARED_KEY] ?? []) as readonly string[];
  if (declared.length === 0) return OPAQUE;
  const names = declared.map((name) => [name, { type: 'object', ...OPAQUE }] as const);
  return { ...OPAQUE, properties: Object.fromEntries(names) };
}

function without(schema: JsonSchema, key: string): JsonSchema {
  return Object.fromEntries(Object.entries(schema).filter(([name]) => name !== key));
}
