/** Keeps `tx.erase` from blocking its instance with a key that one transaction cannot delete, and says what to use instead. */
import { ClusterError } from '../../../../foundation/errors.ts';
import type { Reader } from '../../../../storage/core/engine.ts';
import { LIMITS, scanKey } from '../../core/key-rows.ts';
import type { KeyedSpace } from '../../core/keyed-space.ts';

const INSTEAD =
  'Use "tonearm key erase", which works in parts. In code, first delete the rows in a mutation job with "forEach", and then call tx.erase.';

/** More rows than any machine erases in a millisecond. A key below this is tried, and may still exceed its budget. */
const ROWS_PER_MS = { memory: 500, disk: 100 } as const;
const PAGE_ROWS = 5000;
/** A run that exceeds its budget after fewer erased rows has spent it on something else. */
const BLAMED_ROWS = 500;

/** Throws if the key has too many rows for the time limit. It counts them only up to that number. */
export function requireErasable(
  reader: Reader,
  spaces: readonly KeyedSpace[],
  { fn, timeMs }: { readonly fn: string; readonly timeMs: number },
): void {
  let [rows, neededMs] = [0, 0];
  for (const space of spaces) {
    const rowMs = 1 / ROWS_PER_MS[space.definition.engine ?? 'memory'];
    const count = (): void => {
      rows += 1;
      neededMs += rowMs;
    };
    let after: Uint8Array | undefined;
    do {
      after = scanKey(reader, space, { after, limit: PAGE_ROWS }, count);
      if (neededMs <= timeMs || rows <= LIMITS.restore.rows) continue;
      throw new ClusterError('BUDGET_EXCEEDED', {
        message: `${fn} erased nothing, because its key has at least ${rows} rows, which are too many for one transaction of ${Math.round(timeMs)} ms. ${INSTEAD}`,
        details: { fn, limit: 'erasedRows' },
      });
    } while (after !== undefined);
  }
}

/** Returns the advice for a run that exceeds its budget when it has erased this many rows. */
export function tooLargeAdvice(erasedRows: number): string | undefined {
  if (erasedRows < BLAMED_ROWS) return undefined;
  return `Nothing was erased, because the key is too large for one transaction. ${INSTEAD}`;
}
