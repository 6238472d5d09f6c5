/** The admin API: what the operator, the command line and people call. Validates, calls a service, answers. */
import type { FastifyPluginAsync } from 'fastify';
import { z } from 'zod';
import type { AdminApi } from '../../admin/admin-service.ts';
import { withoutUsers } from '../../auth/core/hide-users.ts';
import type { Identity } from '../../auth/core/identity.ts';
import { requireRight } from '../../auth/core/identity.ts';
import { callerOf, needs } from '../../auth/route-rights.ts';
import { withoutSecrets } from '../../config/core/secrets.ts';
import {
  type ClusterConfig,
  clusterConfigSchema,
  configVersionSchema,
  uuidSchema,
} from '../../contract/cluster-config.ts';
import { statusFor } from '../../contract/instance-status.ts';
import { jsonSchema } from '../../contract/json.ts';
import {
  configPatchSchema,
  finishRequestSchema,
  prepareRequestSchema,
} from '../../contract/two-phase.ts';
import type { ForceWish } from '../../failover/core/forced-appointment.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { ADMIN_BODY_BYTES_MAX } from './http-app.ts';
import { parseBody } from './parse-body.ts';
import { acceptTextBodies } from './text-bodies.ts';

const wantedLeaderSchema = z.strictObject({
  replicaSetUuid: uuidSchema,
  to: uuidSchema.optional(),
});
const forceSchema = {
  force: z.boolean().default(false),
  /** With `force`: instances that will never write again. */
  stopped: z.array(uuidSchema).default([]),
};
export const promoteOneSchema = wantedLeaderSchema.extend(forceSchema);
export const promoteManySchema = z.strictObject({
  leaders: z
    .array(wantedLeaderSchema)
    .min(1)
    .max(1000)
    .refine(
      (leaders) => new Set(leaders.map((one) => one.replicaSetUuid)).size === leaders.length,
      'names a replica set twice: it has one leader',
    ),
  ...forceSchema,
});
export const reseedSchema = z.strictObject({ force: z.boolean().default(false) });
export const expelledSchema = z.strictObject({ config: clusterConfigSchema });
const failoverPatchSchema = z.record(z.string(), jsonSchema);
export const patchSchema = z.strictObject({
  sections: configPatchSchema,
  message: z.string().max(1000).default(''),
  /** `version` and `checksum` of the config that the sections were made from. */
  base: configVersionSchema.optional(),
});

/** With a caller, config changes are checked against their rights and carry their name. */
type ApiFor = (caller?: Identity) => AdminApi;

export function adminRoutes(api: ApiFor): FastifyPluginAsync {
  return async (app) => {
    const body = { bodyLimit: ADMIN_BODY_BYTES_MAX };
    app.get<{ Querystring: { extended?: string; membership?: string } }>(
      '/admin/status',
      needs('read'),
      async ({ query }) => {
        const status = statusFor(await api().status(), query.extended === 'true');
        return query.membership === 'false' ? { ...status, membership: [] } : status;
      },
    );
    app.get('/admin/roles', needs('read'), async () => ({ roles: api().roles() }));
    // Only the operator gets the hashes of users: it computes the checksum of the next config from this one.
    app.get<{ Querystring: { secrets?: string } }>(
      '/admin/cluster-config',
      needs('read'),
      async (request) => {
        const config = requireConfig(api().clusterConfig());
        if (request.query.secrets !== 'shown') return withoutUsers(withoutSecrets(config));
        const caller = callerOf(request);
        requireRight(caller, 'admin', 'Reading secrets');
        return caller.via === 'operator' ? config : withoutUsers(config);
      },
    );
    app.get('/admin/failover', needs('read'), async () => api().failover());
    app.get('/admin/failover/status', needs('read'), async () => api().failoverStatus());
    app.patch('/admin/failover', needs('write'), async (request) =>
      api(callerOf(request)).editFailover(parseBody(failoverPatchSchema, request.body)),
    );
    app.post('/admin/twophase/prepare', { ...body, ...needs('cluster') }, async (request) =>
      api().prepare(parseBody(prepareRequestSchema, request.body)),
    );
    app.post('/admin/twophase/commit', needs('cluster'), async (request) =>
      api().commit(parseBody(finishRequestSchema, request.body)),
    );
    app.post('/admin/twophase/abort', needs('cluster'), async (request) =>
      api().abort(parseBody(finishRequestSchema, request.body)),
    );
    app.get<{ Params: { changeId: string } }>(
      '/admin/twophase/:changeId',
      needs('read'),
      async (request) => api().changeState(request.params.changeId),
    );
    app.post('/admin/promote', needs('write'), async (request) => promote(api(), request.body));
    app.post('/admin/failover/pause', needs('write'), async () => api().pauseFailover(true));
    app.post('/admin/failover/resume', needs('write'), async () => api().pauseFailover(false));
    app.post('/admin/expelled', { ...body, ...needs('cluster') }, async (request, reply) => {
      await api().expelled(parseBody(expelledSchema, request.body).config);
      return reply.code(202).send({});
    });
    app.post('/admin/snapshot', needs('write'), async () => api().snapshot());
    app.post('/admin/reseed', needs('admin'), async (request) =>
      api().reseed(parseBody(reseedSchema, request.body ?? {})),
    );
    app.patch('/admin/config', { ...body, ...needs('write') }, async (request) => {
      const { sections, message, base } = parseBody(patchSchema, request.body);
      return api(callerOf(request)).patch(sections, message, base);
    });
    await app.register(yamlConfigRoutes(api));
  };
}

/** One replica set answers with its promotion, several with `{ promoted: […] }`. */
async function promote(api: AdminApi, body: unknown): Promise<unknown> {
  const command = `POST /admin/promote ${JSON.stringify(body)}`.slice(0, 1000);
  const isMany = typeof body === 'object' && body !== null && 'leaders' in body;
  if (!isMany) {
    const { force, stopped, ...wanted } = parseBody(promoteOneSchema, body);
    const forced = forceOf(command, force, stopped);
    const [promoted] = await api.promote({ leaders: [wanted], ...forced });
    return promoted;
  }
  const { force, stopped, leaders } = parseBody(promoteManySchema, body);
  const forced = forceOf(command, force, stopped);
  return { promoted: await api.promote({ leaders, ...forced }) };
}

function forceOf(
  command: string,
  force: boolean,
  stopped: string[],
): { readonly force?: ForceWish } {
  if (force) return { force: { command, stopped } };
  if (stopped.length === 0) return {};
  const message = 'stopped: says something only together with "force": true';
  throw new ClusterError('REQUEST_INVALID', { field: 'stopped', message });
}

/** `GET` and `PUT /admin/config`: all user sections as one YAML map; JSON is YAML as well. */
function yamlConfigRoutes(api: ApiFor): FastifyPluginAsync {
  return async (app) => {
    acceptTextBodies(app);
    app.get('/admin/config', needs('read'), async (request, reply) => {
      requireConfig(api().clusterConfig());
      return reply
        .type('application/yaml')
        .header('content-disposition', 'attachment; filename="config.yml"')
        .send(api(callerOf(request)).renderUserSections());
    });
    app.put(
      '/admin/config',
      { bodyLimit: ADMIN_BODY_BYTES_MAX, ...needs('write') },
      async (request) => {
        requireConfig(api().clusterConfig());
        return api(callerOf(request)).replaceUserSections(
          typeof request.body === 'string' ? request.body : '',
        );
      },
    );
  };
}

function requireConfig(config: ClusterConfig | undefined): ClusterConfig {
  if (config === undefined) throw new ClusterError('CONFIG_MISSING');
  return config;
}
