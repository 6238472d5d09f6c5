/** Stores and produces the causes of a mutation job's steps. `core/causes.ts` explains them. */
import { CALL_RECEIPTS } from '../functions/storage/receipts.ts';
import type { MemoryTransaction } from '../storage/core/memory/memory-transaction.ts';
import { type Cause, causeIn, causeKey, causeReceipt, isBeyond } from './core/causes.ts';
import type { WorkHost } from './work-host.ts';

/** Returns a cause that covers every write that this replica set has acknowledged so far. */
export function ownCause({
  replicaSetUuid,
  acknowledged,
}: Pick<WorkHost, 'replicaSetUuid' | 'acknowledged'>): Cause {
  const { term, sequence } = acknowledged();
  return [replicaSetUuid(), term, sequence];
}

export function recordCause(
  { clock }: Pick<WorkHost, 'clock'>,
  rows: MemoryTransaction,
  bucketId: number,
  cause: Cause,
): void {
  const stored = causeIn(rows.get(CALL_RECEIPTS, causeKey(bucketId, cause)));
  if (stored !== undefined && !isBeyond(cause, stored[1], stored[2])) return;
  rows.withReserve(() =>
    rows.replace(CALL_RECEIPTS, causeReceipt(bucketId, cause, clock.wallMs())),
  );
}
