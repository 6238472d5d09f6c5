/** Chooses the member whose volume a move replaces next, and says what that waits for. */
import { ANNOTATIONS } from '../../api/names.ts';
import type { RepairStatus } from '../../api/v1alpha1/repair.ts';
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import type { VolumeMove } from '../../api/v1alpha1/volume-moves.ts';
import { isTerminating } from '../etcd/view.ts';
import { leaderAmong } from '../failover/in-sync.ts';
import { configuredEtcdSize } from '../failover/state-provider.ts';
import { isUnfit, successorsOf, switchOver } from '../failover/switchover.ts';
import { guardLostRows } from '../failover/unmerged-writes.ts';
import { findNamed } from '../lookup.ts';
import { quote, schedulingFailure } from '../pods/pod-faults.ts';
import { podSlotsOf } from '../pods/pod-slots.ts';
import { type Copy, copiesOf } from '../repair/copies.ts';
import { ATTEMPTS_MAX, repairsUnderWay } from '../repair/step.ts';
import { pvcName } from '../resources/names.ts';
import { PROGRESS_DEADLINE_SECONDS } from '../rollout/await-pods.ts';
import { planRollout } from '../rollout/plan-rollout.ts';
import { hold } from '../rollout/steps.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { isSettled } from '../topology.ts';
import { type Verdict, wait } from '../verdict.ts';
import { MOVING, MUST_MOVE } from './blockers.ts';
import { type Misfit, misfitOf, podsOf, type VolumeGroup } from './misfits.ts';

export interface Choice {
  readonly verdicts: readonly Verdict[];
  /** The volume to replace now. */
  readonly due?: Misfit;
}

interface Candidate extends Misfit {
  readonly copy: Copy;
  readonly isTemporary: boolean;
}

export function chooseMember(
  snapshot: ClusterSnapshot,
  group: VolumeGroup,
  move: VolumeMove,
): Choice {
  const copies = copiesOf(snapshot, group.name);
  const repairs = repairsUnderWay(snapshot).filter(({ pod }) => copies.has(pod));
  const next = pickNext(inOrder(group, copies), repairs);
  // A replacement that is under way reports its own progress.
  if (next === undefined) return { verdicts: [] };
  const own = repairs.find(({ pod }) => pod === next.pod);
  if (isTerminating(next.claim) && own?.pvcUid === next.claim.metadata.uid)
    return leaveLeadership(snapshot, group, next) ?? { verdicts: [] };
  const lacking = neededMembers(group, move, next).find((pod) => !isSettledCopy(copies.get(pod)));
  if (lacking !== undefined) return { verdicts: [explainLacking(snapshot, move, lacking)] };
  return (
    (own === undefined ? awaitTurn(snapshot, group, next) : stopRepeating(own, next)) ??
    leaveLeadership(snapshot, group, next) ??
    awaitObstacle(next) ??
    release(snapshot, group, next)
  );
}

/** The others may wait for a temporary member that cannot start on its volume, so that one waits for nobody. */
function pickNext(
  candidates: readonly Candidate[],
  repairs: readonly RepairStatus[],
): Candidate | undefined {
  return (
    candidates.find(({ isTemporary, copy }) => isTemporary && !copy.isSound) ??
    candidates.find(({ pod }) => repairs.every((one) => one.pod === pod))
  );
}

function awaitTurn(
  snapshot: ClusterSnapshot,
  { name }: VolumeGroup,
  { copy }: Candidate,
): Choice | undefined {
  const turn = planRollout(snapshot).turns.get(name) ?? 'replace';
  return copy.isSound && turn !== 'replace' ? { verdicts: [] } : undefined;
}

function stopRepeating({ attempts }: RepairStatus, { pod, why }: Candidate): Choice | undefined {
  if (attempts < ATTEMPTS_MAX) return undefined;
  const message = `The last ${attempts} volumes of ${pod} did not match the spec either: ${why}. Check that its storage class has volumeBindingMode: WaitForFirstConsumer, and then run kubectl tonearm replace ${pod}.`;
  return { verdicts: [hold(MUST_MOVE, message)] };
}

/** The leader of etcd hands over as part of its departure. */
function leaveLeadership(
  snapshot: ClusterSnapshot,
  { replicaSet }: VolumeGroup,
  next: Candidate,
): Choice | undefined {
  return replicaSet !== undefined && next.copy.leads
    ? handOver(snapshot, replicaSet, next)
    : undefined;
}

/** Members that are no copy anyway go first, and the leader last. A temporary member shows that the new volumes work. */
function inOrder(
  { misfits, temporaryMisfits }: VolumeGroup,
  copies: ReadonlyMap<string, Copy>,
): readonly Candidate[] {
  return [...misfits, ...temporaryMisfits]
    .toReversed()
    .flatMap((misfit) => {
      const copy = copies.get(misfit.pod);
      return copy ? [{ ...misfit, copy, isTemporary: temporaryMisfits.includes(misfit) }] : [];
    })
    .toSorted(
      ({ copy: a }, { copy: b }) =>
        Number(a.leads) - Number(b.leads) || Number(a.isSound) - Number(b.isSound),
    );
}

/** Returns the members that must be in sync before this one gives up its volume. */
function neededMembers(
  { name, replicas, replicaSet }: VolumeGroup,
  { temporaryMembers }: VolumeMove,
  { pod, copy, isTemporary }: Candidate,
): readonly string[] {
  if (copy.isSound)
    return [...temporaryMembers, ...podsOf(name, 0, replicas)].filter((other) => other !== pod);
  // etcd accepts no new member while a voter is down, and this one cannot come back.
  const blocksJoins = replicaSet === undefined && copy.pod !== undefined && !copy.pod.spec.nodeName;
  return isTemporary || blocksJoins ? [] : temporaryMembers;
}

function isSettledCopy(copy: Copy | undefined): boolean {
  return copy?.isSound === true && !isTerminating(copy.pod) && !isTerminating(copy.claim);
}

function explainLacking(snapshot: ClusterSnapshot, move: VolumeMove, name: string): Verdict {
  const pod = findNamed(snapshot.pods, name);
  const cause = pod ? schedulingFailure(pod)?.message : snapshot.podRejections?.get(move.name);
  if (cause === undefined || !move.temporaryMembers.includes(name))
    return wait(MOVING, `No volume of ${move.name} is replaced until ${name} is in sync.`);
  const message = `No volume of ${move.name} is replaced, because there is no room for the temporary member ${name}${quote(cause)}. Make room or correct the spec; see kubectl describe pod/${name} pvc/${pvcName(name)}.`;
  // An autoscaler may still add a node.
  const seconds =
    snapshot.cluster.spec.rollout?.progressDeadlineSeconds ?? PROGRESS_DEADLINE_SECONDS;
  const sinceMs = Date.parse(pod?.metadata.creationTimestamp ?? move.since);
  return snapshot.nowMs - sinceMs > 1000 * seconds
    ? hold(MUST_MOVE, message)
    : wait(MOVING, message);
}

function handOver(snapshot: ClusterSnapshot, replicaSet: ReplicaSet, { pod }: Candidate): Choice {
  const { metadata, spec } = snapshot.cluster;
  const approval = `volumes-${metadata.generation}`;
  if (
    spec.rollout?.mode === 'Supervised' &&
    metadata.annotations?.[ANNOTATIONS.approveSwitchover] !== approval
  ) {
    const message = `Only the volume of the leader ${pod} is left to replace. Promote a follower with tonearm failover promote --replica-set ${replicaSet.metadata.name}, or approve all switchovers: kubectl annotate --overwrite tcl/${metadata.name} ${ANNOTATIONS.approveSwitchover}=${approval}`;
    return { verdicts: [hold('AwaitingSwitchover', message)] };
  }
  const slots = podSlotsOf(snapshot, replicaSet);
  const leader = leaderAmong(slots);
  // A successor that keeps its volume and stays needs no second switchover.
  const cost = ({ name, ordinal }: (typeof slots)[number]): number =>
    2 * Number(misfitOf(snapshot, name) !== undefined) +
    Number(ordinal >= replicaSet.spec.replicas);
  const [successor] = (leader ? successorsOf(snapshot, slots, leader) : [])
    .filter((slot) => !isUnfit(slot))
    .toSorted((a, b) => cost(a) - cost(b));
  if (leader === undefined || successor === undefined)
    return awaiting(`The volume of ${pod} will be replaced once another member can lead.`);
  const message = `Switching over from ${pod} to ${successor.name}, so that the volume of ${pod} can be replaced.`;
  return {
    verdicts: [switchOver(snapshot, { leader, successor }, { reason: 'SwitchingOver', message })],
  };
}

function awaitObstacle({ pod, copy, isTemporary }: Candidate): Choice | undefined {
  const { obstacle, isSound } = copy;
  if (obstacle === undefined) return undefined;
  // In mode eventual no member is ever proven to be redundant, so being in sync has to do.
  if (obstacle.isOfMode === true && (isSound || isTemporary)) return undefined;
  if (obstacle.kind !== 'doubt') return later(pod, obstacle.why);
  const message = `The volume of ${pod} is not replaced, because ${obstacle.why}. To replace it anyway, run kubectl tonearm replace ${pod}.`;
  return { verdicts: [hold(MUST_MOVE, message)] };
}

function release(snapshot: ClusterSnapshot, group: VolumeGroup, next: Candidate): Choice {
  const { pod, copy } = next;
  const { replicaSet, replicas } = group;
  if (copy.isSound && !isSettled(snapshot)) return later(pod, 'a config change is in progress');
  if (replicaSet === undefined) {
    const isOnlyEndpoint = copy.isSound && replicas === 1 && configuredEtcdSize(snapshot) === 1;
    return isOnlyEndpoint
      ? later(pod, 'the instances know no other member')
      : { due: next, verdicts: [] };
  }
  const slot = podSlotsOf(snapshot, replicaSet).find(({ name }) => name === pod);
  const step = wait(MOVING, `Replacing the volume of ${pod}.`);
  const verdicts = slot ? guardLostRows(snapshot, replicaSet, slot, step) : [step];
  if (!verdicts.includes(step)) return { verdicts };
  return { due: next, verdicts: verdicts.filter((one) => one !== step) };
}

function later(pod: string, why: string): Choice {
  return awaiting(`The volume of ${pod} is not replaced yet, because ${why}.`);
}

function awaiting(message: string): Choice {
  return { verdicts: [wait(MOVING, message)] };
}
