/** Deletes the managed etcd once the cluster no longer uses it as its state provider. The etcd PVCs are kept. */
import type { KubeObject } from '../../api/kube-object.ts';
import { wantedProvider } from '../failover/state-provider.ts';
import { etcdName } from '../resources/names.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { ownershipOf } from '../spec/wanted-sets.ts';
import { isSettled, readTopology } from '../topology.ts';
import { type Action, act, type Verdict } from '../verdict.ts';

/**
 * The etcd objects besides the StatefulSet, in deletion order. The Service is last, because the operator looks for
 * etcd's NetworkPolicy only while the Service exists, and would otherwise leave the policy behind.
 */
const OTHERS = ['disruptionBudgets', 'networkPolicies', 'services'] as const;

export function removeUnusedEtcd(snapshot: ClusterSnapshot): readonly Verdict[] {
  const { metadata } = snapshot.cluster;
  const name = etcdName(metadata.name);
  const remove = (resource: 'statefulSets' | (typeof OTHERS)[number]): readonly Action[] => {
    const objects: readonly KubeObject[] = snapshot[resource];
    const found = objects.find((object) => object.metadata.name === name);
    if (ownershipOf(found, metadata.name, metadata.uid) !== 'ours') return [];
    return [{ kind: 'delete', resource, name, uid: found?.metadata.uid ?? '' }];
  };
  const statefulSet = remove('statefulSets');
  const actions = statefulSet.length > 0 ? statefulSet : OTHERS.flatMap(remove);
  if (actions.length === 0 || isNeeded(snapshot, name) || !isSettled(snapshot)) return [];
  return [act(actions, 'RemovingEtcd', `Deleting etcd ${name}, which is no longer used.`)];
}

/** Whether the config or the spec still uses the managed etcd, even if only by listing its URL as an external etcd. */
function isNeeded(snapshot: ClusterSnapshot, name: string): boolean {
  const wanted = wantedProvider(snapshot);
  if (wanted.kind === 'unusable') return true;
  const present = readTopology(snapshot.config).failover.state_provider;
  return [present, wanted.kind === 'usable' ? wanted.config : undefined].some(
    (provider) => provider?.kind === 'etcd' && provider.endpoints.some((url) => url.includes(name)),
  );
}
