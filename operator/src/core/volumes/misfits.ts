/** Finds the volumes that no longer match the spec: in their storage class, their size, or the nodes that reach them. */
import type { KubeObject, PersistentVolumeClaim, StatefulSet } from '../../api/kube-object.ts';
import { parseBytes, parseQuantity } from '../../api/quantity.ts';
import type { ReplicaSet, ReplicaSetStatus } from '../../api/v1alpha1/replica-set.ts';
import { isTerminating, viewEtcd } from '../etcd/view.ts';
import { wantedProvider } from '../failover/state-provider.ts';
import { findNamed, once } from '../lookup.ts';
import { etcdName, podName, pvcName } from '../resources/names.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { isLeaving, memberSets, statefulSetOf } from '../spec/wanted-sets.ts';
import { countTemporary, moveOf } from './temporary-members.ts';

/** The volumes of one replica set, or of the managed etcd. */
export interface VolumeGroup {
  /** The name of the StatefulSet. */
  readonly name: string;
  readonly owner: KubeObject;
  /** Undefined for etcd. */
  readonly replicaSet: ReplicaSet | undefined;
  readonly statefulSet: StatefulSet | undefined;
  /** The number of members that stay, without the temporary ones. */
  readonly replicas: number;
  readonly volume: {
    readonly size?: string | undefined;
    readonly maxSize?: string | undefined;
    readonly storageClassName?: string | undefined;
  };
  /** The members that stay, and whose volumes must be replaced. */
  readonly misfits: readonly Misfit[];
  readonly temporaryMisfits: readonly Misfit[];
}

export interface Misfit {
  readonly pod: string;
  readonly claim: PersistentVolumeClaim;
  /** A clause about the PVC, which follows "because". */
  readonly why: string;
  readonly isOversized: boolean;
  /** Whether the pod could not be scheduled beside this volume with its new settings. */
  readonly isUnreachable: boolean;
}

type Declared = Omit<VolumeGroup, 'misfits' | 'temporaryMisfits'>;

export const volumeGroups = once((snapshot: ClusterSnapshot): readonly VolumeGroup[] =>
  [...ofReplicaSets(snapshot), ...ofEtcd(snapshot)].map((group) => {
    const { name, replicas } = group;
    const between = (from: number, length: number): readonly Misfit[] =>
      podsOf(name, from, length).flatMap((pod) => findMisfit(snapshot, group, pod) ?? []);
    const temporaryMisfits = between(replicas, countTemporary(snapshot, name));
    return { ...group, misfits: between(0, replicas), temporaryMisfits };
  }),
);

const groupsByName = once(
  (snapshot: ClusterSnapshot) => new Map(volumeGroups(snapshot).map((one) => [one.name, one])),
);

export function volumeGroupOf(snapshot: ClusterSnapshot, name: string): VolumeGroup | undefined {
  return groupsByName(snapshot).get(name);
}

export function misfitOf(snapshot: ClusterSnapshot, pod: string): Misfit | undefined {
  const group = volumeGroupOf(snapshot, pod.slice(0, pod.lastIndexOf('-')));
  return group && [...group.misfits, ...group.temporaryMisfits].find((one) => one.pod === pod);
}

export function podsOf(statefulSet: string, from: number, length: number): string[] {
  return Array.from({ length }, (_, index) => podName(statefulSet, from + index));
}

function ofReplicaSets(snapshot: ClusterSnapshot): readonly Declared[] {
  return memberSets(snapshot).flatMap((replicaSet) => {
    const { metadata, spec } = replicaSet;
    if (spec.volume === undefined) return [];
    const statefulSet = statefulSetOf(snapshot, replicaSet);
    const replicas = isLeaving(snapshot, replicaSet) ? 0 : spec.replicas;
    const { volume } = spec;
    return [{ name: metadata.name, owner: replicaSet, replicaSet, statefulSet, replicas, volume }];
  });
}

function ofEtcd(snapshot: ClusterSnapshot): readonly Declared[] {
  const { cluster } = snapshot;
  const provider = wantedProvider(snapshot);
  if (provider.kind !== 'usable' || provider.managedReplicas === undefined) return [];
  return [
    {
      name: etcdName(cluster.metadata.name),
      owner: cluster,
      replicaSet: undefined,
      statefulSet: viewEtcd(snapshot).statefulSet,
      replicas: provider.managedReplicas,
      volume: cluster.spec.failover.stateProvider?.etcd?.managed?.volume ?? {},
    },
  ];
}

function findMisfit(snapshot: ClusterSnapshot, group: Declared, pod: string): Misfit | undefined {
  const claim = findNamed(snapshot.claims, pvcName(pod));
  if (claim?.status?.phase !== 'Bound') return undefined;
  const isMoving = moveOf(snapshot, group.name)?.phase === 'Moving';
  if (isTerminating(claim) && !isMoving) return undefined;
  const place = snapshot.unreachableVolumes?.get(claim.metadata.name);
  const size = whyOversized(group, claim);
  const what = [whyOtherClass(group, claim), size, place].filter((one) => one !== undefined);
  // A revert cannot undo the deletion of a PVC, so that replacement is finished in any case.
  if (what.length === 0 && !isTerminating(claim)) return undefined;
  const why = `PVC ${claim.metadata.name} ${what.join(', and ') || 'is being deleted'}`;
  return { pod, claim, why, isOversized: size !== undefined, isUnreachable: place !== undefined };
}

/** Any class matches a spec that names none, because Kubernetes writes the default of the day into each PVC. */
function whyOtherClass(
  { volume: { storageClassName: wanted }, statefulSet }: Declared,
  { metadata, spec }: PersistentVolumeClaim,
): string | undefined {
  if (wanted === undefined || spec.storageClassName === wanted) return undefined;
  // An admission webhook has chosen this class, and would choose it for the next PVC too.
  const isRewritten =
    pvcTemplateOf(statefulSet)?.storageClassName === wanted &&
    Date.parse(metadata.creationTimestamp ?? '') >
      Date.parse(statefulSet?.metadata.creationTimestamp ?? '');
  if (isRewritten) return undefined;
  return `has storage class ${spec.storageClassName || 'none'} instead of ${wanted}`;
}

function whyOversized(group: Declared, claim: PersistentVolumeClaim): string | undefined {
  const { size, maxSize } = group.volume;
  if (size === undefined) return undefined;
  const present = claim.status?.capacity?.['storage'] ?? 0;
  // A provisioner may give more than was requested, and a request that was never met can be lowered in place.
  const sizes = [present, requestOf(claim.spec)];
  if (maxSize !== undefined) sizes.push(declaredSizeOf(group, claim) ?? size);
  const isLarger = sizes.every((one) => parseQuantity(one) > Math.ceil(parseBytes(size)));
  return isLarger ? `has ${present} instead of ${size}` : undefined;
}

function declaredSizeOf(
  { replicaSet, statefulSet }: Declared,
  { metadata }: PersistentVolumeClaim,
): string | undefined {
  const known = replicaSet?.status?.declaredSizes?.find(({ pvcUid }) => pvcUid === metadata.uid);
  const template = pvcTemplateOf(statefulSet);
  return known?.size ?? (template && requestOf(template));
}

/** A PVC that may grow by itself does not show which `volume.size` it was made for, so the status remembers that. */
export function rememberDeclaredSizes(
  snapshot: ClusterSnapshot,
  { metadata: { name } }: ReplicaSet,
): Pick<ReplicaSetStatus, 'declaredSizes'> {
  const group = volumeGroupOf(snapshot, name);
  const { size, maxSize } = group?.volume ?? {};
  if (group === undefined || size === undefined || maxSize === undefined) return {};
  const pods = podsOf(name, 0, group.replicas + countTemporary(snapshot, name));
  const declaredSizes = pods.flatMap((pod) => {
    const claim = findNamed(snapshot.claims, pvcName(pod));
    if (claim?.metadata.uid === undefined) return [];
    const former = whyOversized(group, claim) && declaredSizeOf(group, claim);
    return [{ pvcUid: claim.metadata.uid, size: former ?? size }];
  });
  return declaredSizes.length === 0 ? {} : { declaredSizes };
}

export function pvcTemplateOf(
  statefulSet: StatefulSet | undefined,
): PersistentVolumeClaim['spec'] | undefined {
  return statefulSet?.spec.volumeClaimTemplates?.[0]?.spec;
}

function requestOf({ resources }: PersistentVolumeClaim['spec']): string {
  return String(resources?.requests?.['storage'] ?? 0);
}

/** Whether a new PVC would not match the spec. One that is too small is expanded later, unless it replaces another. */
export function hasOutdatedTemplate({ statefulSet, volume, misfits }: VolumeGroup): boolean {
  const template = pvcTemplateOf(statefulSet);
  if (template === undefined) return false;
  if (template.storageClassName !== volume.storageClassName) return true;
  if (volume.size === undefined) return false;
  const excess = parseQuantity(requestOf(template)) - parseBytes(volume.size);
  return excess >= 1 || (excess <= -1 && misfits.length > 0);
}
