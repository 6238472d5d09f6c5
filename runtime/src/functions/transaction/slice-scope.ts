/**
 * Confines reads of a sharded space to the buckets of a slice. Only the `bucket_id` index keeps such rows together, so a
 * scan collects its rows from there, and sorts them into the order of the index that was planned.
 */

import { judgement, notNil, rowJudge } from '../../crud/core/filters/row-filters.ts';
import { FirstEntry } from '../../crud/core/select/first-entry.ts';
import {
  compareKeys,
  type RowSlice,
  rowOrderOf,
  sortKey,
} from '../../crud/core/select/merge-rows.ts';
import { rangeFilters } from '../../crud/core/select/narrow-range.ts';
import { SplitRange } from '../../crud/core/select/split-range.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { BUCKET_ID } from '../../storage/core/buckets/sharding-metadata.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import type { RowSink } from '../../storage/core/memory/stable-scan.ts';
import { integerAt, isNil, locateField } from '../../storage/core/memory/tuples/raw-values.ts';
import type { CallMeter } from './call-meter.ts';
import type { LocalRange } from './local-plan.ts';
import type { RowBatches } from './local-scan.ts';
import { openRows } from './ranged-rows.ts';
import type { SpaceLayout } from './space-layout.ts';

const BATCH_ROWS = 256;

export interface SliceSource {
  readonly engine: MemoryTransaction;
  readonly meter: CallMeter;
  readonly layout: SpaceLayout;
  /** The ids of the slice's buckets, in ascending order. */
  readonly buckets: readonly number[];
}

export class SliceScope {
  readonly #source: SliceSource;
  readonly #field: number;

  constructor(source: SliceSource, bucketField: number, fn: string) {
    this.#source = source;
    this.#field = bucketField;
    const { name, stored } = source.layout;
    if (stored.definition.format[bucketField]?.isNullable !== true) return;
    const [first] = source.engine.select(name, [], { index: BUCKET_ID, limit: 1 });
    if (first === undefined || first[bucketField] != null) return;
    throw new ClusterError('NOT_SUPPORTED', {
      message: `${fn} cannot read space "${name}" in slices, because some of its rows have no bucket id. Remove "sliced".`,
    });
  }

  /** Whether the stored tuple at `start` is in one of the slice's buckets. */
  owns(bytes: Uint8Array, start: number): boolean {
    return this.#source.buckets.includes(this.#bucketAt(bytes, start));
  }

  /** Returns the slice's rows in the range and the order of `plan`. */
  open(plan: LocalRange): RowBatches {
    return this.#isOfKeys(plan) ? this.#ofKeys(plan) : new SortedRows(this.#collect(plan));
  }

  /** A join looks up the rows of one key after another, and must not go through the whole slice each time. */
  #isOfKeys(plan: LocalRange): boolean {
    const { index, iterator, key, filters } = plan;
    const split = filters && SplitRange.of({ ...plan, filters });
    const keys = split?.keys ?? [iterator === 'EQ' || iterator === 'REQ' ? key : []];
    const { keyFields } = this.#source.layout;
    return keys.every(({ length }) =>
      keyFields.every((field) => index.parts.slice(0, length).some((part) => part.field === field)),
    );
  }

  #ofKeys(plan: LocalRange): RowBatches {
    const scan = openRows(this.#source.engine, this.#source.layout.name, plan);
    return {
      get isOver() {
        return scan.isOver;
      },
      read: (limit, sink) =>
        scan.read(limit, {
          take: (bytes, start, size) => !this.owns(bytes, start) || sink.take(bytes, start, size),
        }),
    };
  }

  #collect(plan: LocalRange): readonly RowSlice[] {
    const matches = matcher(plan);
    const copies = new MsgpackWriter();
    const ends: number[] = [];
    for (const [first, last] of runsOf(this.#source.buckets)) {
      this.#walk(first, (bytes, start, size) => {
        if (this.#bucketAt(bytes, start) > last) return false;
        if (!matches(bytes, start)) return true;
        copies.raw(bytes, start, start + size);
        ends.push(copies.length);
        return true;
      });
    }
    return sorted(plan, copies.bytes, ends);
  }

  #walk(firstBucket: number, take: RowSink['take']): void {
    const { engine, layout, meter } = this.#source;
    const range = { index: { name: BUCKET_ID }, iterator: 'GE', key: [firstBucket] } as const;
    const scan = engine.openScan(layout.name, range);
    while (!scan.isOver) {
      const rows = scan.read(BATCH_ROWS, { take });
      meter.used(layout, BUCKET_ID, rows);
      meter.scanned(rows, 0);
    }
  }

  #bucketAt(bytes: Uint8Array, start: number): number {
    const at = locateField(bytes, start, this.#field);
    return isNil(bytes, at) ? 0 : integerAt(bytes, at);
  }
}

class SortedRows implements RowBatches {
  isOver = false;
  readonly #rows: readonly RowSlice[];
  #next = 0;

  constructor(rows: readonly RowSlice[]) {
    this.#rows = rows;
  }

  /** Returns 0, because these rows were counted when they were collected. */
  read(limit: number, sink: RowSink): number {
    for (let left = limit; left > 0 && !this.isOver; left--) {
      const row = this.#rows[this.#next++];
      this.isOver = row === undefined || !sink.take(row.bytes, row.start, row.end - row.start);
    }
    return 0;
  }
}

/** Returns whether a row is in the plan's range of its index, and passes its filters. */
function matcher(plan: LocalRange): (bytes: Uint8Array, at: number) => boolean {
  const { index, judge, filters = [] } = plan;
  const inRange = rowJudge([
    ...index.parts.filter(({ excludeNull }) => excludeNull).map(notNil),
    ...rangeFilters(index, plan),
    ...filters,
  ]);
  const entry = FirstEntry.of({ ...plan, filters });
  if (entry !== undefined)
    return (bytes, at) =>
      entry.items(bytes, at).some((item) => inRange(bytes, at, item) === judgement.taken);
  return (bytes, at) =>
    inRange(bytes, at) === judgement.taken &&
    (judge === undefined || judge(bytes, at) === judgement.taken);
}

/** Sorts concatenated tuples as the plan's index does, and drops those up to the position at which a page starts. */
function sorted(plan: LocalRange, bytes: Uint8Array, ends: readonly number[]): readonly RowSlice[] {
  const order = rowOrderOf({ ...plan, filters: plan.filters ?? [] });
  const rows = ends.map((end, at) => {
    const start = ends[at - 1] ?? 0;
    return { bytes, start, end, key: sortKey(order, bytes, start) };
  });
  const after = plan.after && sortKey(order, plan.after, 0, 0);
  const later = after ? rows.filter(({ key }) => compareKeys(order, key, after) > 0) : rows;
  return later.sort((a, b) => compareKeys(order, a.key, b.key));
}

/** Returns the first and last id of each run of consecutive ids. */
function runsOf(ids: readonly number[]): readonly (readonly [number, number])[] {
  const runs: [number, number][] = [];
  for (const id of ids) {
    const run = runs.at(-1);
    if (run?.[1] === id - 1) run[1] = id;
    else runs.push([id, id]);
  }
  return runs;
}
