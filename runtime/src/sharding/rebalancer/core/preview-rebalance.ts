/** Previews what the rebalancer would move with the given weights, as one plan without concurrency limits. */

import type { RebalancePreview } from '../../../contract/admin/rebalancer-overview.ts';
import type { VshardGroup } from '../../../contract/cluster-config.ts';
import { describePlan, loadsOf, type ObservedReplicaSet } from './decide-rebalance.ts';
import { findBlockers } from './find-blockers.ts';
import { planRebalance, UNLIMITED } from './plan-rebalance.ts';

export interface WeighedReplicaSet extends ObservedReplicaSet {
  /** The memory that the replica set's rows use, or undefined if its leader did not report that. */
  readonly bytes: number | undefined;
}

export function previewRebalance(
  observed: readonly WeighedReplicaSet[],
  group: VshardGroup,
): Omit<RebalancePreview, 'group'> {
  const loads = loadsOf(observed, group.bucket_count);
  const thresholdPercent = group.rebalancer_disbalance_threshold ?? 1;
  const plan = planRebalance(loads, { ...UNLIMITED, thresholdPercent });
  const moves = plan.kind === 'move' ? plan.moves : [];
  const sum = (of: readonly (typeof moves)[number][]): number =>
    of.reduce((total, { buckets }) => total + buckets, 0);
  return {
    reason: describePlan(plan, observed).reason,
    blockers: findBlockers(observed, loads, thresholdPercent).map(({ reason }) => reason),
    moves: moves.map((move) => {
      const source = observed.find(({ uuid }) => uuid === move.from);
      const has = loads.find(({ uuid }) => uuid === move.from)?.buckets ?? 0;
      const bytes = source?.bytes === undefined ? null : (source.bytes * move.buckets) / has;
      return { ...move, bytes: bytes === null ? null : Math.round(bytes) };
    }),
    replicaSets: loads.map(({ uuid, weight, buckets }) => {
      const name = observed.find((one) => one.uuid === uuid)?.name ?? uuid;
      const given = sum(moves.filter(({ from }) => from === uuid));
      const taken = sum(moves.filter(({ to }) => to === uuid));
      return { uuid, name, weight, buckets, then: buckets - given + taken };
    }),
  };
}
