/** The part of the admin API that is about buckets: options of groups of replica sets, and their rebalancing. */
import type { FastifyPluginAsync, FastifyRequest } from 'fastify';
import { z } from 'zod';
import type { Identity } from '../../auth/core/identity.ts';
import { callerOf, needs } from '../../auth/route-rights.ts';
import { jsonSchema } from '../../contract/json.ts';
import { previewRequestSchema } from '../../contract/rebalancer-overview.ts';
import { pinRequestSchema, unpinRequestSchema } from '../../sharding/rebalancer/pin-buckets.ts';
import type { RebalancerApi } from '../../sharding/rebalancer/rebalancer-api.ts';
import type { VshardGroupsApi } from '../../sharding/vshard-groups.ts';
import { parseBody } from './parse-body.ts';

export interface ShardingApi {
  readonly vshardGroups: VshardGroupsApi;
  readonly rebalancer: RebalancerApi;
}

const optionsSchema = z.record(z.string(), jsonSchema);
export const remakeSchema = z.strictObject({ group: z.string().default('default') });
export const pauseSchema = z.strictObject({ group: z.string().optional() });

export function shardingRoutes(apiFor: (caller: Identity) => ShardingApi): FastifyPluginAsync {
  const api = (request: FastifyRequest): ShardingApi => apiFor(callerOf(request));
  return async (app) => {
    app.get('/admin/vshard-groups', needs('read'), async (request) =>
      api(request).vshardGroups.groups(),
    );
    app.post('/admin/vshard-groups/bootstrap', needs('write'), async (request) =>
      api(request).vshardGroups.bootstrap(),
    );
    app.patch<{ Params: { group: string } }>(
      '/admin/vshard-groups/:group',
      needs('write'),
      async (request) =>
        api(request).vshardGroups.edit(
          request.params.group,
          parseBody(optionsSchema, request.body),
        ),
    );
    app.get('/admin/rebalancer', needs('read'), async (request) =>
      api(request).rebalancer.overview(),
    );
    app.get('/admin/rebalancer/map', needs('read'), async (request) =>
      api(request).rebalancer.map(parseBody(remakeSchema, request.query).group),
    );
    app.post('/admin/rebalancer/plan', needs('read'), async (request) =>
      api(request).rebalancer.preview(parseBody(previewRequestSchema, request.body ?? {})),
    );
    app.post('/admin/rebalancer/remake', needs('admin'), async (request) =>
      api(request).rebalancer.remake(parseBody(remakeSchema, request.body ?? {}).group),
    );
    app.post('/admin/rebalancer/pin', needs('write'), async (request) =>
      api(request).rebalancer.pin(true, parseBody(pinRequestSchema, request.body)),
    );
    app.post('/admin/rebalancer/unpin', needs('write'), async (request) =>
      api(request).rebalancer.pin(false, parseBody(unpinRequestSchema, request.body ?? {})),
    );
    for (const [path, isPaused] of [
      ['pause', true],
      ['resume', false],
    ] as const) {
      app.post(`/admin/rebalancer/${path}`, needs('write'), async (request) =>
        api(request).rebalancer.pause(isPaused, parseBody(pauseSchema, request.body ?? {}).group),
      );
    }
  };
}
