/**
 * Maintains one StatefulSet for each ReplicaSet, and its number of pods.
 *
 * Scaling up is immediate, and a new pod has no config until it is joined. Scaling down removes only the last pod in
 * each step. Kubernetes deletes surplus pods as soon as `replicas` drops, so the operator never lowers it past an
 * instance that is still in the cluster config, or while a pending config change could add that instance.
 */

import type { StatefulSet } from '../../api/kube-object.ts';
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import { applyNeeded } from '../apply-needed.ts';
import { clusterUuidOf, isIdentified, replicaSetUuidOf } from '../identity.ts';
import { type PodSlot, podSlotsOf } from '../pods/pod-slots.ts';
import { mayHoldUnreadConfig, rememberedSize } from '../pods/remembered-members.ts';
import { isBootstrapped, mayHideConfig } from '../progress.ts';
import { buildStatefulSet, checkInstancePods } from '../resources/build-stateful-set.ts';
import { planRollout } from '../rollout/plan-rollout.ts';
import { withSettings } from '../rollout/pod-settings.ts';
import { recordRevisions } from '../rollout/revisions.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { isLeaving, memberSets, statefulSetOf } from '../spec/wanted-sets.ts';
import { mountsTls } from '../tls/state.ts';
import { isSettled, readTopology } from '../topology.ts';
import type { Verdict } from '../verdict.ts';
import { act, wait } from '../verdict.ts';
import { wantedMembers } from '../volumes/temporary-members.ts';
import { awaitsTemplate } from './keep-replica-sets.ts';

export function keepStatefulSets(snapshot: ClusterSnapshot): readonly Verdict[] {
  return memberSets(snapshot)
    .filter(
      (replicaSet) =>
        replicaSet.metadata.deletionTimestamp === undefined || needsPods(snapshot, replicaSet),
    )
    .filter((replicaSet) => !wouldStartOutdated(snapshot, replicaSet))
    .flatMap((replicaSet) => keepStatefulSet(snapshot, replicaSet));
}

/** A waking cluster must not start pods with the settings from before its hibernation, only to replace them at once. */
function wouldStartOutdated(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): boolean {
  return statefulSetOf(snapshot, replicaSet) === undefined && awaitsTemplate(snapshot, replicaSet);
}

/**
 * Whether the named replica set has invalid pod settings, in which case the operator does not update its StatefulSet.
 */
export function hasInvalidPods(snapshot: ClusterSnapshot, name: string | undefined): boolean {
  return memberSets(snapshot)
    .filter(({ metadata }) => metadata.name === name)
    .flatMap((replicaSet) => keepStatefulSet(snapshot, replicaSet))
    .some(({ kind }) => kind === 'refuse');
}

/**
 * Whether a replica set that is being removed needs its pods, because it is or may be in the cluster config. They must be
 * recreated on their PVCs to finish the drain after a hibernation, or after a deletion with `--cascade=foreground`.
 */
function needsPods(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): boolean {
  const { replicasets } = readTopology(snapshot.config);
  const isKnown = replicasets[replicaSetUuidOf(snapshot, replicaSet)] !== undefined;
  return isKnown || mayHoldUnreadConfig(snapshot, replicaSet);
}

export function keepStatefulSet(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
): readonly Verdict[] {
  const { name } = replicaSet.metadata;
  const found = statefulSetOf(snapshot, replicaSet);
  if (found === undefined && isIdentityOpen(snapshot, replicaSet)) {
    return [
      wait(
        'ConfigUnknown',
        `ReplicaSet ${name} is waiting for an instance to report the cluster config.`,
      ),
    ];
  }
  // No pods are created for a set that is being removed and never had any.
  if (isLeaving(snapshot, replicaSet) && found === undefined && !needsPods(snapshot, replicaSet)) {
    return [];
  }
  const replicas = chooseReplicas(snapshot, replicaSet, found);
  const record = planRollout(snapshot).records.get(name);
  if (record === undefined) {
    return [wait('ApplyingStatefulSet', `Kubernetes has not yet observed StatefulSet ${name}.`)];
  }
  const wish = {
    cluster: snapshot.cluster,
    replicaSet,
    clusterUuid: clusterUuidOf(snapshot),
    replicaSetUuid: replicaSetUuidOf(snapshot, replicaSet),
    replicas,
    mountsTls: mountsTls(snapshot),
    platformAssignsUser: snapshot.operator.platformAssignsUser,
    found,
  };
  const mistake = checkInstancePods(wish);
  if (mistake !== undefined) return [{ kind: 'refuse', ...mistake }];
  const intent = buildStatefulSet({ ...wish, ...withSettings(wish, record.template.settings) });
  const actions = applyNeeded(snapshot, 'statefulSets', recordRevisions(intent, record));
  if (actions.length === 0) return [];
  const message = `Applying StatefulSet ${name} with ${replicas} replicas.`;
  return [act(actions, 'ApplyingStatefulSet', message)];
}

/**
 * Whether the replica set's UUID cannot be determined yet. That is so if neither its status nor a PVC records one, and
 * a cluster config that no instance has reported yet may contain one.
 */
function isIdentityOpen(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): boolean {
  return !isIdentified(snapshot, replicaSet) && mayHideConfig(snapshot);
}

function chooseReplicas(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
  found: StatefulSet | undefined,
): number {
  const slots = podSlotsOf(snapshot, replicaSet);
  // Every instance in the cluster config gets a pod, even beyond `spec.replicas`. For example, a Cluster may have been
  // deleted and recreated with fewer replicas, while the PVC of a surplus instance holds the only copy of some rows.
  const known = slots.findLastIndex(({ server }) => server !== undefined) + 1;
  const wanted = Math.max(
    wantedMembers(snapshot, replicaSet),
    known,
    rememberedSize(snapshot, replicaSet),
  );
  const present = found?.spec.replicas;
  if (present === undefined) return wanted;
  if (replicaSet.metadata.deletionTimestamp !== undefined) return Math.max(present, known);
  if (wanted >= present) return wanted;
  const last = slots[present - 1];
  return last !== undefined && mayVacate(snapshot, last) ? present - 1 : present;
}

function mayVacate(snapshot: ClusterSnapshot, slot: PodSlot): boolean {
  if (slot.server !== undefined) return false;
  // Before the bootstrap, no config lists the pod's instance, so the pod can be removed. That is unsafe once the first
  // config is being committed, because that config may list the instance.
  if (snapshot.config === undefined) return !isBootstrapped(snapshot) && isUntouched(snapshot);
  return isSettled(snapshot);
}

function isUntouched(snapshot: ClusterSnapshot): boolean {
  return snapshot.instances.every(
    ({ answer }) =>
      answer.kind === 'status' &&
      answer.status.preparedChangeId === null &&
      answer.status.config.version === 0,
  );
}
