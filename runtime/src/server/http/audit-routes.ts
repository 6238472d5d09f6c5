/**
 * Records the calls of HTTP routes in the audit log. Every route that declares a right is recorded unless it says
 * otherwise. Tonearm's own routes say what they do, and a role's route is judged by its method and right.
 */
import type { FastifyInstance, FastifyReply, FastifyRequest, RouteOptions } from 'fastify';
import type { AuditLog } from '../../auth/audit/audit-log.ts';
import {
  type AuditedCall,
  type AuditedKey,
  type AuditKind,
  DETAIL_LENGTH_MAX,
  shortened,
} from '../../auth/audit/core/audited-call.ts';
import { callerOf, declaredRight } from '../../auth/route-rights.ts';
import { ClusterError } from '../../foundation/errors.ts';

export interface RouteAudit {
  readonly kind: AuditKind;
  readonly operation: string;
  /** Names the space, function or stream. The request may be invalid, or rejected before its body was read. */
  readonly details?: (request: FastifyRequest) => AuditedCall['details'];
  readonly key?: (request: FastifyRequest) => AuditedKey | undefined;
}

/** Why the calls of a route are not recorded here. `Operations` records those of an admin operation. */
type Exemption = 'operation' | 'shows no rows' | 'between instances';

/** Returns the part of a route's `config` that says how its calls are audited. */
export function audited(how: RouteAudit | Exemption): object {
  return { tonearmAudit: how };
}

export function declaredAudit(config: object | undefined): RouteAudit | Exemption | undefined {
  return (config as { readonly tonearmAudit?: RouteAudit | Exemption } | undefined)?.tonearmAudit;
}

/** Returns `{ [field]: name }` if the caller has sent a string. */
export function named(field: string, name: unknown): AuditedCall['details'] {
  return typeof name === 'string' ? { [field]: shortened(name) } : NO_DETAILS;
}

const NO_DETAILS = {};
const MULTI_STATUS = 207;

/** Makes `app` record the calls of the routes that are registered after this call. */
export function auditRoutes(app: FastifyInstance, log: Pick<AuditLog, 'record'> | undefined): void {
  if (log === undefined) return;
  app.addHook('onRoute', (route) => {
    const right = declaredRight(route.config);
    const declared = declaredAudit(route.config);
    if (right === undefined || right === 'public' || typeof declared === 'string') return;
    const errors = new WeakMap<FastifyRequest, string>();
    // The URL's pattern is recorded, because a role may put keys into its paths.
    const { url } = route;
    const record = (request: FastifyRequest, outcome: string): void => {
      const { method } = request;
      const { kind, operation, details, key } = declared ?? auditOfRole(method, right);
      log.record({
        caller: callerOf(request),
        kind,
        action: `${method} ${url}`,
        operation,
        via: 'rest',
        outcome,
        details: details?.(request) ?? NO_DETAILS,
        isOfRows: true,
        query: declared === undefined ? queryOf(request) : undefined,
        key: key && (() => key(request)),
      });
    };
    const outcomeOf = (request: FastifyRequest, { statusCode }: FastifyReply): string => {
      if (statusCode < 400) return statusCode === MULTI_STATUS ? 'partial' : 'ok';
      return errors.get(request) ?? `HTTP ${statusCode}`;
    };
    route.onError = [route.onError ?? []].flat().concat((request, _reply, error, done) => {
      if (error instanceof ClusterError) errors.set(request, error.code);
      done();
    });
    if (declared === undefined) return recordRoleRoute(route, record, outcomeOf);
    // Unlike `onResponse`, this hook also runs if the caller has disconnected.
    route.onSend = [route.onSend ?? []].flat().concat((request, reply, _payload, done) => {
      record(request, outcomeOf(request, reply));
      done();
    });
  });
}

function auditOfRole(method: string, right: string): RouteAudit {
  const isRead = right === 'read' || method === 'GET' || method === 'HEAD';
  return { kind: isRead ? 'admin.read' : 'admin.action', operation: 'roleRoute' };
}

/** An application's page may poll a role's route. A long URL is not worth the memory. */
function queryOf({ method, url }: FastifyRequest): string | undefined {
  return method === 'GET' && url.length <= DETAIL_LENGTH_MAX ? url : undefined;
}

/** A role's handler may take over the connection, or send nothing to a caller who has left. Its call is recorded all the same. */
function recordRoleRoute(
  route: RouteOptions,
  record: (request: FastifyRequest, outcome: string) => void,
  outcomeOf: (request: FastifyRequest, reply: FastifyReply) => string,
): void {
  const recorded = new WeakSet<FastifyRequest>();
  const recordOnce = (request: FastifyRequest, outcome: string): void => {
    if (recorded.has(request)) return;
    recorded.add(request);
    record(request, outcome);
  };
  route.onRequest = [route.onRequest ?? []].flat().concat((request, reply, done) => {
    const closed = (): void =>
      recordOnce(request, reply.sent ? outcomeOf(request, reply) : 'OUTCOME_UNKNOWN');
    if (reply.raw.destroyed) closed();
    else reply.raw.once('close', closed);
    done();
  });
  route.onSend = [route.onSend ?? []].flat().concat((request, reply, _payload, done) => {
    recordOnce(request, outcomeOf(request, reply));
    done();
  });
}
