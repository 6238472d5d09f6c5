/** Reports a cluster in mode Stateful without a failover coordinator, in which no leader is appointed or replaced. */

import { modeOf } from '../../failover/state-provider.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';
import { appointsLeaders } from '../../spec/roles.ts';
import { isLeaving, memberSets } from '../../spec/wanted-sets.ts';
import type { Verdict } from '../../verdict.ts';

export function reportNoCoordinator(snapshot: ClusterSnapshot): readonly Verdict[] {
  const { cluster, roles } = snapshot;
  if (modeOf(cluster.spec.failover) !== 'stateful' || roles === undefined) return [];
  const hasCoordinator = memberSets(snapshot).some(
    (replicaSet) =>
      !isLeaving(snapshot, replicaSet) &&
      replicaSet.spec.replicas > 0 &&
      appointsLeaders(replicaSet.spec.roles, roles),
  );
  if (hasCoordinator) return [];
  const message =
    'No instance has the role failover-coordinator, so no leaders are appointed: add it to the roles of a ' +
    'template with at least one replica.';
  return [{ kind: 'complain', reason: 'NoCoordinator', message }];
}
