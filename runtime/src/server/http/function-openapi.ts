/** Generates the OpenAPI 3.1 description of `/functions/…` from the schemas that validate inputs and results. */

import { EFFECTS } from '../../foundation/effect.ts';
import type { AnyFunction } from '../../roles/api/define-function.ts';
import { openApiComponents } from './openapi-components.ts';

export interface ServedFunction {
  readonly role: string;
  readonly name: string;
  readonly url: string;
  readonly definition: AnyFunction;
}

/**
 * A function's input schema is named `<role>.<function>`, and its result schema has this suffix added. The latter
 * cannot equal the name of another function's input schema, because function names have no hyphens.
 */
const RESULT_SUFFIX = '-result';

const callParameters = [
  {
    name: 'timeout',
    in: 'query',
    description: 'Seconds until the call fails, retries included.',
    schema: { type: 'number', exclusiveMinimum: 0 },
  },
  {
    name: 'group',
    in: 'query',
    description: 'The vshard group, if several groups run the role.',
    schema: { type: 'string' },
  },
];

const idempotencyKey = {
  name: 'Idempotency-Key',
  in: 'header',
  description: 'A later request with the same key and body gets the outcome of the first one.',
  schema: { type: 'string', minLength: 1, maxLength: 255 },
};

const waitFor = {
  name: 'waitFor',
  in: 'query',
  description:
    'With mutationJobs, respond only when the mutation jobs that the call has caused are done. With none, do not wait for the copies of reference spaces.',
  schema: { type: 'string', enum: ['mutationJobs', 'copies', 'none'] },
};

const errorSchema = {
  type: 'object',
  required: ['code', 'message'],
  properties: {
    code: { type: 'string' },
    message: { type: 'string' },
    effect: { enum: EFFECTS, description: 'What the call has changed, over all of its attempts.' },
    field: { type: 'string' },
    details: { type: 'object', additionalProperties: true },
  },
};

export function functionOpenApi(served: readonly ServedFunction[]): object {
  const schemas = openApiComponents(
    served.flatMap(({ role, name, definition: { input, output } }) => [
      { name: `${role}.${name}`, schema: input, io: 'input' },
      { name: `${role}.${name}${RESULT_SUFFIX}`, schema: output, io: 'output' },
    ]),
  );
  return {
    openapi: '3.1.0',
    info: { title: 'Mutations and queries', version: '1' },
    security: [{ password: [] }, { token: [] }],
    paths: Object.fromEntries(served.map((each) => [each.url, { post: operationOf(each) }])),
    components: {
      securitySchemes: {
        password: { type: 'http', scheme: 'basic' },
        token: { type: 'http', scheme: 'bearer' },
      },
      schemas: { Error: errorSchema, ...schemas },
    },
  };
}

function operationOf({ role, name, definition }: ServedFunction): object {
  const { kind, description, input, output } = definition;
  const operationId = `${role}.${name}`;
  const requestBody = {
    required: input?.safeParse(undefined).success === false,
    content: jsonOf({ $ref: `#/components/schemas/${operationId}` }),
  };
  const result = output && { $ref: `#/components/schemas/${operationId}${RESULT_SUFFIX}` };
  return {
    operationId,
    tags: [role],
    summary: description ?? `The ${kind === 'mutation' ? 'mutation' : 'query'} ${name}.`,
    parameters: kind === 'mutation' ? [idempotencyKey, ...callParameters, waitFor] : callParameters,
    ...(input && { requestBody }),
    responses: {
      200: { description: 'The result of the function.', content: jsonOf(result ?? {}) },
      default: {
        description: 'The call failed. Nothing was written if the effect is "none".',
        content: jsonOf({ $ref: '#/components/schemas/Error' }),
      },
    },
  };
}

function jsonOf(schema: object): object {
  return { 'application/json': { schema } };
}
