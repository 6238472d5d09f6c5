/** The etcd that the operator runs: made before the instances, which cannot bootstrap without it. */
import type { StatefulSet } from '../../api/kube-object.ts';
import { applyNeeded } from '../apply-needed.ts';
import { clusterUuidOf } from '../identity.ts';
import { isBootstrapped } from '../progress.ts';
import { buildEtcdService, buildEtcdStatefulSet, checkEtcdPods } from '../resources/build-etcd.ts';
import { etcdName } from '../resources/names.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { explainManagedEtcd, wantedProvider } from '../state-provider.ts';
import type { Action, Verdict } from '../verdict.ts';
import { act } from '../verdict.ts';
import { refuseFailover } from './refuse-unsupported.ts';

export function keepStateProvider(snapshot: ClusterSnapshot): readonly Verdict[] {
  if (refuseFailover(snapshot) !== undefined) return [];
  const provider = wantedProvider(snapshot);
  if (provider.kind !== 'usable' || provider.managedReplicas === undefined) return [];
  const mistake = checkEtcdPods(snapshot.cluster);
  if (mistake !== undefined) return [{ kind: 'refuse', ...mistake }];
  const replicas = provider.managedReplicas;
  const name = etcdName(snapshot.cluster.metadata.name);
  const found = snapshot.statefulSets.find((set) => set.metadata.name === name);
  const actions = [
    ...applyNeeded(snapshot, 'services', buildEtcdService(snapshot.cluster)),
    ...applyStatefulSet(snapshot, replicas, found),
  ];
  if (actions.length > 0) {
    return [act(actions, 'ApplyingEtcd', `StatefulSet ${name} with ${replicas} etcd is applied.`)];
  }
  // Before the bootstrap everything waits for it, as a later rule says; afterwards the cluster goes on without it.
  const problem = snapshot.config === undefined ? undefined : explainManagedEtcd(snapshot);
  return problem === undefined ? [] : [{ kind: 'complain', ...problem, reason: 'EtcdNotReady' }];
}

function applyStatefulSet(
  snapshot: ClusterSnapshot,
  replicas: number,
  found: StatefulSet | undefined,
): readonly Action[] {
  const intent = buildEtcdStatefulSet({
    cluster: snapshot.cluster,
    clusterUuid: clusterUuidOf(snapshot),
    // With a config at hand, a number that its endpoints do not have was refused.
    replicas: snapshot.config === undefined ? (found?.spec.replicas ?? replicas) : replicas,
    image: chooseImage(snapshot, found),
    platformAssignsUser: snapshot.operator.platformAssignsUser,
    found,
  });
  return applyNeeded(snapshot, 'statefulSets', intent);
}

/** Of use once, it stays: a new operator with another default must not restart the provider of a cluster that runs. */
function chooseImage(snapshot: ClusterSnapshot, found: StatefulSet | undefined): string {
  const isUsed = isBootstrapped(snapshot) || (found?.status?.readyReplicas ?? 0) > 0;
  const present = isUsed ? found?.spec.template.spec.containers[0]?.image : undefined;
  return present ?? snapshot.operator.etcdImage;
}
