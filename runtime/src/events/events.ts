/** The interface through which other subsystems record and read events. */
import type { ClusterEvent, EventPage, ListedEvent } from '../contract/admin/events.ts';
import type { NewEvent } from './core/new-event.ts';

export type { NewEvent } from './core/new-event.ts';

export interface EventFilter {
  /** Kinds (`leader.changed`) or categories (`leader`). Default: all. */
  readonly kinds?: readonly string[] | undefined;
  readonly actor?: string | undefined;
  /** An ISO 8601 timestamp. */
  readonly since?: string | undefined;
  /** Includes the category `auth`, which is for admins only. Default false. */
  readonly withLogins?: boolean | undefined;
}

/** Returns an event as a reader gets it, or undefined to leave it out. */
export type ShowEvent = (event: ClusterEvent) => ListedEvent | undefined;

export interface EventQuery extends EventFilter {
  /** Default: every event, as it is stored. */
  readonly show?: ShowEvent | undefined;
  /** The `next` value of the previous page. */
  readonly before?: string | undefined;
  /** Only the entries with this hash of a key. */
  readonly keyHash?: string | undefined;
  /** Default 100. */
  readonly limit?: number | undefined;
}

export interface Events {
  /** Records an event. It never throws or waits: the event is stored and sent to other instances in the background. */
  record(event: NewEvent): void;
  /** Returns a page of the whole cluster's events, from this instance's copy. */
  list(query?: EventQuery): EventPage;
  /**
   * Returns the events that follow the event with the id `after`, oldest first. If that id is unknown, it returns the
   * last `limit` events, which are none by default.
   */
  replay(query: Omit<EventQuery, 'before' | 'keyHash'>, after: string | undefined): ListedEvent[];
  /** Calls `listener` for each new event, until the returned function is called. */
  subscribe(filter: EventFilter, listener: EventListener): () => void;
}

export interface EventListener {
  event(event: ClusterEvent): void;
  /** Called when the instance is stopping. */
  end(): void;
}
