/**
 * Replaces a node-local volume whose Node is gone or has returned without it, any volume on request, and those that
 * `volumes/plan-moves.ts` chooses because they no longer match the spec.
 *
 *     Waiting     for the delay, and until the other members can do without this one (`copies.ts`)
 *     Starting    the PersistentVolume is set to Retain, and once that is seen, the PVC is deleted
 *     Replacing   the pod is deleted, and its successor starts on a new PVC and catches up
 *
 * The empty member joins as any does that has lost its data (`join-instances.ts` and `plan-members.ts`). Each reconcile
 * takes one step and checks the guards again. `status.repairs` is written before the step, so a restarted operator
 * continues with the same delay and the same count of attempts.
 */
import type { RepairStatus } from '../../api/v1alpha1/repair.ts';
import { isTerminating } from '../etcd/view.ts';
import { once } from '../lookup.ts';
import { namespaceOf } from '../resources/names.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { completeCommands } from '../status/commands.ts';
import type { Verdict } from '../verdict.ts';
import { type Copy, copyGroups } from './copies.ts';
import { finishReplacement } from './finish-replacement.ts';
import { startReplacement } from './start-replacement.ts';
import { isUnderWay, type Step } from './step.ts';

export function reportLostVolumes(snapshot: ClusterSnapshot): readonly Verdict[] {
  return verdictsOf(snapshot).filter(({ kind }) => kind === 'complain');
}

export function replaceVolumes(snapshot: ClusterSnapshot): readonly Verdict[] {
  return verdictsOf(snapshot).filter(({ kind }) => kind !== 'complain');
}

export function repairsStatus(snapshot: ClusterSnapshot): { repairs?: RepairStatus[] } {
  const { cluster } = snapshot;
  const repairs = planRepairs(snapshot)
    .flatMap(({ status }) => status ?? [])
    .map((status) => ({
      ...status,
      message: completeCommands(status.message, namespaceOf(cluster), cluster.metadata.name),
    }));
  return repairs.length === 0 ? {} : { repairs };
}

function verdictsOf(snapshot: ClusterSnapshot): readonly Verdict[] {
  return planRepairs(snapshot).flatMap(({ verdicts }) => verdicts);
}

const planRepairs = once((snapshot: ClusterSnapshot): readonly Step[] => {
  const { volumes, cluster } = snapshot;
  if ((volumes?.size ?? 0) === 0 && cluster.status?.repairs === undefined) return [];
  return copyGroups(snapshot).flatMap((copies) => planGroup(snapshot, copies));
});

function planGroup(snapshot: ClusterSnapshot, copies: readonly Copy[]): readonly Step[] {
  const recordOf = ({ name }: Copy): RepairStatus | undefined =>
    snapshot.cluster.status?.repairs?.find(({ pod }) => pod === name);
  // A member keeps its turn even if the cache does not show yet that its PVC is deleted.
  const rank = (copy: Copy): number => Number(isUnderWay(recordOf(copy)));
  const steps: Step[] = [];
  for (const copy of copies.toSorted((a, b) => rank(b) - rank(a))) {
    const before = recordOf(copy);
    const ahead = steps.find(({ status }) => copy.takesTurns && isUnderWay(status))?.status?.pod;
    const step = startReplacement(snapshot, copy, before, ahead);
    if (step !== undefined) steps.push(step);
    else if (before !== undefined && isReleased(copy, before))
      steps.push(finishReplacement(snapshot, copy, before));
  }
  return steps;
}

function isReleased({ claim }: Copy, { pvcUid }: RepairStatus): boolean {
  return claim?.metadata.uid !== pvcUid || isTerminating(claim);
}
