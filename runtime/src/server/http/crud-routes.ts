/**
 * `POST /crud/<function>` offers the `crud.*` functions of the binary protocol over HTTP, with named arguments.
 *
 * Rows are JSON objects in both directions. `crud-json-values.ts` defines the encoding of values that JSON lacks.
 */

import type { FastifyPluginAsync, RouteShorthandOptions } from 'fastify';
import { z } from 'zod';
import type { Identity } from '../../auth/core/identity.ts';
import { requireGrants } from '../../auth/core/needed-grants.ts';
import { CHECKS_GRANTS, callerOf, needs } from '../../auth/route-rights.ts';
import type { Json } from '../../contract/json.ts';
import { LARGE_BODY_BYTES } from '../../contract/operations/declaration.ts';
import { parseBody } from '../../contract/parsing/parse-body.ts';
import { SLICE_ROWS } from '../../crud/core/batch-limits.ts';
import { toOptions } from '../../crud/core/call-options.ts';
import { calledKeyOf, type KeyArguments } from '../../crud/core/called-key.ts';
import type { NotNullFields } from '../../crud/core/fields.ts';
import { unflatten } from '../../crud/core/flatten.ts';
import { requireCrudAccess } from '../../crud/functions/crud-access.ts';
import type { CrudFunction } from '../../crud/functions/crud-function.ts';
import { schemaFunction } from '../../crud/functions/info-functions.ts';
import { argumentsFromJson, withPlainOptions } from '../../crud/json/crud-json-arguments.ts';
import { type IntegerStyle, integerStyles, valueToJson } from '../../crud/json/crud-json-values.ts';
import { JsonNumber } from '../../crud/json/json-numbers.ts';
import { Batch } from '../../crud/router/batch.ts';
import { type CrudAnswer, formatMap } from '../../crud/router/crud-answers.ts';
import {
  clusterFunctions,
  parseArguments,
  parseBatchArguments,
} from '../../crud/router/crud-calls.ts';
import type { CrudRouter } from '../../crud/router/crud-router.ts';
import type { CrudRows } from '../../crud/router/crud-rows.ts';
import { isBatchArgument } from '../../crud/router/encoded-arguments.ts';
import type { ManyOutcome } from '../../crud/router/many-operations.ts';
import type { Turns } from '../../foundation/async/turns.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { effectOfRow } from '../../net/core/effects.ts';
import { MsgpackReader } from '../../net/core/msgpack/decode.ts';
import { exactTuple } from '../../net/core/msgpack/decode-exact.ts';
import { DEEPEST } from '../../net/core/msgpack/skip.ts';
import type { Tuple, Value } from '../../net/core/values/values.ts';
import { DEFAULT_GROUP } from '../../sharding/buckets/bucket-call.ts';
import { requireFewOperations } from '../../storage/core/tuple-update-operations.ts';
import { audited, named } from './audit-routes.ts';
import { crudOpenApi } from './crud-openapi.ts';
import { EXACT_NUMBERS, scanLargeJson } from './json-bodies.ts';
import { STATES_EFFECT } from './public-error.ts';

export interface CrudRoutesOptions {
  readonly crud: () => CrudRouter;
}

interface JsonStyle {
  readonly integers: IntegerStyle;
  readonly notNull: NotNullFields;
}

/** The status of a batch in which some rows were not written. The body lists them. */
const MULTI_STATUS = 207;

/** The crud functions that only read, which users with the role `viewer` may call. */
const READING_FUNCTIONS = new Set([
  'get',
  'select',
  'explain',
  'count',
  'min',
  'max',
  'len',
  'schema',
  'routes',
  'storage_info',
  'stats',
]);

/** The reading functions that reveal nothing about rows. */
const DESCRIBING_FUNCTIONS = new Set(['schema', 'routes', 'storage_info', 'stats']);

const querySchema = z.strictObject({ integers: z.enum(integerStyles).default('string') });

export function crudRoutes({ crud }: CrudRoutesOptions): FastifyPluginAsync {
  return async (app) => {
    const describing = { config: { ...needs('read', {}).config, ...audited('shows no rows') } };
    app.get('/crud/openapi.json', describing, async () => crudOpenApi(clusterFunctions));
    for (const [name, definition] of Object.entries(clusterFunctions)) {
      const { config } = needs(READING_FUNCTIONS.has(name) ? 'read' : 'write');
      const options: RouteShorthandOptions = {
        bodyLimit: LARGE_BODY_BYTES,
        preParsing: scanLargeJson,
        config: {
          ...EXACT_NUMBERS,
          ...CHECKS_GRANTS,
          ...STATES_EFFECT,
          ...config,
          ...auditOf(crud, name),
        } as object,
      };
      app.post(`/crud/${name}`, options, async (request, reply) => {
        const caller = callerOf(request);
        requireGrant(caller, name, request.body);
        const { integers } = parseBody(querySchema, request.query, 'query string');
        const answer = await callWithJson(
          crud(),
          functionFor(caller, name) ?? definition,
          request.body ?? {},
        );
        const style = { integers, notNull: crud().notNullFields() };
        if (answer.kind !== 'many') return reply.send(answerToJson(answer, definition, style));
        const text = await outcomeToText(answer.outcome, style, crud().turns);
        return reply
          .code(answer.outcome.errors.length > 0 ? MULTI_STATUS : 200)
          .type('application/json; charset=utf-8')
          .send(text);
      });
    }
  };
}

/** Returns the variant of a function whose result depends on the caller's grants. */
function functionFor({ name, grants }: Identity, fn: string): CrudFunction | undefined {
  return fn === 'schema' && grants !== undefined ? schemaFunction({ name, grants }) : undefined;
}

function auditOf(crud: () => CrudRouter, name: string): object {
  if (DESCRIBING_FUNCTIONS.has(name)) return audited('shows no rows');
  return audited({
    kind: READING_FUNCTIONS.has(name) ? 'admin.read' : 'admin.action',
    operation: `crud.${name}`,
    details: ({ body }) => named('space', (body as { space?: unknown } | null | undefined)?.space),
    key: ({ body }) => keyOf(crud(), body as Parameters<typeof keyOf>[1]),
  });
}

/** It may throw, because the arguments have not been validated. */
function keyOf(
  crud: CrudRouter,
  body: KeyArguments & { readonly space: string; readonly opts?: { readonly group?: string } },
): readonly unknown[] | undefined {
  const { space, opts, key, tuple, object, conditions } = body;
  const group = opts?.group ?? DEFAULT_GROUP;
  const known = crud.spaces.all(group).get(space);
  if (known === undefined) return undefined;
  const given = Object.entries({ key, tuple, object, conditions }).filter(([, one]) => one != null);
  const declaration = crud.declarationOf(space);
  return calledKeyOf(
    known,
    argumentsFromJson(known.definition, Object.fromEntries(given), declaration),
  );
}

/** Checks that the caller may use the space. The route has already checked the caller's role. */
function requireGrant(caller: Identity, fn: string, body: unknown): void {
  const { name, grants } = caller;
  const space = (body as { space?: unknown } | null | undefined)?.space;
  if (grants === undefined) {
    if (typeof space === 'string' && !DESCRIBING_FUNCTIONS.has(fn))
      requireGrants(caller, { read: [space] });
    return;
  }
  try {
    requireCrudAccess({ name, grants }, fn, space);
  } catch (error) {
    // The error becomes FORBIDDEN (403), because a 401 would suggest a wrong password rather than a missing grant.
    throw new ClusterError('FORBIDDEN', { message: (error as Error).message });
  }
}

async function callWithJson(
  crud: CrudRouter,
  definition: CrudFunction,
  body: unknown,
): Promise<CrudAnswer> {
  const given = (await checkedArguments(crud, definition, body)) as {
    readonly space?: string;
    readonly opts?: Parameters<typeof toOptions>[0];
  };
  if (given.space === undefined) return definition.run(crud, given);
  const { definition: space } = await crud.info.space(given.space, toOptions(given.opts ?? {}));
  return definition.run(crud, argumentsFromJson(space, given, crud.declarationOf(space.name)));
}

/**
 * Validates the arguments. A long list of rows is checked a few rows at a time, so that other requests are served in
 * between. Such a list is returned as a `Batch`.
 */
async function checkedArguments(
  { turns }: CrudRouter,
  definition: CrudFunction,
  body: unknown,
): Promise<unknown> {
  if (typeof body !== 'object' || body === null) return parseArguments(definition, body);
  const { operations } = body as { readonly operations?: unknown };
  if (Array.isArray(operations)) requireFewOperations(operations.length);
  const batches: Record<string, Batch<unknown>> = {};
  for (const [field, value] of Object.entries(body)) {
    if (isBatchArgument(field) && Array.isArray(value) && value.length > SLICE_ROWS) {
      const batch = Batch.of<unknown>(value);
      for await (const slice of batch.inTurns(turns)) refuseNesting(field, slice);
      batches[field] = batch;
    } else refuseNesting(field, value);
  }
  const given = withPlainOptions(body);
  if (Object.keys(batches).length === 0) return parseArguments(definition, given);
  return parseBatchArguments(definition, { ...(given as object), ...batches }, turns);
}

/** Applies the binary protocol's nesting limit, so that recursion over the values cannot overflow the stack. */
function refuseNesting(field: string, value: unknown): void {
  if (!isDeeper(value, DEEPEST)) return;
  const message = `${field} has arrays and maps nested beyond ${DEEPEST} levels.`;
  throw new ClusterError('REQUEST_INVALID', { field, message });
}

function isDeeper(value: unknown, levels: number): boolean {
  if (typeof value !== 'object' || value === null || value instanceof JsonNumber) return false;
  return levels === 0 || Object.values(value).some((item) => isDeeper(item, levels - 1));
}

function answerToJson(
  answer: Exclude<CrudAnswer, { readonly kind: 'many' }>,
  { gives }: CrudFunction,
  style: JsonStyle,
): Json {
  if (answer.kind === 'rows') return rowsToJson(answer.rows, style);
  // With `noreturn` there are no rows, but the response keeps the shape that OpenAPI documents.
  if (gives === 'rows') return { rows: [], metadata: [] };
  return { value: valueToJson(answer.value, style.integers) };
}

/** Serializes the response to a batch as JSON. It works in slices, so that other requests are served in between. */
async function outcomeToText(
  { written, errors }: ManyOutcome,
  { integers, notNull }: JsonStyle,
  turns: Turns,
): Promise<string> {
  const rows = await listToText(rowsAsJson(written, integers), turns);
  const encodedErrors = await listToText(errorsAsJson(errors, integers), turns);
  const metadata = JSON.stringify(valueToJson(formatMap(written, notNull).metadata));
  return `{"rows":${rows},"metadata":${metadata},"errors":${encodedErrors}}`;
}

async function listToText(items: Iterable<Json>, turns: Turns): Promise<string> {
  const printed: string[] = [];
  let slice: Json[] = [];
  const print = (): number => printed.push(JSON.stringify(slice).slice(1, -1));
  for (const item of items) {
    if (slice.length === SLICE_ROWS) {
      print();
      slice = [];
      await turns.next();
    }
    slice.push(item);
  }
  print();
  return `[${printed.join()}]`;
}

function* rowsAsJson({ rows, format }: CrudRows, integers: IntegerStyle): Generator<Json> {
  for (const reader = new MsgpackReader(rows); reader.position < rows.length;)
    yield valueToJson(unflatten(format, exactTuple(reader) as Tuple), integers);
}

function* errorsAsJson(errors: ManyOutcome['errors'], integers: IntegerStyle): Generator<Json> {
  for (const { row, kind, code, message, field = null } of errors)
    yield {
      row: valueToJson(row as Value, integers),
      kind,
      code,
      message,
      effect: effectOfRow({ kind, code }),
      field,
    };
}

function rowsToJson(found: CrudRows, { integers, notNull }: JsonStyle): Json {
  return {
    ...(found.index === undefined ? {} : { index: found.index }),
    rows: [...rowsAsJson(found, integers)],
    metadata: valueToJson(formatMap(found, notNull).metadata),
  };
}
