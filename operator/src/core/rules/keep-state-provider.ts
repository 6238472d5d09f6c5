/**
 * Manages the etcd that the operator runs for a cluster as its state provider. This rule creates that etcd before the
 * instances, which cannot bootstrap without it, and later resizes, repairs and compacts it. To resize a running etcd,
 * the rule changes its member list first, and the size of the StatefulSet then follows that list.
 */
import { dialsTls } from '@tonearm/runtime/internal/contract';
import { applyNeeded } from '../apply-needed.ts';
import { isNearQuota, planMaintenance } from '../etcd/plan-maintenance.ts';
import { etcdStep, hasLostQuorumForGood, planMembers, toDelete } from '../etcd/plan-members.ts';
import { maintainedMembers } from '../etcd/report.ts';
import { type EtcdView, retainedSize, viewEtcd } from '../etcd/view.ts';
import { configuredEtcdSize, wantedProvider } from '../failover/state-provider.ts';
import { clusterUuidOf, inheritedSets } from '../identity.ts';
import { isBootstrapped } from '../progress.ts';
import {
  buildEtcdService,
  buildEtcdStatefulSet,
  checkEtcdPods,
  type DesiredEtcd,
  etcdFlag,
} from '../resources/build-etcd.ts';
import { buildEtcdNetworkPolicy } from '../resources/build-etcd-network-policy.ts';
import { ETCD_MEMBERS_MAX, etcdName } from '../resources/names.ts';
import { planRollout } from '../rollout/plan-rollout.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { etcdTlsOf } from '../tls/etcd-tls.ts';
import { tlsModeOf } from '../tls/state.ts';
import { type Action, act, type Verdict, wait } from '../verdict.ts';
import { mayMove } from '../volumes/blockers.ts';
import { volumeGroupOf } from '../volumes/misfits.ts';
import { countTemporary, moveOf } from '../volumes/temporary-members.ts';
import { keepPolicy } from './keep-network-policy.ts';

type Shape = Pick<DesiredEtcd, 'replicas' | 'joining' | 'isRebuilding'>;

export function keepStateProvider(snapshot: ClusterSnapshot): readonly Verdict[] {
  const { cluster } = snapshot;
  const view = viewEtcd(snapshot);
  const wanted = wantedSize(snapshot, view);
  if (wanted === undefined) return [];
  const mistake = checkEtcdPods(cluster);
  if (mistake !== undefined) return [{ kind: 'refuse', ...mistake }];
  // etcd does not shrink below the number of endpoints in the cluster config, because instances still use them.
  const name = etcdName(cluster.metadata.name);
  const withTemporary = Math.min(wanted + countTemporary(snapshot, name), ETCD_MEMBERS_MAX);
  const size = Math.max(withTemporary, configuredEtcdSize(snapshot));
  const shape = chooseShape(snapshot, view, size);
  const statefulSet = buildEtcdStatefulSet({
    cluster,
    clusterUuid: clusterUuidOf(snapshot),
    image: chooseImage(snapshot, view),
    tls: etcdTlsOf(snapshot),
    platformAssignsUser: snapshot.operator.platformAssignsUser,
    placedLike: formerPlacement(snapshot, view, name),
    found: view.statefulSet,
    ...shape,
  });
  const resizing = applyNeeded(snapshot, 'statefulSets', statefulSet);
  const actions = [
    ...applyNeeded(snapshot, 'services', buildEtcdService(cluster)),
    ...keepNetworkPolicy(snapshot),
    ...resizing,
  ];
  const message = `Applying StatefulSet ${name} with ${shape.replicas} etcd members.`;
  const applying = actions.length === 0 ? [] : [act(actions, 'ApplyingEtcd', message)];
  if (resizing.length > 0 || view.statefulSet === undefined) return applying;
  if (view.isRebuilding) return [...applying, clearVolumes(view)];
  const desired = {
    cluster,
    size,
    tlsMode: tlsModeOf(snapshot),
    isHeld: awaitsInstances(snapshot) || mayMove(snapshot, volumeGroupOf(snapshot, name)),
  };
  const step = planMembers(view, desired) ?? awaitQuorum(view, size);
  return [...applying, maintain(view), step].filter((verdict) => verdict !== undefined);
}

/** A member that is evicted before the move has begun must be able to return to its volume. */
function formerPlacement(
  snapshot: ClusterSnapshot,
  { statefulSet, slots }: EtcdView,
  name: string,
): DesiredEtcd['placedLike'] {
  if (moveOf(snapshot, name)?.phase === 'Moving') return undefined;
  const bound = volumeGroupOf(snapshot, name)?.misfits.find(({ isUnreachable }) => isUnreachable);
  return bound && (statefulSet?.spec.template ?? slots.find((one) => one.name === bound.pod)?.pod);
}

/**
 * Instances can leave a state provider only while it runs. So if the spec has dropped the managed etcd during a
 * hibernation, that etcd is started once more.
 */
function wantedSize(snapshot: ClusterSnapshot, { statefulSet }: EtcdView): number | undefined {
  const provider = wantedProvider(snapshot);
  const wanted = provider.kind === 'usable' ? provider.managedReplicas : undefined;
  if (wanted !== undefined || statefulSet !== undefined) return wanted;
  return configuredEtcdSize(snapshot) || undefined;
}

/**
 * Whether restarts of etcd must wait for the instances' rolling update. Turning TLS on or off restarts both the etcd
 * pods and the instance pods. The instances go first, because their leaders need a working etcd to switch over.
 */
function awaitsInstances(snapshot: ClusterSnapshot): boolean {
  if (snapshot.tls?.stored === undefined || dialsTls(tlsModeOf(snapshot))) return false;
  return planRollout(snapshot).status !== undefined;
}

function chooseShape(snapshot: ClusterSnapshot, view: EtcdView, size: number): Shape {
  const { statefulSet, slots, quorum } = view;
  // A recreated StatefulSet gets as many pods as etcd had before, judging by the retained PVCs, even if the spec wants
  // more. The extra pods would start without data, and could found a second etcd cluster.
  if (statefulSet === undefined && quorum === undefined)
    return { replicas: retainedSize(snapshot, view) || size };
  if (view.isRebuilding) {
    const isCleared = slots.every(({ pod, claim }) => pod === undefined && claim === undefined);
    return isCleared ? { replicas: size } : { replicas: 0, isRebuilding: true };
  }
  if (quorum === undefined) return shapeWithoutQuorum(snapshot, view, size);
  const listed = slots.filter(({ member }) => member !== undefined).map(({ ordinal }) => ordinal);
  const replicas = Math.max(Math.min(view.replicas, size), ...listed.map((ordinal) => ordinal + 1));
  // A one-member etcd has no peers to join. If it has lost its volume, it starts empty, and the Tonearm instances write
  // their records to it again.
  if (replicas === 1) return { replicas };
  const isJoining = slots.some(({ member }) => member?.name === '');
  return { replicas, joining: isJoining ? listed : ordinalsBelow(replicas) };
}

function shapeWithoutQuorum(snapshot: ClusterSnapshot, view: EtcdView, size: number): Shape {
  const template = view.statefulSet?.spec.template.spec;
  const isFormed = etcdFlag(template, 'initial-cluster-state') === 'existing';
  const isUnused = !isBootstrapped(snapshot) && inheritedSets(snapshot).length === 0;
  if ((isFormed && hasLostQuorumForGood(view)) || (isUnused && view.replicas !== size)) {
    return { replicas: 0, isRebuilding: true };
  }
  // If somebody has scaled the StatefulSet down by hand, it is scaled back up to the number of retained PVCs.
  const retained = isFormed || view.replicas === 0 ? retainedSize(snapshot, view) : 0;
  const replicas = Math.max(view.replicas, retained, 1);
  return isFormed ? { replicas, joining: ordinalsBelow(replicas) } : { replicas };
}

/** Deletes etcd's PVCs one at a time. The instances hold everything that etcd stored, and write it back afterwards. */
function clearVolumes({ slots }: EtcdView): Verdict {
  const message = 'etcd cannot get a quorum and is being recreated with empty volumes.';
  const deleteClaim = slots.map(({ claim }) => toDelete(claim)).find((one) => one !== undefined);
  if (deleteClaim === undefined) return wait('RebuildingEtcd', message);
  return etcdStep({ deleteClaim }, 'RebuildingEtcd', message);
}

function maintain(view: EtcdView): Verdict | undefined {
  const members = maintainedMembers(view);
  // An etcd member serves no requests while it defragments. So maintenance is postponed while another member is down,
  // unless the database is nearly full.
  const isUrgent = members.some((member) => member.status.isFull || isNearQuota(member));
  const call = members.length >= view.replicas || isUrgent ? planMaintenance(members) : undefined;
  return call && etcdStep({ call }, 'MaintainingEtcd', 'Compacting and defragmenting etcd.');
}

function awaitQuorum({ quorum, replicas }: EtcdView, size: number): Verdict | undefined {
  if (quorum !== undefined || replicas === size) return undefined;
  const message = `etcd will be resized from ${replicas} to ${size} members once it has a quorum and the operator can reach its pods on port 2379.`;
  return wait('WaitingForEtcd', message);
}

function keepNetworkPolicy(snapshot: ClusterSnapshot): readonly Action[] {
  const { cluster, operator } = snapshot;
  const isWanted = cluster.spec.failover.stateProvider?.etcd?.managed?.networkPolicy !== false;
  return keepPolicy(snapshot, buildEtcdNetworkPolicy(cluster, operator.namespace), isWanted);
}

/**
 * Returns the etcd image from the spec, or else the one in use, so that a newer operator's default image does not
 * upgrade a running etcd.
 */
function chooseImage(snapshot: ClusterSnapshot, view: EtcdView): string {
  const named = snapshot.cluster.spec.failover.stateProvider?.etcd?.managed?.image;
  return named ?? imageInUse(snapshot, view) ?? snapshot.operator.etcdImage;
}

function imageInUse(
  snapshot: ClusterSnapshot,
  { statefulSet, slots }: EtcdView,
): string | undefined {
  const isUsed = isBootstrapped(snapshot) || (statefulSet?.status?.readyReplicas ?? 0) > 0;
  // The pods outlive a StatefulSet that is recreated for other volumes.
  const { spec } = statefulSet?.spec.template ?? slots.find(({ pod }) => pod)?.pod ?? {};
  const container = spec?.containers.find(({ name }) => name === 'etcd');
  return isUsed ? container?.image : undefined;
}

function ordinalsBelow(count: number): readonly number[] {
  return Array.from({ length: count }, (_, ordinal) => ordinal);
}
