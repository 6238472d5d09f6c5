/**
 * Merges the sorted row streams of several replica sets into one.
 *
 * Each source (one replica set) delivers its rows in batches. A row is returned only when the next row of every other
 * source is known, so the merge holds at most one batch per source. It does no I/O: the caller fetches a batch from
 * each source that `awaited` lists.
 */
import { encodeWith } from '../../../net/core/msgpack/encode.ts';
import { skip } from '../../../net/core/msgpack/skip.ts';
import type { Collation } from '../../../net/core/values/collations.ts';
import { kindOf } from '../../../storage/core/memory/tuples/kind-of.ts';
import { rawPart } from '../../../storage/core/memory/tuples/raw-paths.ts';
import {
  compareParts,
  compareRawTwins,
  type Kind,
  locateField,
  type RawValue,
} from '../../../storage/core/memory/tuples/raw-values.ts';
import type { IndexPart } from '../../../storage/core/spaces/space-definition.ts';
import { type EntryRange, FirstEntry } from './first-entry.ts';
import { isDownward } from './narrow-range.ts';

export interface SortColumn {
  /** The position of the column in the merged rows. */
  readonly column: number;
  readonly kind: Kind;
  readonly collation?: Collation | undefined;
  /** The index part, if it reads a value inside the column. */
  readonly nested?: IndexPart | undefined;
}

export interface RowOrder {
  readonly columns: readonly SortColumn[];
  readonly isDownward: boolean;
  /** Chooses the array item by which a row is sorted, if the index is multikey. */
  readonly entry?: FirstEntry | undefined;
}

/** Returns the order in which a range is scanned. If rows have only some fields, `fields` lists their numbers. */
export function rowOrderOf(
  range: EntryRange & {
    readonly order: readonly IndexPart[];
    readonly fields?: readonly number[] | undefined;
  },
): RowOrder {
  const { order, fields, iterator } = range;
  return {
    columns: order.map((part) => ({
      column: fields === undefined ? part.field : fields.indexOf(part.field),
      kind: kindOf(part),
      collation: part.collation,
      nested: part.path === undefined ? undefined : part,
    })),
    isDownward: isDownward(iterator),
    entry: FirstEntry.of(range, fields),
  };
}

/** Concatenated MessagePack tuples. */
export interface RowBatch {
  readonly rows: Uint8Array;
  /** Whether this is the last batch of its source. */
  readonly isLast: boolean;
}

/** One row, as a range of its batch's bytes. */
export interface RowSlice {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
}

interface Head extends RowSlice {
  readonly source: number;
  readonly batch: RowBatch;
  readonly key: readonly RawValue[];
}

export class RowMerge {
  readonly #order: RowOrder;
  readonly #isSingle: boolean;
  /** The next row of each source that has one, sorted so that the row to return next is last. */
  readonly #heads: Head[] = [];
  readonly #awaited = new Set<number>();

  constructor(order: RowOrder, sourceCount: number) {
    this.#order = order;
    this.#isSingle = sourceCount === 1;
    for (let source = 0; source < sourceCount; source++) this.#awaited.add(source);
  }

  /** The sources whose next batch must be added before another row can be returned. */
  get awaited(): readonly number[] {
    return [...this.#awaited];
  }

  /** Whether all rows have been returned. */
  get isOver(): boolean {
    return this.#awaited.size === 0 && this.#heads.length === 0;
  }

  add(source: number, batch: RowBatch): void {
    this.#awaited.delete(source);
    this.#advance(source, batch, 0);
  }

  /** Returns the next row in order, or undefined if a source's next batch is needed or no rows are left. */
  next(): RowSlice | undefined {
    if (this.#awaited.size > 0) return undefined;
    const head = this.#heads.pop();
    if (head !== undefined) this.#advance(head.source, head.batch, head.end);
    return head;
  }

  #advance(source: number, batch: RowBatch, start: number): void {
    const { rows: bytes } = batch;
    if (start === bytes.length) {
      if (!batch.isLast) this.#awaited.add(source);
      return;
    }
    const key = this.#isSingle ? [] : sortKey(this.#order, bytes, start);
    const head = { source, batch, bytes, start, end: skip(bytes, start), key };
    const place = this.#placeOf(head);
    if (place === this.#heads.length) this.#heads.push(head);
    else this.#heads.splice(place, 0, head);
  }

  #placeOf({ key }: Head): number {
    let low = 0;
    let high = this.#heads.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      const other = this.#heads[middle] as Head;
      if (compareKeys(this.#order, other.key, key) > 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** Concatenates rows. If they make up one whole batch, that batch is returned without a copy. */
export function joinRows(rows: readonly RowSlice[]): Uint8Array {
  const batch = rows[0]?.bytes;
  const isInOrder = rows.every(({ bytes, start }, at) => {
    return bytes === batch && start === (at === 0 ? 0 : rows[at - 1]?.end);
  });
  if (batch !== undefined && isInOrder && rows.at(-1)?.end === batch.length) return batch;
  return encodeWith((writer) => {
    for (const { bytes, start, end } of rows) writer.raw(bytes, start, end);
  });
}

export function sortKey(
  order: RowOrder,
  bytes: Uint8Array,
  at: number,
  item = order.entry?.itemOf(bytes, at) ?? 0,
): readonly RawValue[] {
  return order.columns.map(({ column, nested }) => {
    const fieldAt = locateField(bytes, at, column);
    return nested === undefined ? { bytes, at: fieldAt } : rawPart(bytes, fieldAt, nested, item);
  });
}

/** Returns a negative number if the row with key `a` comes first. */
export function compareKeys(
  { columns, isDownward }: RowOrder,
  a: readonly RawValue[],
  b: readonly RawValue[],
): number {
  for (let at = 0; at < columns.length; at++) {
    const side = compareParts(columns[at] as SortColumn, a[at] as RawValue, b[at] as RawValue);
    if (side !== 0) return isDownward ? -side : side;
  }
  for (let at = 0; at < columns.length; at++) {
    const [left, right] = [a[at] as RawValue, b[at] as RawValue];
    const side = compareRawTwins(left.bytes, left.at, right.bytes, right.at);
    if (side !== 0) return isDownward ? -side : side;
  }
  return 0;
}
