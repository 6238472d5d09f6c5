/**
 * Lets an instance's later HTTP applications use the admin and internal routes of its first one. These are most of all
 * routes, and registering them again would block requests for about 100 ms whenever the roles' routes change.
 *
 * An application borrows them only if its roles cannot tell the difference: no plugin may add hooks outside its own
 * scope or accept WebSockets, and no route may match a path under `/admin` or `/internal`.
 */
import type { IncomingMessage } from 'node:http';
import type { FastifyInstance, FastifyPluginAsync } from 'fastify';

const borrowers = new WeakMap<FastifyInstance, (request: IncomingMessage) => boolean>();

/** Matches the first segment of a path, also in the absolute form that proxies send. */
const FIRST_SEGMENT = /^(?:https?:\/\/[^/]*)?\/([^/?#]*)/;
const LENT_SEGMENTS: ReadonlySet<string> = new Set(['admin', 'internal']);

/** Returns whether a plugin's hooks apply to all routes, as those of a plugin wrapped by `fastify-plugin` do. */
export function isGlobalPlugin(plugin: FastifyPluginAsync): boolean {
  return typeof plugin !== 'function' || Symbol.for('skip-override') in plugin;
}

/** Returns whether a route could match one of the lent paths. */
export function overlapsLentRoutes(pattern: string): boolean {
  const segment = FIRST_SEGMENT.exec(pattern)?.[1] ?? '*';
  return LENT_SEGMENTS.has(segment) || /[:*(%]/.test(segment);
}

/** `rewrite` removes the admin prefix from a URL. */
export function borrowRoutes(
  app: FastifyInstance,
  lender: FastifyInstance,
  rewrite: (url: string) => string,
): void {
  borrowers.set(app, ({ method = 'GET', url: given = '/' }) => {
    const url = rewrite(given);
    if (!LENT_SEGMENTS.has(decoded(FIRST_SEGMENT.exec(url)?.[1] ?? ''))) return false;
    return (lender.findRoute({ method, url }) as unknown) !== null;
  });
}

/** Returns whether `app` leaves the request to the application whose routes it has borrowed. */
export function isForLender(app: FastifyInstance, request: IncomingMessage): boolean {
  return borrowers.get(app)?.(request) === true;
}

function decoded(segment: string): string {
  try {
    return segment.includes('%') ? decodeURIComponent(segment) : segment;
  } catch {
    // The router of the current application rejects a malformed path.
    return segment;
  }
}
