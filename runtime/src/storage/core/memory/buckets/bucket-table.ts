/**
 * Caches the status of each bucket in one byte, so that every read and write can check the status cheaply.
 *
 * This table mirrors the `_bucket` space, and is updated by every write to that space, including rollbacks, WAL replay
 * and snapshot loading. While the space does not exist, every bucket is writable. Reads skip the rows of a bucket that
 * is being received or has been sent away, so a moving bucket is never visible on two replica sets. Such rows are
 * called *hidden*.
 */
import type { BucketRange } from '../../../../contract/cluster-config.ts';
import { type BucketStatus, bucketStatuses } from '../../../../contract/sharding.ts';
import { lastIndexOfByte } from '../../../../foundation/node/native-bytes.ts';
import { decode } from '../../../../net/core/msgpack/decode.ts';
import { type BucketCover, bucketMark } from '../../buckets/bucket-cover.ts';
import { BUCKET_SPACE, type BucketRow, fromBucketTuple } from '../../buckets/bucket-row.ts';
import { INTENT_SPACE } from '../../buckets/lock-spaces.ts';
import type { Arena } from '../allocation/arena.ts';
import { type LockSignals, LockTable } from './lock-table.ts';

/**
 * A status is stored as its position in this list plus one. The readable statuses (`active` to `sending`) are adjacent,
 * as are those whose rows are hidden (`receiving` to `garbage`). Checking whether a bucket is readable or hidden is
 * thus only a check that its byte is in a range.
 */
const order: readonly BucketStatus[] = [
  ...(['gone', 'active', 'pinned', 'sending'] as const),
  ...(['receiving', 'received', 'sent', 'garbage'] as const),
];
const NONE = 0;
const ACTIVE = codeOf('active');
const PINNED = codeOf('pinned');
const SENDING = codeOf('sending');

/**
 * The highest bucket id that a vshard group can have. A `_bucket` row with a higher id can only have been written by a
 * user, and this table ignores it.
 */
const BUCKETS_MOST = 1_000_000;
/** Below this share of all buckets, searching for each is faster than a loop over the table. */
const FEW_SHARE = 1 / 128;

/** A table that is told of every change of a system space. */
export type Mirror = Pick<BucketTable, 'follow' | 'forget' | 'stored' | 'removed'>;

export class BucketTable {
  /** Increases whenever the set of readable buckets changes. */
  version = 1;
  /** The number of buckets whose rows are hidden from reads, because they are arriving or have been sent away. */
  hiddenCount = 0;
  readonly locks: LockTable;
  readonly #arena: Arena;
  #codes = new Uint8Array(0);
  /** The handle of each bucket's `_bucket` row. */
  #handles = new Uint32Array(0);
  readonly #counts = new Uint32Array(order.length + 1);
  #isThere = false;
  #coverCount = 0;
  #coverSum = 0;

  constructor(arena: Arena, lockSignals?: LockSignals) {
    this.#arena = arena;
    this.locks = new LockTable(arena, lockSignals);
  }

  /** Whether the `_bucket` space exists. */
  get isThere(): boolean {
    return this.#isThere;
  }

  /**
   * The count and checksum of the readable buckets. A router adds these up over all replica sets to check that a query
   * read each bucket exactly once.
   */
  get cover(): BucketCover {
    return { count: this.#coverCount, sum: this.#coverSum };
  }

  /** The number of buckets in each status except `gone`. */
  get counts(): Partial<Record<BucketStatus, number>> {
    const held = bucketStatuses.filter((status) => status !== 'gone' && this.countOf(status) > 0);
    return Object.fromEntries(held.map((status) => [status, this.countOf(status)]));
  }

  countOf(status: BucketStatus): number {
    return this.#counts[codeOf(status)] as number;
  }

  statusOf(id: number): BucketStatus | undefined {
    return order[(this.#codes[id] ?? NONE) - 1];
  }

  isWritable(id: number): boolean {
    const code = this.#codes[id];
    return code === ACTIVE || code === PINNED || !this.#isThere;
  }

  /** Whether the application's rows and jobs can be written: the bucket is writable, and not locked. */
  takesWrites(id: number): boolean {
    return this.isWritable(id) && !this.locks.rejects(id);
  }

  isReadable(id: number): boolean {
    const code = this.#codes[id] ?? NONE;
    return (code >= ACTIVE && code <= SENDING) || !this.#isThere;
  }

  isHidden(id: number): boolean {
    return (this.#codes[id] ?? NONE) > SENDING;
  }

  row(id: number): BucketRow | undefined {
    const handle = this.#handles[id] ?? 0;
    return handle === 0 ? undefined : this.#rowAt(handle);
  }

  /** Returns the ids of the buckets that have one of these statuses, in ascending order. */
  idsOf(...statuses: readonly BucketStatus[]): readonly number[] {
    const count = statuses.reduce((sum, status) => sum + this.countOf(status), 0);
    if (count < this.#codes.length * FEW_SHARE)
      return statuses.flatMap((status) => [...this.descendingIds(status)]).sort((a, b) => a - b);
    const wanted = statuses.reduce((bits, status) => bits | (1 << codeOf(status)), 0);
    const codes = this.#codes;
    const ids: number[] = [];
    for (let id = 0; id < codes.length; id++) {
      if ((wanted & (1 << (codes[id] as number))) !== 0) ids.push(id);
    }
    return ids;
  }

  /** Yields the ids of the buckets that have this status, highest first. The table must not change meanwhile. */
  *descendingIds(status: BucketStatus, except?: ReadonlySet<number>): Generator<number, void> {
    const codes = this.#codes;
    const code = codeOf(status);
    for (let id = codes.length, left = this.countOf(status); left > 0; left--) {
      id = lastIndexOfByte(codes, code, id - 1);
      if (except?.has(id) !== true) yield id;
    }
  }

  /** Returns the bucket ids from `first` to `last` that have no `_bucket` row or have the status `gone`. */
  absentIds(first: number, last: number): readonly number[] {
    const ids: number[] = [];
    for (let id = first; id <= last; id++) if ((this.#codes[id] ?? NONE) < ACTIVE) ids.push(id);
    return ids;
  }

  hiddenIds(): readonly number[] {
    return this.idsOf('receiving', 'received', 'sent', 'garbage');
  }

  /** Returns the readable buckets as ranges of consecutive ids. */
  ranges(): readonly Omit<BucketRange, 'replicaset_uuid'>[] {
    const ranges: { first: number; last: number }[] = [];
    for (const id of this.idsOf('active', 'pinned', 'sending')) {
      const before = ranges.at(-1);
      if (before?.last === id - 1) before.last = id;
      else ranges.push({ first: id, last: id });
    }
    return ranges;
  }

  /** Returns the table that mirrors a space, if one does. */
  mirrorOf(space: string): Mirror | undefined {
    if (space === INTENT_SPACE) return this.locks;
    return space === BUCKET_SPACE ? this : undefined;
  }

  /** Rebuilds the table from the rows of a `_bucket` space that was just added to the catalog. */
  follow(handles: Iterable<number>): void {
    this.forget();
    this.#isThere = true;
    for (const handle of handles) this.stored(handle);
  }

  forget(): void {
    this.#isThere = false;
    this.#codes.forEach((code, id) => {
      if (code !== NONE) this.#set(id, NONE, 0);
    });
    this.version += 1;
  }

  /** Called when a `_bucket` row is inserted or replaced. */
  stored(handle: number): void {
    const row = this.#rowAt(handle);
    if (row !== undefined) this.#set(row.id, codeOf(row.status), handle);
  }

  removed(handle: number): void {
    const row = this.#rowAt(handle);
    if (row !== undefined) this.#set(row.id, NONE, 0);
  }

  #rowAt(handle: number): BucketRow | undefined {
    const tuple = decode(this.#arena.chunkOf(handle), this.#arena.startOf(handle));
    const row = fromBucketTuple(tuple as readonly unknown[]);
    return row !== undefined && row.id > 0 && row.id <= BUCKETS_MOST ? row : undefined;
  }

  #set(id: number, code: number, handle: number): void {
    if (id >= this.#codes.length) this.#grow(id);
    const before = this.#codes[id] as number;
    this.#codes[id] = code;
    this.#handles[id] = handle;
    if (before === code) return;
    (this.#counts[before] as number) -= 1;
    (this.#counts[code] as number) += 1;
    this.hiddenCount += Number(code > SENDING) - Number(before > SENDING);
    this.#cover(id, Number(isReadable(code)) - Number(isReadable(before)));
  }

  #cover(id: number, change: number): void {
    if (change === 0) return;
    this.version += 1;
    this.#coverCount += change;
    this.#coverSum = (this.#coverSum + change * bucketMark(id)) >>> 0;
  }

  #grow(id: number): void {
    const size = Math.min(BUCKETS_MOST + 1, Math.max(id + 1, 2 * this.#codes.length));
    const codes = new Uint8Array(size);
    const handles = new Uint32Array(size);
    codes.set(this.#codes);
    handles.set(this.#handles);
    this.#codes = codes;
    this.#handles = handles;
  }
}

function isReadable(code: number): boolean {
  return code >= ACTIVE && code <= SENDING;
}

function codeOf(status: BucketStatus): number {
  return order.indexOf(status) + 1;
}
