/**
 * `POST /admin/rows/<function>`: the crud functions that `tonearm import` and `export` need, on every instance.
 *
 * The body is the MessagePack array of the arguments and the response is `[result, error]`, as in the binary protocol,
 * because JSON cannot carry every value exactly.
 */

import type { FastifyInstance } from 'fastify';
import { hasRight, type Identity } from '../../../auth/core/identity.ts';
import { requireGrants } from '../../../auth/core/needed-grants.ts';
import { MSGPACK } from '../../../contract/operations/declaration.ts';
import { callCrudByName } from '../../../crud/router/crud-calls.ts';
import type { CrudRouter } from '../../../crud/router/crud-router.ts';
import { openArgument } from '../../../crud/router/encoded-arguments.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import { callResult } from '../../../net/core/iproto/call-result.ts';
import { hasOnlyUtf8 } from '../../../net/core/msgpack/check-texts.ts';
import { decode, MsgpackReader } from '../../../net/core/msgpack/decode.ts';
import { encode } from '../../../net/core/msgpack/encode.ts';
import {
  checkedEnd,
  DEEPEST,
  exceedsNesting,
  isArrayAt,
  skip,
} from '../../../net/core/msgpack/skip.ts';
import { EncodedValue } from '../../../net/core/values/encoded-value.ts';
import type { HttpHandler, HttpHandlers } from './http-handler.ts';

type RowOperation = Extract<keyof HttpHandlers, `crud${string}`>;

/** The grant that a call needs on its space. A trial of a write needs `write` too, because it tells which keys exist. */
type Access = 'none' | 'read' | 'write';

interface RowError {
  readonly code?: string;
  readonly at?: number;
}

const ARGUMENTS_MAX = 3;

export function rowHandlers(crud: () => CrudRouter): Pick<HttpHandlers, RowOperation> {
  const handler = (name: string, access: Access): HttpHandler<RowOperation> => ({
    setUp: acceptMsgpack,
    handle: async ({ input, caller, noteAudit }) => {
      const args = readArguments(input, access === 'write');
      const space = openArgument('space', args[0]);
      if (typeof space === 'string') noteAudit({ space });
      if (typeof space === 'string' && name === 'select')
        noteAudit({ key: () => selectedKey(crud(), space, args) });
      requireAccess(caller, access, args[0]);
      const returned = await callCrudByName(crud(), name, args);
      noteAudit({ outcome: outcomeOf(returned.values[1]) });
      return encode(callResult(returned));
    },
  });
  return {
    crudSchema: handler('schema', 'none'),
    crudRoutes: handler('routes', 'none'),
    crudLen: handler('len', 'read'),
    crudSelect: handler('select', 'read'),
    crudInsertMany: handler('insert_many', 'write'),
    crudReplaceMany: handler('replace_many', 'write'),
    crudCheckInsertMany: handler('check_insert_many', 'write'),
    crudCheckReplaceMany: handler('check_replace_many', 'write'),
    crudReserveKeys: handler('reserve_keys', 'write'),
  };
}

function requireAccess(caller: Identity, access: Access, first: EncodedValue | undefined): void {
  if (access === 'none' || hasRight(caller, 'admin')) return;
  const space = first && decode(first.bytes);
  if (typeof space !== 'string') throw invalid('must start with the name of a space');
  requireGrants(caller, { [access]: [space] });
}

function selectedKey(
  crud: CrudRouter,
  space: string,
  [, conditions, opts]: readonly EncodedValue[],
): readonly unknown[] | undefined {
  const { group } = (openArgument('opts', opts) ?? {}) as { readonly group?: string };
  return crud.keyOf({ space, group }, { conditions: openArgument('conditions', conditions) });
}

/** A crud function returns its error instead of throwing it. A batch returns a list, whose errors for single rows have `at`. */
function outcomeOf(errors: unknown): string {
  if (errors === null || errors === undefined) return 'ok';
  const [first] = (Array.isArray(errors) ? errors : [errors]) as readonly RowError[];
  return (first?.at === undefined ? first?.code : undefined) ?? 'partial';
}

function acceptMsgpack(scope: FastifyInstance): void {
  scope.addContentTypeParser(MSGPACK, { parseAs: 'buffer' }, (_request, body, done) =>
    done(null, body),
  );
}

/**
 * Splits the body into its encoded arguments. Strings must be UTF-8, with two exceptions: the tuples of a write, and
 * the options of a read. The option `after` is the last row of the previous page, and a stored row may hold any bytes.
 */
function readArguments(body: unknown, hasTuples: boolean): readonly EncodedValue[] {
  const isValid =
    body instanceof Uint8Array &&
    isArrayAt(body, 0) &&
    checkedEnd(body, 0, body.length) === body.length;
  if (!isValid && body instanceof Uint8Array && exceedsNesting(body, 0, body.length, DEEPEST))
    throw invalid(`is nested beyond the limit of ${DEEPEST} levels of arrays and maps`);
  if (!isValid) throw invalid(`must be a MessagePack array, with the content type ${MSGPACK}`);
  const bytes = new Uint8Array(body.buffer, body.byteOffset, body.length);
  const reader = new MsgpackReader(bytes);
  const length = reader.arrayHeader();
  if (length > ARGUMENTS_MAX) throw invalid(`has more than ${ARGUMENTS_MAX} arguments`);
  return Array.from({ length }, (_, index) => {
    const at = reader.position;
    reader.position = skip(bytes, at);
    if (index !== (hasTuples ? 1 : 2) && !hasOnlyUtf8(bytes, at, reader.position))
      throw invalid(`has a string that is not UTF-8 in argument ${index + 1}`);
    return new EncodedValue(bytes.subarray(at, reader.position));
  });
}

function invalid(rule: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', { field: 'body', message: `The body ${rule}.` });
}
