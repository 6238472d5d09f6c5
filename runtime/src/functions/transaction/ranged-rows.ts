/** Reads the rows of a plan with `in` or a multikey index: one range after another, and each row once. */
import { judgement, type RowFilter } from '../../crud/core/filters/row-filters.ts';
import { type JudgedRange, scanRanges } from '../../crud/core/select/scan-ranges.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import type { RowSink } from '../../storage/core/memory/stable-scan.ts';
import type { LocalPlan } from './local-plan.ts';
import type { RowBatches } from './local-scan.ts';

export function openRows(engine: MemoryTransaction, space: string, plan: LocalPlan): RowBatches {
  const { filters } = plan;
  if (filters === undefined) return engine.openScan(space, plan);
  return new RangedRows(engine, space, { ...plan, filters });
}

class RangedRows implements RowBatches {
  isOver = false;
  readonly #ranges: Iterator<JudgedRange>;
  readonly #open: (range: JudgedRange) => RowBatches;
  #current: { readonly scan: RowBatches; readonly judge: JudgedRange['judge'] } | undefined;

  constructor(
    engine: MemoryTransaction,
    space: string,
    plan: LocalPlan & { readonly filters: readonly RowFilter[] },
  ) {
    this.#ranges = scanRanges(plan)(plan.after)[Symbol.iterator]();
    this.#open = (range) => engine.openScan(space, { ...range, index: plan.index });
  }

  read(limit: number, sink: RowSink): number {
    if (this.#current === undefined || this.#current.scan.isOver) {
      const next = this.#ranges.next();
      this.isOver = next.done === true;
      if (next.done === true) return 0;
      this.#current = { scan: this.#open(next.value), judge: next.value.judge };
    }
    const { scan, judge } = this.#current;
    return scan.read(limit, {
      take: (bytes, start, size, item) => {
        const judged = judge(bytes, start, item);
        if (judged !== judgement.taken) return judged === judgement.leftOut;
        this.isOver = !sink.take(bytes, start, size);
        return !this.isOver;
      },
    });
  }
}
