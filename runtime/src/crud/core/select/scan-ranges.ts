/** Turns a planned range into the ranges that the engine scans, each with the judge of its rows. */
import type { Value } from '../../../net/core/values/values.ts';
import type { IteratorType } from '../../../storage/core/engine.ts';
import { type RowFilter, rowJudge } from '../filters/row-filters.ts';
import { type EntryJudge, type EntryRange, FirstEntry } from './first-entry.ts';
import { SplitRange } from './split-range.ts';

export interface JudgedRange {
  readonly iterator: IteratorType;
  readonly key: readonly Value[];
  readonly after: Uint8Array | undefined;
  /** `isOver` ends only this range. */
  readonly judge: EntryJudge;
}

export class ScanRanges {
  readonly #range: EntryRange;
  readonly #entry: FirstEntry | undefined;
  readonly #split: SplitRange | undefined;
  #judged: { readonly filters: readonly RowFilter[]; readonly judge: EntryJudge } | undefined;
  #next = 0;
  #after: Uint8Array | undefined;

  constructor(range: EntryRange) {
    this.#range = range;
    this.#entry = FirstEntry.of(range);
    this.#split = SplitRange.of(range);
  }

  /** Makes `next` return the ranges that are left after a position. */
  seek(after: Uint8Array | undefined): void {
    const split = this.#split;
    this.#next = split?.firstAfter(after) ?? 0;
    // A key of a hash index has one row, and so no position within its range.
    this.#after = split !== undefined && this.#range.index.type === 'hash' ? undefined : after;
  }

  /** Returns the next range in the order of the scan, or undefined after the last. */
  next(): JudgedRange | undefined {
    const split = this.#split;
    if (this.#next >= (split?.keys.length ?? 1)) return undefined;
    const { iterator, key, filters } = split?.rangeOf(this.#next) ?? this.#range;
    const after = this.#after;
    this.#next += 1;
    // Only the first range can begin before the position.
    this.#after = undefined;
    return { iterator, key, after, judge: this.#judgeOf(filters) };
  }

  #judgeOf(filters: readonly RowFilter[]): EntryJudge {
    if (this.#judged?.filters !== filters) {
      const judge = rowJudge(filters);
      this.#judged = { filters, judge: this.#entry?.once(judge) ?? judge };
    }
    return this.#judged.judge;
  }
}
