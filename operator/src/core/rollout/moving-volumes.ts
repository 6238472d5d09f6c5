/**
 * Where a rolling update meets volumes that must be replaced. The update never restarts a pod that could not return to
 * its volume. It keeps its order, its pace and its approvals, and leaves such a pod to `volumes/plan-moves.ts`.
 */
import { isTerminating } from '../etcd/view.ts';
import { copiesOf, forbidsRequest } from '../repair/copies.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { isLeaving } from '../spec/wanted-sets.ts';
import { act, type Verdict, wait } from '../verdict.ts';
import { findBlocker, isToBeReplaced, MOVING, mayMove } from '../volumes/blockers.ts';
import { misfitOf, podsOf, volumeGroupOf } from '../volumes/misfits.ts';
import { countTemporary, moveOf } from '../volumes/temporary-members.ts';
import type { Member } from './members.ts';
import { isObserved } from './revisions.ts';
import type { Hold, Step, Target } from './steps.ts';

/** Returns the replica sets that need their last healthy pod template, because their volumes stay where they are. */
export function findVolumeHold(
  snapshot: ClusterSnapshot,
  open: readonly Target[],
): Hold | undefined {
  const sets = open.filter((set) => {
    const group = volumeGroupOf(snapshot, set.name);
    if (group?.misfits.some(({ isUnreachable }) => isUnreachable) !== true) return false;
    return findBlocker(snapshot, group) !== undefined || findStranded(snapshot, set).length > 0;
  });
  if (sets.length === 0) return undefined;
  return { sets, verdicts: sets.flatMap((set) => bringBack(snapshot, set)) };
}

/** Finds the members that were evicted or deleted before they could be spared, and so must return to their volumes. */
function findStranded(snapshot: ClusterSnapshot, set: Target): readonly Member[] {
  const { name, members, revisions, replicaSet, target } = set;
  if (revisions.stable === undefined || revisions.stable.id === target.id) return [];
  const { replicas } = replicaSet.spec;
  const unscheduled = members.filter(({ slot, pod, revision }) => {
    if (slot.ordinal >= replicas || pod?.spec.nodeName || revision === revisions.stable?.id)
      return false;
    const misfit = misfitOf(snapshot, slot.name);
    return misfit?.isUnreachable === true && !isTerminating(misfit.claim);
  });
  if (unscheduled.length === 0) return [];
  const copies = copiesOf(snapshot, name);
  const temporary = podsOf(name, replicas, countTemporary(snapshot, name));
  const isCovered =
    temporary.length > 0 &&
    mayMove(snapshot, volumeGroupOf(snapshot, name)) &&
    temporary.every((pod) => copies.get(pod)?.isSound);
  return unscheduled.filter(
    ({ slot }) => !isCovered || forbidsRequest(copies.get(slot.name)?.obstacle),
  );
}

function bringBack(snapshot: ClusterSnapshot, set: Target): readonly Verdict[] {
  const { revisions, statefulSet } = set;
  const isRestored =
    statefulSet !== undefined &&
    isObserved(statefulSet) &&
    revisions.applied === revisions.stable?.id;
  return findStranded(snapshot, set).map(({ slot: { name }, pod }) => {
    const message = `Pod ${name} cannot reach its volume with the new settings, and gets the former ones back for now.`;
    if (!isRestored || pod === undefined || isTerminating(pod)) return wait(MOVING, message);
    const { uid = '', resourceVersion } = pod.metadata;
    return act([{ kind: 'delete-pod', name, uid, resourceVersion }], 'ReplacingPod', message);
  });
}

/** No pod of the replica set restarts before the temporary member has shown that there is room. */
export function awaitTemporaryMember(snapshot: ClusterSnapshot, set: Target): Step | undefined {
  const hasBegun = moveOf(snapshot, set.name)?.phase === 'Moving';
  if (hasBegun || !mayMove(snapshot, volumeGroupOf(snapshot, set.name))) return undefined;
  const message = `The rolling update waits until ${set.name} has a temporary member.`;
  return { sets: [set], verdicts: [wait('RollingUpdate', message)] };
}

/** Returns a step if the pod is updated by the replacement of its volume, instead of by a restart. */
export function yieldToMove(
  snapshot: ClusterSnapshot,
  set: Target,
  { slot, isUnreachable }: Member,
): Step | undefined {
  if (!isUnreachable && !isToBeReplaced(snapshot, slot.name)) return undefined;
  const message = `Pod ${slot.name} will be updated when it gets its new volume.`;
  return { sets: [set], yielding: [set], verdicts: [wait(MOVING, message)] };
}

/** A replica set that is being removed is drained where it is, instead of being moved first. */
export function isDrainedInPlace(snapshot: ClusterSnapshot, set: Target): boolean {
  const { replicaSet, members } = set;
  return (
    members.some(({ isUnreachable }) => isUnreachable) &&
    (replicaSet.spec.replicas === 0 || isLeaving(snapshot, replicaSet))
  );
}
