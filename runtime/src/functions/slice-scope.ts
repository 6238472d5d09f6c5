/**
 * Confines reads of a sharded space to the buckets of a slice. Only the `bucket_id` index keeps such rows together, so a
 * scan collects its rows from there, and sorts them into the order of the index that was planned.
 */
import { compareKeys, type RowOrder, type RowSlice, sortKey } from '../crud/core/merge-rows.ts';
import { isDownward } from '../crud/core/narrow-range.ts';
import { judgement, type RowFilter, type RowJudge, rowJudge } from '../crud/core/row-filters.ts';
import { ClusterError } from '../foundation/errors.ts';
import { MsgpackWriter } from '../net/core/msgpack/encode.ts';
import { BUCKET_ID } from '../storage/core/buckets/sharding-metadata.ts';
import type { Operator } from '../storage/core/conditions.ts';
import type { IteratorType } from '../storage/core/engine.ts';
import { kindOf } from '../storage/core/memory/kind-of.ts';
import type { MemoryTransaction } from '../storage/core/memory/memory-transaction.ts';
import { integerAt, isNil, locateField } from '../storage/core/memory/raw-values.ts';
import type { RowSink } from '../storage/core/memory/stable-scan.ts';
import type { CallMeter } from './call-meter.ts';
import type { LocalPlan } from './local-plan.ts';
import type { RowBatches } from './local-scan.ts';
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
  open(plan: LocalPlan): RowBatches {
    return this.#isOfOneKey(plan) ? this.#ofKey(plan) : new SortedRows(this.#collect(plan));
  }

  /** A join looks up the rows of one key after another, and must not go through the whole slice each time. */
  #isOfOneKey({ index, iterator, key }: LocalPlan): boolean {
    const { keyFields } = this.#source.layout;
    const fixed = index.parts.slice(0, key.length).map(({ field }) => field);
    return OPERATORS[iterator] === '=' && keyFields.every((field) => fixed.includes(field));
  }

  #ofKey(plan: LocalPlan): RowBatches {
    const scan = this.#source.engine.openScan(this.#source.layout.name, plan);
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

  #collect(plan: LocalPlan): readonly RowSlice[] {
    const matches = rangeJudge(plan);
    const copies = new MsgpackWriter();
    const ends: number[] = [];
    for (const [first, last] of runsOf(this.#source.buckets)) {
      this.#walk(first, (bytes, start, size) => {
        if (this.#bucketAt(bytes, start) > last) return false;
        if (matches(bytes, start) !== judgement.taken) return true;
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
    while (!scan.isOver) meter.scanned(scan.read(BATCH_ROWS, { take }), 0);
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

const OPERATORS: Readonly<Partial<Record<IteratorType, Operator>>> = {
  EQ: '=',
  REQ: '=',
  GT: '>',
  GE: '>=',
  LT: '<',
  LE: '<=',
};

/** Accepts the rows that are in the plan's range of its index, and pass its filters. */
function rangeJudge({ index, iterator, key, judge }: LocalPlan): RowJudge {
  const filters = index.parts
    .filter(({ excludeNull }) => excludeNull)
    .map((part): RowFilter => ({ operator: '>', parts: [part], values: [null], along: null }));
  const operator = OPERATORS[iterator];
  if (key.length > 0 && operator !== undefined)
    filters.push({ operator, parts: index.parts.slice(0, key.length), values: key, along: null });
  const inRange = rowJudge(filters);
  if (judge === undefined) return inRange;
  return (bytes, at) =>
    inRange(bytes, at) === judgement.taken ? judge(bytes, at) : judgement.leftOut;
}

/** Sorts concatenated tuples as the plan's index does, and drops those up to the position at which a page starts. */
function sorted(plan: LocalPlan, bytes: Uint8Array, ends: readonly number[]): readonly RowSlice[] {
  const order: RowOrder = {
    columns: plan.order.map((part) => ({
      column: part.field,
      kind: kindOf(part),
      collation: part.collation,
    })),
    isDownward: isDownward(plan.iterator),
  };
  const rows = ends.map((end, at) => {
    const start = ends[at - 1] ?? 0;
    return { bytes, start, end, key: sortKey(order, bytes, start) };
  });
  const after = plan.after && sortKey(order, plan.after, 0);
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
