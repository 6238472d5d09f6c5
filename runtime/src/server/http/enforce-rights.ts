/**
 * Checks that the caller of an HTTP route has the access right, such as `read` or `admin`, that the route declares with
 * `needs`. It also keeps a list of the routes and their rights.
 */
import type { FastifyInstance } from 'fastify';
import type { Right } from '../../auth/core/identity.ts';
import { checkRight, declaredRight, type Identify } from '../../auth/route-rights.ts';

export interface DeclaredRoute {
  readonly method: string;
  readonly url: string;
  readonly right: Right;
}

const ROUTES = Symbol('declared routes');

export function declaredRoutes(app: FastifyInstance): readonly DeclaredRoute[] {
  return app.getDecorator<readonly DeclaredRoute[]>(ROUTES);
}

/**
 * Makes `app` check the declared right of every route that is registered after this call. Returns the list to which it
 * adds those routes.
 */
export function enforceRights(app: FastifyInstance, identify: Identify): DeclaredRoute[] {
  const routes: DeclaredRoute[] = [];
  app.decorate(ROUTES, routes);
  app.addHook('onRoute', (route) => {
    const right = declaredRight(route.config);
    if (right === undefined) return;
    route.onRequest = [checkRight(identify, right), ...[route.onRequest ?? []].flat()];
    for (const method of [route.method].flat()) routes.push({ method, url: route.url, right });
  });
  return routes;
}

export function requireDeclaredRights(scope: FastifyInstance): void {
  scope.addHook('onRoute', ({ method, url, config }) => {
    if (declaredRight(config) !== undefined) return;
    throw new TypeError(`${String(method)} ${url} declares no right: add needs(…) to its options`);
  });
}
