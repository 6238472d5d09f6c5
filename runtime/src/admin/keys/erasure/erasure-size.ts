/** Keeps `tx.erase` from blocking its instance with a key that one transaction cannot delete, and says what to use instead. */
import { ClusterError } from '../../../foundation/errors.ts';
import type { CallMeter } from '../../../functions/transaction/call-meter.ts';
import type { Reader } from '../../../storage/core/engine.ts';
import { LIMITS, scanKey } from '../core/key-rows.ts';
import type { KeyedSpace } from '../core/keyed-space.ts';

const ADVICE =
  'Nothing was erased. For a key that is too large for one transaction, use "tonearm key erase", which works in parts. In code, first delete its rows in a mutation job with "forEach", and then call tx.erase.';

/** More rows than we expect a machine to erase in a millisecond. A key below this is tried, and may still exceed its budget. */
const ROWS_PER_MS = { memory: 500, disk: 100 } as const;
/** A run that exceeds its budget with a key of less than one page has spent it on something else. */
const PAGE_ROWS = 500;

/**
 * Throws if the key has too many rows for the time limit, and counts them only up to that number. For any large key, it
 * sets the meter's advice.
 */
export function requireErasable(
  reader: Reader,
  spaces: readonly KeyedSpace[],
  fn: string,
  meter: Pick<CallMeter, 'timeLimitMs' | 'advice' | 'scanned'>,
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
      if (rows >= PAGE_ROWS) meter.advice = ADVICE;
      // The rows are reported when they are erased, so this only checks the limits.
      meter.scanned(0, 0);
      if (neededMs <= meter.timeLimitMs || rows <= LIMITS.restore.rows) continue;
      throw new ClusterError('BUDGET_EXCEEDED', {
        message: `${fn} was stopped, because it cannot erase ${rows} or more rows within its time limit of ${Math.round(meter.timeLimitMs)} ms.`,
        details: { fn, limit: 'erasedRows' },
      });
    } while (after !== undefined);
  }
}
