import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { receiptExpiry } from '../core/attempt-times.ts';
import { CALL_RECEIPTS } from '../storage/receipts.ts';
import type { StepHost } from './step-host.ts';

const NOTHING = new Uint8Array();

/**
 * Makes a transaction write, so that its reply waits for an acknowledgement. A reply that reports the absence of a decision
 * or an intent needs that, because a deposed leader may merely lack the row. In mode `disabled`, no lease would stop it.
 *
 * A sealed leader can write nothing, and need not: its config is newer than any leader that could have written the row.
 */
export function proveLeadership(host: StepHost, rows: MemoryTransaction, bucketId: number): void {
  if (host.isUnchangeable()) return;
  const receipt = [bucketId, 'leader:', receiptExpiry(host.clock.wallMs()), true, NOTHING, null];
  rows.withReserve(() => rows.replace(CALL_RECEIPTS, receipt));
}
