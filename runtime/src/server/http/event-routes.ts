/** `/admin/events`: the timeline in pages, and as server-sent events. */
import { PassThrough } from 'node:stream';
import type { FastifyPluginAsync, FastifyRequest } from 'fastify';
import { z } from 'zod';
import { hasRight } from '../../auth/core/identity.ts';
import { callerOf, needs } from '../../auth/route-rights.ts';
import type { ClusterEvent } from '../../contract/events.ts';
import type { EventFilter, EventQuery, Events } from '../../events/events.ts';
import { systemClock } from '../../foundation/clock.ts';
import { parseBody } from './parse-body.ts';

/** Proxies close a connection that is silent for a minute. */
const HEARTBEAT_MS = 15_000;
/** The client then reconnects, and its credentials are checked again. */
const HEARTBEATS_PER_STREAM = 20;
/** A client that does not read is disconnected. */
const BUFFERED_BYTES_MAX = 4 * 1024 * 1024;

const querySchema = z.object({
  kind: z.string().optional(),
  actor: z.string().optional(),
  since: z.string().optional(),
  before: z.string().optional(),
  limit: z.coerce.number().int().min(0).max(1000).optional(),
});

export function eventRoutes(events: Events): FastifyPluginAsync {
  return async (app) => {
    app.get('/admin/events', needs('read'), async (request) => events.list(queryOf(request)));
    const streamed = { exposeHeadRoute: false, ...needs('read') };
    app.get('/admin/events/stream', streamed, async (request, reply) => {
      const { limit = 0, ...filter } = queryOf(request);
      const after = request.headers['last-event-id']?.toString();
      const stream = openStream(events, filter, events.replay(filter, { after, limit }));
      return reply
        .type('text/event-stream; charset=utf-8')
        .headers({ 'cache-control': 'no-store', 'x-accel-buffering': 'no', connection: 'close' })
        .send(stream);
    });
  };
}

function queryOf(request: FastifyRequest): EventQuery {
  const { kind, ...query } = parseBody(querySchema, request.query);
  const kinds = kind?.split(',').filter((one) => one !== '');
  return { ...query, kinds, withLogins: hasRight(callerOf(request), 'admin') };
}

function openStream(
  events: Events,
  filter: EventFilter,
  backlog: readonly ClusterEvent[],
): PassThrough {
  const stream = new PassThrough();
  const write = (text: string): void => {
    if (stream.writableLength > BUFFERED_BYTES_MAX) stream.destroy();
    else if (stream.writable) stream.write(text);
  };
  const event = (one: ClusterEvent): void =>
    write(`id: ${one.id}\ndata: ${JSON.stringify(one)}\n\n`);
  const end = (): void => void stream.end();
  write('retry: 1000\n\n');
  backlog.forEach(event);
  const unsubscribe = events.subscribe(filter, { event, end });
  const closed = new AbortController();
  stream.once('close', () => {
    unsubscribe();
    closed.abort();
  });
  const beat = async (): Promise<void> => {
    for (let count = 0; count < HEARTBEATS_PER_STREAM; count++) {
      await systemClock.sleep(HEARTBEAT_MS, closed.signal);
      write(':\n\n');
    }
  };
  beat().then(end, () => undefined);
  return stream;
}
