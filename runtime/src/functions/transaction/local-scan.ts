/** Reads the rows of one space that match conditions, in batches. There is no default limit. */

import type { SuggestedIndexes } from '../../contract/admin/function-stats.ts';
import { judgement, type RowJudge } from '../../crud/core/filters/row-filters.ts';
import type { ClusterError } from '../../foundation/errors.ts';
import { MsgpackReader } from '../../net/core/msgpack/decode.ts';
import { readItem } from '../../net/core/msgpack/decode-remembering.ts';
import type { Tuple, Value } from '../../net/core/values/values.ts';
import type { RowSink, StableScan } from '../../storage/core/memory/stable-scan.ts';
import { locateField, MISSING } from '../../storage/core/memory/tuples/raw-values.ts';
import type { CallMeter, ScannedSpace } from './call-meter.ts';
import type { LocalRange } from './local-plan.ts';
import type { Row, RowReader } from './row-decoder.ts';

/** Batches double up to this many rows. */
const BATCH_ROWS = 256;
/** A loop may break after any row, so its first batch is small. */
const FIRST_LOOP_ROWS = 16;

/** The rows of a plan's range, in its order. */
export type RowBatches = Pick<StableScan, 'isOver' | 'read'>;

export interface ScanSource {
  readonly batches: RowBatches;
  readonly meter: CallMeter;
  readonly space: ScannedSpace;
  readonly decoder: RowReader;
  /** The likely value of the first field of the sharding key. */
  readonly key: unknown;
  /** The indexes that would avoid rows which this scan skips. */
  readonly suggestion?: SuggestedIndexes | undefined;
}

/** One pass over the rows of a plan. It sees the rows as they were when it read its first batch. */
export class LocalScan implements RowSink {
  readonly #source: ScanSource;
  readonly #scan: RowBatches;
  readonly #judge: RowJudge | undefined;
  readonly #first: number;
  readonly #index: string;
  readonly #order: LocalRange['order'];
  #rows: Row[] = [];
  #taken = 0;
  #bytes = 0;
  /** The number of matching rows to decode. Later ones are only counted. */
  #decoded = Number.POSITIVE_INFINITY;
  #lastTuple: Tuple | undefined;
  #misfit: ClusterError | undefined;

  /** The scan ends after `first` matching rows. */
  constructor(source: ScanSource, plan: LocalRange, first = Number.POSITIVE_INFINITY) {
    this.#source = source;
    this.#scan = source.batches;
    this.#judge = plan.judge;
    this.#first = first;
    this.#index = plan.index.name;
    this.#order = plan.order;
  }

  all(): Row[] {
    for (let limit = Math.min(this.#first, BATCH_ROWS); this.#hasMore();) limit = this.#read(limit);
    return this.#rows;
  }

  *each(): Generator<Row, void> {
    for (let limit = Math.min(this.#first, FIRST_LOOP_ROWS); this.#hasMore();) {
      const rows: Row[] = [];
      this.#rows = rows;
      limit = this.#read(limit);
      for (let at = 0; at < rows.length; at++) yield rows[at] as Row;
    }
  }

  count(): number {
    this.#decoded = 0;
    this.all();
    return this.#taken;
  }

  /** Returns all rows but the last of `first`. If that one exists, also returns the sort fields of the row before it. */
  page(): { readonly rows: Row[]; readonly end: Tuple | undefined } {
    this.#decoded = this.#first - 1;
    const rows = this.all();
    return { rows, end: this.#taken === this.#first ? this.#lastTuple : undefined };
  }

  take(bytes: Uint8Array, start: number, size: number): boolean {
    const judged = this.#judge === undefined ? judgement.taken : this.#judge(bytes, start);
    if (judged !== judgement.taken) return judged === judgement.leftOut;
    this.#taken += 1;
    if (this.#taken <= this.#decoded) {
      const { decoder, key } = this.#source;
      const row = decoder.decode(bytes, start, key);
      this.#misfit ??= decoder.misfitIn(row);
      this.#rows.push(row);
      this.#bytes += size;
      if (this.#taken === this.#decoded) this.#lastTuple = sortFieldsOf(bytes, start, this.#order);
    }
    return this.#taken < this.#first;
  }

  #hasMore(): boolean {
    return !this.#scan.isOver && this.#taken < this.#first;
  }

  /** Reads one batch, and returns the size of the next. */
  #read(limit: number): number {
    this.#bytes = 0;
    const takenBefore = this.#taken;
    const looked = this.#scan.read(limit, this);
    const { meter, space, suggestion } = this.#source;
    meter.used(space, this.#index, looked);
    if (suggestion !== undefined) meter.skipped(looked - (this.#taken - takenBefore), suggestion);
    if (this.#misfit !== undefined) throw meter.fail(this.#misfit);
    meter.scanned(looked, this.#bytes);
    return Math.min(2 * limit, BATCH_ROWS);
  }
}

/** Returns a tuple that has only the fields by which the rows are ordered. */
function sortFieldsOf(bytes: Uint8Array, start: number, order: LocalRange['order']): Tuple {
  const tuple: Value[] = [];
  for (const { field } of order) {
    const at = locateField(bytes, start, field);
    while (tuple.length <= field) tuple.push(null);
    if (at !== MISSING) tuple[field] = readItem(new MsgpackReader(bytes, at), tuple, field);
  }
  return tuple;
}
