/**
 * Cancels a mutation of which an attempt went unanswered, and may still be in a queue or on the network.
 *
 * Every run of a mutation begins by looking for its receipt, in the transaction that would commit it. So once a failure is
 * recorded as the receipt and acknowledged, no attempt has committed and none can. The write needs no place in the line of
 * its bucket, because receipts ignore locks.
 */
import { assert } from '../../foundation/assert.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { PeerReply, PeerRequest } from '../../net/peer-method.ts';
import type { StorageService } from '../../replication/storage-service.ts';
import { isTooLate } from '../core/attempt-times.ts';
import type { functionMethods } from '../peer-methods.ts';
import { callReceiptSlot, type Receipts } from './receipts.ts';

type Method = typeof functionMethods.cancel;

interface CancelServices {
  readonly storage: Pick<StorageService, 'write'>;
  readonly receipts: Receipts;
  readonly clock: Clock;
}

/** A replica set that does not own the bucket rejects the write, and so never vouches for a receipt that it cannot see. */
export function cancelCall(
  { storage, receipts, clock }: CancelServices,
  request: PeerRequest<Method>,
): Promise<PeerReply<Method>> {
  const slot = callReceiptSlot(request);
  return storage.write(
    (rows): PeerReply<Method> => {
      const earlier = receipts.find(rows, slot);
      assert(earlier !== 'reused', 'only an idempotency key can be reused');
      if (earlier !== undefined) return [earlier[0], earlier[1], earlier[2] ?? null];
      // The receipt of a commit may have expired by now.
      if (isTooLate(request.deadline, clock.wallMs())) throw new ClusterError('REQUEST_EXPIRED');
      receipts.requireRoom(rows, slot);
      receipts.record(rows, slot, [false, request.error]);
      return null;
    },
    { timeoutMs: request.waitMs },
  );
}
