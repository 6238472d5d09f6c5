/** The console over HTTP. */
import type { FastifyPluginAsync, FastifyRequest } from 'fastify';
import { z } from 'zod';
import type { ConsoleApi } from '../../admin/console/console-service.ts';
import { needs } from '../../auth/route-rights.ts';
import { consoleSessionSchema, consoleStatementSchema } from '../../contract/console.ts';
import { parseBody } from './parse-body.ts';

const sessionSchema = z.object({ session: consoleSessionSchema });
const completionSchema = sessionSchema.extend({ path: z.string().max(1000).default('') });

/** `open` throws for a caller who may not use the console. */
export function consoleRoutes(
  open: (request: FastifyRequest) => Promise<ConsoleApi>,
): FastifyPluginAsync {
  return async (app) => {
    app.post('/admin/console/eval', needs('admin'), async (request) =>
      (await open(request)).evaluate(parseBody(consoleStatementSchema, request.body)),
    );
    app.get('/admin/console/completions', needs('admin'), async (request) => {
      const api = await open(request);
      const { session, path } = parseBody(completionSchema, request.query);
      return { completions: api.complete(session, path) };
    });
    app.delete('/admin/console/sessions/:session', needs('admin'), async (request) => {
      (await open(request)).close(parseBody(sessionSchema, request.params).session);
      return {};
    });
  };
}
