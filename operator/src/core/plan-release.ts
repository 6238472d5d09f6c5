/**
 * Decides which ReplicaSets no longer need their finalizer.
 *
 * The finalizer keeps a ReplicaSet from being deleted until its data has moved to other replica sets. If its Cluster is
 * gone, is being deleted or was replaced by another of the same name, nothing can move the data. The finalizer is then
 * removed, which deletes the ReplicaSet but keeps its PVCs.
 */
import { FINALIZER } from '../api/names.ts';
import type { Cluster } from '../api/v1alpha1/cluster.ts';
import type { ReplicaSet } from '../api/v1alpha1/replica-set.ts';
import { controllerOf } from './spec/wanted-sets.ts';

/**
 * Returns the sorted names of the ReplicaSets whose finalizer can be removed. `cluster` must have just been read from
 * the API server. A stale cache could miss a Cluster that exists, and its ReplicaSets would be deleted undrained.
 */
export function planRelease(
  replicaSets: readonly ReplicaSet[],
  cluster: Cluster | undefined,
): readonly string[] {
  return replicaSets
    .filter(isHeld)
    .filter((replicaSet) => isOrphan(replicaSet, cluster))
    .map(({ metadata }) => metadata.name)
    .toSorted();
}

/** Whether the ReplicaSet has been deleted and still has the operator's finalizer. */
export function isHeld({ metadata }: ReplicaSet): boolean {
  return (
    metadata.deletionTimestamp !== undefined && metadata.finalizers?.includes(FINALIZER) === true
  );
}

function isOrphan(replicaSet: ReplicaSet, cluster: Cluster | undefined): boolean {
  if (cluster === undefined || cluster.metadata.deletionTimestamp !== undefined) return true;
  const owner = controllerOf(replicaSet);
  return owner?.kind === 'Cluster' && owner.uid !== cluster.metadata.uid;
}
