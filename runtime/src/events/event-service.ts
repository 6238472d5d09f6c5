/** This instance's copy of the cluster's event timeline. It records, stores, exchanges and serves the events. */

import type { ClusterEvent, EventPage, ListedEvent } from '../contract/admin/events.ts';
import type { ClusterConfig } from '../contract/cluster-config.ts';
import type { TaskRegistry } from '../foundation/async/task-registry.ts';
import { within } from '../foundation/async/within.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { Logger } from '../foundation/logger.ts';
import { lenientTimeMs } from '../foundation/timestamps.ts';
import type { InternalHandlers } from '../net/peers.ts';
import type { Disk } from '../storage/disk.ts';
import { configEvents } from './core/config-events.ts';
import { positionOf } from './core/event-pool.ts';
import { CALLS_MAX, categoryOf, EVENTS_MAX, isCall, Timeline } from './core/timeline.ts';
import { withoutKeys } from './core/without-keys.ts';
import { EventExchange, type ExchangeOptions } from './event-exchange.ts';
import { EventFile } from './event-file.ts';
import type { EventFilter, EventListener, EventQuery, Events, NewEvent } from './events.ts';

interface Options extends ExchangeOptions {
  /** Returns this instance's name. */
  readonly name: () => string;
  readonly disk: Disk;
  readonly logger: Logger;
  readonly tasks: TaskRegistry;
}

const PAGE_DEFAULT = 100;
const DETAILS_MAX = 16;
const LAST_PUSH_MS = 300;

export class EventService implements Events {
  readonly #options: Options;
  readonly #timeline = new Timeline();
  readonly #file: EventFile;
  readonly #callFile: EventFile;
  readonly #exchange: EventExchange;
  readonly #listeners = new Set<EventListener>();
  #recorded = 0;
  #isClosed = false;

  constructor(options: Options) {
    this.#options = options;
    const fileOf = (file: string, eventsMax: number, hasCalls: boolean): EventFile => {
      const all = (): ClusterEvent[] =>
        this.#timeline.all().filter((one) => isCall(one) === hasCalls);
      return new EventFile({ ...options, file, eventsMax, all });
    };
    this.#file = fileOf('events.jsonl', EVENTS_MAX, false);
    this.#callFile = fileOf('calls.jsonl', CALLS_MAX, true);
    this.#exchange = new EventExchange(options, this.#timeline, (event) => void this.#add(event));
  }

  async open(): Promise<void> {
    for (const file of [this.#file, this.#callFile]) {
      const stored = await file.load();
      const events = stored.map(withoutKeys);
      for (const event of events) this.#timeline.add(event);
      if (events.some((event, at) => event !== stored[at])) file.rewrite();
    }
    this.#options.tasks.run('push events', (signal) => this.#exchange.pushLoop(signal));
    this.#options.tasks.run('pull events', (signal) => this.#exchange.pullLoop(signal));
  }

  /**
   * Ends the event streams and sends the unsent events. Call this before closing the HTTP server, because the server
   * does not finish closing while a stream is open.
   */
  async leave(): Promise<void> {
    for (const listener of [...this.#listeners]) listener.end();
    const { clock, tasks } = this.#options;
    await within(clock, LAST_PUSH_MS, this.#exchange.push(tasks.signal));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([this.#file.flushed(), this.#callFile.flushed()]);
  }

  handlers(): InternalHandlers {
    return this.#exchange.handlers();
  }

  record({ id, kind, message, actor = 'system', level = 'info', details = {} }: NewEvent): void {
    const { clock, random, name } = this.#options;
    // The id starts with a counter, so that events recorded in the same millisecond sort in the order of recording.
    const order = (this.#recorded++).toString(36).padStart(6, '0');
    const time = new Date(clock.wallMs()).toISOString();
    const stamp = { id: id ?? `${order}-${random.uuid()}`, time, instance: name() };
    const event = bounded(withoutKeys({ ...stamp, kind, level, actor, message, details }));
    if (this.#add(event)) this.#exchange.send(event);
  }

  /**
   * Adds events without sending them to peers. Use it for events that every instance derives with the same id and time.
   */
  adopt(events: readonly ClusterEvent[]): void {
    for (const event of events) this.#add(bounded(event));
  }

  configCommitted(next: ClusterConfig, previous: ClusterConfig | undefined): void {
    this.adopt(configEvents(next, previous));
  }

  list(query: EventQuery = {}): EventPage {
    const { before, keyHash, limit = PAGE_DEFAULT, show = asStored } = query;
    const found = this.#timeline
      .all()
      .filter(matcher(query))
      .filter((event) => before === undefined || positionOf(event) < before)
      .filter(({ details }) => keyHash === undefined || details['keyHash'] === keyHash)
      .reverse()
      .values()
      .map(show)
      .filter((event) => event !== undefined)
      .take(Math.max(0, limit) + 1)
      .toArray();
    const events = found.slice(0, Math.max(0, limit));
    const last = events.at(-1);
    return { events, next: last !== undefined && found.length > limit ? positionOf(last) : null };
  }

  replay(query: Parameters<Events['replay']>[0], after: string | undefined): ListedEvent[] {
    const { limit = 0, show = asStored } = query;
    const sequence = this.#timeline.sequenceOf(after ?? '');
    if (sequence === undefined) return this.list({ ...query, limit }).events.reverse();
    const later = this.#timeline.arrivedAfter(sequence).filter(matcher(query));
    return later.flatMap((event) => show(event) ?? []);
  }

  subscribe(filter: EventFilter, listener: EventListener): () => void {
    const matches = matcher(filter);
    const filtered: EventListener = {
      event: (event) => {
        if (matches(event)) listener.event(event);
      },
      end: () => listener.end(),
    };
    this.#listeners.add(filtered);
    return () => this.#listeners.delete(filtered);
  }

  #add(given: ClusterEvent): boolean {
    const event = withoutKeys(given);
    if (this.#isClosed || !this.#timeline.add(event)) return false;
    (isCall(event) ? this.#callFile : this.#file).append(event);
    for (const listener of this.#listeners) listener.event(event);
    return true;
  }
}

function asStored(event: ClusterEvent): ListedEvent | undefined {
  return event;
}

function matcher({
  kinds = [],
  actor,
  since,
  withLogins = false,
}: EventFilter): (event: ClusterEvent) => boolean {
  const sinceMs = since === undefined ? undefined : lenientTimeMs(since);
  if (Number.isNaN(sinceMs)) {
    const message = 'since: must be a time such as 2026-01-31T12:00:00Z';
    throw new ClusterError('REQUEST_INVALID', { field: 'since', message });
  }
  return (event) =>
    (withLogins || categoryOf(event) !== 'auth') &&
    (kinds.length === 0 || kinds.includes(event.kind) || kinds.includes(categoryOf(event))) &&
    (actor === undefined || event.actor === actor) &&
    (sinceMs === undefined || Date.parse(event.time) >= sinceMs);
}

/** Truncates an event to the limits of `clusterEventSchema`, because peers would reject a longer one. */
function bounded(event: ClusterEvent): ClusterEvent {
  const details = Object.entries(event.details)
    .slice(0, DETAILS_MAX)
    .map(([key, value]) => [key, typeof value === 'string' ? value.slice(0, 300) : value] as const);
  return {
    id: event.id.slice(0, 200),
    time: event.time.slice(0, 40),
    kind: event.kind.slice(0, 100),
    level: event.level,
    actor: event.actor.slice(0, 200),
    instance: event.instance.slice(0, 300),
    message: event.message.slice(0, 2000),
    details: Object.fromEntries(details),
  };
}
