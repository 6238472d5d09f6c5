/** The rows of a `*_many` call. They are produced one slice at a time, so a large batch is never decoded as a whole. */
import type { Turns } from '../../foundation/turns.ts';
import { SLICE_ROWS, SMALL_BATCH_ROWS } from '../core/batch-limits.ts';

/** Produces the rows of one slice. It may be called more than once. */
export type Slice<Row> = () => readonly Row[];

export class Batch<Row> {
  readonly count: number;
  readonly #slices: readonly Slice<Row>[];

  constructor(count: number, slices: readonly Slice<Row>[]) {
    this.count = count;
    this.#slices = slices;
  }

  static of<Row>(rows: readonly Row[] | Batch<Row>): Batch<Row> {
    if (rows instanceof Batch) return rows;
    const length = Math.ceil(rows.length / SLICE_ROWS);
    const slices = Array.from({ length }, (_, index) => {
      return () => rows.slice(index * SLICE_ROWS, (index + 1) * SLICE_ROWS);
    });
    return new Batch(rows.length, slices);
  }

  get isSplit(): boolean {
    return this.#slices.length > 1;
  }

  /** `change` runs whenever a slice is produced. */
  map<Changed>(change: (row: Row) => Changed): Batch<Changed> {
    const slices = this.#slices.map((slice) => () => slice().map(change));
    return new Batch(this.count, slices);
  }

  async *inTurns(turns: Turns): AsyncGenerator<readonly Row[], void> {
    for (const slice of this.#slices) {
      if (this.isSplit || this.count > SMALL_BATCH_ROWS) await turns.next();
      yield slice();
    }
  }

  /** The same rows as a single slice. */
  async joined(turns: Turns): Promise<Batch<Row>> {
    if (!this.isSplit) return this;
    const rows: Row[] = [];
    for await (const slice of this.inTurns(turns)) rows.push(...slice);
    return new Batch(this.count, [() => rows]);
  }
}
