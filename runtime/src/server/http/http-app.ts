/** Builds an instance's HTTP application from the system routes and the roles' routes. It does not listen. */

import fastify, {
  type FastifyError,
  type FastifyInstance,
  type FastifyPluginAsync,
  type FastifyReply,
  type FastifyRequest,
  type FastifyServerOptions,
} from 'fastify';
import type { AuditLog } from '../../auth/audit/audit-log.ts';
import type { Identify } from '../../auth/route-rights.ts';
import { RESERVED_PREFIX } from '../../contract/operations/declaration.ts';
import { ClusterError, renderError } from '../../foundation/errors.ts';
import { runNamed } from '../../foundation/guards/running-code.ts';
import { asClusterError } from '../../net/internal-calls.ts';
import type { FailureLog } from '../../roles/failure-log.ts';
import { auditRoutes } from './audit-routes.ts';
import { type DeclaredRoute, enforceRights, requireDeclaredRights } from './enforce-rights.ts';
import { messageOf, PARAMETER_LENGTH_MAX } from './fastify-messages.ts';
import { dropForwardedPorts } from './forwarded-addresses.ts';
import { readJsonBodies } from './json-bodies.ts';
import { lazyCompilers } from './lazy-compilers.ts';
import { borrowRoutes, isGlobalPlugin, overlapsLentRoutes } from './lent-routes.ts';
import { publicErrorOf } from './public-error.ts';
import { writeValuesAsJson } from './response-json.ts';
import { sharePaths } from './shared-paths.ts';
import { useZodSchemas } from './zod-schemas.ts';

export interface HttpAppOptions {
  readonly failures: FailureLog;
  readonly identify: Identify;
  /** Default: no call is recorded here. */
  readonly audit?: Pick<AuditLog, 'record'>;
  /** The admin API and internal calls. Each of these routes must declare its right with `needs`. */
  readonly guarded: readonly FastifyPluginAsync[];
  /** An earlier application with the same `guarded` routes, which this one borrows if it can. See `lent-routes.ts`. */
  readonly lender?: FastifyInstance | undefined;
  /** Health checks and metrics, which are public and ignore credentials. */
  readonly open: readonly FastifyPluginAsync[];
  /** The roles' routes, in role order. They are public unless they declare a right. */
  readonly application: readonly { readonly role: string; readonly plugin: FastifyPluginAsync }[];
  /** Plugins that are registered after the roles' routes. Each can then skip a path that a role already serves. */
  readonly fallbacks?: readonly FastifyPluginAsync[];
  /** If not empty, everything at `/admin` is served under this path too. */
  readonly adminPrefix?: string;
  /** The addresses and ranges whose `X-Forwarded-*` headers count. Default: none. */
  readonly trustedProxies?: readonly string[];
  /** Is called for each route of a role under `RESERVED_PREFIX`. The route is served nevertheless. */
  readonly onReservedPath?: (role: string, url: string) => void;
  /** Returns whether a role is running. The routes of a role that is stopping or has stopped get no more requests. */
  readonly isRunning?: (role: string) => boolean;
  /**
   * Returns why some routes may not be registered yet, such as that the roles have not started. It returns an empty
   * string if all routes are in place.
   */
  readonly missing?: () => string;
}

/**
 * Whether the handler of a role's own route has started. It may have written before the call whose error it throws, so its
 * response states no effect.
 */
const IN_ROLE_HANDLER = Symbol('inRoleHandler');

const guardedRoutes = new WeakMap<FastifyInstance, readonly DeclaredRoute[]>();

/** Rejects with ROLE_FAILED if a role's routes are invalid or conflict with others. */
export async function buildHttpApp(options: HttpAppOptions): Promise<FastifyInstance> {
  const { app, checksHeaders } = await assemble(options, lazyCompilers());
  if (!checksHeaders) return app;
  // A route has a schema for its headers. Fastify ignores the case of header names only with its default schema
  // compilers, not with the lazily loaded ones used above. The application is therefore built again with the defaults.
  await app.close();
  return (await assemble(options, {})).app;
}

async function assemble(
  options: HttpAppOptions,
  compilers: FastifyServerOptions,
): Promise<{ readonly app: FastifyInstance; readonly checksHeaders: boolean }> {
  const { failures, trustedProxies = [] } = options;
  const app = fastify({
    logger: false,
    trustProxy: trustedProxies.length > 0 && [...trustedProxies],
    routerOptions: { ignoreTrailingSlash: true, maxParamLength: PARAMETER_LENGTH_MAX },
    frameworkErrors: (error, _request, reply) => void answerError(error, reply, failures),
    ...compilers,
    ...withPrefix(options.adminPrefix ?? ''),
  });
  let checksHeaders = false;
  app.addHook('onRoute', ({ schema }) => {
    checksHeaders ||= schema?.headers !== undefined;
  });
  if (trustedProxies.length > 0) app.addHook('onRequest', dropForwardedPorts);
  app.decorateRequest(IN_ROLE_HANDLER, false);
  useZodSchemas(app);
  readJsonBodies(app);
  answerErrors(app, options, failures);
  try {
    await register(app, options);
  } catch (error) {
    // The plugins are closed to release their resources, but the original error is the one to report.
    await app.close().catch(() => undefined);
    throw error;
  }
  return { app, checksHeaders };
}

function withPrefix(prefix: string): FastifyServerOptions {
  return prefix === '' ? {} : { rewriteUrl: ({ url = '/' }) => withoutPrefix(url, prefix) };
}

function withoutPrefix(url: string, prefix: string): string {
  if (prefix === '' || !url.startsWith(prefix)) return url;
  const rest = url.slice(prefix.length);
  return /^\/admin([/?]|$)/.test(rest) ? rest : url;
}

async function register(app: FastifyInstance, options: HttpAppOptions): Promise<void> {
  const { application, adminPrefix = '' } = options;
  const routes = enforceRights(app, options.identify);
  auditRoutes(app, options.audit);
  for (const plugin of options.open) await app.register(plugin);
  const openCount = routes.length;
  const registerGuarded = async (): Promise<void> => {
    const from = routes.length;
    await app.register(async (scope) => {
      requireDeclaredRights(scope);
      for (const plugin of options.guarded) await scope.register(plugin);
    });
    guardedRoutes.set(app, routes.slice(from));
  };
  const lender = application.some(({ plugin }) => isGlobalPlugin(plugin))
    ? undefined
    : options.lender;
  if (lender === undefined) await registerGuarded();
  const overlapping = await registerRoles(app, options);
  if (lender !== undefined && needsOwnAdminRoutes(app, overlapping)) {
    await registerGuarded().catch((error: unknown) => {
      throw routesFailed(overlapping, error);
    });
  } else if (lender !== undefined) {
    borrowRoutes(app, lender, (url) => withoutPrefix(url, adminPrefix));
    routes.splice(openCount, 0, ...(guardedRoutes.get(lender) ?? []));
  }
  for (const plugin of options.fallbacks ?? []) await app.register(plugin);
  try {
    await app.ready();
  } catch (error) {
    throw routesFailed([...new Set(options.application.map(({ role }) => role))], error);
  }
}

/** A request for a WebSocket goes to the roles' plugin whatever its path, and is routed within this application. */
function needsOwnAdminRoutes(app: FastifyInstance, overlapping: readonly string[]): boolean {
  return overlapping.length > 0 || app.server.listenerCount('upgrade') > 0;
}

/** Resolves with the roles that have a route among the admin or internal ones. */
async function registerRoles(
  app: FastifyInstance,
  options: HttpAppOptions,
): Promise<readonly string[]> {
  const overlapping = new Set<string>();
  const share = sharePaths(app);
  let registering: string | undefined;
  app.addHook('onRoute', (route) => {
    route.config = Object.assign({}, route.config, { role: registering });
    if (registering === undefined) return;
    if (overlapsLentRoutes(route.url)) overlapping.add(registering);
    if (route.url.startsWith(RESERVED_PREFIX)) options.onReservedPath?.(registering, route.url);
    share(route);
    route.preSerialization = [route.preSerialization ?? [], writeValuesAsJson].flat();
    const { handler } = route;
    const name = `route ${String(route.method)} ${route.url}`;
    const mayWriteOften = !('statesEffect' in route.config);
    route.handler = function named(request, reply) {
      // The handler of a WebSocket gets its socket here, which has no `setDecorator`.
      if (mayWriteOften) Reflect.set(request, IN_ROLE_HANDLER, true);
      return runNamed(name, () => handler.call(this, request, reply));
    };
  });
  const isRunning = (role: string): boolean => options.isRunning?.(role) !== false;
  app.addHook('onRequest', (request, _reply, done) => {
    // This shortcut for the usual case avoids reading `request.routeOptions`, which Fastify rebuilds on every access.
    if (options.application.every(({ role }) => isRunning(role))) return done();
    const { role } = request.routeOptions.config as { readonly role?: string };
    if (role === undefined || isRunning(role)) return done();
    const message = `Role "${role}" has stopped here. Nothing was done; ask another instance.`;
    done(new ClusterError('NOT_READY', { message }));
  });
  for (const { role, plugin } of options.application) {
    registering = role;
    try {
      await app.register(plugin);
    } catch (error) {
      throw routesFailed([role], error);
    }
  }
  registering = undefined;
  return [...overlapping];
}

function routesFailed(roles: readonly string[], error: unknown): ClusterError {
  const reason = error instanceof Error ? error.message : String(error);
  const who = roles.map((role) => `"${role}"`).join(', ');
  return new ClusterError('ROLE_FAILED', {
    message: `Role ${who} failed: its HTTP routes cannot be served: ${reason}`,
    cause: error,
  });
}

function answerErrors(app: FastifyInstance, options: HttpAppOptions, failures: FailureLog): void {
  app.setErrorHandler((error: FastifyError, _request, reply) =>
    answerError(error, reply, failures),
  );
  app.setNotFoundHandler(async (request, reply) => {
    const error = judgeMissing(`${request.method} ${request.url}`, options.missing?.() ?? '');
    await reply.code(error.status).send(renderError(error));
  });
}

/**
 * Sends the error response. For one of Fastify's own errors, the status that Fastify chose (such as 413 or 415) is
 * kept, because it is more specific than the 400 of REQUEST_INVALID.
 */
async function answerError(
  error: FastifyError,
  reply: FastifyReply,
  failures: FailureLog,
): Promise<void> {
  const answer = publicErrorOf(failures, reply.request)(asAnswer(error, reply.request), error);
  const isOfFastify = answer.code === 'REQUEST_INVALID' && !(error instanceof ClusterError);
  const status = isOfFastify ? (error.statusCode ?? answer.status) : answer.status;
  const retryAfter = answer.code === 'OVERLOADED' ? answer.details?.['retryAfter'] : undefined;
  if (typeof retryAfter === 'number') void reply.header('retry-after', retryAfter);
  const effect = isInRoleHandler(reply.request) ? undefined : answer.effect;
  await reply.code(status).send({ ...renderError(answer), effect });
}

/** The request of a malformed URL has no decorators, so `getDecorator` would throw. */
function isInRoleHandler(request: FastifyRequest): boolean {
  return Reflect.get(request, IN_ROLE_HANDLER) === true;
}

/**
 * Returns the error for an unknown route. It is NOT_READY while roles are starting, because a 404 would wrongly tell
 * the client that the resource does not exist.
 */
function judgeMissing(what: string, reason: string): ClusterError {
  if (reason === '') return new ClusterError('NOT_FOUND', { message: `There is no ${what} here.` });
  return new ClusterError('NOT_READY', {
    message: `There is no ${what} here yet: ${reason}. Nothing was done; try again.`,
  });
}

/**
 * Converts whatever a route threw, even undefined, to a `ClusterError`. Fastify's 4xx errors become REQUEST_INVALID.
 */
function asAnswer(error: FastifyError | null | undefined, request: FastifyRequest): ClusterError {
  if (error === undefined || error === null) return asClusterError(error);
  const status = error.statusCode ?? 500;
  const isOfFastify = !(error instanceof ClusterError) && status >= 400 && status < 500;
  if (!isOfFastify) return asClusterError(error);
  return new ClusterError('REQUEST_INVALID', { message: messageOf(error, request) });
}
