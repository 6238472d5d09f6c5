/** Reports the application's build to pages. `browser/builds.ts` is the other side. */
import type { FastifyInstance, RouteShorthandOptions } from 'fastify';
import type { Clock } from '../../../foundation/clock.ts';

const HEADER = 'tonearm-build';
const EXPOSED = 'access-control-expose-headers';
/** All pages ask at the end of a rollout, so the requests of this time share one survey of the routers. */
const BATCH_MS = 250;

interface BuildRouteOptions {
  readonly build: string | undefined;
  readonly clock: Clock;
  readonly survey: () => Promise<string | null>;
}

export function addBuildRoute(
  app: FastifyInstance,
  route: RouteShorthandOptions,
  { build, clock, survey }: BuildRouteOptions,
): void {
  if (build === undefined) return;
  app.addHook('onSend', (_request, reply, _payload, done) => {
    const exposed = [reply.getHeader(EXPOSED) ?? [], HEADER].flat().join(', ');
    void reply.header(HEADER, build).header(EXPOSED, exposed);
    done();
  });

  // A survey that began before the request could have missed the router that served the page, so none is cached.
  let next: Promise<string | null> | undefined;
  app.post('/build', route, async () => {
    next ??= clock.sleep(BATCH_MS).then(() => {
      next = undefined;
      return survey();
    });
    return { build: await next };
  });
}
