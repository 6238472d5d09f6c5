import type { FastifyPluginAsync } from 'fastify';
import { needs } from '../../auth/route-rights.ts';
import type { ReloadResult } from '../../contract/reload.ts';

export function reloadRoutes(reload: () => Promise<ReloadResult>): FastifyPluginAsync {
  return async (app) => {
    app.post('/admin/roles/reload', needs('admin'), () => reload());
  };
}
