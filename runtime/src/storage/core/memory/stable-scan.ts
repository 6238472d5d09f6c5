/**
 * Reads an index range in batches within one transaction, and returns the rows as they were at the first batch,
 * whatever the transaction writes between batches.
 *
 * Nothing is read ahead for that. A transaction keeps the tuples that it has replaced until it ends, so before each
 * batch the scan goes through the new changes. It skips the tuples that they stored, and merges in the tuples that they
 * removed from the part of the range that is still to be read.
 */
import { assert } from '../../../foundation/assert.ts';
import type { MsgpackWriter } from '../../../net/core/msgpack/encode.ts';
import { pooledCopy } from '../../../net/core/msgpack/pooled-copy.ts';
import type { Value } from '../../../net/core/values/values.ts';
import { mergeDisk } from '../disk/disk-merge.ts';
import type { IteratorType } from '../engine.ts';
import { writeKey } from '../spaces/write-values.ts';
import type { MemoryIndex } from './indexes/memory-index.ts';
import type { MemoryRows } from './memory-rows.ts';
import type { MemorySpace } from './memory-space.ts';
import { iterators, type Range, Selection } from './selection.ts';
import type { GroupChange, KeptTotal } from './totals/kept-totals.ts';
import type { RawValue } from './tuples/raw-values.ts';

export interface StableRange {
  readonly index: { readonly name: string };
  readonly iterator: IteratorType;
  readonly key: readonly Value[];
  /** A tuple after which the scan starts. Only its sort fields need to be set. */
  readonly after?: Uint8Array | undefined;
}

export interface RowSink {
  /**
   * Receives a tuple, which is valid only during the call. It must not use the engine. False ends the scan. `item` names
   * the entry of a multikey index (see `spaces/index-paths.ts`).
   */
  take(bytes: Uint8Array, start: number, size: number, item?: number): boolean;
}

export interface ScanOwner {
  readonly seen: number;
  /** Returns an empty writer that is valid until the transaction's next operation. */
  scratch(): MsgpackWriter;
  /** Lists the changes of a total, which the transaction's own changes leave out, from the first call on. */
  journalOf(total: KeptTotal<MemorySpace>): readonly GroupChange<MemorySpace>[];
}

/** A batch ends early once it has looked at this many bytes. */
export const BATCH_BYTES = 1024 * 1024;

export class StableScan {
  isOver = false;
  readonly #engine: MemoryRows;
  readonly #owner: ScanOwner;
  readonly #space: MemorySpace;
  readonly #index: MemoryIndex;
  readonly #given: StableRange;
  #after: Uint8Array | undefined;
  /** How many of the transaction's changes are accounted for, or -1 before the first batch. */
  #known = -1;
  /** The tuples that were stored since the first batch. */
  #stored: Set<number> | undefined;
  /** The removed tuples that the scan has yet to return, with the next one last. */
  #removed: number[] | undefined;
  #rowsLeft = 0;
  #bytesLeft = 0;

  constructor(engine: MemoryRows, owner: ScanOwner, space: MemorySpace, range: StableRange) {
    this.#engine = engine;
    this.#owner = owner;
    this.#space = space;
    this.#index = space.indexByName(range.index.name);
    this.#given = range;
    this.#after = range.after;
  }

  /** Passes the next rows to `sink`. Returns how many tuples it looked at, which is at most `limit`. */
  read(limit: number, sink: RowSink): number {
    assert(limit > 0 && !this.isOver, 'a batch must be able to return a row');
    const range = this.#range();
    this.#engine.operations.select += 1;
    if (this.#known >= 0) this.#catchUp(range);
    this.#rowsLeft = limit;
    this.#bytesLeft = BATCH_BYTES;
    if (this.#walk(range, sink) && this.#passRemoved(0, range, sink)) this.isOver = true;
    else this.#known = this.#changes().length;
    return limit - this.#rowsLeft;
  }

  #range(): Range {
    const { iterator, key } = this.#given;
    const writer = this.#owner.scratch();
    writeKey(this.#space.definition, this.#index.definition, key, writer);
    const after = this.#after;
    const afterAt = after === undefined ? -1 : writer.length;
    if (after !== undefined) writer.raw(after, 0, after.length);
    const { bytes } = writer;
    return { bytes, iterator: iterators[iterator], keyAt: 0, keyParts: key.length, afterAt };
  }

  /** Returns true if the index has no more rows in the range. */
  #walk(range: Range, sink: RowSink): boolean {
    if (this.#space.overlay !== undefined) return this.#walkDisk(range, sink);
    if (this.#isLookup(range)) return this.#lookUp(range, sink);
    const selection = new Selection();
    selection.start(this.#space, this.#index, range, this.#owner.seen);
    for (;;) {
      const handle = selection.nextOfMany(this.#rowsLeft);
      if (handle === 0) return true;
      if (!this.#passRemoved(handle, range, sink) || !this.#pass(handle, sink)) return false;
    }
  }

  /** Whether the range is one full key, which the index's hash table finds faster than its tree. */
  #isLookup({ iterator, keyParts, afterAt }: Range): boolean {
    const { isHashed, order } = this.#index;
    const isEqual = iterator === iterators.EQ || iterator === iterators.REQ;
    return isHashed && isEqual && keyParts === order.ownParts && afterAt < 0;
  }

  /** The range has no `after`, so this is the first batch, and no tuple has been removed yet. */
  #lookUp({ bytes, keyAt }: Range, sink: RowSink): boolean {
    const handle = this.#index.findKey(bytes, keyAt);
    if (handle !== 0 && this.#space.sharding?.isHidden(handle, this.#owner.seen) !== true)
      this.#pass(handle, sink);
    return true;
  }

  #walkDisk(range: Range, sink: RowSink): boolean {
    const { seen } = this.#owner;
    const limit = this.#rowsLeft;
    const options = { space: this.#space, index: this.#index, range, limit, seen };
    let goesOn = true;
    mergeDisk(options, (bytes, at, end, handle) => {
      goesOn =
        (this.#removed === undefined || this.#passRemoved({ bytes, at }, range, sink)) &&
        this.#passTuple(bytes, at, end - at, this.#sinkOf(handle, sink));
      return goesOn;
    });
    return goesOn;
  }

  /** Passes the removed tuples that do not come after `upTo`, or all for 0. Returns false if the batch has ended. */
  #passRemoved(upTo: number | RawValue, range: Range, sink: RowSink): boolean {
    const removed = this.#removed;
    if (removed === undefined) return true;
    for (let next = removed.at(-1); next !== undefined; next = removed.at(-1)) {
      if (upTo !== 0 && this.#isAfter(next, upTo)) break;
      removed.pop();
      if (!this.#pass(next, sink)) return false;
    }
    // The selection finds the end of an equality with the index's probe, which the comparisons have replaced.
    this.#index.order.probeKey(range.bytes, range.keyAt, range.keyParts);
    return true;
  }

  /** Returns false if the batch ends with this tuple. */
  #pass(handle: number, sink: RowSink): boolean {
    const { arena } = this.#engine.memory;
    const bytes = arena.chunkOf(handle);
    return this.#passTuple(
      bytes,
      arena.startOf(handle),
      arena.sizeOf(handle),
      this.#sinkOf(handle, sink),
    );
  }

  /** A tuple that was stored since the first batch counts as looked at, but goes to no sink. */
  #sinkOf(handle: number, sink: RowSink): RowSink | undefined {
    return this.#stored?.has(handle) === true ? undefined : sink;
  }

  #passTuple(bytes: Uint8Array, start: number, size: number, sink: RowSink | undefined): boolean {
    this.#rowsLeft -= 1;
    this.#bytesLeft -= size;
    if (sink?.take(bytes, start, size) === false) {
      this.isOver = true;
      return false;
    }
    if (this.#rowsLeft > 0 && this.#bytesLeft > 0) return true;
    // The tuple is copied, because that of a disk space does not last until the next batch.
    this.#after = pooledCopy(bytes, start, start + size);
    return false;
  }

  #changes(): MemoryRows['openChanges'] | readonly GroupChange<MemorySpace>[] {
    const { total } = this.#space;
    return total === undefined || this.isOver
      ? this.#engine.openChanges
      : this.#owner.journalOf(total);
  }

  #catchUp(range: Range): void {
    const changes = this.#changes();
    for (let at = this.#known; at < changes.length; at++) {
      const change = changes[at];
      if (change === undefined || 'undo' in change || change.space !== this.#space) continue;
      this.#stored ??= new Set();
      const { from, to } = change;
      if (to !== 0) this.#stored.add(to);
      if (from !== 0 && !this.#stored.has(from) && this.#isAhead(from, range)) this.#keep(from);
    }
  }

  /** Whether a removed tuple was in the part of the range that is still to be read. */
  #isAhead(handle: number, { bytes, keyAt, keyParts, afterAt }: Range): boolean {
    const { order } = this.#index;
    const { check } = this.#space;
    check.locate(bytes, afterAt);
    order.probeTuple(bytes, check.positions);
    if (order.compare(handle) * this.#sign() <= 0) return false;
    order.probeHandle(handle);
    if (order.isExcluded()) return false;
    const { iterator } = this.#given;
    if (iterator !== 'EQ' && iterator !== 'REQ') return true;
    order.probeKey(bytes, keyAt, keyParts);
    return order.compare(handle) === 0;
  }

  #keep(handle: number): void {
    this.#removed ??= [];
    const removed = this.#removed;
    let low = 0;
    for (let high = removed.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (this.#isAfter(removed[middle] as number, handle)) low = middle + 1;
      else high = middle;
    }
    removed.splice(low, 0, handle);
  }

  /** Whether the scan reaches `handle` later than `other`. */
  #isAfter(handle: number, other: number | RawValue): boolean {
    const { order } = this.#index;
    const { check } = this.#space;
    if (typeof other === 'number') order.probeHandle(other);
    else {
      check.locate(other.bytes, other.at);
      order.probeTuple(other.bytes, check.positions);
    }
    return order.compare(handle) * this.#sign() > 0;
  }

  #sign(): number {
    const { iterator } = this.#given;
    return iterator === 'REQ' || iterator === 'LE' || iterator === 'LT' ? -1 : 1;
  }
}
