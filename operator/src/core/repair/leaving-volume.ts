import { findNamed } from '../lookup.ts';
import { pvcName } from '../resources/names.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { isReplacementRequested } from './volume-facts.ts';

/** Whether a pod of this name with the spec's settings could not be scheduled beside its volume. */
export function isVolumeUnreachable({ unreachableVolumes }: ClusterSnapshot, pod: string): boolean {
  return unreachableVolumes?.has(pvcName(pod)) === true;
}

/** Such a pod looks healthy until it is deleted, but no other step may rely on its copy. */
export function awaitsNewVolume({ claims, cluster }: ClusterSnapshot, pod: string): boolean {
  const claim = findNamed(claims, pvcName(pod));
  if (claim === undefined) return false;
  const isMoved = cluster.status?.repairs?.some(
    ({ pvcUid, mismatch }) => mismatch !== undefined && pvcUid === claim.metadata.uid,
  );
  return isMoved === true || isReplacementRequested(claim);
}
