/** `/admin/schema`: the schema of the cluster as YAML; JSON is YAML as well. `/admin/migrations`: how far they are. */
import type { FastifyPluginAsync } from 'fastify';
import { callerOf, needs } from '../../auth/route-rights.ts';
import type { MigrationsOverview } from '../../contract/migrations.ts';
import type { ClusterSchema } from '../../schema/ddl/cluster-schema.ts';
import { ADMIN_BODY_BYTES_MAX } from './http-app.ts';
import { acceptTextBodies } from './text-bodies.ts';

export interface SchemaApi {
  readonly schema: ClusterSchema;
  migrations(): Promise<MigrationsOverview>;
}

export function schemaRoutes(api: SchemaApi): FastifyPluginAsync {
  const { schema } = api;
  return async (app) => {
    app.get('/admin/migrations', needs('read'), async () => api.migrations());
    acceptTextBodies(app);
    const body = { bodyLimit: ADMIN_BODY_BYTES_MAX };
    app.get('/admin/schema', needs('read'), async (_request, reply) =>
      reply.type('application/yaml').send(schema.text),
    );
    app.put('/admin/schema', { ...body, ...needs('write') }, async (request) => {
      await schema.apply(textOf(request.body), callerOf(request).name);
      return {};
    });
    app.post('/admin/schema/check', { ...body, ...needs('read') }, async (request) =>
      schema.check(textOf(request.body)),
    );
  };
}

/** A request without a body has none. */
function textOf(body: unknown): string {
  return typeof body === 'string' ? body : '';
}
