/** `/admin/config/…`: the config as files, and its history. */
import type { FastifyPluginAsync, FastifyRequest } from 'fastify';
import { z } from 'zod';
import type { ConfigApi } from '../../admin/config/config-api.ts';
import type { Identity } from '../../auth/core/identity.ts';
import { callerOf, needs } from '../../auth/route-rights.ts';
import { configVersionSchema } from '../../contract/cluster-config.ts';
import { ADMIN_BODY_BYTES_MAX } from './http-app.ts';
import { parseBody } from './parse-body.ts';

const versionSchema = z
  .string()
  .regex(/^\d{1,15}$/, 'must be a version number')
  .transform(Number);
const filesQuerySchema = z.object({
  version: versionSchema.optional(),
  secrets: z.literal('shown').optional(),
});
const diffQuerySchema = z.object({ from: versionSchema.optional(), to: versionSchema.optional() });
const changeSchema = z.strictObject({
  message: z.string().optional(),
  base: configVersionSchema.optional(),
  dryRun: z.boolean().optional(),
});
export const applySchema = changeSchema.extend({
  files: z.array(z.strictObject({ path: z.string(), content: z.string().nullable() })),
  prune: z.boolean().optional(),
});
export const rollbackSchema = changeSchema.extend({ version: z.int().min(1) });
export const reapplySchema = z.strictObject({ instances: z.array(z.string()).optional() });

export function configRoutes(apiFor: (caller: Identity) => ConfigApi): FastifyPluginAsync {
  const api = (request: FastifyRequest): ConfigApi => apiFor(callerOf(request));
  return async (app) => {
    app.get('/admin/config/files', needs('read'), async (request) => {
      const { version, secrets } = parseBody(filesQuerySchema, request.query);
      return api(request).files({ version, showSecrets: secrets === 'shown' });
    });
    const upload = { bodyLimit: ADMIN_BODY_BYTES_MAX, ...needs('write') };
    app.post('/admin/config/files', upload, async (request) =>
      api(request).apply({
        ...parseBody(applySchema, request.body),
        author: callerOf(request).name,
      }),
    );
    app.get('/admin/config/history', needs('read'), async (request) => ({
      versions: await api(request).history(),
    }));
    app.get('/admin/config/diff', needs('read'), async (request) =>
      api(request).diff(parseBody(diffQuerySchema, request.query)),
    );
    app.post('/admin/config/rollback', needs('write'), async (request) => {
      const { version, ...options } = parseBody(rollbackSchema, request.body);
      return api(request).rollback(version, { ...options, author: callerOf(request).name });
    });
    app.post('/admin/config/reapply', needs('write'), async (request) => ({
      reapplied: await api(request).forceReapply(
        parseBody(reapplySchema, request.body ?? {}).instances,
      ),
    }));
    app.get('/admin/config/schemas', needs('read'), async (request) => ({
      schemas: api(request).schemas(),
    }));
  };
}
