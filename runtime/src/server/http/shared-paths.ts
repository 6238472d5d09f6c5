/**
 * Lets a role keep a route whose path Tonearm began to use later. Both routes are registered. The role's gets a router
 * constraint, which makes it the better match for every request without `BUILT_IN_HEADER`, and no match for the others.
 * The router evaluates the constraint only in an application that has such a route.
 */
import type { FastifyInstance, RouteOptions } from 'fastify';
import { BUILT_IN_HEADER } from '../../contract/operations/built-in-header.ts';
import { routeOf } from '../../contract/operations/declaration.ts';
import { declarationOf, operationNames } from '../../contract/operations/table.ts';
import { listInstead } from './enforce-rights.ts';

type Strategy = Parameters<FastifyInstance['addConstraintStrategy']>[0];
type Stored = Parameters<ReturnType<Strategy['storage']>['set']>[1];

const ADDRESSEE: Strategy = {
  name: 'tonearmAddressee',
  storage: () => {
    const stored = new Map<unknown, Stored>();
    return {
      get: (key) => stored.get(key) ?? null,
      set: (key, value) => void stored.set(key, value),
    };
  },
  deriveConstraint: ({ headers }) => (BUILT_IN_HEADER in headers ? 'tonearm' : 'role'),
};

/** Release 0.5.0 added this route to every browser API. */
const WATCH_CHANGE = '/watch/change';

const YIELDING = operationNames
  .map(declarationOf)
  .filter(({ since }) => since !== undefined)
  .map((declaration) => routeOf(declaration).path.split('/'));

/** Returns the function to call for each route that a role registers in `app`. */
export function sharePaths(app: FastifyInstance): (route: RouteOptions) => void {
  app.addConstraintStrategy(ADDRESSEE);
  const changeRoutesOfRoles = new Set<string>();
  const adminRoutesOfRoles: RouteOptions[] = [];
  // The built-in routes may be registered after those of the roles.
  app.addHook('onReady', async () => {
    for (const route of adminRoutesOfRoles) listInstead(app, route);
  });
  return (route) => {
    const paths = pathsOf(route.url);
    if ('isForBrowsers' in Object(route.config)) {
      if (route.url.endsWith('/watch')) withholdChanges(route, changeRoutesOfRoles);
      return;
    }
    const changePath = paths.find((path) => path.endsWith(WATCH_CHANGE));
    if (changePath === undefined && !paths.some(isAdminPathThatYields)) return;
    if (changePath === undefined) adminRoutesOfRoles.push(route);
    else if ([route.method].flat().includes('POST')) changeRoutesOfRoles.add(changePath);
    route.constraints = { ...route.constraints, [ADDRESSEE.name]: 'role' };
  };
}

/**
 * A page of another origin may not be allowed to send the header. Where a role has the path for changing a stream, the
 * router therefore offers no changes, and pages replace their streams instead.
 */
function withholdChanges(route: RouteOptions, taken: ReadonlySet<string>): void {
  const { handler } = route;
  const changePath = `${route.url}/change`;
  route.handler = function open(request, reply) {
    if (taken.has(changePath)) request.body = { ...Object(request.body), isChangeable: false };
    return handler.call(this, request, reply);
  };
}

/** The router ignores a trailing slash, and registers a pattern with an optional parameter with and without it. */
function pathsOf(pattern: string): readonly string[] {
  const path = pattern.replace(/\/$/, '');
  return path.endsWith('?') ? [path.slice(0, -1), path.replace(/\/[^/]*$/, '')] : [path];
}

function isAdminPathThatYields(path: string): boolean {
  const segments = path.split('/');
  return YIELDING.some(
    (ours) =>
      ours.length === segments.length &&
      ours.every((segment, at) => segment === segments[at] || segment.startsWith(':')),
  );
}
