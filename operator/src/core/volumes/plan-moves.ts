/**
 * Replaces the volumes that no longer match the spec, in one replica set after the other, and in the managed etcd.
 *
 *     Moving      a temporary member joins; then each follower's volume is replaced, and after a switchover the leader's
 *     Finishing   the temporary member is expelled, and its PVC is deleted
 *
 * A member that is in sync gives up its volume only while all others are in sync, including the temporary one. So the
 * number of copies never falls below `replicas`. This module only chooses the member; `repair/` replaces its volume.
 *
 * `status.volumeMoves` records nothing but the temporary members. What remains to be done follows from the spec and the
 * PVCs, so a restarted operator continues, and a further edit or a revert only changes which volumes are left.
 */
import { REPLICAS_MAX } from '../../api/v1alpha1/instances.ts';
import type { VolumeMove } from '../../api/v1alpha1/volume-moves.ts';
import { isTerminating } from '../etcd/view.ts';
import { modeOf } from '../failover/state-provider.ts';
import { findNamed, once } from '../lookup.ts';
import { copiesOf } from '../repair/copies.ts';
import { repairEvent, repairsUnderWay, whySuspended } from '../repair/step.ts';
import { ETCD_MEMBERS_MAX, ordinalOf, pvcName } from '../resources/names.ts';
import { planRollout } from '../rollout/plan-rollout.ts';
import { isObserved } from '../rollout/revisions.ts';
import { hold } from '../rollout/steps.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { timeOf } from '../status/conditions.ts';
import { isSettled } from '../topology.ts';
import { type Action, act, type Verdict, wait } from '../verdict.ts';
import { findBlocker, MOVING, MUST_MOVE } from './blockers.ts';
import { type Choice, chooseMember } from './choose-member.ts';
import { hasOutdatedTemplate, podsOf, type VolumeGroup, volumeGroups } from './misfits.ts';
import { moveOf } from './temporary-members.ts';

interface MoveStep extends Choice {
  /** The entry for `status.volumeMoves`. */
  readonly move?: VolumeMove | undefined;
}

export function moveVolumes(snapshot: ClusterSnapshot): readonly Verdict[] {
  // A rolling update says itself what it waits for, which may be a person.
  const isRolling = planRollout(snapshot).verdicts.length > 0;
  const unfinished = isRolling
    ? []
    : [wait(MOVING, 'Volumes are being replaced to match the spec.')];
  // The conditions show the first verdict, which should not be that of a replica set that waits for its turn.
  return planMoves(snapshot)
    .toSorted((a, b) => Number(a.move === undefined) - Number(b.move === undefined))
    .flatMap(({ verdicts }) => (verdicts.length > 0 ? verdicts : unfinished));
}

export function volumeMovesStatus(snapshot: ClusterSnapshot): { volumeMoves?: VolumeMove[] } {
  const volumeMoves = planMoves(snapshot).flatMap(({ move }) => move ?? []);
  return volumeMoves.length === 0 ? {} : { volumeMoves };
}

/** Returns why each volume that is to be replaced now does not match the spec, by the name of its pod. */
export const dueVolumes = once(
  (snapshot: ClusterSnapshot): ReadonlyMap<string, string> =>
    new Map(planMoves(snapshot).flatMap(({ due }) => (due ? [[due.pod, due.why] as const] : []))),
);

const planMoves = once((snapshot: ClusterSnapshot): readonly MoveStep[] => {
  const groups = volumeGroups(snapshot).filter(
    ({ name, misfits }) => misfits.length > 0 || moveOf(snapshot, name) !== undefined,
  );
  if (whySuspended(snapshot) !== undefined)
    return groups.map(({ name }) => ({ move: moveOf(snapshot, name), verdicts: [] }));
  const active = new Set(groups.map(({ name }) => name).filter((name) => moveOf(snapshot, name)));
  return groups.map((group) => {
    const step = planGroup(snapshot, group, active);
    if (step.move !== undefined) active.add(group.name);
    return step;
  });
});

function planGroup(
  snapshot: ClusterSnapshot,
  group: VolumeGroup,
  active: ReadonlySet<string>,
): MoveStep {
  const move = moveOf(snapshot, group.name);
  const blocker = findBlocker(snapshot, group);
  if (blocker?.kind === 'wait') return { move, verdicts: [blocker] };
  if (blocker !== undefined || group.misfits.length === 0) {
    const step = move === undefined ? { verdicts: [] } : finish(snapshot, group, move);
    return blocker === undefined ? step : { ...step, verdicts: [blocker, ...step.verdicts] };
  }
  const held = findHold(snapshot, group);
  if (held !== undefined) return { move, verdicts: [held] };
  const awaited = whyUnprepared(snapshot, group) ?? whyNotBegun(snapshot, group, active);
  if (awaited === undefined) return proceed(snapshot, group, move);
  const message = `The volumes of ${group.name} will be replaced once ${awaited}.`;
  return { move, verdicts: awaited === ROLLOUT_TURN ? [] : [wait(MOVING, message)] };
}

function proceed(
  snapshot: ClusterSnapshot,
  group: VolumeGroup,
  move: VolumeMove | undefined,
): MoveStep {
  const { name, misfits } = group;
  const temporaryMembers = chooseTemporary(snapshot, group);
  if (move?.phase === 'Moving' && String(move.temporaryMembers) === String(temporaryMembers))
    return { move, ...chooseMember(snapshot, group, move) };
  const since = move?.since ?? timeOf(snapshot.nowMs);
  const added =
    temporaryMembers.length === 0 ? '' : ` Adding ${temporaryMembers.join(' and ')} for that time.`;
  const note = `The volumes of ${name} are being replaced, because ${misfits[0]?.why}.${added}`;
  return {
    move: { name, phase: 'Moving', temporaryMembers, since },
    verdicts: [announce(snapshot, note)],
  };
}

function findHold(snapshot: ClusterSnapshot, group: VolumeGroup): Verdict | undefined {
  const { name, misfits } = group;
  if (snapshot.cluster.spec.rollout?.paused === true)
    return hold(
      'RolloutPaused',
      `The volumes of ${name} are not replaced while spec.rollout.paused is true.`,
    );
  if (moveOf(snapshot, name) !== undefined || !isShutOut(snapshot, group)) return undefined;
  const message = `No member of ${name} can start, because ${misfits[0]?.why}. Volumes move only while a member runs, so revert the edit, and repeat it once the cluster is ready.`;
  return hold(MUST_MOVE, message);
}

/** A cluster that wakes or is recreated with the edit has no former settings to start with. */
function isShutOut(snapshot: ClusterSnapshot, group: VolumeGroup): boolean {
  const { name, misfits, replicas, replicaSet } = group;
  if (replicaSet === undefined || planRollout(snapshot).records.get(name)?.stable) return false;
  const stranded = misfits.filter(
    ({ pod, isUnreachable }) => isUnreachable && !findNamed(snapshot.pods, pod)?.spec.nodeName,
  );
  return stranded.length === replicas;
}

const ROLLOUT_TURN = 'the rolling update reaches them';

/** A new member must get the PVC and the pod that the spec asks for. */
function whyUnprepared(snapshot: ClusterSnapshot, group: VolumeGroup): string | undefined {
  const { name, statefulSet } = group;
  if (planRollout(snapshot).turns.get(name) === 'later') return ROLLOUT_TURN;
  const isCurrent =
    statefulSet !== undefined &&
    statefulSet.metadata.deletionTimestamp === undefined &&
    isObserved(statefulSet) &&
    !hasOutdatedTemplate(group);
  return isCurrent ? undefined : 'their StatefulSet has its new template';
}

function whyNotBegun(
  snapshot: ClusterSnapshot,
  { name, replicaSet }: VolumeGroup,
  active: ReadonlySet<string>,
): string | undefined {
  if (moveOf(snapshot, name)?.phase === 'Moving') return undefined;
  if (snapshot.config === undefined) return 'an instance runs and reports the cluster config';
  const { turns, outdated } = planRollout(snapshot);
  if (turns.has(name)) return undefined;
  // Leaders need etcd to switch over.
  if (replicaSet === undefined && outdated.size > 0) return ROLLOUT_TURN;
  const limit = replicaSet && snapshot.cluster.spec.rollout?.maxConcurrentReplicaSets;
  const others = [...active].filter((other) => other !== name);
  return others.length < (limit ?? 1) ? undefined : `those of ${others[0]} are`;
}

/** Where a majority decides, two members could not spare one of them. So a single member gets two companions. */
function chooseTemporary(snapshot: ClusterSnapshot, group: VolumeGroup): string[] {
  const { name, replicas, replicaSet } = group;
  const { failover } = snapshot.cluster.spec;
  const needsMajority =
    replicaSet === undefined ||
    (modeOf(failover) === 'raft' && !failover.disableRaftOnSmallClusters);
  const room = (replicaSet === undefined ? ETCD_MEMBERS_MAX : REPLICAS_MAX) - replicas;
  return podsOf(name, replicas, Math.min(room, needsMajority && replicas === 1 ? 2 : 1));
}

function finish(snapshot: ClusterSnapshot, group: VolumeGroup, move: VolumeMove): MoveStep {
  const { name, replicas } = group;
  const leaving = move.temporaryMembers.filter((pod) => (ordinalOf(pod) ?? 0) >= replicas);
  const awaiting = (what: string): MoveStep => ({
    move,
    verdicts: [wait(MOVING, `The temporary member of ${name} ${what}.`)],
  });
  const copies = copiesOf(snapshot, name);
  const behind = podsOf(name, 0, replicas).find(
    (pod) =>
      copies.get(pod)?.isSound !== true || repairsUnderWay(snapshot).some((one) => one.pod === pod),
  );
  if (move.phase === 'Moving') {
    const isMember =
      snapshot.config === undefined || leaving.some((pod) => copies.get(pod)?.hasJoined);
    if (behind !== undefined && isMember) return awaiting(`stays until ${behind} is in sync`);
    return { ...awaiting('is being removed'), move: { ...move, phase: 'Finishing' } };
  }
  const isPresent = (pod: string): boolean =>
    findNamed(snapshot.pods, pod) !== undefined || copies.get(pod)?.hasJoined === true;
  if (leaving.some(isPresent) || !isSettled(snapshot)) return awaiting('is being removed');
  // If a member that stays is in trouble, the PVC is left alone like that of any other former member.
  // `etcd/plan-members.ts` deletes those of etcd.
  const deletions =
    behind === undefined && group.replicaSet ? deleteTemporaryPvcs(snapshot, leaving, move) : [];
  if (deletions.length > 0)
    return { move, verdicts: [act(deletions, MOVING, `Deleting the PVC of ${leaving[0]}.`)] };
  return { verdicts: [announce(snapshot, `${name} has no temporary member any more.`)] };
}

/** A PVC that is older than the move was left by a scale-down, and is not the operator's to delete. */
function deleteTemporaryPvcs(
  { claims }: ClusterSnapshot,
  pods: readonly string[],
  { since }: VolumeMove,
): readonly Action[] {
  return pods
    .flatMap((pod) => findNamed(claims, pvcName(pod)) ?? [])
    .filter((claim) => !isTerminating(claim))
    .filter(({ metadata }) => Date.parse(metadata.creationTimestamp ?? '') >= Date.parse(since))
    .map(({ metadata: { name, uid = '', resourceVersion } }) => ({
      kind: 'delete-claim',
      name,
      uid,
      resourceVersion,
    }));
}

function announce({ cluster }: ClusterSnapshot, note: string): Verdict {
  return act([repairEvent(cluster.metadata.name, MOVING, note)], MOVING, note);
}
