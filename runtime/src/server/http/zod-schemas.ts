/**
 * Lets routes use zod schemas. A route is left unchanged if it has JSON schemas, or if it or its plugin has set a
 * schema compiler.
 */
import type { FastifyInstance, FastifySchemaCompiler, FastifySerializerCompiler } from 'fastify';
import type { z } from 'zod';
import { brokenRule } from '../../contract/parsing/broken-rule.ts';
import { parseBounded } from '../../contract/parsing/parse-bounded.ts';
import { compiledIfPlain } from '../../contract/parsing/plain-schemas.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { responseJson } from './response-json.ts';

export function useZodSchemas(app: FastifyInstance): void {
  app.addHook('onRoute', function chooseCompilers(route) {
    const { response = {}, ...request } = (route.schema ?? {}) as Record<
      string,
      object | undefined
    >;
    const parts = ['body', 'querystring', 'query', 'params', 'headers'].map(
      (part) => request[part],
    );
    const name = `${String(route.method)} ${route.url}`;
    if (this.validatorCompiler === undefined && !route.validatorCompiler && areZod(parts, name))
      route.validatorCompiler = compileValidator;
    if (this.serializerCompiler !== undefined || route.serializerCompiler) return;
    if (areZod(Object.values(response), name)) route.serializerCompiler = compileSerializer;
  });
}

/**
 * Returns whether a route's schemas are zod schemas. Throws for a mix with JSON schemas, because a route has only one
 * compiler for its request and one for its responses.
 */
function areZod(schemas: readonly unknown[], route: string): boolean {
  const given = schemas.filter((schema) => schema !== undefined);
  const { length } = given.filter(
    (schema) => Object(schema) === schema && '_zod' in Object(schema),
  );
  if (length === 0 || length === given.length) return length > 0;
  throw new TypeError(`${route} mixes zod schemas with JSON schemas. Use one kind.`);
}

const compileValidator: FastifySchemaCompiler<unknown> =
  ({ schema, httpPart = 'request' }) =>
  (input: unknown) => {
    let parsed = parse(schema as z.ZodType, input);
    // For a request without a body, Fastify passes null, but zod's optional and default schemas expect undefined. A
    // rejected null is therefore tried again as undefined.
    if (!parsed.success && input === null) parsed = (schema as z.ZodType).safeParse(undefined);
    if (parsed.success) return { value: parsed.data };
    return { error: new ClusterError('REQUEST_INVALID', firstProblem(parsed.error, httpPart)) };
  };

const compileSerializer: FastifySerializerCompiler<unknown> =
  ({ schema, method, url }) =>
  (output: unknown) => {
    const parsed = parse(schema as z.ZodType, output);
    if (parsed.success) return responseJson(parsed.data);
    const { message } = firstProblem(parsed.error, 'response');
    throw new ClusterError('ROLE_FAILED', {
      message: `The response of ${method} ${url} does not match its schema: ${message}`,
    });
  };

function parse(schema: z.ZodType, value: unknown): z.ZodSafeParseResult<unknown> {
  return parseBounded(schema, value, compiledIfPlain(schema));
}

function firstProblem(
  { issues: [issue] }: z.ZodError,
  whole: string,
): { readonly field: string; readonly message: string } {
  const unknownKey = issue?.code === 'unrecognized_keys' ? issue.keys.slice(0, 1) : [];
  const field = [...(issue?.path ?? []), ...unknownKey].map(String).join('.') || whole;
  return { field, message: `${field}: ${brokenRule(issue)}` };
}
