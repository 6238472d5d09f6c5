/** Previews what the rebalancer would move with the given weights, as one plan without concurrency limits. */

import type { RebalancePreview } from '../../../contract/admin/rebalancer-overview.ts';
import type { VshardGroup } from '../../../contract/cluster-config.ts';
import type { Balance } from '../../../contract/vshard-options.ts';
import { describePlan, loadsOf, type ObservedReplicaSet } from './decide-rebalance.ts';
import { describeSkew } from './describe-skews.ts';
import { findBlockers } from './find-blockers.ts';
import { type Move, planRebalance, type ReplicaSetLoad, UNLIMITED } from './plan-rebalance.ts';

/** Returns undefined if the plan depends on the costs of the buckets, and a leader has not reported them. */
export function previewRebalance(
  observed: readonly ObservedReplicaSet[],
  group: VshardGroup,
  balance: Balance,
): Omit<RebalancePreview, 'group'> | undefined {
  const loads = loadsOf(observed, group.bucket_count);
  const thresholdPercent = group.rebalancer_disbalance_threshold ?? 1;
  const plan = planRebalance(loads, {
    ...UNLIMITED,
    thresholdPercent,
    balance,
    hasSkewLasted: true,
  });
  if (plan.kind === 'unmeasured') return undefined;
  const moves = plan.kind === 'move' ? plan.moves : [];
  const sum = (of: readonly Move[]): number => of.reduce((all, { buckets }) => all + buckets, 0);
  const nameOf = (uuid: string): string => observed.find((one) => one.uuid === uuid)?.name ?? uuid;
  const skews = (plan.excess ?? []).map((one) => describeSkew(one, nameOf(one.uuid)).message);
  const pins = loads
    .filter(({ weight, pinned }) => moves.length > 0 && weight === 0 && pinned > 0)
    .map(
      ({ uuid }) => `${nameOf(uuid)} keeps its pinned buckets until tonearm rebalance unpin is run`,
    );
  return {
    reason: skews.join(' ').replace(/\.$/, '') || describePlan(plan, observed).reason,
    blockers: [...findBlockers(observed, plan).map(({ reason }) => reason), ...pins],
    moves: moves.map((move) => {
      const { from, to, buckets } = move;
      return { from, to, buckets, bytes: bytesOf(move, loads) };
    }),
    replicaSets: loads.map(({ uuid, weight, buckets }) => {
      const given = sum(moves.filter(({ from }) => from === uuid));
      const taken = sum(moves.filter(({ to }) => to === uuid));
      return { uuid, name: nameOf(uuid), weight, buckets, then: buckets - given + taken };
    }),
  };
}

function bytesOf({ from, buckets, chosen }: Move, loads: readonly ReplicaSetLoad[]): number | null {
  if (chosen !== undefined) return chosen.reduce((sum, { memory, disk }) => sum + memory + disk, 0);
  const source = loads.find(({ uuid }) => uuid === from);
  if (source?.totals === undefined) return null;
  return Math.round(((source.totals.memory + source.totals.disk) * buckets) / source.buckets);
}
