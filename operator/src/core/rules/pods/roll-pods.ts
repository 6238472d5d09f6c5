/** Replaces pods that run outdated settings, as `rollout/plan-rollout.ts` decides. */
import type { ReplicaSet } from '../../../api/v1alpha1/replica-set.ts';
import { planRollout } from '../../rollout/plan-rollout.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';
import { type Verdict, wait } from '../../verdict.ts';
import { awaitsTemplate, keepReplicaSets } from '../keep-replica-sets.ts';
import { hasInvalidPods } from '../keep-stateful-sets.ts';

export function rollPods(snapshot: ClusterSnapshot): readonly Verdict[] {
  const { verdicts, status } = planRollout(snapshot);
  const isActing = verdicts.some(({ kind }) => kind === 'act' || kind === 'edit');
  // No pod restarts until the ReplicaSets match their templates in the Cluster. One edit of a Cluster may change both
  // the image and a template. The image counts at once, but the template reaches the ReplicaSets a reconcile later.
  // Without this wait, a pod could restart once for each.
  if (isActing && keepReplicaSets(snapshot).length > 0) {
    return [wait('RollingUpdate', 'The rolling update waits until the ReplicaSets are applied.')];
  }
  // If the replica set's pod settings are invalid, the rollout's waits are dropped. Those settings never reach the
  // StatefulSet, so the status should show their rejection and not a wait that cannot end.
  const isStuck = hasInvalidPods(snapshot, status?.replicaSet);
  return isStuck ? verdicts.filter(({ kind }) => kind !== 'wait') : verdicts;
}

/** Whether the replica set keeps its surplus members for now, as `rollout/scale-down.ts` decides. */
export function isRollingFirst(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): boolean {
  const { metadata, spec } = replicaSet;
  if (spec.replicas !== 1) return false;
  // A template's `replicas` reaches the ReplicaSet before its pod settings do.
  if (awaitsTemplate(snapshot, replicaSet)) return true;
  const { rollingFirst, status } = planRollout(snapshot);
  return rollingFirst.has(metadata.name) && !hasInvalidPods(snapshot, status?.replicaSet);
}
