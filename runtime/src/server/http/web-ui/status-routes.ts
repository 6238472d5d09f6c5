/** `/admin/activity`, and `/admin/operator`, where the operator leaves the status of the Cluster resource. */
import type { FastifyPluginAsync } from 'fastify';
import { z } from 'zod';
import type { ClusterActivity } from '../../../admin/cluster/cluster-activity.ts';
import { needs } from '../../../auth/route-rights.ts';
import { type OperatorStatus, operatorStatusSchema } from '../../../contract/operator-status.ts';
import { parseBody } from '../parse-body.ts';

const activityQuerySchema = z.object({
  since: z.coerce.number().min(0).default(0),
  instance: z.string().optional(),
});

/** Create it once: the plugin keeps the operator's status across rebuilds of the HTTP application. */
export function statusRoutes(activity: ClusterActivity): FastifyPluginAsync {
  let status: OperatorStatus | null = null;
  return async (app) => {
    app.get('/admin/activity', needs('read'), async (request) => {
      const { since, instance } = parseBody(activityQuerySchema, request.query);
      return activity.read(since, instance);
    });
    app.get('/admin/operator', needs('read'), async () => ({ status }));
    app.post('/admin/operator', needs('cluster'), async (request) => {
      status = parseBody(operatorStatusSchema, request.body);
      return {};
    });
  };
}
