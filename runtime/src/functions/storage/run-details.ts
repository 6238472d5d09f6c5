import { type RunDetails, SLOW_RUN_MS } from '../../contract/admin/function-stats.ts';
import { keyText } from '../../crud/top/key-text.ts';
import type { CallKey } from '../core/call-key.ts';
import type { CallMeter } from '../transaction/call-meter.ts';

/** Returns what the statistics keep about a run. Only a slow run has its key and its index. */
export function detailsOf(
  meter: CallMeter,
  elapsedMs: number,
  key: CallKey | undefined,
): RunDetails | undefined {
  const { suggestedIndexes } = meter;
  const advice = suggestedIndexes && { suggestedIndexes };
  if (elapsedMs < SLOW_RUN_MS) return advice;
  const index = meter.busiestIndex;
  return { ...advice, ...(key && { key: keyText(key) }), ...(index && { index }) };
}
