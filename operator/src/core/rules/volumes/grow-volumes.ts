/**
 * Grows the volumes of a replica set that has `volume.maxSize`, before they are full. Only the PVCs record the size, so
 * the spec stays as the user wrote it. All members get the size of the largest, because they hold the same rows. That
 * includes a new member, whose PVC starts at the size in the StatefulSet's template.
 */
import { adviseOnAside } from '@tonearm/runtime/internal';
import type { PersistentVolumeClaim } from '../../../api/kube-object.ts';
import { LABELS } from '../../../api/names.ts';
import { parseBytes, parseQuantity } from '../../../api/quantity.ts';
import type { ReplicaSet } from '../../../api/v1alpha1/replica-set.ts';
import { findNamed, instancesOf } from '../../lookup.ts';
import { quote } from '../../pods/pod-faults.ts';
import { pvcName } from '../../resources/names.ts';
import { type ClusterSnapshot, type InstanceFacts, statusOf } from '../../snapshot.ts';
import { isTemplated, memberSets } from '../../spec/wanted-sets.ts';
import { type Reason, type Verdict, wait } from '../../verdict.ts';
import { misfitOf } from '../../volumes/misfits.ts';

const GROW_SHARE = 0.7;
/** A volume that has not grown is reported from this share on, at which its instance warns too. */
const REPORT_SHARE = 0.8;
const GROWTH = 1.5;
/** A file system that is this much larger than its PVC holds other volumes too, as with local-path. */
const SHARED_FACTOR = 1.25;
const [MIB, GIB] = [2 ** 20, 2 ** 30];
/** Polling can be slow, because a watch event arrives when a PVC changes. */
const RESIZE_POLL_MS = 10_000;
const CANNOT_GROW = 'VolumeCannotGrow';

interface Volume {
  readonly instance: InstanceFacts;
  readonly claim: PersistentVolumeClaim;
  readonly askedBytes: number;
  readonly presentBytes: number;
  /** The size of the file system, and the share of it that is used. Both are 0 if the instance does not report them. */
  readonly totalBytes: number;
  readonly usedShare: number;
}

export function growVolumes(snapshot: ClusterSnapshot): readonly Verdict[] {
  return memberSets(snapshot).flatMap((replicaSet) => {
    const { size, maxSize } = replicaSet.spec.volume ?? {};
    if (size === undefined || maxSize === undefined) return [];
    const volumes = instancesOf(snapshot.instances, replicaSet.metadata.name).flatMap(
      (instance) => measure(snapshot, instance) ?? [],
    );
    const maxBytes = Math.floor(parseBytes(maxSize));
    // A volume from before `size` was lowered is no measure for its successors, unless it is filling up.
    const measures = volumes.filter(
      (one) =>
        !misfitOf(snapshot, one.instance.podName)?.isOversized || neededBy(one) > one.askedBytes,
    );
    const neededBytes = Math.max(Math.ceil(parseBytes(size)), ...measures.map(neededBy));
    const wantedBytes = Math.min(maxBytes, neededBytes);
    const full = volumes.find((one) => one.presentBytes >= maxBytes && isTight(one));
    return [
      ...volumes.flatMap(
        (volume) => resize(volume, wantedBytes) ?? explainStuck(volume, maxBytes) ?? [],
      ),
      ...(full === undefined ? [] : [complain(explainLimit(snapshot, replicaSet, full))]),
    ];
  });
}

function measure({ claims }: ClusterSnapshot, instance: InstanceFacts): Volume | undefined {
  const claim = findNamed(claims, pvcName(instance.podName));
  if (claim?.status?.phase !== 'Bound' || claim.metadata.deletionTimestamp !== undefined)
    return undefined;
  const askedBytes = storageOf(claim.spec.resources?.requests);
  const presentBytes = storageOf(claim.status.capacity);
  const { totalBytes = 0, freeBytes = 0 } = statusOf(instance)?.disk ?? {};
  // Of a shared file system, only as much counts as the PVC was promised.
  const countedBytes = Math.min(totalBytes, presentBytes * SHARED_FACTOR);
  const usedShare = countedBytes === 0 ? 0 : 1 - freeBytes / countedBytes;
  return { instance, claim, askedBytes, presentBytes, totalBytes, usedShare };
}

function storageOf(quantities: Readonly<Record<string, string | number>> | undefined): number {
  return Math.ceil(parseQuantity(quantities?.['storage'] ?? 0));
}

/** The new size follows from the file system's, so a report from before an expansion cannot cause a second one. */
function neededBy({ askedBytes, presentBytes, totalBytes, usedShare }: Volume): number {
  if (usedShare < GROW_SHARE || totalBytes > presentBytes * SHARED_FACTOR) return askedBytes;
  const unit = totalBytes > 2 * GIB ? GIB : MIB;
  return Math.max(askedBytes, Math.ceil((totalBytes * GROWTH) / unit) * unit);
}

function isTight({ usedShare }: Volume): boolean {
  return usedShare >= REPORT_SHARE;
}

function resize(volume: Volume, wantedBytes: number): Verdict | undefined {
  const { claim, askedBytes, presentBytes } = volume;
  const { name } = claim.metadata;
  const size = formatBytes(wantedBytes);
  if (presentBytes >= wantedBytes) return undefined;
  if (askedBytes === wantedBytes) return awaitExpansion(volume, size);
  const message = `PVC ${name} is growing to ${size}.`;
  const advice = 'Its storage class needs allowVolumeExpansion, and the quota must have room.';
  return {
    kind: 'act',
    actions: [{ kind: 'resize-claim', name, size, note: message }],
    reason: 'ResizingVolumes',
    message,
    ifRefused: { reason: CANNOT_GROW, message: `PVC ${name} cannot grow. ${advice}` },
  };
}

function awaitExpansion(volume: Volume, size: string): Verdict {
  const { metadata, status } = volume.claim;
  const conditions = (status?.conditions ?? []).filter((one) => one.status === 'True');
  const error = conditions.find(({ type }) => type.endsWith('ResizeError'));
  const see = `see kubectl describe pvc/${metadata.name}`;
  if (error === undefined && !isTight(volume)) {
    const message = `PVC ${metadata.name} is growing to ${size}; ${see} for its progress.`;
    return wait('ResizingVolumes', message, RESIZE_POLL_MS);
  }
  const restart = conditions.some(({ type }) => type === 'FileSystemResizePending')
    ? ` If its driver cannot expand a mounted volume, run kubectl tonearm restart ${volume.instance.podName}.`
    : '';
  const message = `PVC ${metadata.name} has not grown to ${size} yet${quote(error?.message)}; ${see}.${restart}${isTight(volume) ? ofAside(volume) : ''}`;
  return complain({ reason: CANNOT_GROW, message });
}

function explainStuck(volume: Volume, maxBytes: number): Verdict | undefined {
  const { instance, claim, presentBytes, totalBytes } = volume;
  const status = statusOf(instance);
  if (status === undefined || presentBytes >= maxBytes) return undefined;
  const start = `PVC ${claim.metadata.name} does not grow, because`;
  if (status.disk === undefined) {
    const message = `${start} ${instance.podName} cannot measure the free space of its file system. Raise volume.size by hand.`;
    return complain({ reason: CANNOT_GROW, message });
  }
  if (!isTight(volume)) return undefined;
  const message = `${start} the size of its nearly full file system, ${Math.round(totalBytes / MIB)}Mi, does not follow that of the PVC. Make room on the disk of node ${instance.node}.${ofAside(volume)}`;
  return complain({ reason: CANNOT_GROW, message });
}

function explainLimit(snapshot: ClusterSnapshot, replicaSet: ReplicaSet, full: Volume): Reason {
  const { metadata, spec } = snapshot.cluster;
  const template = replicaSet.metadata.labels?.[LABELS.template];
  const index = spec.replicaSets.findIndex(({ name }) => name === template);
  const [object, path] =
    isTemplated(snapshot, replicaSet) && index >= 0
      ? [`tcl/${metadata.name}`, `/spec/replicaSets/${index}/volume/maxSize`]
      : [`trs/${replicaSet.metadata.name}`, '/spec/volume/maxSize'];
  const patch = JSON.stringify([
    { op: 'replace', path, value: formatBytes(2 * full.presentBytes) },
  ]);
  const message = `PVC ${full.claim.metadata.name} is nearly full and has reached volume.maxSize. Raise that in the manifest, or run kubectl patch ${object} --type=json -p '${patch}'.${ofAside(full)}`;
  return { reason: 'VolumeLimitReached', message };
}

function ofAside({ instance }: Volume): string {
  return adviseOnAside(instance.podName, statusOf(instance)?.disk?.asideBytes);
}

function formatBytes(bytes: number): string {
  if (bytes % GIB === 0) return `${bytes / GIB}Gi`;
  return bytes % MIB === 0 ? `${bytes / MIB}Mi` : String(bytes);
}

function complain(reason: Reason): Verdict {
  return { kind: 'complain', ...reason };
}
