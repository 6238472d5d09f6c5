/**
 * Queues WAL batches for the on-disk store of an engine's disk spaces, and decides when to flush them to the store.
 *
 * The engine applies a batch to memory immediately, as it does for memory spaces. Once replication has acknowledged the
 * batch, it is applied to the store and its rows are evicted from memory.
 *
 * Recovery is an exception. It does not know which batches were acknowledged, and it may replay more of them than fit
 * in memory. It therefore flushes batches whenever the queue is full, acknowledged or not. If replication later removes
 * a flushed batch from the WAL, the store is rebuilt.
 */
import type { Position } from '../../../contract/instance-status.ts';
import { assert } from '../../../foundation/assert.ts';
import type { Batch } from '../../wal/core/log-format.ts';
import type { Arena } from '../memory/allocation/arena.ts';
import type { MemorySpace } from '../memory/memory-space.ts';
import { DiskOverlay } from './disk-overlay.ts';
import type { OrderedStore } from './ordered-store.ts';
import type { DiskContext, SpaceOverlay } from './space-overlay.ts';
import { type SettledRow, type SnapshotRange, StoredSpaces } from './stored-spaces.ts';

export interface DiskRowsLimits {
  /** The approximate size, in bytes, of the WAL batches that are flushed to disk in one store transaction. */
  readonly changeBytes: number;
  /** The limit, in bytes, on WAL batches that wait to be flushed to disk. Above it, a writer must flush some first. */
  readonly waitingBytes: number;
  /** What each row adds to both sizes. A delete has only a few bytes, but takes as much time and heap as any row. */
  readonly rowBytes: number;
  /** How many bytes of on-disk rows an index scan may load into memory at a time. */
  readonly pageBytes: number;
}

const defaultLimits: DiskRowsLimits = {
  changeBytes: 128 * 1024,
  rowBytes: 1024,
  waitingBytes: 16 * 1024 * 1024,
  pageBytes: 1024 * 1024,
};

export interface EngineOfDiskRows {
  readonly arena: Arena;
  space(id: number): MemorySpace | undefined;
  spaces(): readonly MemorySpace[];
}

type WaitingBatch = Pick<Batch, 'term' | 'firstSequence' | 'rowCount' | 'payload'>;

export class DiskRows implements DiskContext {
  readonly stored: StoredSpaces;
  readonly arena: Arena;
  /** Called when `isIdle` becomes false, possibly inside a transaction. */
  onWork: () => void = () => undefined;
  readonly #engine: EngineOfDiskRows;
  readonly #limits: DiskRowsLimits;
  #waiting: WaitingBatch[] = [];
  #waitingBytes = 0;
  /** The highest WAL sequence number that is known to be acknowledged. */
  #acknowledged = 0;
  #isUsed: boolean;
  #isIdle = false;
  #isFilling = false;
  #loadingFrom: SnapshotRange | undefined;
  #isCatchingUp = false;
  #isRetired = false;
  /** The error of a failed write to the on-disk store. The store's content is then unknown, so all flushing stops. */
  #failure: { readonly error: unknown } | undefined;

  constructor(store: OrderedStore, engine: EngineOfDiskRows, limits: Partial<DiskRowsLimits> = {}) {
    this.stored = new StoredSpaces(store);
    this.#engine = engine;
    this.arena = engine.arena;
    this.#limits = { ...defaultLimits, ...limits };
    this.#isUsed = !this.stored.isEmpty;
  }

  get keyBytesMax(): number {
    return this.stored.store.keyBytesMax;
  }

  get pageBytes(): number {
    return this.#limits.pageBytes;
  }

  get isLoading(): boolean {
    return this.#loadingFrom !== undefined;
  }

  /**
   * Gives a new disk space its overlay, the in-memory layer for changes that are not on disk yet. If the new space
   * replaces a truncated one, `before` is the overlay of the truncated space.
   */
  attach(space: MemorySpace, before?: SpaceOverlay): void {
    this.#isUsed = true;
    space.overlay = new DiskOverlay(this, space, before === undefined ? 0 : before.truncations + 1);
  }

  /** Whether the on-disk store has all changes up to this WAL position, so that only later ones must be applied. */
  hasAllBefore({ sequence }: Position): boolean {
    return !this.stored.isFilling && this.stored.position.sequence >= sequence;
  }

  /** Starts loading a snapshot. The on-disk store must either have all of the snapshot's rows already, or be empty. */
  beginLoad(snapshot: SnapshotRange): void {
    this.#loadingFrom = snapshot;
    this.#isCatchingUp = true;
    this.#isFilling = !this.hasAllBefore(snapshot.start);
    assert(!this.#isFilling || this.stored.isEmpty, 'a store that is behind a snapshot is emptied');
  }

  /**
   * Writes a block of snapshot rows to the on-disk store, unless the store was already up to date with the snapshot.
   * The engine must already have the definitions of the rows' spaces.
   */
  fill(payload: Uint8Array): void {
    if (this.#isFilling && this.#isUsed && this.#loadingFrom !== undefined) {
      this.stored.fill(payload, this.#loadingFrom);
    }
  }

  get isCatchingUp(): boolean {
    return this.#isCatchingUp;
  }

  /** Called before the engine applies a WAL batch. The first batch also signals that the snapshot is fully loaded. */
  beginBatch(batch: Pick<Batch, 'firstSequence'>): void {
    if (this.#isFilling) {
      this.stored.endFill();
      this.#isFilling = false;
    }
    this.#isCatchingUp = this.#isStored(batch);
  }

  /** Queues a WAL batch to be flushed to the on-disk store. Call it after the engine has applied the batch. */
  note(batch: WaitingBatch): void {
    if (!this.#isUsed || this.#isRetired || this.#isStored(batch)) return;
    this.needsFlush();
    this.#waiting.push(batch);
    this.#waitingBytes += this.#weightOf(batch);
    if (this.#loadingFrom === undefined) return;
    while (this.#waitingBytes > this.#limits.waitingBytes) this.#moveSome(Number.POSITIVE_INFINITY);
  }

  endLoad(): void {
    if (this.#isFilling) this.stored.endFill();
    this.#isFilling = false;
    this.#isCatchingUp = false;
    this.#loadingFrom = undefined;
    this.#completeIndexes();
  }

  /** Called when a new engine takes over the on-disk store. Drops the queued batches and stops all writes to disk. */
  retire(): void {
    this.needsFlush();
    this.#isRetired = true;
    this.#waiting = [];
    this.#waitingBytes = 0;
  }

  /**
   * The error of a failed write to the on-disk store, if any. After such an error, reads of disk spaces are unreliable.
   */
  get failure(): { readonly error: unknown } | undefined {
    return this.#failure;
  }

  /** Whether this engine has ever had a disk space. */
  get isUsed(): boolean {
    return this.#isUsed;
  }

  /** Whether `flush` and `collectGarbage` have nothing to do. */
  get isIdle(): boolean {
    return this.#isIdle;
  }

  needsFlush(): void {
    if (!this.#isIdle) return;
    this.#isIdle = false;
    this.onWork();
  }

  get hasWaitingRows(): boolean {
    return this.#waiting.length > 0;
  }

  /** Whether a new engine has taken over the on-disk store, which makes this engine's disk spaces out of date. */
  get isStale(): boolean {
    return this.#isRetired && this.#isUsed;
  }

  /**
   * Flushes the queued batches up to the WAL sequence number `acknowledged` to disk. Stops early if `isEnough` returns
   * true, and returns whether it did so.
   */
  flush(acknowledged: number, isEnough: () => boolean = () => false): boolean {
    this.#acknowledged = Math.max(this.#acknowledged, acknowledged);
    if (!this.#isUsed || this.#isRetired) return false;
    for (const space of this.#engine.spaces()) space.overlay?.cool();
    while (this.#moveSome(this.#acknowledged)) if (isEnough()) return true;
    return false;
  }

  /** Removes some of the entries that dropped spaces and indexes have left in the store. Call it right after `flush`. */
  collectGarbage(): void {
    if (!this.#isRetired) this.#isIdle = !this.stored.collectGarbage() && !this.hasWaitingRows;
  }

  /** Applies backpressure. A writer calls this before it writes, and flushes some batches if too many are queued. */
  relieve(): void {
    if (this.#waitingBytes > this.#limits.waitingBytes) this.#moveSome(this.#acknowledged);
  }

  /**
   * Flushes a few batches up to the WAL sequence number `acknowledged`, if the queue exceeds its size limit. Returns
   * false if nothing was flushed.
   */
  moveExcess(acknowledged: number): boolean {
    this.#acknowledged = Math.max(this.#acknowledged, acknowledged);
    return this.hasExcess && this.#moveSome(this.#acknowledged);
  }

  /** Whether the rows that wait in memory exceed their limit. */
  get hasExcess(): boolean {
    return this.#waitingBytes > this.#limits.waitingBytes;
  }

  #isStored({ firstSequence }: Pick<Batch, 'firstSequence'>): boolean {
    return this.#isUsed && firstSequence <= this.stored.position.sequence;
  }

  #weightOf({ payload, rowCount }: WaitingBatch): number {
    return payload.length + rowCount * this.#limits.rowBytes;
  }

  #moveSome(upTo: number): boolean {
    if (this.#failure !== undefined) throw this.#failure.error;
    let count = 0;
    let bytes = 0;
    for (const batch of this.#waiting) {
      const { firstSequence, rowCount } = batch;
      if (firstSequence + rowCount - 1 > upTo || bytes >= this.#limits.changeBytes) break;
      bytes += this.#weightOf(batch);
      count += 1;
    }
    const last = this.#waiting[count - 1];
    if (last === undefined) return false;
    const { term, firstSequence, rowCount } = last;
    const position = { term, sequence: firstSequence + rowCount - 1 };
    const payloads = this.#waiting.slice(0, count).map(({ payload }) => payload);
    try {
      const settled = this.stored.apply(payloads, position);
      this.#waiting.splice(0, count);
      this.#waitingBytes -= bytes;
      this.#settle(settled);
    } catch (error) {
      this.#failure = { error };
      throw error;
    }
    return true;
  }

  #settle(rows: readonly SettledRow[]): void {
    let isSchema = false;
    for (const row of rows) {
      isSchema ||= row.kind === 'schema' || row.kind === 'truncate';
      const handle = this.#engine.space(row.space)?.overlay?.settle(row) ?? 0;
      if (handle !== 0) this.arena.free(handle);
    }
    if (isSchema && !this.isLoading) this.#completeIndexes();
  }

  #completeIndexes(): void {
    for (const { overlay } of this.#engine.spaces()) {
      const steps = overlay?.indexes.complete();
      while (steps?.next().done === false);
    }
  }
}
