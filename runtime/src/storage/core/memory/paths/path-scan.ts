/**
 * Does the job of `StableScan` for an index with paths: it returns the entries as they were at the first batch. The
 * index frees the entries of a removed row at once, so the scan computes them again from the row.
 */
import { assert } from '../../../../foundation/assert.ts';
import { MsgpackWriter } from '../../../../net/core/msgpack/encode.ts';
import { skip } from '../../../../net/core/msgpack/skip.ts';
import { writeKey } from '../../spaces/write-values.ts';
import type { MemoryRows } from '../memory-rows.ts';
import type { MemorySpace } from '../memory-space.ts';
import { entryAfter, isInRange, iterators, type Range, Selection } from '../selection.ts';
import { BATCH_BYTES, type RowSink, type ScanOwner, type StableRange } from '../stable-scan.ts';
import { copySortFields } from '../tuples/copy-fields.ts';
import type { RawValue } from '../tuples/raw-values.ts';
import type { PathIndex } from './path-index.ts';

interface Found {
  readonly entry: RawValue;
  readonly row: number;
}

export class PathScan {
  isOver = false;
  readonly #engine: MemoryRows;
  readonly #owner: ScanOwner;
  readonly #space: MemorySpace;
  readonly #index: PathIndex;
  readonly #given: StableRange;
  readonly #sign: number;
  #after: Uint8Array | undefined;
  /** How many of the transaction's changes are accounted for, or -1 before the first batch. */
  #known = -1;
  /** The rows that were stored since the first batch. */
  readonly #stored = new Set<number>();
  /** The entries of removed rows that the scan has yet to return, with the next one last. */
  readonly #removed: Found[] = [];

  constructor(engine: MemoryRows, owner: ScanOwner, space: MemorySpace, range: StableRange) {
    this.#engine = engine;
    this.#owner = owner;
    this.#space = space;
    this.#index = space.indexByName(range.index.name) as PathIndex;
    this.#given = range;
    this.#sign = ['REQ', 'LE', 'LT'].includes(range.iterator) ? -1 : 1;
    this.#after = range.after;
  }

  /** Passes the next rows to `sink`. Returns how many entries it looked at, which is at most `limit`. */
  read(limit: number, sink: RowSink): number {
    assert(limit > 0 && !this.isOver, 'a batch must be able to return a row');
    const range = this.#range();
    this.#engine.operations.select += 1;
    this.#catchUp(range);
    const { arena } = this.#engine.memory;
    let [count, total] = [0, 0];
    for (const { entry, row } of this.#merged(range)) {
      const [bytes, start, size] = [arena.chunkOf(row), arena.startOf(row), arena.sizeOf(row)];
      const item = this.#index.itemOf(entry);
      count += 1;
      total += size;
      if (!this.#stored.has(row) && !sink.take(bytes, start, size, item)) break;
      if (count < limit && total < BATCH_BYTES) continue;
      const parts = [...this.#index.definition.parts, ...this.#space.primary().definition.parts];
      const position = new MsgpackWriter();
      copySortFields(position, parts, { bytes, start, item });
      this.#after = position.take();
      return count;
    }
    this.isOver = true;
    return count;
  }

  #range(): Range {
    const { iterator, key } = this.#given;
    const writer = this.#owner.scratch();
    writeKey(this.#space.definition, this.#index.definition, key, writer);
    const afterAt = this.#after === undefined ? -1 : writer.length;
    if (this.#after !== undefined) writer.raw(this.#after, 0, this.#after.length);
    const keyParts = key.length;
    return { bytes: writer.bytes, iterator: iterators[iterator], keyAt: 0, keyParts, afterAt };
  }

  /** Lists the entries of the index, and those of removed rows, in the order of the scan. */
  *#merged(range: Range): Generator<Found> {
    const removed = this.#removed;
    const selection = new Selection();
    selection.start(this.#space, this.#index, range, this.#owner.seen);
    for (let row = selection.next(); row !== 0; row = selection.next()) {
      const entry = this.#index.entryAt(selection.entry);
      while (removed.length > 0 && this.#order((removed.at(-1) as Found).entry, entry) <= 0)
        yield removed.pop() as Found;
      yield { entry, row };
    }
    while (removed.length > 0) yield removed.pop() as Found;
  }

  #catchUp(range: Range): void {
    const changes = this.#engine.openChanges;
    const fresh = this.#known < 0 ? [] : changes.slice(this.#known);
    this.#known = changes.length;
    if (fresh.length === 0) return;
    const { bytes, at } = entryAfter(this.#space, this.#index, range);
    const last = { bytes: bytes.slice(at, skip(bytes, at)), at: 0 };
    const isAhead = (entry: RawValue): boolean =>
      this.#order(entry, last) > 0 && isInRange(this.#index, range, entry);
    for (const change of fresh) {
      if ('undo' in change || change.space !== this.#space) continue;
      const { from: row, to } = change;
      if (to !== 0) this.#stored.add(to);
      if (row === 0 || this.#stored.has(row)) continue;
      for (const entry of this.#index.entriesOf(row).filter(isAhead))
        this.#removed.push({ entry, row });
    }
    this.#removed.sort((a, b) => this.#order(b.entry, a.entry));
  }

  /** Returns a positive number if the scan reaches `a` later than `b`. */
  #order(a: RawValue, b: RawValue): number {
    return this.#index.entries.compare(a, b) * this.#sign;
  }
}
