/** Collects the facts about the rows that this instance gives up, and finds those that no client was told of. */
import { inSlices } from '../../foundation/async/slices.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { MemoryEngine } from '../../storage/core/memory/memory-engine.ts';
import type { Batch } from '../../storage/wal/core/log-format.ts';
import type { TermRun } from '../../storage/wal/core/term-history.ts';
import { type LossFacts, wasNeverAcknowledged } from '../core/unacknowledged-rows.ts';
import { transactionsOf } from '../merge/core/wal-rows.ts';

export interface CutRows {
  /** The rows of one term. */
  readonly rows: TermRun;
  readonly batches: readonly Batch[];
}

export async function isUnacknowledged(
  { rows, batches }: CutRows,
  known: Omit<LossFacts, 'first' | 'hasLocalRows'>,
  { engine, clock }: { readonly engine: MemoryEngine; readonly clock: Clock },
): Promise<boolean> {
  const facts = { ...known, first: { term: rows.term, sequence: rows.first } };
  // The rows are read only if they decide the matter, because there may be millions.
  if (!wasNeverAcknowledged({ ...facts, hasLocalRows: false })) return false;
  let [next, hasLocalRows] = [0, false];
  const step = (): boolean => {
    const batch = batches[next++];
    hasLocalRows = batch !== undefined && changesLocalSpace(batch, engine);
    return !hasLocalRows && next < batches.length;
  };
  await inSlices(step, { clock, sliceMs: 10, pauseRatio: 0 });
  return wasNeverAcknowledged({ ...facts, hasLocalRows });
}

function changesLocalSpace(batch: Batch, { catalog }: MemoryEngine): boolean {
  return transactionsOf(batch).some(({ rows }) =>
    rows.some((row) => 'space' in row && catalog.findId(row.space)?.isLocal !== false),
  );
}
