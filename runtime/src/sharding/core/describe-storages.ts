import type { BalancedGroup } from '../../contract/admin/rebalancer-overview.ts';
import type { RebalancerView } from '../../contract/sharding.ts';
import { loadsOf, type ObservedReplicaSet, ownedBy } from '../rebalancer/core/decide-rebalance.ts';
import { idealBuckets } from '../rebalancer/core/ideal-buckets.ts';
import type { Intake } from './intake.ts';

function describeTotals(
  totals: Intake['totals'],
): Pick<BalancedGroup['replicaSets'][number], 'memoryBytes' | 'diskBytes' | 'runMsPerSecond'> {
  const { memory = null, disk = null, load } = totals ?? {};
  return {
    memoryBytes: memory,
    diskBytes: disk,
    runMsPerSecond: load === undefined ? null : load / 1000,
  };
}

/** Returns what each replica set of a group holds, and how many buckets it should have. */
export function describeStorages(
  observed: readonly ObservedReplicaSet[],
  bucketCount: number,
  view: RebalancerView | null,
): BalancedGroup['replicaSets'] {
  const open = loadsOf(observed, bucketCount).filter(({ isLocked }) => !isLocked);
  const isKnown =
    observed.every(({ buckets }) => buckets !== undefined) && open.some(({ weight }) => weight > 0);
  // By size or load, a group at rest has the right counts, whatever they are.
  const planned =
    view?.byCosts && new Map(view.left > 0 ? Object.entries(view.byCosts.shares) : []);
  const shares = isKnown ? (planned ?? idealBuckets(open)) : undefined;
  return observed.map(({ uuid, name, weight, isLocked, buckets, intake }) => {
    const has = buckets === undefined ? null : ownedBy(buckets);
    return {
      uuid,
      name,
      weight,
      isLocked,
      buckets: has,
      pinned: buckets?.counts.pinned ?? 0,
      share: shares === undefined ? null : (shares.get(uuid) ?? has),
      ...describeTotals(buckets && intake?.totals),
      moves: [...(buckets?.moves ?? [])],
    };
  });
}
