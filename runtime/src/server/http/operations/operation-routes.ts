/** Serves each admin operation at the route that it declares. */

import type { FastifyInstance, FastifyPluginAsync, FastifyReply, FastifyRequest } from 'fastify';
import type { Origin } from '../../../admin/operations/implementation.ts';
import type { Implementation, Operations } from '../../../admin/operations/operations.ts';
import { callerOf, needs } from '../../../auth/route-rights.ts';
import {
  type Declaration,
  type HttpMethod,
  MSGPACK,
  routeOf,
  YAML,
} from '../../../contract/operations/declaration.ts';
import type { CallInput } from '../../../contract/operations/declared-request.ts';
import {
  declarationOf,
  isCallable,
  type OperationName,
  operationNames,
} from '../../../contract/operations/table.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import type { FailureLog } from '../../../roles/failure-log.ts';
import { audited } from '../audit-routes.ts';
import { CARRIES_STORED, scanLargeJson } from '../json-bodies.ts';
import { acceptTextBodies } from '../text-bodies.ts';
import { checkQuery } from './check-query.ts';
import type { HttpCall, HttpHandler, HttpHandlers } from './http-handler.ts';
import { withLiveOutput } from './live-output.ts';

export interface OperationRoutesOptions {
  readonly operations: Operations;
  /**
   * The handlers of the operations that only HTTP serves. Such an operation gets no route if it has no handler here.
   */
  readonly handlers: Partial<HttpHandlers>;
  readonly failures: FailureLog;
  readonly refreshSession: (request: FastifyRequest, reply: FastifyReply) => Promise<void>;
}

/** Responses of these routes contain credentials, or reveal who has them. */
const NEVER_CACHED = /^\/admin\/(auth|database-users|_tonearm\/sso)(\/|$)/;

export function operationRoutes(options: OperationRoutesOptions): FastifyPluginAsync {
  const handlers = options.handlers as Partial<Record<OperationName, HttpHandler<OperationName>>>;
  const served = operationNames.filter((name) => isCallable(name) || name in handlers);
  // Routes are grouped by the body parsers that they need, because Fastify keeps those per plugin scope.
  const scopes = Map.groupBy(served, (name) =>
    declarationOf(name).input === YAML ? acceptTextBodies : handlers[name]?.setUp,
  );
  return async (app) => {
    for (const [setUp, names] of scopes) {
      await app.register(async (scope) => {
        setUp?.(scope);
        for (const name of names) addRoute(scope, name, handlers[name], options);
      });
    }
  };
}

/** The method, path, right and body limit of an operation's route. */
export function routeOptionsOf(name: OperationName): {
  readonly method: HttpMethod;
  readonly url: string;
  readonly config: object;
} {
  const declaration = declarationOf(name);
  const { method, path } = routeOf(declaration);
  const { right, bodyBytesMax, output } = declaration;
  return {
    method,
    url: path,
    config: {
      ...needs(right, declaration.grants === 'denied' ? undefined : {}).config,
      ...audited('operation'),
      ...(declaration.carriesStoredConfig && CARRIES_STORED),
    },
    ...(bodyBytesMax !== undefined && { bodyLimit: bodyBytesMax }),
    ...(output === 'text/event-stream' && { exposeHeadRoute: false }),
  };
}

function addRoute(
  scope: FastifyInstance,
  name: OperationName,
  handler: HttpHandler<OperationName> | undefined,
  { operations, failures, refreshSession }: OperationRoutesOptions,
): void {
  const declaration = declarationOf(name);
  const route = routeOptionsOf(name);
  const called = new WeakSet<FastifyRequest>();
  scope.route({
    ...route,
    ...(declaration.bodyBytesMax !== undefined &&
      typeof declaration.input === 'object' &&
      handler === undefined && { preParsing: scanLargeJson }),
    ...(NEVER_CACHED.test(route.url) && {
      onSend: async (_request, reply) => void reply.header('cache-control', 'no-store'),
    }),
    // This hook writes the audit event for a request that fails before its handler runs, such as one from a caller
    // without the required right or one with a malformed body.
    onError: async (request, _reply, error) => {
      if (called.has(request)) return;
      const code = error instanceof ClusterError ? error.code : `HTTP ${error.statusCode ?? 500}`;
      operations.rejected(name, originOf(request), inputOf(declaration, request).parameter, code);
    },
    handler: (request, reply) => {
      called.add(request);
      const handle: Implementation | undefined =
        handler &&
        ((call, services) =>
          handler.handle({ ...call, request, reply } as HttpCall<OperationName>, services));
      return withLiveOutput(reply, failures, async (live) => {
        const origin = {
          ...originOf(request),
          ...live,
          refreshSession: () => refreshSession(request, reply),
        };
        const result = await operations.call(name, origin, inputOf(declaration, request), handle);
        describeSuccess(declaration, reply);
        return result;
      });
    },
  });
}

function originOf(request: FastifyRequest): Origin {
  const action = `${request.method} ${request.url.split('?', 1)[0]}`;
  return { caller: callerOf(request), via: 'rest', action };
}

function inputOf(declaration: Declaration, { params, query, body }: FastifyRequest): CallInput {
  checkQuery(declaration, query as object);
  const { method, parameter: name } = routeOf(declaration);
  const parameter = name && (params as Record<string, string>)[name];
  if (method === 'GET') return { parameter, input: query };
  return { parameter, input: declaration.input === YAML ? (body ?? '') : body };
}

function describeSuccess({ status, output, filename }: Declaration, reply: FastifyReply): void {
  if (status !== undefined) void reply.code(status);
  if (output === YAML || output === MSGPACK) void reply.type(output);
  if (filename !== undefined)
    void reply.header('content-disposition', `attachment; filename="${filename}"`);
}
