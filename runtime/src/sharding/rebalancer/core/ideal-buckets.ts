/**
 * How many buckets each replica set should have: its share by weight, in whole buckets.
 *
 * Pinned buckets stay where they are: who has more of them than its share keeps them, and the others share the rest.
 */
import { fairShareAmong } from '../../../config/core/topology/fair-share.ts';

export interface IdealLoad {
  readonly uuid: string;
  /** Relative capacity. 0 gives all buckets away. */
  readonly weight: number;
  /** Buckets that belong to it, pinned ones among them. */
  readonly buckets: number;
  readonly pinned: number;
}

/** The sum is that of the buckets they have. Someone must have a weight, unless there are no buckets. */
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
 * What is left after rounding down goes, one each, to those that have more than that already, then by UUID: so that no
 * bucket moves for the sake of a fraction, and that nothing changes once every share is reached.
 */
function shareByWeight(loads: readonly IdealLoad[], total: number): ReadonlyMap<string, number> {
  const fairShare = fairShareAmong(loads, total);
  let rest = total;
  const shares = loads.map(({ uuid, weight, buckets }) => {
    // Weights are fractions of all sizes: their shares may add up to a trifle too much.
    const whole = Math.min(Math.floor(fairShare(weight)), rest);
    rest -= whole;
    return { uuid, whole, takesRest: weight > 0, hasMore: buckets > whole };
  });
  const favoured = shares
    .filter(({ takesRest }) => takesRest)
    .toSorted((a, b) => Number(b.hasMore) - Number(a.hasMore) || (a.uuid < b.uuid ? -1 : 1))
    .slice(0, rest)
    .map(({ uuid }) => uuid);
  return new Map(
    shares.map(({ uuid, whole }) => [uuid, whole + (favoured.includes(uuid) ? 1 : 0)]),
  );
}
