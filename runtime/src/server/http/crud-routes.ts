/**
 * `POST /crud/<function>`: what `crud.*` does for clients of the binary protocol, with arguments by their names.
 *
 * Rows are objects here, in both directions; `crud-json-values.ts` says how values are written that JSON has not.
 */

import type { FastifyPluginAsync } from 'fastify';
import { z } from 'zod';
import { needs } from '../../auth/route-rights.ts';
import type { Json } from '../../contract/json.ts';
import { toOptions } from '../../crud/core/call-options.ts';
import type { NotNullFields } from '../../crud/core/fields.ts';
import { unflatten } from '../../crud/core/flatten.ts';
import type { CrudFunction } from '../../crud/functions/crud-function.ts';
import { type CrudAnswer, formatMap } from '../../crud/router/crud-answers.ts';
import { clusterFunctions, parseArguments } from '../../crud/router/crud-calls.ts';
import type { CrudRouter } from '../../crud/router/crud-router.ts';
import type { CrudRows } from '../../crud/router/crud-rows.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { MsgpackReader } from '../../net/core/msgpack/decode.ts';
import { exactTuple } from '../../net/core/msgpack/decode-exact.ts';
import { DEEPEST } from '../../net/core/msgpack/skip.ts';
import type { Tuple, Value } from '../../net/core/values/values.ts';
import { argumentsFromJson, withPlainOptions } from './crud-json-arguments.ts';
import { type IntegerStyle, integerStyles, valueToJson } from './crud-json-values.ts';
import { crudOpenApi } from './crud-openapi.ts';
import { ADMIN_BODY_BYTES_MAX } from './http-app.ts';
import { EXACT_NUMBERS } from './json-bodies.ts';
import { JsonNumber } from './json-numbers.ts';
import { parseBody } from './parse-body.ts';

export interface CrudRoutesOptions {
  readonly crud: () => CrudRouter;
}

interface JsonStyle {
  readonly integers: IntegerStyle;
  readonly notNull: NotNullFields;
}

/** Some rows were written, others were not: the body tells of each. */
const MULTI_STATUS = 207;

/** Viewers may call these. */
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

const querySchema = z.object({ integers: z.enum(integerStyles).default('string') });

export function crudRoutes({ crud }: CrudRoutesOptions): FastifyPluginAsync {
  return async (app) => {
    app.get('/crud/openapi.json', needs('read'), async () => crudOpenApi(clusterFunctions));
    for (const [name, definition] of Object.entries(clusterFunctions)) {
      const { config } = needs(READING_FUNCTIONS.has(name) ? 'read' : 'write');
      const options = { bodyLimit: ADMIN_BODY_BYTES_MAX, config: { ...EXACT_NUMBERS, ...config } };
      app.post(`/crud/${name}`, options, async (request, reply) => {
        const { integers } = parseBody(querySchema, request.query);
        const answer = await callWithJson(crud(), definition, request.body ?? {});
        const isPartial = answer.kind === 'many' && answer.outcome.errors.length > 0;
        return reply
          .code(isPartial ? MULTI_STATUS : 200)
          .send(answerToJson(answer, definition, { integers, notNull: crud().notNullFields() }));
      });
    }
  };
}

async function callWithJson(
  crud: CrudRouter,
  definition: CrudFunction,
  body: unknown,
): Promise<CrudAnswer> {
  if (typeof body === 'object' && body !== null) refuseNesting(body);
  const given = parseArguments(definition, withPlainOptions(body)) as {
    readonly space?: string;
    readonly opts?: Parameters<typeof toOptions>[0];
  };
  if (given.space === undefined) return definition.run(crud, given);
  const { definition: space } = await crud.info.space(given.space, toOptions(given.opts ?? {}));
  return definition.run(crud, argumentsFromJson(space, given));
}

/** As the binary port does, so that nobody who recurses over values runs out of stack. */
function refuseNesting(given: object): void {
  for (const [field, value] of Object.entries(given)) {
    if (!isDeeper(value, DEEPEST)) continue;
    const message = `${field} has arrays and maps nested beyond ${DEEPEST} levels.`;
    throw new ClusterError('REQUEST_INVALID', { field, message });
  }
}

function isDeeper(value: unknown, levels: number): boolean {
  if (typeof value !== 'object' || value === null || value instanceof JsonNumber) return false;
  return levels === 0 || Object.values(value).some((item) => isDeeper(item, levels - 1));
}

function answerToJson(answer: CrudAnswer, { gives }: CrudFunction, style: JsonStyle): Json {
  const { integers } = style;
  switch (answer.kind) {
    case 'rows':
      return rowsToJson(answer.rows, style);
    case 'many': {
      const { written, errors } = answer.outcome;
      const told = errors.map(({ row, kind, code, message, field = null }) => ({
        row: valueToJson(row as Value, integers),
        kind,
        code,
        message,
        field,
      }));
      return { ...rowsToJson(written, style), errors: told };
    }
    default:
      // With `noreturn`: the answer keeps the form that OpenAPI tells.
      if (gives === 'rows') return { rows: [], metadata: [] };
      return { value: valueToJson(answer.value, integers) };
  }
}

function rowsToJson(
  found: CrudRows,
  { integers, notNull }: JsonStyle,
): { readonly [key: string]: Json } {
  const rows: Json[] = [];
  for (const reader = new MsgpackReader(found.rows); reader.position < found.rows.length; ) {
    rows.push(valueToJson(unflatten(found.format, exactTuple(reader) as Tuple), integers));
  }
  return {
    ...(found.index === undefined ? {} : { index: found.index }),
    rows,
    metadata: valueToJson(formatMap(found, notNull).metadata),
  };
}
