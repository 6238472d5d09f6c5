/** Describes the routes under `/admin/` in OpenAPI 3.1. Paths and rights are those of the running server. */
import { z } from 'zod';
import { errorBodySchema } from '../../../contract/error-body.ts';
import type { DeclaredRoute } from '../enforce-rights.ts';
import { type Content, routeDescriptions } from './route-descriptions.ts';

const RIGHTS = {
  public: 'Needs no credentials.',
  read: 'Needs the role viewer, editor or admin.',
  write: 'Needs the role editor or admin.',
  admin: 'Needs the role admin.',
  cluster: 'Needs the cluster cookie or an operator token.',
};

export function adminOpenApi(routes: readonly DeclaredRoute[], version: string): object {
  const paths: Record<string, object> = {};
  for (const route of routes) {
    if (route.method === 'HEAD' || !route.url.startsWith('/admin/')) continue;
    const path = route.url.replace(/:(\w+)/g, '{$1}');
    paths[path] = { ...paths[path], [route.method.toLowerCase()]: operationOf(route) };
  }
  return {
    openapi: '3.1.0',
    info: { title: 'Tonearm admin API', version },
    security: [{ password: [] }, { token: [] }],
    paths,
    components: {
      securitySchemes: {
        password: { type: 'http', scheme: 'basic' },
        token: { type: 'http', scheme: 'bearer' },
      },
      schemas: { Error: jsonSchemaOf(errorBodySchema) },
    },
  };
}

function operationOf({ method, url, right }: DeclaredRoute): object {
  const [summary, { body, query, result, status = 200 } = {}] =
    routeDescriptions[`${method} ${url}`] ?? [];
  const operationId = `${method.toLowerCase()}${url.slice('/admin'.length).replace(/\W+/g, '_')}`;
  const inPath = [...url.matchAll(/:(\w+)/g)].map(([, name]) => ({
    name,
    in: 'path',
    required: true,
  }));
  const inQuery = Object.entries(query ?? {}).map(([name, description]) => ({
    name,
    in: 'query',
    description,
  }));
  const error = { 'application/json': { schema: { $ref: '#/components/schemas/Error' } } };
  return {
    operationId,
    summary,
    description: RIGHTS[right],
    security: right === 'public' ? [] : undefined,
    parameters: [...inPath, ...inQuery].map((one) => ({ ...one, schema: { type: 'string' } })),
    requestBody: body && { content: contentOf(body) },
    responses: {
      [status]: {
        description: 'Success',
        content: contentOf(result ?? z.looseObject({})),
      },
      default: { description: 'Failure', content: error },
    },
  };
}

function contentOf(content: Content): object {
  return typeof content === 'string'
    ? { [content]: { schema: { type: 'string' } } }
    : { 'application/json': { schema: jsonSchemaOf(content) } };
}

/** The only recursive schema is that of any JSON value, which needs no definition. */
function jsonSchemaOf(schema: z.ZodType): unknown {
  const made = z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' });
  const text = JSON.stringify(made, (key, value: unknown) =>
    ['$schema', '$defs', '$ref'].includes(key) ? undefined : value,
  );
  return JSON.parse(text);
}
