/**
 * Lets users correct a wrong storage class, as long as no volume has been provisioned with it.
 *
 * Kubernetes allows editing neither a StatefulSet's PVC template nor a PVC's class. So this rule deletes the
 * StatefulSet without its pods, and then the unbound PVCs. A bound PVC is never deleted. The rule that recreates the
 * StatefulSet runs after this one, so the old PVCs are gone by then, and the StatefulSet creates new ones.
 */

import type { KubeObject, PersistentVolumeClaim } from '../../../api/kube-object.ts';
import { findNamed, indexBy } from '../../lookup.ts';
import { etcdName, ordinalOf, PVC_LABELS, podName, pvcName } from '../../resources/names.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';
import { memberSets, ownershipOf } from '../../spec/wanted-sets.ts';
import type { Action, Verdict } from '../../verdict.ts';
import { act, wait } from '../../verdict.ts';

interface DesiredStorageClass {
  readonly statefulSet: string;
  readonly owner: KubeObject;
  /** Undefined means the default storage class. */
  readonly storageClass: string | undefined;
}

const REASON = 'CorrectingStorageClass';

export function correctStorageClasses(snapshot: ClusterSnapshot): readonly Verdict[] {
  const { cluster } = snapshot;
  const desiredClasses = memberSets(snapshot).flatMap((owner): readonly DesiredStorageClass[] => {
    const { volume } = owner.spec;
    if (volume === undefined) return [];
    return [{ statefulSet: owner.metadata.name, owner, storageClass: volume.storageClassName }];
  });
  const etcd = cluster.spec.failover.stateProvider?.etcd?.managed;
  if (etcd !== undefined) {
    const storageClass = etcd.volume?.storageClassName;
    desiredClasses.push({
      statefulSet: etcdName(cluster.metadata.name),
      owner: cluster,
      storageClass,
    });
  }
  return desiredClasses.flatMap((desired) => correct(snapshot, desired));
}

function correct(snapshot: ClusterSnapshot, desired: DesiredStorageClass): readonly Verdict[] {
  const { statefulSet: name, storageClass } = desired;
  const found = findNamed(snapshot.statefulSets, name);
  const ownership = ownershipOf(found, snapshot.cluster.metadata.name, desired.owner.metadata.uid);
  if (ownership === 'foreign') return [];
  if (ownership === 'leaving')
    return [wait('StatefulSetLeaving', `StatefulSet ${name} is being deleted.`)];
  const others = pvcsOf(snapshot, name).filter(
    ({ spec }) => spec.storageClassName !== storageClass,
  );
  const wanted = describeClass(storageClass);
  const present = found?.spec.volumeClaimTemplates?.[0]?.spec.storageClassName;
  if (found !== undefined && present !== storageClass) {
    const bound = others.find((claim) => !isUnbound(claim));
    if (bound !== undefined) {
      const message = `volume.storageClassName of ${name} cannot be changed to ${wanted}, because PVC ${bound.metadata.name} is bound: set it back to ${describeClass(present)}.`;
      return [{ kind: 'refuse', reason: 'StorageClassFixed', message }];
    }
    const message = `StatefulSet ${name} is being recreated with ${wanted}.`;
    return [act([discard('statefulSets', found)], REASON, message)];
  }
  // If the spec names no class, the PVCs are left alone. Kubernetes writes the default class's name into them, so a
  // comparison with the spec would always find a difference.
  if (found !== undefined && storageClass === undefined) return [];
  const actions = others.filter(isUnbound).map((claim) => discard('claims', claim));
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
