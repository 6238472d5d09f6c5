/**
 * Moves leadership away from instances on cordoned nodes, because such a node is about to be drained. Otherwise the
 * leader would have to switch over when its pod is evicted, within the pod's termination grace period.
 */
import type { ReplicaSet } from '../../../api/v1alpha1/replica-set.ts';
import { leaderAmong } from '../../failover/in-sync.ts';
import { isCordoned, successorsOf, switchOver } from '../../failover/switchover.ts';
import { type PodSlot, podSlotsOf } from '../../pods/pod-slots.ts';
import { updatingSets } from '../../rollout/concurrency.ts';
import { planRollout } from '../../rollout/plan-rollout.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';
import { isLeaving, memberSets } from '../../spec/wanted-sets.ts';
import { readTopology } from '../../topology.ts';
import type { Verdict } from '../../verdict.ts';

export function leaveCordonedNodes(snapshot: ClusterSnapshot): readonly Verdict[] {
  if (snapshot.cordonedNodes.size === 0) return [];
  const { status, verdicts } = planRollout(snapshot);
  const isActing = verdicts.some(({ kind }) => kind === 'act' || kind === 'edit');
  return memberSets(snapshot)
    .filter((replicaSet) => !isLeaving(snapshot, replicaSet))
    .filter(({ metadata }) => !isActing || !updatingSets(status).includes(metadata.name))
    .flatMap((replicaSet) => leaveNode(snapshot, replicaSet));
}

function leaveNode(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): readonly Verdict[] {
  const slots = podSlotsOf(snapshot, replicaSet);
  const leader = leaderAmong(slots);
  // Two kinds of leader need no switchover here. A terminating leader starts one itself, and the scale-down rule starts
  // one for a leader beyond `spec.replicas`.
  if (leader?.wanted !== true || leader.instance?.terminating !== false) return [];
  if (!isCordoned(snapshot, leader) || leader.status?.isFailoverPaused === true) return [];
  const successor = successorsOf(snapshot, slots, leader).find(
    (slot) => !isCordoned(snapshot, slot) && !wouldReturn(snapshot, leader, slot),
  );
  if (successor === undefined) return [];
  const message = `Node ${leader.instance.node} is cordoned: switching over from ${leader.name} to ${successor.name}.`;
  return [switchOver(snapshot, { leader, successor }, { reason: 'LeavingCordonedNode', message })];
}

/**
 * Whether a switchover to `successor` would soon be undone. A rollout would undo it if only the successor's pod is
 * outdated. The failover coordinator would undo it if only the present leader is in the preferred zone. A successor
 * that is unfit to lead would give way.
 */
function wouldReturn(snapshot: ClusterSnapshot, leader: PodSlot, successor: PodSlot): boolean {
  if (successor.status?.unfitToLead !== undefined) return true;
  const { outdated } = planRollout(snapshot);
  if (outdated.has(successor.name) && !outdated.has(leader.name)) return true;
  const zone = readTopology(snapshot.config).failover.preferred_zone;
  return zone !== undefined && leader.server?.zone === zone && successor.server?.zone !== zone;
}
