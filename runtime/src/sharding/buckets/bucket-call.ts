/** The call that a router sends to the replica set that owns a bucket. */
import { ClusterError } from '../../foundation/errors.ts';
import type { CallOrder } from '../queue/core/queued-call.ts';

export const DEFAULT_GROUP = 'default';

/**
 * Returns the vshard group's bucket count, and throws if the group has no buckets. A call to such a group would
 * otherwise reach no replica set and appear to succeed.
 */
export function requireBuckets(
  router: { bucketCount(group: string): number },
  group: string,
  field = 'group',
): number {
  const bucketCount = router.bucketCount(group);
  if (bucketCount > 0) return bucketCount;
  throw new ClusterError('REQUEST_INVALID', {
    field,
    message: `There is no vshard group "${group}".`,
  });
}

export interface BucketCall {
  /** The vshard group, a set of replica sets that share buckets. Default: `default`. */
  readonly group?: string | undefined;
  readonly bucketId: number;
  readonly mode: 'read' | 'write';
  readonly role: string;
  readonly fn: string;
  readonly args: readonly unknown[];
  /** The timeout of the whole call, including retries. */
  readonly timeoutMs: number;
  /** The timeout of each attempt. Default: the time that remains of `timeoutMs`. */
  readonly requestTimeoutMs?: number | undefined;
  readonly order?: CallOrder | undefined;
  /** Whether the function only reads, even if `mode` asks for a writable leader. It is then retried like any read. */
  readonly isRead?: boolean;
}
