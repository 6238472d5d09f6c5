/** Calculates with sets of WAL rows. A term and a sequence number identify a row in every WAL of a replica set. */
import { z } from 'zod';
import { type Batch, lastSequence } from './log-format.ts';
import type { TermRun } from './term-history.ts';

export const rowRangeSchema = z.object({ term: z.int(), first: z.int(), last: z.int() });
export type RowRanges = readonly TermRun[];

/** Returns the last row that two WALs with these terms share. */
export function forkOf(own: RowRanges, other: RowRanges): number {
  const ends = new Map(other.map(({ term, last }) => [term, last]));
  return own.reduce((most, run) => Math.max(most, Math.min(run.last, ends.get(run.term) ?? 0)), 0);
}

/** Returns the rows of a WAL after `fork`. The row that begins a term is left out, because it has no data. */
export function rowsAfter(runs: RowRanges, fork: number): RowRanges {
  return runs
    .map((run) => ({ ...run, first: Math.max(run.first, fork) + 1 }))
    .filter(({ first, last }) => first <= last);
}

export function rowsOf(batches: readonly Batch[]): RowRanges {
  // Nearly every batch continues the one before it, so few ranges are left to sort.
  const ranges: { term: number; first: number; last: number }[] = [];
  for (const batch of batches) {
    const before = ranges.at(-1);
    if (before?.term === batch.term && before.last + 1 === batch.firstSequence)
      before.last = lastSequence(batch);
    else ranges.push(rangeOf(batch));
  }
  return united(ranges);
}

/** Sorts the ranges, and joins those that touch or overlap. */
export function united(ranges: RowRanges): RowRanges {
  const result: { term: number; first: number; last: number }[] = [];
  for (const range of ranges.toSorted((a, b) => a.term - b.term || a.first - b.first)) {
    const before = result.at(-1);
    if (before?.term === range.term && range.first <= before.last + 1)
      before.last = Math.max(before.last, range.last);
    else result.push({ ...range });
  }
  return result;
}

export function without(ranges: RowRanges, removed: RowRanges): RowRanges {
  return removed.reduce((left, hole) => left.flatMap((range) => around(range, hole)), ranges);
}

export function hasRowsOf(ranges: RowRanges, batch: Batch): boolean {
  const own = rangeOf(batch);
  return ranges.some((range) => overlaps(range, own));
}

export function countRows(ranges: RowRanges): number {
  return ranges.reduce((sum, { first, last }) => sum + last - first + 1, 0);
}

function rangeOf(batch: Batch): TermRun {
  return { term: batch.term, first: batch.firstSequence, last: lastSequence(batch) };
}

function overlaps(a: TermRun, b: TermRun): boolean {
  return a.term === b.term && a.first <= b.last && b.first <= a.last;
}

function around(range: TermRun, hole: TermRun): RowRanges {
  if (!overlaps(range, hole)) return [range];
  const parts = [
    { ...range, last: hole.first - 1 },
    { ...range, first: hole.last + 1 },
  ];
  return parts.filter(({ first, last }) => first <= last);
}
