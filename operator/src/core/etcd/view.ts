/**
 * Describes the managed etcd. For each StatefulSet ordinal, it combines the pod, the PVC, the entry in etcd's member
 * list and the status that the member reports.
 */
import type { PersistentVolumeClaim, Pod, StatefulSet } from '../../api/kube-object.ts';
import type { Cluster, ClusterStatus } from '../../api/v1alpha1/cluster.ts';
import { clusterUuidOf } from '../identity.ts';
import { isVolumeUnreachable } from '../repair/leaving-volume.ts';
import { etcdFlag, etcdPeerUrl } from '../resources/build-etcd.ts';
import {
  ETCD_MEMBERS_MAX,
  etcdName,
  MEMORY,
  ordinalOf,
  PORTS,
  PVC_LABELS,
  podName,
  pvcName,
} from '../resources/names.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { ownershipOf } from '../spec/wanted-sets.ts';
import type { EtcdMember, EtcdStatus } from './facts.ts';

type MemberRecord = NonNullable<ClusterStatus['etcdMembers']>[number];

export interface EtcdSlot {
  readonly ordinal: number;
  /** The name of both the pod and the member. */
  readonly name: string;
  readonly pod: Pod | undefined;
  readonly claim: PersistentVolumeClaim | undefined;
  /** The member's client URL. It is empty while the pod is not running. */
  readonly endpoint: string;
  readonly status: EtcdStatus | undefined;
  /** This pod's entry in etcd's member list. It is undefined if there is no entry, or etcd has no quorum. */
  readonly member: EtcdMember | undefined;
  /** The member's record in the Cluster's status, from when it was last seen as a healthy voter. */
  readonly record: MemberRecord | undefined;
  /** True if the etcd process in this pod has another identity than the one that the member list has for the pod. */
  readonly isForeign: boolean;
  readonly isHealthy: boolean;
  /** Whether a pod with the spec's settings could not be scheduled beside its volume. */
  readonly isUnreachable: boolean;
}

export interface EtcdView {
  readonly statefulSet: StatefulSet | undefined;
  readonly replicas: number;
  readonly isRebuilding: boolean;
  readonly slots: readonly EtcdSlot[];
  /** The client URL of a member that has a quorum, preferably the leader. It is undefined if no member has a quorum. */
  readonly quorum: string | undefined;
  readonly nowMs: number;
}

export function viewEtcd(snapshot: ClusterSnapshot): EtcdView {
  const { cluster } = snapshot;
  const name = etcdName(cluster.metadata.name);
  const found = snapshot.statefulSets.find(({ metadata }) => metadata.name === name);
  const isOurs = ownershipOf(found, cluster.metadata.name, cluster.metadata.uid) === 'ours';
  const statefulSet = isOurs ? found : undefined;
  const witness = chooseWitness(snapshot.etcdStatuses);
  const slots = Array.from({ length: ETCD_MEMBERS_MAX }, (_, ordinal) =>
    viewSlot(snapshot, ordinal, witness),
  );
  return {
    statefulSet,
    replicas: statefulSet?.spec.replicas ?? 0,
    isRebuilding: statefulSet?.metadata.annotations?.[MEMORY.etcdRebuild] !== undefined,
    slots,
    quorum: slots.find(({ status }) => status !== undefined && status === witness)?.endpoint,
    nowMs: snapshot.nowMs,
  };
}

/**
 * Chooses the status whose member list is trusted. A member that lost its data may have founded a new etcd cluster, and
 * then lists only itself. The longest list therefore wins.
 */
function chooseWitness(statuses: ReadonlyMap<string, EtcdStatus>): EtcdStatus | undefined {
  const leads = (status: EtcdStatus): number => Number(status.memberId === status.leaderId);
  const size = (status: EtcdStatus): number => status.members?.length ?? 0;
  return [...statuses.values()]
    .filter((status) => size(status) > 0)
    .toSorted((a, b) => size(b) - size(a) || leads(b) - leads(a))[0];
}

function viewSlot(
  snapshot: ClusterSnapshot,
  ordinal: number,
  witness: EtcdStatus | undefined,
): EtcdSlot {
  const { cluster } = snapshot;
  const name = podName(etcdName(cluster.metadata.name), ordinal);
  const pod = snapshot.pods.find(({ metadata }) => metadata.name === name);
  const status = snapshot.etcdStatuses.get(name);
  const urls = [etcdPeerUrl(cluster, ordinal), etcdPeerUrl(cluster, ordinal, 'require')];
  const member = witness?.members?.find(({ peerUrl }) => urls.includes(peerUrl));
  const isForeign = isStranger(status, member, witness);
  return {
    ordinal,
    name,
    pod,
    claim: snapshot.claims.find(({ metadata }) => metadata.name === pvcName(name)),
    endpoint: (pod && etcdPodEndpoint(pod)) ?? '',
    status,
    member,
    record: cluster.status?.etcdMembers?.find((record) => record.name === name),
    isForeign,
    isUnreachable: isVolumeUnreachable(snapshot, name),
    isHealthy:
      member !== undefined &&
      !isForeign &&
      status !== undefined &&
      status.leaderId !== '0' &&
      pod?.metadata.deletionTimestamp === undefined,
  };
}

function isStranger(
  status: EtcdStatus | undefined,
  member: EtcdMember | undefined,
  witness: EtcdStatus | undefined,
): boolean {
  if (status === undefined || witness === undefined) return false;
  if (status.clusterId !== witness.clusterId || status.memberId !== member?.id) return true;
  return status.members?.every(({ id }) => id !== witness.memberId) ?? false;
}

/**
 * Returns an etcd pod's client URL, or undefined if the pod is not running. The URL uses the pod's IP address, because
 * DNS caches can hide a new pod for half a minute.
 */
export function etcdPodEndpoint({ spec, status }: Pod): string | undefined {
  const address = status?.podIP;
  if (status?.phase !== 'Running' || address === undefined) return undefined;
  const hasTls = etcdFlag(spec, 'listen-client-urls')?.includes('https:') === true;
  return `${hasTls ? 'https' : 'http'}://${address.includes(':') ? `[${address}]` : address}:${PORTS.etcdClient}`;
}

export function isEtcdPod(cluster: Cluster, { metadata }: Pod): boolean {
  const ordinal = ordinalOf(metadata.name) ?? 0;
  return metadata.name === podName(etcdName(cluster.metadata.name), ordinal);
}

export function isVoter({ member }: EtcdSlot): boolean {
  return member?.isLearner === false;
}

export function isTerminating(object: Pod | PersistentVolumeClaim | undefined): boolean {
  return object?.metadata.deletionTimestamp !== undefined;
}

/** Returns the number of members that etcd had before its StatefulSet was deleted, judging by the PVCs that remain. */
export function retainedSize(snapshot: ClusterSnapshot, { slots }: EtcdView): number {
  const uuid = clusterUuidOf(snapshot);
  const last = slots.findLast(
    ({ claim }) =>
      claim?.metadata.labels?.[PVC_LABELS.clusterUuid] === uuid && !isTerminating(claim),
  );
  return (last?.ordinal ?? -1) + 1;
}

/**
 * Returns a record of each etcd member and its PVC for the Cluster's status. A later reconcile uses the records to
 * detect that a member's PVC was replaced.
 */
export function recordMembers(snapshot: ClusterSnapshot): MemberRecord[] | undefined {
  const { slots, replicas } = viewEtcd(snapshot);
  const records = slots.slice(0, replicas).flatMap((slot) => {
    const { name, member, claim, record } = slot;
    const volumeUid = claim?.metadata.uid;
    if (!slot.isHealthy || member?.isLearner !== false || volumeUid === undefined) {
      return record ?? [];
    }
    return [{ name, id: member.id, volumeUid }];
  });
  return records.length === 0 ? undefined : records;
}
