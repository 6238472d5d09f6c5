/**
 * Resizes the volumes of instances and of the managed etcd to the `volume.size` in the spec. A StatefulSet's PVC
 * templates are immutable, so this rule edits the PVCs themselves, including those of pods that are added later. The
 * storage driver then grows the volumes, usually while they are in use. Users can lower the size again if the volume has
 * not grown yet. One that has must be replaced (see `volumes/plan-moves.ts`).
 */

import type { PersistentVolumeClaim } from '../../../api/kube-object.ts';
import { LABELS } from '../../../api/names.ts';
import { parseBytes } from '../../../api/quantity.ts';
import { findNamed, instancesOf } from '../../lookup.ts';
import { etcdName, pvcName } from '../../resources/names.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';
import { memberSets } from '../../spec/wanted-sets.ts';
import type { Action, Verdict } from '../../verdict.ts';
import { act, wait } from '../../verdict.ts';
import { isToBeReplaced } from '../../volumes/blockers.ts';

/** Polling can be slow, because a watch event arrives when a PVC changes. */
const RESIZE_POLL_MS = 10_000;

export function resizeVolumes(snapshot: ClusterSnapshot): readonly Verdict[] {
  const { metadata, spec } = snapshot.cluster;
  const ofSets = memberSets(snapshot).flatMap(({ metadata: { name }, spec: { volume } }) => {
    // `growVolumes` sizes these, which may rightly be larger than `volume.size`.
    if (volume?.maxSize !== undefined) return [];
    const pods = instancesOf(snapshot.instances, name).map(({ podName }) => podName);
    return resizeOf(snapshot, { owner: `ReplicaSet ${name}`, size: volume?.size, pods });
  });
  const ofEtcd = resizeOf(snapshot, {
    owner: `StatefulSet ${etcdName(metadata.name)}`,
    size: spec.failover.stateProvider?.etcd?.managed?.volume?.size,
    pods: snapshot.pods
      .filter((pod) => pod.metadata.labels?.[LABELS.component] === 'etcd')
      .map((pod) => pod.metadata.name),
  });
  return [...ofSets, ...ofEtcd];
}

interface Volumes {
  readonly owner: string;
  readonly size: string | undefined;
  readonly pods: readonly string[];
}

function resizeOf(snapshot: ClusterSnapshot, { owner, size, pods }: Volumes): readonly Verdict[] {
  if (size === undefined) return [];
  const claims = pods
    .filter((pod) => !isToBeReplaced(snapshot, pod))
    .flatMap((pod) => findPvc(snapshot, pod));
  const actions = claims
    .filter((claim) => judgeSize(claim, size) === 'other')
    .map((claim): Action => ({ kind: 'resize-claim', name: claim.metadata.name, size }));
  if (actions.length > 0) {
    return [act(actions, 'ResizingVolumes', `Resizing the volumes of ${owner} to ${size}.`)];
  }
  const growing = claims.find((claim) => judgeSize(claim, size) === 'growing');
  if (growing === undefined) return [];
  const message = `PVC ${growing.metadata.name} is growing to ${size}; see kubectl describe pvc/${growing.metadata.name} for its progress.`;
  return [wait('ResizingVolumes', message, RESIZE_POLL_MS)];
}

/** Returns the pod's data PVC if it is bound, and otherwise nothing, because only a bound PVC can be resized. */
function findPvc({ claims }: ClusterSnapshot, pod: string): readonly PersistentVolumeClaim[] {
  const claim = findNamed(claims, pvcName(pod));
  return claim?.status?.phase === 'Bound' ? [claim] : [];
}

function judgeSize(
  { spec, status }: PersistentVolumeClaim,
  size: string,
): 'fits' | 'larger' | 'other' | 'growing' {
  const wanted = parseBytes(size);
  const asked = parseBytes(String(spec.resources?.requests?.['storage']));
  const present = parseBytes(String(status?.capacity?.['storage']));
  // A pre-provisioned volume may be larger than its PVC requested.
  if (asked <= wanted && present >= wanted) return 'fits';
  if (asked > wanted && present > wanted) return 'larger';
  return asked === wanted ? 'growing' : 'other';
}
