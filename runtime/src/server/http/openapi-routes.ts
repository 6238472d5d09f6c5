/** `GET /admin/openapi.json`. The descriptions are loaded by the first request. */
import type { FastifyPluginAsync } from 'fastify';
import { needs } from '../../auth/route-rights.ts';
import { declaredRoutes } from './enforce-rights.ts';

export function openApiRoutes(version: string): FastifyPluginAsync {
  return async (app) => {
    app.get('/admin/openapi.json', needs('read'), async () => {
      const { adminOpenApi } = await import('./openapi/admin-openapi.ts');
      return adminOpenApi(declaredRoutes(app), version);
    });
  };
}
