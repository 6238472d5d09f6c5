/** Reads the rows of a plan with `in` or a multikey index: one range after another, and each row once. */
import { judgement } from '../../crud/core/filters/row-filters.ts';
import { type JudgedRange, ScanRanges } from '../../crud/core/select/scan-ranges.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { BATCH_BYTES, type RowSink } from '../../storage/core/memory/stable-scan.ts';
import type { LocalRange } from './local-plan.ts';
import type { RowBatches } from './local-scan.ts';

export function openRows(engine: MemoryTransaction, space: string, plan: LocalRange): RowBatches {
  const { index, iterator, key, filters, after } = plan;
  if (filters === undefined) return engine.openScan(space, plan);
  const ranges = new ScanRanges({ index, iterator, key, filters });
  ranges.seek(after);
  return new RangedRows(ranges, (range) =>
    engine.openScan(space, { index, iterator: range.iterator, key: range.key, after: range.after }),
  );
}

class RangedRows implements RowBatches, RowSink {
  isOver = false;
  readonly #ranges: ScanRanges;
  readonly #open: (range: JudgedRange) => RowBatches;
  #scan: RowBatches | undefined;
  #judge: JudgedRange['judge'] | undefined;
  #sink: RowSink | undefined;
  #bytes = 0;

  constructor(ranges: ScanRanges, open: (range: JudgedRange) => RowBatches) {
    this.#ranges = ranges;
    this.#open = open;
  }

  read(limit: number, sink: RowSink): number {
    this.#sink = sink;
    this.#bytes = 0;
    let looked = 0;
    while (looked < limit && this.#bytes < BATCH_BYTES && !this.isOver) {
      const scan = this.#scan ?? this.#next();
      if (scan === undefined) break;
      looked += scan.read(limit - looked, this);
      if (!scan.isOver) break;
      this.#scan = undefined;
    }
    return looked;
  }

  take(bytes: Uint8Array, start: number, size: number, item?: number): boolean {
    this.#bytes += size;
    const judged = this.#judge?.(bytes, start, item);
    if (judged !== judgement.taken) return judged === judgement.leftOut;
    this.isOver = this.#sink?.take(bytes, start, size) !== true;
    return !this.isOver;
  }

  #next(): RowBatches | undefined {
    const range = this.#ranges.next();
    this.isOver = range === undefined;
    this.#scan = range && this.#open(range);
    this.#judge = range?.judge;
    return this.#scan;
  }
}
