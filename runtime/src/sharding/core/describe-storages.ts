import type { BalancedGroup } from '../../contract/admin/rebalancer-overview.ts';
import { loadsOf, type ObservedReplicaSet, ownedBy } from '../rebalancer/core/decide-rebalance.ts';
import { idealBuckets } from '../rebalancer/core/ideal-buckets.ts';

/** Returns how many buckets each replica set of a group has, and how many it should have. */
export function describeStorages(
  observed: readonly ObservedReplicaSet[],
  bucketCount: number,
): BalancedGroup['replicaSets'] {
  const open = loadsOf(observed, bucketCount).filter(({ isLocked }) => !isLocked);
  const isKnown =
    observed.every(({ buckets }) => buckets !== undefined) && open.some(({ weight }) => weight > 0);
  const shares = isKnown ? idealBuckets(open) : undefined;
  return observed.map(({ uuid, name, weight, isLocked, buckets }) => {
    const has = buckets === undefined ? null : ownedBy(buckets);
    return {
      uuid,
      name,
      weight,
      isLocked,
      buckets: has,
      pinned: buckets?.counts.pinned ?? 0,
      share: shares === undefined ? null : (shares.get(uuid) ?? has),
      moves: [...(buckets?.moves ?? [])],
    };
  });
}
