/** Chooses the instance that coordinates a backup. That work can pause it, and a pause of a storage's leader delays writes. */
import type { Pod } from '../../api/kube-object.ts';
import { LABELS } from '../../api/names.ts';
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import { isPodReady } from '../status/replica-set-facts.ts';

/** An instance without rows is preferred to a follower, because no switchover during the backup changes that choice. */
export function chooseCoordinator(
  pods: readonly Pod[],
  replicaSets: readonly ReplicaSet[],
): Pod | undefined {
  const sets = new Map(replicaSets.map((one) => [one.metadata.name, one]));
  const rank = ({ metadata: { name, labels } }: Pod): number =>
    rankOf(name, sets.get(labels?.[LABELS.replicaSet] ?? ''));
  return pods
    .filter((pod) => isPodReady(pod) && pod.metadata.deletionTimestamp === undefined)
    .toSorted((a, b) => rank(a) - rank(b) || (a.metadata.name < b.metadata.name ? -1 : 1))[0];
}

function rankOf(pod: string, replicaSet: ReplicaSet | undefined): number {
  if (replicaSet === undefined) return 3;
  const { leader = pod, bucketCount = 0 } = replicaSet.status ?? {};
  const { volume, ephemeral } = replicaSet.spec;
  if (volume === undefined && !ephemeral && bucketCount === 0) return 0;
  if (leader !== pod) return 1;
  // A leader with a volume but no buckets may be a router, or a storage that is not sharded.
  return bucketCount === 0 ? 2 : 3;
}
