/** Takes a replacement from the deletion of the old PVC until the new member has caught up. */
import type { Pod } from '../../api/kube-object.ts';
import type { RepairStatus } from '../../api/v1alpha1/repair.ts';
import type { ReasonName } from '../alarms/reasons.ts';
import { isTerminating } from '../etcd/view.ts';
import { lastProgressMs } from '../pods/long-work.ts';
import { quote, schedulingFailure } from '../pods/pod-faults.ts';
import { pvcName } from '../resources/names.ts';
import { isStranded } from '../rules/pods/release-stranded-pods.ts';
import { type ClusterSnapshot, statusOf } from '../snapshot.ts';
import { timeOf } from '../status/conditions.ts';
import { act, type Verdict, wait } from '../verdict.ts';
import { type Copy, forbidsRequest, isNodeGone, joinBlockers } from './copies.ts';
import { REPAIR_STALLED, REPLACING, repairEvent, type Step } from './step.ts';

/** The new pod must respond within this time. Copying the rows has no deadline, because it depends on their size. */
const START_MS_MAX = 10 * 60_000;

export function finishReplacement(
  snapshot: ClusterSnapshot,
  copy: Copy,
  before: RepairStatus,
): Step {
  const announce = (reason: ReasonName, note: string): Verdict =>
    act([repairEvent(snapshot.cluster.metadata.name, reason, note)], reason, note);
  if (before.phase !== 'Replacing') {
    const message = describeStart(before);
    const progress = { since: timeOf(snapshot.nowMs), attempts: before.attempts + 1 };
    return {
      status: { ...before, ...progress, phase: 'Replacing', message },
      verdicts: [announce(REPLACING, message)],
    };
  }
  const isNew = copy.claim !== undefined && copy.claim.metadata.uid !== before.pvcUid;
  if (isNew && copy.isSound) {
    const note = `Pod ${copy.name} has a new volume and has caught up.`;
    return { verdicts: [announce('VolumeReplaced', note)] };
  }
  const verdict =
    (isNew ? undefined : removePod(snapshot, copy)) ?? awaitMember(snapshot, copy, before);
  return { status: { ...before, message: verdict.message }, verdicts: [verdict] };
}

function describeStart({ pod, phase, requested, mismatch, volume }: RepairStatus): string {
  const cause = requested
    ? 'on request'
    : `because ${mismatch ?? 'its Node is gone or has lost it'}`;
  // In any other phase, a person has deleted the PVC, perhaps without retaining its volume.
  const isKept = phase === 'Starting' && volume !== undefined;
  const kept = isKept ? ` The old PersistentVolume ${volume} is retained.` : '';
  return `The volume of ${pod} is being replaced ${cause}.${kept}`;
}

/** A scheduled pod keeps its deleted PVC from going away, and the StatefulSet creates a PVC together with a pod. */
function removePod(snapshot: ClusterSnapshot, copy: Copy): Verdict | undefined {
  const { name, pod, claim, obstacle } = copy;
  if (pod === undefined || (claim !== undefined && !pod.spec.nodeName)) return undefined;
  // A failover since the deletion of the PVC may have made this member the only one with every write.
  if (pod.spec.nodeName && forbidsRequest(obstacle))
    return wait(REPLACING, `Pod ${name} keeps its old volume for now, because ${obstacle?.why}.`);
  const isForced = !copy.responds && hasNoKubelet(snapshot, pod);
  if (isTerminating(pod) && (!isForced || pod.metadata.deletionGracePeriodSeconds === 0))
    return undefined;
  const { uid = '', resourceVersion } = pod.metadata;
  return act(
    [...copy.departure, { kind: 'delete-pod', name, uid, resourceVersion, isForced }],
    REPLACING,
    `Deleting pod ${name}, so that it starts on a new volume.`,
  );
}

/** Such a pod may still run. That is harmless, because its successor has another volume and another identity. */
function hasNoKubelet(snapshot: ClusterSnapshot, pod: Pod): boolean {
  return (
    isNodeGone(snapshot, pod.metadata.name) ||
    snapshot.unreadyNodes?.has(pod.spec.nodeName ?? '') === true ||
    isStranded(pod, snapshot.nowMs)
  );
}

function awaitMember(
  snapshot: ClusterSnapshot,
  { name, pod, claim, responds }: Copy,
  { since }: RepairStatus,
): Verdict {
  if (responds && !isTerminating(pod) && !isTerminating(claim))
    return wait(REPLACING, `Pod ${name} has a new volume, and ${describeJoin(snapshot, name)}.`);
  const failure = pod && schedulingFailure(pod);
  const message = `Pod ${name} has not started on a new volume yet${quote(failure?.message)}; see kubectl describe pod/${name} pvc/${pvcName(name)}.`;
  // A pod that restarts late in a long join has not failed to start.
  const progressMs = lastProgressMs(snapshot, name.slice(0, name.lastIndexOf('-')));
  if (snapshot.nowMs - Math.max(Date.parse(since), progressMs) < START_MS_MAX)
    return wait(REPLACING, message);
  return { kind: 'complain', reason: REPAIR_STALLED, message };
}

function describeJoin(snapshot: ClusterSnapshot, pod: string): string {
  const instance = snapshot.instances.find(({ podName }) => podName === pod);
  const hasConfig = instance !== undefined && statusOf(instance)?.config.version !== 0;
  const blockers = hasConfig ? [] : joinBlockers(snapshot);
  return blockers.length === 0
    ? 'has not caught up yet'
    : `cannot join without a state provider until you bring back or replace ${blockers.join(', ')}`;
}
