/** A bounded set of events, ordered by time. Two timelines that got the same events in any order are equal. */
import type { ClusterEvent } from '../../contract/admin/events.ts';

/**
 * The number of events kept per pool. Events are pooled by kind, so that a flood of logins cannot evict other events.
 */
const EVENTS_KEPT = 1000;
/** The kinds or categories that have their own pool. The first match counts, and all other events share one pool. */
const OWN_POOLS = ['auth.login_failed', 'admin', 'auth'];
export const EVENTS_MAX = (OWN_POOLS.length + 1) * EVENTS_KEPT;

export function categoryOf({ kind }: ClusterEvent): string {
  return kind.split('.', 1)[0] ?? kind;
}

/** Returns a key that sorts in the order of the events. */
export function positionOf({ time, id }: ClusterEvent): string {
  return `${time}_${id}`;
}

export class Timeline {
  /** The events by id, in order of arrival. */
  readonly #byId = new Map<string, { readonly event: ClusterEvent; readonly sequence: number }>();
  /** The events of each pool, oldest first. */
  readonly #pools = new Map<string, ClusterEvent[]>();
  #sequence = 0;

  /** Returns false if the event is already known, or is older than all that are kept. */
  add(event: ClusterEvent): boolean {
    if (this.#byId.has(event.id)) return false;
    const name = OWN_POOLS.find((own) => own === event.kind || own === categoryOf(event)) ?? '';
    const pool = this.#pools.get(name) ?? [];
    this.#pools.set(name, pool);
    const position = positionOf(event);
    pool.splice(pool.findLastIndex((held) => positionOf(held) < position) + 1, 0, event);
    this.#byId.set(event.id, { event, sequence: ++this.#sequence });
    const dropped = pool.length > EVENTS_KEPT ? pool.shift() : undefined;
    if (dropped !== undefined) this.#byId.delete(dropped.id);
    return dropped !== event;
  }

  /** Returns all events, oldest first. */
  all(): ClusterEvent[] {
    return [...this.#pools.values()]
      .flat()
      .sort((a, b) => (positionOf(a) < positionOf(b) ? -1 : 1));
  }

  /** The sequence number of the event that arrived last. Events are numbered from 1 in order of arrival. */
  get sequence(): number {
    return this.#sequence;
  }

  sequenceOf(id: string): number | undefined {
    return this.#byId.get(id)?.sequence;
  }

  /** Returns the events that arrived after `sequence`, in order of arrival. */
  arrivedAfter(sequence: number): ClusterEvent[] {
    const later = [...this.#byId.values()].filter((held) => held.sequence > sequence);
    return later.map(({ event }) => event);
  }
}
