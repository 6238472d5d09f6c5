/**
 * Shows the events of a stream to watchers, such as `tonearm stream tail`, without taking them from its consumer.
 *
 * A watcher polls the leader. Each poll returns the events in the backlog that the watcher has not seen. The consumer
 * may acknowledge, and so delete, an event between two polls, so the leader also keeps a copy of each batch that it hands
 * out until the watcher's next poll. This state is bounded, lives only in memory, and is dropped if the polls stop.
 */
import { ClusterError } from '../foundation/errors.ts';
import { EVENT_OVERHEAD_BYTES } from '../storage/core/capture/stream-spaces.ts';
import type { BucketTable } from '../storage/core/memory/buckets/bucket-table.ts';
import type { EventList, Watched } from './core/batch.ts';
import { type Budget, hasLeft, type StreamLog } from './stream-log.ts';
import { Layouts } from './stream-reader.ts';

const WATCHERS_MAX = 8;
/** A watcher that has not polled for this long is forgotten. */
const IDLE_MS = 30_000;
/** The most bytes of events that are kept for one watcher between two polls. */
const KEPT_BYTES_MAX = 4 * 1024 * 1024;
const PEEK_LIMITS: Readonly<Budget> = { events: 2000, bytes: 1024 * 1024 };

export class StreamWatchers {
  readonly #watchers = new Map<string, Watcher>();

  /** Returns the watcher with this ID, and creates it on its first poll. `nowMs` is on the monotonic clock. */
  open(stream: string, id: string, nowMs: number): Watcher {
    this.#forget(({ polledMs }) => nowMs - polledMs > IDLE_MS);
    const key = `${stream} ${id}`;
    if (!this.#watchers.has(key) && this.#watchers.size >= WATCHERS_MAX) {
      const message = `This replica set already has ${WATCHERS_MAX} stream watchers. One that has stopped is forgotten after ${IDLE_MS / 1000} seconds.`;
      throw new ClusterError('STATE_FORBIDS', { message });
    }
    const watcher = this.#watchers.get(key) ?? new Watcher(stream);
    watcher.polledMs = nowMs;
    this.#watchers.set(key, watcher);
    return watcher;
  }

  /** Keeps the events that were just handed to the stream's consumer for the watchers of that stream. */
  offer(stream: string, list: EventList, nowMs: number): void {
    this.#forget(({ polledMs }) => nowMs - polledMs > IDLE_MS);
    for (const watcher of this.#watchers.values()) if (watcher.stream === stream) watcher.add(list);
  }

  /** Must be called when a stream is dropped, because its event numbers then start again. */
  reset(stream: string): void {
    this.#forget((watcher) => watcher.stream === stream);
  }

  #forget(isDone: (watcher: Watcher) => boolean): void {
    for (const [key, watcher] of this.#watchers) if (isDone(watcher)) this.#watchers.delete(key);
  }
}

export class Watcher {
  readonly stream: string;
  polledMs = 0;
  /** The number of the last event of each bucket that this watcher has got or missed. */
  readonly #seen = new Map<number, number>();
  #lists: EventList[] = [];
  #bytes = 0;
  #missed = 0;

  constructor(stream: string) {
    this.stream = stream;
  }

  /** Reads some of the backlog's events that this watcher has not seen. It changes nothing. */
  peek(log: StreamLog, buckets: BucketTable, group: string): EventList {
    const budget = { ...PEEK_LIMITS };
    const layouts = new Layouts(log);
    const events: EventList['events'][number][] = [];
    for (const [bucketId] of log.heads()) {
      if (!buckets.isWritable(bucketId)) continue;
      const found = log.read(bucketId, budget, this.#seen.get(bucketId));
      if (found.length === 0) continue;
      const cursor = log.cursor(bucketId);
      for (const event of found) events.push([cursor.epoch, layouts.of(cursor, event), event]);
      if (!hasLeft(budget)) break;
    }
    return { group, events, layouts: layouts.all };
  }

  /** Keeps the unseen events of a list for the next poll, or counts them as missed if too many are waiting. */
  add({ group, layouts, events: all }: EventList): void {
    const events = all.filter(([, , [bucket, number]]) => number > (this.#seen.get(bucket) ?? 0));
    for (const [, , [bucket, number]] of events) this.#seen.set(bucket, number);
    if (this.#bytes >= KEPT_BYTES_MAX) this.#missed += events.length;
    else if (events.length > 0) {
      this.#lists.push({ group, layouts, events });
      for (const [, , event] of events)
        this.#bytes += (event[6]?.length ?? 0) + (event[7]?.length ?? 0) + EVENT_OVERHEAD_BYTES;
    }
  }

  /** Returns what was kept since the last poll, followed by `peeked` if there is room. The rest stays in the backlog. */
  take(peeked: EventList | undefined): Watched {
    if (peeked !== undefined && this.#bytes < KEPT_BYTES_MAX) this.add(peeked);
    const watched = { lists: this.#lists, missed: this.#missed };
    this.#lists = [];
    this.#bytes = 0;
    this.#missed = 0;
    return watched;
  }
}
