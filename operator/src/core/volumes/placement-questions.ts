/**
 * Lists the volumes whose pods are about to get new settings, or cannot be scheduled with them. Only for these does the
 * operator read nodes and PersistentVolumes, so that a relabelled node alone changes nothing.
 */
import type { PersistentVolumeClaim, Pod } from '../../api/kube-object.ts';
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import { viewEtcd } from '../etcd/view.ts';
import { findNamed } from '../lookup.ts';
import { podSlotsOf } from '../pods/pod-slots.ts';
import { etcdPodTemplate } from '../resources/build-etcd.ts';
import { instancePodSpec } from '../resources/build-stateful-set.ts';
import { etcdName, MEMORY, pvcName } from '../resources/names.ts';
import { activeRollback } from '../rollout/failures.ts';
import { readSets } from '../rollout/members.ts';
import { withSettings } from '../rollout/pod-settings.ts';
import { type Revision, readRevisions } from '../rollout/revisions.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { memberSets, statefulSetOf } from '../spec/wanted-sets.ts';
import { mountsTls } from '../tls/state.ts';
import { narrows, type Placement, type PlacementChange, restrictsNodes } from './placement.ts';
import { moveOf } from './temporary-members.ts';

export interface PlacementQuestion extends PlacementChange {
  readonly claim: PersistentVolumeClaim;
  /** The node on which the pod runs now. */
  readonly node: string | undefined;
  /** Whether the new settings may exclude that node, judging by the settings alone. */
  readonly isNarrowed: boolean;
}

export function placementQuestions(snapshot: ClusterSnapshot): readonly PlacementQuestion[] {
  const isRolledBack =
    snapshot.cluster.status?.rollout?.rolledBack !== undefined &&
    activeRollback(snapshot, readSets(snapshot)) !== undefined;
  return [
    ...memberSets(snapshot)
      .filter(({ spec }) => spec.volume !== undefined)
      .flatMap((replicaSet) => ofReplicaSet(snapshot, replicaSet, isRolledBack)),
    ...ofEtcd(snapshot),
  ].filter(restrictsNodes);
}

function ofReplicaSet(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
  isRolledBack: boolean,
): readonly PlacementQuestion[] {
  const owners = { cluster: snapshot.cluster, replicaSet, mountsTls: mountsTls(snapshot) };
  const { declared, stable } = readRevisions(owners, statefulSetOf(snapshot, replicaSet));
  const target = isRolledBack ? (stable ?? declared) : declared;
  const pods = podSlotsOf(snapshot, replicaSet)
    .map(({ name }) => name)
    .filter((name) => !runsWith(findNamed(snapshot.pods, name), MEMORY.revision, target.id));
  if (pods.length === 0) return [];
  const specOf = (revision: Revision | undefined): Placement | undefined =>
    revision && instancePodSpec(withSettings(owners, revision.settings));
  const former = specOf(stable);
  return ask(snapshot, { name: replicaSet.metadata.name, pods, wanted: specOf(target), former });
}

function ofEtcd(snapshot: ClusterSnapshot): readonly PlacementQuestion[] {
  const { slots, statefulSet } = viewEtcd(snapshot);
  if (slots.every(({ claim }) => claim === undefined)) return [];
  const template = etcdPodTemplate(snapshot.cluster);
  const settings = template?.metadata.annotations?.[MEMORY.etcdSettings];
  return ask(snapshot, {
    name: etcdName(snapshot.cluster.metadata.name),
    pods: slots.filter(({ pod }) => !runsWith(pod, MEMORY.etcdSettings, settings)).map(nameOf),
    wanted: template?.spec,
    former: statefulSet?.spec.template.spec,
  });
}

function nameOf({ name }: { readonly name: string }): string {
  return name;
}

function runsWith(pod: Pod | undefined, annotation: string, value: string | undefined): boolean {
  return Boolean(pod?.spec.nodeName) && pod?.metadata.annotations?.[annotation] === value;
}

interface Members {
  readonly name: string;
  readonly pods: readonly string[];
  /** Undefined if the spec's pod settings are invalid. */
  readonly wanted: Placement | undefined;
  /** The settings before the edit, if they are known. */
  readonly former: Placement | undefined;
}

function ask(
  snapshot: ClusterSnapshot,
  { name, pods, wanted, former }: Members,
): readonly PlacementQuestion[] {
  if (wanted === undefined) return [];
  // After a further edit or a revert, only the pods that have already moved show the settings that they moved to.
  const trustsPods = former === undefined || moveOf(snapshot, name) !== undefined;
  return pods.flatMap((pod) => {
    const claim = findNamed(snapshot.claims, pvcName(pod));
    if (!claim?.spec.volumeName) return [];
    const own = findNamed(snapshot.pods, pod)?.spec;
    const formerTolerations = [former, trustsPods ? own : undefined].flatMap(
      (one) => one?.tolerations ?? [],
    );
    const isNarrowed = narrows(own ?? former ?? wanted, wanted);
    return [{ claim, node: own?.nodeName || undefined, wanted, formerTolerations, isNarrowed }];
  });
}
