/** Turns a planned range into the ranges that the engine scans, each with the judge of its rows. */
import type { Value } from '../../../net/core/values/values.ts';
import type { IteratorType } from '../../../storage/core/engine.ts';
import { rowJudge } from '../filters/row-filters.ts';
import { type EntryJudge, type EntryRange, FirstEntry } from './first-entry.ts';
import { SplitRange } from './split-range.ts';

export interface JudgedRange {
  readonly iterator: IteratorType;
  readonly key: readonly Value[];
  readonly after: Uint8Array | undefined;
  /** `isOver` ends only this range. */
  readonly judge: EntryJudge;
}

/** Returns the ranges that are left after a position, in the order of the scan. */
export type ScanRanges = (after: Uint8Array | undefined) => Iterable<JudgedRange>;

export function scanRanges(range: EntryRange): ScanRanges {
  const entry = FirstEntry.of(range);
  const split = SplitRange.of(range);
  const judgeOf = ({ filters }: Pick<EntryRange, 'filters'>): EntryJudge =>
    entry === undefined ? rowJudge(filters) : entry.once(rowJudge(filters));
  if (split === undefined) {
    const { iterator, key } = range;
    const judge = judgeOf(range);
    return (after) => [{ iterator, key, after, judge }];
  }
  return function* (after) {
    for (const part of split.after(after)) yield { ...part, judge: judgeOf(part) };
  };
}
