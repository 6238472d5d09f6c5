/**
 * Delays enabling a role that comes with a new image until every pod runs that image, because a pod with the old image
 * would reject the config.
 */
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { appointsLeaders, resolveRoles } from '../spec/roles.ts';
import { readTopology } from '../topology.ts';
import type { Verdict } from '../verdict.ts';
import { planRollout } from './plan-rollout.ts';

export function awaitImageForRoles(
  snapshot: ClusterSnapshot,
  { metadata, spec }: ReplicaSet,
): Verdict | undefined {
  if (snapshot.config === undefined || !planRollout(snapshot).isImagePending) return undefined;
  const { replicasets, failover } = readTopology(snapshot.config);
  const enabled = Object.values(replicasets).flatMap(({ roles }) => roles);
  const added = resolveRoles(spec.roles, snapshot.roles).filter((role) => !enabled.includes(role));
  if (added.length === 0) return undefined;
  // A rolling update needs leaders, so it could never finish while the only coordinator waits for it.
  const known = snapshot.roles ?? [];
  const lacksCoordinator = failover.mode === 'stateful' && !appointsLeaders(enabled, known);
  if (lacksCoordinator && appointsLeaders(added, known)) return undefined;
  const message = `ReplicaSet ${metadata.name} will get role ${added.join(', ')} once every pod runs image ${snapshot.cluster.spec.image}.`;
  return { kind: 'hold', reason: 'WaitingForRollout', message };
}
