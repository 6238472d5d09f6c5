/**
 * Keeps the labels and annotations of the objects that the operator does not apply: pods, PVCs and Secrets. They get
 * `spec.inheritedMetadata`. PVCs also say whether they are unused, and record the TLS mode.
 */

import type { KubeObject, PersistentVolumeClaim, StatefulSet } from '../../api/kube-object.ts';
import { LABELS } from '../../api/names.ts';
import { wantedProvider } from '../failover/state-provider.ts';
import { findNamed } from '../lookup.ts';
import {
  inheritedPart,
  isEmptyPatch,
  type MetadataPatch,
  ownPart,
  patchFor,
  withoutUnchanged,
} from '../resources/inherited-metadata.ts';
import { etcdName, MEMORY, ordinalOf, pvcName } from '../resources/names.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { sizeInConfig } from '../spec/set-sizes.ts';
import { memberSets } from '../spec/wanted-sets.ts';
import { modeToRecord } from '../tls/state.ts';
import { isSettled } from '../topology.ts';
import { type Action, act, type Verdict } from '../verdict.ts';

type Patch = Extract<Action, { kind: 'patch-metadata' }>;

export function keepMetadata(snapshot: ClusterSnapshot): readonly Verdict[] {
  return [...passOnMetadata(snapshot), ...markPvcs(snapshot)];
}

/** The Secrets go first, because the operator reads them only while the spec or another object has inherited keys. */
function passOnMetadata(snapshot: ClusterSnapshot): readonly Verdict[] {
  const { cluster, ownSecrets = [], claims, pods } = snapshot;
  const wanted = cluster.spec.inheritedMetadata ?? {};
  const actions = [
    ...ownSecrets.flatMap((one) => patch('secrets', one, patchFor(one.metadata, wanted))),
    ...claims.flatMap((one) => {
      const template = statefulSetOfPod(snapshot, podOf(one))?.spec.volumeClaimTemplates?.[0];
      return patch(
        'claims',
        one,
        patchFor(one.metadata, wanted, ownPart(template?.metadata ?? {})),
      );
    }),
    ...pods.flatMap((one) => {
      const template = statefulSetOfPod(snapshot, one.metadata.name)?.spec.template.metadata;
      if (template === undefined) return [];
      return patch('pods', one, patchFor(one.metadata, inheritedPart(template), ownPart(template)));
    }),
  ];
  if (actions.length === 0) return [];
  const message = `Applying spec.inheritedMetadata to ${actions.length} objects.`;
  return [act(actions, 'UpdatingMetadata', message)];
}

function markPvcs(snapshot: ClusterSnapshot): readonly Verdict[] {
  // Only a config that every instance has says for certain that a PVC's member is gone.
  const isCertain = isSettled(snapshot);
  const mode = snapshot.config && { [MEMORY.tlsMode]: modeToRecord(snapshot) ?? null };
  const actions = snapshot.claims.flatMap((claim) => {
    const unused = isUsed(snapshot, claim) ? null : 'true';
    const labels = unused === null || isCertain ? { [LABELS.unused]: unused } : {};
    const isOfInstance = claim.metadata.labels?.[LABELS.replicaSet] !== undefined;
    const annotations = isOfInstance ? (mode ?? {}) : {};
    return patch('claims', claim, withoutUnchanged(claim.metadata, { labels, annotations }));
  });
  if (actions.length === 0) return [];
  const names = actions.map(({ name }) => name).join(', ');
  return [
    {
      kind: 'act',
      actions,
      isUpkeep: true,
      reason: 'UpdatingMetadata',
      message: `Updating the operator's labels and annotations on PVC ${names}.`,
      ifRefused: {
        reason: 'MetadataRefused',
        message: 'The operator cannot mark unused PVCs, or record the TLS mode on a PVC.',
      },
    },
  ];
}

/** Whether a pod has the PVC, or is going to have it. */
function isUsed(snapshot: ClusterSnapshot, claim: PersistentVolumeClaim): boolean {
  const pod = podOf(claim);
  const ordinal = ordinalOf(pod);
  if (ordinal === undefined || findNamed(snapshot.pods, pod) !== undefined) return true;
  const set = setOf(pod);
  const provider = wantedProvider(snapshot);
  const isEtcd = set === etcdName(snapshot.cluster.metadata.name) && provider.kind === 'usable';
  return [
    statefulSetOfPod(snapshot, pod)?.spec.replicas,
    findNamed(memberSets(snapshot), set)?.spec.replicas,
    isEtcd ? provider.managedReplicas : sizeInConfig(snapshot, set),
  ].some((size = 0) => ordinal < size);
}

function statefulSetOfPod({ statefulSets }: ClusterSnapshot, pod: string): StatefulSet | undefined {
  return findNamed(statefulSets, setOf(pod));
}

function podOf({ metadata }: PersistentVolumeClaim): string {
  return metadata.name.slice(pvcName('').length);
}

function setOf(pod: string): string {
  return pod.replace(/-\d+$/, '');
}

function patch(
  resource: Patch['resource'],
  { metadata }: KubeObject,
  changes: MetadataPatch,
): readonly Patch[] {
  if (isEmptyPatch(changes) || metadata.deletionTimestamp !== undefined) return [];
  return [{ kind: 'patch-metadata', resource, name: metadata.name, ...changes }];
}
