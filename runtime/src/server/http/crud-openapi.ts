/** Generates the OpenAPI 3.1 description of `/crud/…` from the schemas that validate the requests. */

import { z } from 'zod';
import type { Json } from '../../contract/json.ts';
import type { CrudFunction } from '../../crud/functions/crud-function.ts';
import { integerStyles } from '../../crud/json/crud-json-values.ts';
import { EFFECTS } from '../../foundation/effect.ts';

const row = z.record(z.string(), z.unknown()).describe('Field values, keyed by field name.');
const rows = z.strictObject({
  rows: z.array(row),
  metadata: z.array(z.looseObject({ name: z.string(), type: z.string() })),
  index: z
    .string()
    .optional()
    .describe('The index to pass for the next page, if the select set the option `index`.'),
});
const many = rows.omit({ index: true }).extend({
  errors: z
    .array(
      z.strictObject({
        row: z.unknown(),
        kind: z
          .enum(['failed', 'left-out', 'taken-back'])
          .describe(
            'The last two mean that another row failed, and the options stopped or rolled back this one.',
          ),
        code: z.string(),
        message: z.string(),
        effect: z.enum(EFFECTS),
        field: z.string().nullable(),
      }),
    )
    .describe('Rows that were not written.'),
});
const error = z.looseObject({
  code: z.string(),
  message: z.string(),
  effect: z.enum(EFFECTS).optional(),
  field: z.string().optional(),
});

const integers = {
  name: 'integers',
  in: 'query',
  description: 'How integers beyond 2^53 are printed in the response.',
  schema: { type: 'string', enum: [...integerStyles], default: 'string' },
};

export function crudOpenApi(functions: Readonly<Record<string, CrudFunction>>): Json {
  const paths = Object.entries(functions).map(([name, definition]) => [
    `/crud/${name}`,
    { post: { operationId: name, ...operationOf(definition) } },
  ]);
  return {
    openapi: '3.1.0',
    info: { title: 'Rows of sharded spaces', version: '1' },
    security: [{ cookie: [] }, { token: [] }],
    paths: Object.fromEntries(paths) as Json,
    components: {
      securitySchemes: {
        cookie: {
          type: 'http',
          scheme: 'basic',
          description: 'The user admin, with the cluster cookie as its password.',
        },
        token: { type: 'http', scheme: 'bearer' },
      },
      schemas: { Error: jsonSchemaOf(error) },
    },
  };
}

function operationOf({ summary, args, gives }: CrudFunction): { readonly [key: string]: Json } {
  return {
    summary,
    parameters: [integers],
    requestBody: { required: true, content: jsonOf(jsonSchemaOf(args)) },
    responses: {
      ...resultsOf(gives),
      default: {
        description: 'The request failed. The error code shows whether it had any effect.',
        content: jsonOf({ $ref: '#/components/schemas/Error' }),
      },
    },
  };
}

function resultsOf(gives: CrudFunction['gives']): { readonly [status: string]: Json } {
  if (gives === 'rows')
    return { 200: { description: 'Rows', content: jsonOf(jsonSchemaOf(rows)) } };
  if (gives === 'many') {
    const content = jsonOf(jsonSchemaOf(many));
    return {
      200: { description: 'All rows were written', content },
      207: { description: 'Some rows were not written', content },
    };
  }
  const content = jsonOf(jsonSchemaOf(z.strictObject({ value: gives })));
  return { 200: { description: 'The result', content } };
}

function jsonOf(schema: Json): Json {
  return { 'application/json': { schema } };
}

function jsonSchemaOf(schema: z.ZodType): Json {
  const { $schema: _dialect, ...made } = z.toJSONSchema(schema, { io: 'input' });
  return made as Json;
}
