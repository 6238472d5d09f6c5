/** Tells responses that never end by themselves when their HTTP application is replaced, or its instance stops. */
import type { FastifyInstance } from 'fastify';

/** The key is `app.server`, because all scopes of an application share it. */
const controllers = new WeakMap<object, AbortController>();

export function retirementOf({ server }: FastifyInstance): AbortController {
  const controller = controllers.get(server) ?? new AbortController();
  controllers.set(server, controller);
  return controller;
}
