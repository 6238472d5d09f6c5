/** Repairs that are unsafe to do automatically, because they need a person's knowledge or choice. */
import type { FastifyPluginAsync } from 'fastify';
import type { AdminApi } from '../../admin/admin-service.ts';
import { needs } from '../../auth/route-rights.ts';
import {
  bucketCopyRequestSchema,
  dropBucketRequestSchema,
  repairInstancesRequestSchema,
} from '../../contract/repair.ts';
import { valueToJson } from './crud-json-values.ts';
import { parseBody } from './parse-body.ts';

const groupSchema = bucketCopyRequestSchema.pick({ group: true });

export function repairRoutes(api: AdminApi): FastifyPluginAsync {
  return async (app) => {
    app.post('/admin/repair/disable', needs('admin'), async ({ body }) =>
      api.disableStopped(parseBody(repairInstancesRequestSchema, body).instances),
    );
    app.post('/admin/repair/enable', needs('admin'), async ({ body }) =>
      api.enableInstances(parseBody(repairInstancesRequestSchema, body).instances),
    );
    app.get('/admin/repair/buckets', needs('read'), async ({ query }) =>
      api.rebalancer.listDoubled(parseBody(groupSchema, query).group),
    );
    app.post('/admin/repair/buckets/export', needs('admin'), async ({ body }) => {
      const request = parseBody(bucketCopyRequestSchema, body);
      const { version, spaces } = await api.rebalancer.exportCopy(request);
      const rows = spaces.map(({ name, rows: all }) => [name, valueToJson(all)] as const);
      return { ...request, version, spaces: Object.fromEntries(rows) };
    });
    app.post('/admin/repair/buckets/drop', needs('admin'), async ({ body }) => {
      await api.rebalancer.dropCopy(parseBody(dropBucketRequestSchema, body));
      return {};
    });
  };
}
