/**
 * Computes how many buckets each replica set should have: its share by weight, as an integer.
 *
 * Pinned buckets do not move. A replica set with more pinned buckets than its share keeps all of them, and the other
 * replica sets divide the remaining buckets.
 */
import { fairShareAmong } from '../../../config/core/topology/fair-share.ts';

export interface IdealLoad {
  readonly uuid: string;
  /** The relative capacity. A replica set with weight 0 is drained. */
  readonly weight: number;
  /** The number of buckets that the replica set owns, including pinned ones. */
  readonly buckets: number;
  readonly pinned: number;
}

/**
 * Returns the target bucket count of each replica set. The targets add up to the current total. At least one weight
 * must be positive, unless there are no buckets.
 */
export function idealBuckets(loads: readonly IdealLoad[]): ReadonlyMap<string, number> {
  const total = loads.reduce((sum, { buckets }) => sum + buckets, 0);
  const kept = new Map<string, number>();
  for (;;) {
    const sharing = loads.filter(({ uuid }) => !kept.has(uuid));
    const shared = total - [...kept.values()].reduce((sum, buckets) => sum + buckets, 0);
    const shares = shareByWeight(sharing, shared);
    const bound = sharing.filter(({ uuid, pinned }) => pinned > (shares.get(uuid) ?? 0));
    if (bound.length === 0) return new Map([...kept, ...shares]);
    for (const { uuid, pinned } of bound) kept.set(uuid, pinned);
  }
}

/**
 * Splits `total` buckets by weight. Shares are rounded down, and the buckets left over are handed out one per replica
 * set. Sets that need one for their pinned buckets come first, so that no move changes which sets keep only those. Sets
 * that already have more than their rounded share come next, so that rounding alone never moves a bucket. Ties are broken
 * by UUID.
 */
function shareByWeight(loads: readonly IdealLoad[], total: number): ReadonlyMap<string, number> {
  const fairShare = fairShareAmong(loads, total);
  let rest = total;
  const shares = loads.map(({ uuid, weight, buckets, pinned }) => {
    // Floating-point error can make the shares add up to slightly more than the total.
    const whole = Math.min(Math.floor(fairShare(weight)), rest);
    rest -= whole;
    return {
      uuid,
      whole,
      takesRest: weight > 0,
      claim: Number(pinned > whole) + Number(buckets > whole),
    };
  });
  const favoured = shares
    .filter(({ takesRest }) => takesRest)
    .toSorted((a, b) => b.claim - a.claim || (a.uuid < b.uuid ? -1 : 1))
    .slice(0, rest)
    .map(({ uuid }) => uuid);
  return new Map(
    shares.map(({ uuid, whole }) => [uuid, whole + (favoured.includes(uuid) ? 1 : 0)]),
  );
}
