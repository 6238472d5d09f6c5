/**
 * Chooses the next batch of a stream on this leader.
 *
 * A batch leases its buckets, so that two consumers do not get events of one bucket at once. Leases are kept only in memory.
 * After a failover or a transfer, the new leader therefore hands out unacknowledged events again at once.
 */
import {
  type Cursor,
  type EventTuple,
  type Layout,
  layoutOf,
} from '../storage/core/capture/stream-spaces.ts';
import type { BucketTable } from '../storage/core/memory/buckets/bucket-table.ts';
import type { BatchReceipt, Position, StoredBatch } from './core/batch.ts';
import { type Budget, hasLeft, type StreamLog } from './stream-log.ts';

export interface ReadRequest {
  /** The most events in the batch. */
  readonly count: number;
  readonly lease: string;
  /** Limits the batch to buckets that still have events up to these positions. */
  readonly only?: readonly Position[] | undefined;
  /** These two are on the monotonic clock. */
  readonly nowMs: number;
  readonly leaseUntilMs: number;
}

const BATCH_BYTES = 1024 * 1024;
const STARTS_PER_READ = 500;
export const NO_LAYOUT: Layout = [[], []];

export class StreamReader {
  readonly #leases = new Map<number, { readonly id: string; readonly untilMs: number }>();
  /** The buckets that are known to be in their current epoch, each with its generation then. */
  readonly #started = new Map<number, number | undefined>();
  #origin: number | undefined;
  /** The version of the bucket table in which all buckets had started. */
  #allStartedAt: number | undefined;
  /** The bucket that was read last. The next batch starts after it, so that a busy bucket starves no other. */
  #lastBucket = 0;

  /** When the first lease ends, on the monotonic clock. */
  nextExpiryMs(nowMs: number): number {
    let first = Number.POSITIVE_INFINITY;
    for (const [bucketId, { untilMs }] of this.#leases) {
      if (untilMs <= nowMs) this.#leases.delete(bucketId);
      else first = Math.min(first, untilMs);
    }
    return first;
  }

  /** Whether `read` would return events or make progress towards some. */
  hasWork(log: StreamLog, buckets: BucketTable, nowMs: number): boolean {
    if (this.#unstarted(log, buckets).length > 0) return true;
    for (const [bucketId] of log.heads()) if (this.#isFree(buckets, bucketId, nowMs)) return true;
    if (!log.mayCopy) return false;
    for (const bucketId of log.copying()) if (this.#isFree(buckets, bucketId, nowMs)) return true;
    return false;
  }

  read(log: StreamLog, buckets: BucketTable, request: ReadRequest): Omit<StoredBatch, 'group'> {
    const { count, only, lease, nowMs, leaseUntilMs: untilMs } = request;
    for (const bucketId of this.#unstarted(log, buckets)) log.start(bucketId);
    this.#copy(log, buckets, request);
    const heads = only === undefined ? log.heads(this.#lastBucket) : log.headsUpTo(only);
    const budget: Budget = { events: count, bytes: BATCH_BYTES };
    const layouts = new Layouts(log);
    const events: StoredBatch['events'][number][] = [];
    const positions: Position[] = [];
    for (const [bucketId] of heads) {
      if (!this.#isFree(buckets, bucketId, nowMs)) continue;
      const cursor = log.start(bucketId);
      const found = log.read(bucketId, budget);
      for (const event of found)
        events.push([cursor.epoch, layouts.of(cursor, event), log.judged(cursor, event)]);
      positions.push([bucketId, cursor.epoch, found.at(-1)?.[1] ?? 0]);
      if (!hasLeft(budget)) break;
    }
    for (const [bucketId] of positions) this.#leases.set(bucketId, { id: lease, untilMs });
    this.#lastBucket = positions.at(-1)?.[0] ?? this.#lastBucket;
    return { events, layouts: layouts.all, receipt: { name: log.stream.name, lease, positions } };
  }

  release({ lease, positions }: BatchReceipt): void {
    for (const [bucketId] of positions)
      if (this.#leases.get(bucketId)?.id === lease) this.#leases.delete(bucketId);
  }

  #copy(log: StreamLog, buckets: BucketTable, { count, only, nowMs }: ReadRequest): void {
    if (!log.mayCopy || only !== undefined) return;
    // A copy must not fill the backlog, which would reject writes or start the copy again.
    const budget = { events: count, bytes: Math.min(BATCH_BYTES, log.stream.limitBytes / 4) };
    for (const bucketId of log.copying()) {
      if (this.#isFree(buckets, bucketId, nowMs)) log.copy(bucketId, budget);
      if (!hasLeft(budget)) return;
    }
  }

  #isFree(buckets: BucketTable, bucketId: number, nowMs: number): boolean {
    return buckets.isWritable(bucketId) && (this.#leases.get(bucketId)?.untilMs ?? nowMs) <= nowMs;
  }

  /** Returns some of the writable buckets that need a new epoch, and with it perhaps a copy, although they have no events. */
  #unstarted(log: StreamLog, buckets: BucketTable): number[] {
    if (this.#origin !== log.origin) this.#started.clear();
    else if (this.#allStartedAt === buckets.version) return [];
    this.#origin = log.origin;
    this.#allStartedAt = undefined;
    this.#forgetMoved(buckets);
    const found: number[] = [];
    for (const id of buckets.idsOf('active', 'pinned', 'sending')) {
      if (this.#started.has(id)) continue;
      if (log.isStarted(id)) this.#started.set(id, buckets.row(id)?.generation);
      else if (buckets.isWritable(id) && found.push(id) >= STARTS_PER_READ) break;
    }
    if (this.#started.size === buckets.cover.count) this.#allStartedAt = buckets.version;
    return found;
  }

  /** A bucket with another generation has been away, and may have been lost and remade without its cursor. */
  #forgetMoved(buckets: BucketTable): void {
    for (const [id, generation] of this.#started) {
      if (!buckets.isReadable(id) || buckets.row(id)?.generation !== generation)
        this.#started.delete(id);
    }
  }
}

/** The distinct layouts of a batch. */
export class Layouts {
  readonly all: Layout[] = [];
  readonly #log: StreamLog;
  readonly #positions = new Map<unknown, number>();

  constructor(log: StreamLog) {
    this.#log = log;
  }

  of({ layouts }: Cursor, [, number, , , , space]: EventTuple): number {
    const earlier = layouts.find(([name, upTo]) => name === space && number <= upTo)?.[2];
    const known = this.#positions.get(earlier ?? space);
    if (known !== undefined) return known;
    const definition = this.#log.rows.space(space);
    this.#positions.set(earlier ?? space, this.all.length);
    return (
      this.all.push(earlier ?? (definition === undefined ? NO_LAYOUT : layoutOf(definition))) - 1
    );
  }
}
