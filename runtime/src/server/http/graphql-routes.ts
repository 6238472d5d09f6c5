/** `POST /admin/api`. GraphQL is loaded by the first request, so that an idle instance does not pay for it. */
import type { FastifyError, FastifyPluginAsync } from 'fastify';
import type { AdminApi } from '../../admin/admin-service.ts';
import type { ClusterAdmin } from '../../admin/cluster/cluster-admin.ts';
import { callerOf, needs } from '../../auth/route-rights.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Logger } from '../../foundation/logger.ts';
import { asClusterError } from '../../net/internal-calls.ts';
import type { RoleHost } from '../../roles/role-host.ts';
import type { ClusterSchema } from '../../schema/ddl/cluster-schema.ts';
import type { Auth } from './auth/auth-routes.ts';
import type { Engine } from './graphql/engine.ts';
import { graphqlRequestSchema, renderGraphqlError } from './graphql/messages.ts';
import { parseBody } from './parse-body.ts';
import { acceptTextBodies } from './text-bodies.ts';

export interface GraphqlRoutesOptions {
  readonly admin: AdminApi;
  readonly auth: Auth;
  readonly cluster: ClusterAdmin;
  readonly schema: ClusterSchema;
  readonly roles: Pick<RoleHost, 'activeRoles'>;
  readonly hiddenPages: readonly string[];
  readonly logger: Logger;
}

const BODY_BYTES_MAX = 8 * 1024 * 1024;

export function graphqlRoutes(options: GraphqlRoutesOptions): FastifyPluginAsync {
  const { admin, auth, cluster, schema, logger } = options;
  let engine: Promise<Engine> | undefined;
  return async (app) => {
    // Cartridge reads JSON whatever the content type says, and scripts rely on it.
    acceptTextBodies(app);
    app.setErrorHandler(async (error: FastifyError, _request, reply) => {
      // Fastify's own errors, such as that for an oversized body, have a status.
      const { statusCode = 500, message } = error;
      const isBad = statusCode < 500;
      const known = isBad
        ? new ClusterError('REQUEST_INVALID', { message })
        : asClusterError(error);
      if (known.code === 'INTERNAL') logger.error({ error }, 'a GraphQL request failed');
      await reply
        .code(isBad ? statusCode : known.status)
        .send({ errors: [renderGraphqlError(known)] });
    });
    app.post(
      '/admin/api',
      { bodyLimit: BODY_BYTES_MAX, ...needs('read') },
      async (request, reply) => {
        const body = parseBody(graphqlRequestSchema, parseJson(request.body));
        engine ??= import('./graphql/engine.ts').then((loaded) => new loaded.Engine(logger));
        const identity = callerOf(request);
        const roles = options.roles.activeRoles.filter(({ role }) => role.graphql !== undefined);
        void reply.header('cache-control', 'no-store');
        return (await engine).run(body, {
          identity,
          admin: admin.as(identity),
          auth: auth.api,
          refreshSession: () => auth.http.refreshSession(request, reply),
          cluster,
          schema,
          roles,
          hiddenPages: options.hiddenPages,
        });
      },
    );
  };
}

function parseJson(body: unknown): unknown {
  try {
    return JSON.parse(String(body));
  } catch {
    const message = 'The body must be JSON, such as {"query": "{ servers { uri } }"}.';
    throw new ClusterError('REQUEST_INVALID', { field: 'body', message });
  }
}
