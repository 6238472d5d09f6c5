import { applyNeeded } from '../apply-needed.ts';
import { buildNetworkPolicy } from '../resources/build-network-policy.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { ownershipOf } from '../spec/wanted-sets.ts';
import { type Action, act, type Intent, type Verdict } from '../verdict.ts';

export function keepNetworkPolicy(snapshot: ClusterSnapshot): readonly Verdict[] {
  const { cluster, operator } = snapshot;
  const policy = buildNetworkPolicy(cluster, operator.namespace);
  const isWanted = cluster.spec.networkPolicy !== undefined;
  const actions = keepPolicy(snapshot, policy, isWanted);
  const message = `${isWanted ? 'Applying' : 'Removing'} NetworkPolicy ${policy.metadata.name}.`;
  return actions.length === 0 ? [] : [act(actions, 'ApplyingNetworkPolicy', message)];
}

/** Applies the policy if it is wanted. Otherwise it deletes the policy, unless that belongs to someone else. */
export function keepPolicy(
  snapshot: ClusterSnapshot,
  policy: Intent,
  isWanted: boolean,
): readonly Action[] {
  if (isWanted) return applyNeeded(snapshot, 'networkPolicies', policy);
  const { name } = policy.metadata;
  const owner = snapshot.cluster.metadata;
  const found = snapshot.networkPolicies.find(({ metadata }) => metadata.name === name);
  if (ownershipOf(found, owner.name, owner.uid) !== 'ours') return [];
  return [{ kind: 'delete', resource: 'networkPolicies', name, uid: found?.metadata.uid ?? '' }];
}
