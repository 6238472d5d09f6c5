/**
 * Writes `spec.replicas` of the ReplicaSets that have none, and of those that were created before the cluster config was
 * known. The reconcile stops until a new number is stored, because later rules would expel the members beyond the old one.
 */

import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import { MEMORY } from '../resources/names.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { firstSize, type Size, sizeInConfig } from '../spec/set-sizes.ts';
import { memberSets } from '../spec/wanted-sets.ts';
import { isSettled } from '../topology.ts';
import { type Action, act, type Verdict } from '../verdict.ts';

export function settleSizes(snapshot: ClusterSnapshot): readonly Verdict[] {
  return memberSets(snapshot).flatMap((replicaSet) => {
    const { metadata, spec } = replicaSet;
    const isUnsized = snapshot.unsizedSets?.includes(metadata.name) === true;
    const size = isUnsized
      ? firstSize(snapshot, metadata.name, { ...spec, replicas: undefined })
      : correctedSize(snapshot, replicaSet);
    if (size === undefined) return [];
    const { replicas, isProvisional } = size;
    const action: Action = {
      kind: 'size-replica-set',
      name: metadata.name,
      resourceVersion: metadata.resourceVersion,
      replicas,
      annotations: { [MEMORY.provisionalReplicas]: isProvisional ? String(replicas) : null },
    };
    const reason = 'ApplyingReplicaSets';
    const message = `Setting spec.replicas of ReplicaSet ${metadata.name} to ${replicas}.`;
    const sizing = act([action], reason, message);
    if (!isUnsized && replicas === spec.replicas) return [sizing];
    return [sizing, { kind: 'stop', refused: false, reason, message }];
  });
}

/** Returns undefined if there is nothing to write. */
function correctedSize(
  snapshot: ClusterSnapshot,
  { metadata, spec }: ReplicaSet,
): Size | undefined {
  const provisional = metadata.annotations?.[MEMORY.provisionalReplicas];
  if (provisional === undefined) return undefined;
  const isChosen =
    provisional !== String(spec.replicas) ||
    metadata.annotations?.[MEMORY.enforcedReplicas] !== undefined;
  if (isChosen) return { replicas: spec.replicas, isProvisional: false };
  const replicas = Math.max(spec.replicas, sizeInConfig(snapshot, metadata.name));
  // The first instance that responds may have missed the change that added a member.
  const isProvisional = !isSettled(snapshot);
  return isProvisional && replicas === spec.replicas ? undefined : { replicas, isProvisional };
}
