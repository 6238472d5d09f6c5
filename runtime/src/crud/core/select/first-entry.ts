/**
 * Makes a scan of a multikey index return each row once, although the row has an entry for every item of its array.
 *
 * A row is returned at its *first entry*: the matching entry that comes first in the order of the result. That depends
 * only on the row and the query. So the storage that scans, the router that merges and a later page all agree on it,
 * in whichever direction they read, and none has to remember the rows that it has seen.
 */
import { kindOf } from '../../../storage/core/memory/tuples/kind-of.ts';
import { compareParts, MISSING } from '../../../storage/core/memory/tuples/raw-values.ts';
import { isMultikey, isMultikeyPart } from '../../../storage/core/spaces/index-paths.ts';
import type { IndexPart } from '../../../storage/core/spaces/space-definition.ts';
import {
  type Judgement,
  judgement,
  notNil,
  type RowJudge,
  rowJudge,
} from '../filters/row-filters.ts';
import { itemsOf, partAt } from './compare-rows.ts';
import { isDownward, rangeFilters } from './narrow-range.ts';
import type { IndexRange } from './split-range.ts';

export interface EntryRange extends IndexRange {
  /** Whether the result has the opposite order of the scan. */
  readonly isReversed?: boolean | undefined;
}

/** Like `RowJudge`, but takes the zero-based `item` that the engine reports for an entry. */
export type EntryJudge = (bytes: Uint8Array, at: number, item?: number) => Judgement;

export class FirstEntry {
  readonly #parts: readonly IndexPart[];
  readonly #matches: RowJudge;
  readonly #sign: number;

  /** Returns undefined unless the index is multikey. If rows have only some fields, `fields` lists their numbers. */
  static of(range: EntryRange, fields?: readonly number[]): FirstEntry | undefined {
    return isMultikey(range.index) ? new FirstEntry(range, fields) : undefined;
  }

  private constructor(range: EntryRange, fields: readonly number[] | undefined) {
    const { index, iterator, filters, isReversed = false } = range;
    const inRow = (part: IndexPart): IndexPart =>
      fields === undefined ? part : { ...part, field: fields.indexOf(part.field) };
    this.#parts = index.parts.filter(isMultikeyPart).map(inRow);
    const onEntry = [
      ...rangeFilters(index, range),
      ...index.parts.filter(({ excludeNull }) => excludeNull).map(notNil),
      ...filters,
    ].filter((filter) => filter.group === undefined && isMultikey(filter));
    this.#matches = rowJudge(onEntry.map((one) => ({ ...one, parts: one.parts.map(inRow) })));
    this.#sign = isDownward(iterator) === isReversed ? 1 : -1;
  }

  items(bytes: Uint8Array, at: number): readonly number[] {
    return itemsOf(this.#parts[0] as IndexPart, bytes, at);
  }

  /** Returns the zero-based array item that gives the row's first entry, or -1 if no entry matches. */
  itemOf(bytes: Uint8Array, at: number, items = this.items(bytes, at)): number {
    let first = -1;
    for (const [item, itemAt] of items.entries()) {
      const isEarlier = first < 0 || this.#compare(bytes, itemAt, items[first] as number) < 0;
      if (isEarlier && this.#matches(bytes, at, itemAt) === judgement.taken) first = item;
    }
    return first;
  }

  /** Returns a judge that accepts what `judge` accepts, but only at a row's first entry. */
  once(judge: RowJudge): EntryJudge {
    return (bytes, at, item = 0) => {
      const items = this.items(bytes, at);
      const judged = judge(bytes, at, items[item] ?? MISSING);
      if (judged !== judgement.taken) return judged;
      return this.itemOf(bytes, at, items) === item ? judged : judgement.leftOut;
    };
  }

  #compare(bytes: Uint8Array, a: number, b: number): number {
    for (const part of this.#parts) {
      const order = { kind: kindOf(part), collation: part.collation };
      const side = compareParts(order, partAt(part, bytes, 0, a), partAt(part, bytes, 0, b));
      if (side !== 0) return side * this.#sign;
    }
    return 0;
  }
}
