/** Serves `GET /admin/events/stream`, which sends the cluster's events as server-sent events. */

import { PassThrough } from 'node:stream';
import { eventQueryOf } from '../../../admin/operations/event-query.ts';
import type { ClusterEvent, ListedEvent } from '../../../contract/admin/events.ts';
import type { EventFilter, Events, ShowEvent } from '../../../events/events.ts';
import type { Clock } from '../../../foundation/clock.ts';
import { callerNow } from '../enforce-rights.ts';
import type { HttpHandler } from './http-handler.ts';

/** The interval between heartbeats, which keep the stream open through proxies that close it after a silent minute. */
const HEARTBEAT_MS = 15_000;
/** A stream ends after this many heartbeats. The client then reconnects, and its credentials are checked again. */
const HEARTBEATS_PER_STREAM = 20;
/** A client is disconnected once this many bytes are waiting for it to read them. */
const BUFFERED_BYTES_MAX = 4 * 1024 * 1024;

interface Start {
  readonly backlog: readonly ListedEvent[];
  /** Returns how the caller sees events now, and rejects if they may no longer read any. */
  readonly view: () => Promise<ShowEvent>;
}

export const eventStream = (clock: Clock): HttpHandler<'streamEvents'> => ({
  handle: (call, services) => {
    const { events } = services.admin;
    const query = eventQueryOf(call, services);
    const backlog = events.replay(query, call.request.headers['last-event-id']?.toString());
    const view = async (): Promise<ShowEvent> => {
      const caller = await callerNow(call.request, call.reply);
      return eventQueryOf({ caller, input: call.input }, services).show;
    };
    const stream = openStream(clock, events, query, { backlog, view });
    void call.reply
      .type('text/event-stream; charset=utf-8')
      .headers({ 'cache-control': 'no-store', 'x-accel-buffering': 'no', connection: 'close' });
    return stream;
  },
});

function openStream(
  clock: Clock,
  events: Events,
  filter: EventFilter,
  { backlog, view }: Start,
): PassThrough {
  const stream = new PassThrough();
  const write = (text: string): void => {
    if (stream.writableLength > BUFFERED_BYTES_MAX) stream.destroy();
    else if (stream.writable) stream.write(text);
  };
  const event = (one: ListedEvent): void =>
    write(`id: ${one.id}\ndata: ${JSON.stringify(one)}\n\n`);
  // Events that arrive during a check of the caller share the next one.
  const waiting: ClusterEvent[] = [];
  let sent = Promise.resolve();
  const sendWaiting = async (): Promise<void> => {
    const batch = waiting.splice(0);
    if (!stream.writable) return;
    const show = await view();
    for (const one of batch.flatMap((stored) => show(stored) ?? [])) event(one);
  };
  const close = (): void => void stream.end();
  const enqueue = (one: ClusterEvent): void => {
    if (waiting.push(one) === 1) sent = sent.then(sendWaiting).catch(close);
  };
  const end = (): void => void sent.then(close);
  write('retry: 1000\n\n');
  backlog.forEach(event);
  const unsubscribe = events.subscribe(filter, { event: enqueue, end });
  const closed = new AbortController();
  stream.once('close', () => {
    unsubscribe();
    closed.abort();
  });
  const beat = async (): Promise<void> => {
    for (let count = 0; count < HEARTBEATS_PER_STREAM; count++) {
      await clock.sleep(HEARTBEAT_MS, closed.signal);
      write(':\n\n');
    }
  };
  beat().then(end, () => undefined);
  return stream;
}
