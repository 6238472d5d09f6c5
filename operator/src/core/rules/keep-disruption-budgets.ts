/** A budget for each replica set, and one for an etcd that can do without a member. */
import { applyNeeded } from '../apply-needed.ts';
import { buildEtcdBudget, buildInstanceBudget } from '../resources/build-disruption-budget.ts';
import { etcdName } from '../resources/names.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import type { Verdict } from '../verdict.ts';
import { act } from '../verdict.ts';
import { memberSets } from '../wanted-sets.ts';

/** With fewer members the loss of one is the loss of all: then no node could ever be drained. */
const ETCD_MEMBERS_MIN = 3;

export function keepDisruptionBudgets(snapshot: ClusterSnapshot): readonly Verdict[] {
  const { cluster } = snapshot;
  const actions = [
    ...memberSets(snapshot)
      .filter(({ metadata }) => metadata.deletionTimestamp === undefined)
      .flatMap((each) =>
        applyNeeded(snapshot, 'disruptionBudgets', buildInstanceBudget(cluster, each)),
      ),
    ...(countEtcd(snapshot) < ETCD_MEMBERS_MIN
      ? []
      : applyNeeded(snapshot, 'disruptionBudgets', buildEtcdBudget(cluster))),
  ];
  if (actions.length === 0) return [];
  const message = `${actions.length} PodDisruptionBudgets are applied.`;
  return [act(actions, 'ApplyingDisruptionBudgets', message)];
}

function countEtcd({ cluster, statefulSets }: ClusterSnapshot): number {
  const name = etcdName(cluster.metadata.name);
  return statefulSets.find(({ metadata }) => metadata.name === name)?.spec.replicas ?? 0;
}
