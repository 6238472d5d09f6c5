/**
 * The members that run in addition to `replicas` while volumes move. Only the Cluster's status records them, so the spec
 * stays as the user wrote it, and the ordinary rules for scaling add and remove them.
 */
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import type { VolumeMove } from '../../api/v1alpha1/volume-moves.ts';
import type { ClusterSnapshot } from '../snapshot.ts';

type Facts = Pick<ClusterSnapshot, 'cluster'>;

export function moveOf({ cluster }: Facts, statefulSet: string): VolumeMove | undefined {
  return cluster.status?.volumeMoves?.find(({ name }) => name === statefulSet);
}

export function countTemporary(facts: Facts, statefulSet: string): number {
  const move = moveOf(facts, statefulSet);
  return move?.phase === 'Moving' ? move.temporaryMembers.length : 0;
}

export function isTemporary({ cluster }: Facts, pod: string): boolean {
  return (cluster.status?.volumeMoves ?? []).some((one) => one.temporaryMembers.includes(pod));
}

/** Returns how many members the replica set should have now. */
export function wantedMembers(facts: Facts, { metadata, spec }: ReplicaSet): number {
  return spec.replicas === 0 ? 0 : spec.replicas + countTemporary(facts, metadata.name);
}
