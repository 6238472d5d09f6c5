/**
 * Makes new PVCs follow an edited `volume` or `inheritedMetadata`. Kubernetes allows editing neither a StatefulSet's PVC template nor a PVC's
 * class. So this rule deletes the StatefulSet without its pods, and then the unbound PVCs of another class. The rule that
 * recreates the StatefulSet runs after this one, so those PVCs are gone by then, and the StatefulSet creates new ones.
 *
 * A bound PVC is never deleted here. `volumes/plan-moves.ts` replaces those.
 */

import type { KubeObject, PersistentVolumeClaim } from '../../../api/kube-object.ts';
import type { ReplicaSet, ReplicaSetStatus } from '../../../api/v1alpha1/replica-set.ts';
import { findNamed, indexBy } from '../../lookup.ts';
import { hasInherited } from '../../resources/inherited-metadata.ts';
import { ordinalOf, PVC_LABELS, podName, pvcName } from '../../resources/names.ts';
import { stableSettingsOf } from '../../rollout/revisions.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';
import { ownershipOf } from '../../spec/wanted-sets.ts';
import type { Action, Verdict } from '../../verdict.ts';
import { act, wait } from '../../verdict.ts';
import { judgeSize } from '../../volumes/blockers.ts';
import {
  hasOutdatedTemplate,
  type VolumeGroup,
  volumeGroupOf,
  volumeGroups,
} from '../../volumes/misfits.ts';

const REASON = 'CorrectingStorageClass';

export function updatePvcTemplates(snapshot: ClusterSnapshot): readonly Verdict[] {
  return volumeGroups(snapshot).flatMap((group) => update(snapshot, group));
}

/** The settings that a held or failed update returns to must outlive the StatefulSet that records them. */
export function rememberStableSettings(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
): Pick<ReplicaSetStatus, 'stableSettings'> {
  const group = volumeGroupOf(snapshot, replicaSet.metadata.name);
  if (group === undefined) return {};
  const { statefulSet } = group;
  const isRecreated =
    statefulSet === undefined ||
    mustRecreate(snapshot, group) ||
    (statefulSet.metadata.deletionTimestamp !== undefined &&
      replicaSet.status?.stableSettings !== undefined);
  const stableSettings = isRecreated ? stableSettingsOf(replicaSet, statefulSet) : undefined;
  return stableSettings === undefined ? {} : { stableSettings };
}

/** A size that the data may not fit stays out of the template, because a repair would get such a volume too. */
function mustRecreate(snapshot: ClusterSnapshot, group: VolumeGroup): boolean {
  if (!hasOutdatedTemplate(group)) return hasOutdatedMetadata(snapshot, group);
  return judgeSize(snapshot, group) === undefined;
}

/** The pod template gets the metadata first, which shows that Kubernetes will accept the recreated StatefulSet. */
function hasOutdatedMetadata({ cluster }: ClusterSnapshot, group: VolumeGroup): boolean {
  const { template, volumeClaimTemplates: [pvc] = [] } = group.statefulSet?.spec ?? {};
  if (template === undefined || pvc === undefined || group.replicas === 0) return false;
  return hasInherited(cluster, template.metadata) && !hasInherited(cluster, pvc.metadata);
}

function update(snapshot: ClusterSnapshot, group: VolumeGroup): readonly Verdict[] {
  const { name, owner, volume } = group;
  const storageClass = volume.storageClassName;
  const found = findNamed(snapshot.statefulSets, name);
  const ownership = ownershipOf(found, snapshot.cluster.metadata.name, owner.metadata.uid);
  if (ownership === 'foreign') return [];
  if (ownership === 'leaving')
    return [wait('StatefulSetLeaving', `StatefulSet ${name} is being deleted.`)];
  const wanted = describeClass(storageClass);
  if (found !== undefined && hasOutdatedTemplate(group)) {
    const message = `StatefulSet ${name} is being recreated for volumes of ${volume.size ?? 'the default size'} in ${wanted}. Its pods keep running.`;
    return mustRecreate(snapshot, group)
      ? [act([discard('statefulSets', found)], REASON, message)]
      : [];
  }
  if (found !== undefined && hasOutdatedMetadata(snapshot, group)) {
    const message = `StatefulSet ${name} is being recreated, so that new PVCs get spec.inheritedMetadata. Its pods keep running.`;
    return [act([discard('statefulSets', found)], 'UpdatingMetadata', message)];
  }
  // If the spec names no class, the PVCs are left alone. Kubernetes writes the default class's name into them, so a
  // comparison with the spec would always find a difference.
  if (found !== undefined && storageClass === undefined) return [];
  const actions = pvcsOf(snapshot, name)
    .filter((claim) => claim.spec.storageClassName !== storageClass && isUnbound(claim))
    .map((claim) => discard('claims', claim));
  if (actions.length === 0) return [];
  return [act(actions, REASON, `The unbound PVCs of ${name} are being recreated with ${wanted}.`)];
}

const withoutOrdinal = indexBy<KubeObject>(({ metadata }) => /^(.*)-\d+$/.exec(metadata.name)?.[1]);

function pvcsOf({ claims }: ClusterSnapshot, set: string): readonly PersistentVolumeClaim[] {
  return withoutOrdinal(claims, pvcName(set)).filter(
    ({ metadata }) =>
      metadata.name === pvcName(podName(set, ordinalOf(metadata.name) ?? 0)) &&
      metadata.deletionTimestamp === undefined,
  );
}

/**
 * Whether the PVC is unbound and safe to delete. A PVC that a user prepared is not: it may be unbound only while
 * a volume is being restored into it. So the PVC must come from the operator's StatefulSet, and have no data source.
 */
function isUnbound({ metadata, spec, status }: PersistentVolumeClaim): boolean {
  const isOwn = metadata.labels?.[PVC_LABELS.clusterUuid] !== undefined;
  const isEmpty = !('dataSource' in spec || 'dataSourceRef' in spec);
  const isPending = (status?.phase ?? 'Pending') === 'Pending' && (spec.volumeName ?? '') === '';
  return isOwn && isEmpty && isPending;
}

function discard(resource: 'statefulSets' | 'claims', { metadata }: KubeObject): Action {
  const { name, uid = '', resourceVersion = '' } = metadata;
  return { kind: 'discard', resource, name, uid, resourceVersion };
}

function describeClass(storageClass: string | undefined): string {
  return storageClass === undefined ? 'the default storage class' : `storage class ${storageClass}`;
}
