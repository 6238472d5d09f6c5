/**
 * Plans the next step of a rolling update of the instance pods. The step depends only on the observed state of the
 * cluster, so a restarted operator continues the update. Pods are updated in this order:
 *
 *     replica sets   the one named in `spec.rollout.canary`, then storages, then the others; one at a time, or several
 *                    (see `concurrency.ts`)
 *     in each set    followers from the highest ordinal, a switchover, then the former leader
 *
 * A healthy pod restarts only while all other pods of its replica set are ready and in sync, and no replica set that
 * the update has reached has failed. The other replica sets keep their last known-good pod template until their turn,
 * so a pod that is evicted early does not pick up an untested image. So does a replica set whose data does not fit
 * the new memory limit (see `memory-fit.ts`), or whose volumes the new pods could not reach (see `moving-volumes.ts`).
 */

import { ANNOTATIONS } from '../../api/names.ts';
import type { RolloutStatus } from '../../api/v1alpha1/rollout.ts';
import { isUnfit, switchOver } from '../failover/switchover.ts';
import { guardLostRows } from '../failover/unmerged-writes.ts';
import { once } from '../lookup.ts';
import { isBlank, isPresent } from '../pods/pod-slots.ts';
import { guardsOnlyCopy } from '../rules/keep-disruption-budgets.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { act, type Verdict, wait } from '../verdict.ts';
import { awaitUpdatedPods, reportFailure } from './await-pods.ts';
import { chooseSets, combineSteps, phaseOf, updatingSets } from './concurrency.ts';
import {
  activeRollback,
  type FailedPod,
  failedLeaderOf,
  holdForRemovedPod,
  revisionOfAll,
  standingFailures,
  withNewFailures,
} from './failures.ts';
import { failIfUnstable, type Member, type RolloutSet, readSets } from './members.ts';
import { findMemoryHold } from './memory-fit.ts';
import { returnToOldCode, whyNoRollback, withMigration } from './migrations.ts';
import {
  awaitTemporaryMember,
  findVolumeHold,
  isDrainedInPlace,
  yieldToMove,
} from './moving-volumes.ts';
import { awaitNewLeader } from './new-leader.ts';
import { replaceDownPods } from './replace-down-pods.ts';
import type { RevisionRecord } from './revisions.ts';
import { rollsFirst, setsRollingFirst } from './scale-down.ts';
import {
  awaitTemplate,
  type Hold,
  hasBegun,
  hasTemplate,
  hold,
  holdsOnlyCopy,
  isUntested,
  isUntouched,
  keepOnlyCopy,
  type Step,
  successorAmong,
  type Target,
} from './steps.ts';

export interface RolloutPlan {
  readonly verdicts: readonly Verdict[];
  readonly status: RolloutStatus | undefined;
  /** By replica set name: the revision for the StatefulSet's pod template, and those to store in its annotations. */
  readonly records: ReadonlyMap<string, RevisionRecord>;
  /** The names of the pods that are still to be replaced. */
  readonly outdated: ReadonlySet<string>;
  /** The names of the pods that are down only because the update is replacing them. */
  readonly restarting: ReadonlySet<string>;
  /** The names of the replica sets that are scaled down only after their update. */
  readonly rollingFirst: ReadonlySet<string>;
  /** How far a volume move may go now, by the name of each replica set that the update has not finished. */
  readonly turns: ReadonlyMap<string, 'later' | 'prepare' | 'replace'>;
  /** Whether some pod does not run the spec's image yet, and may therefore lack roles that the new image adds. */
  readonly isImagePending: boolean;
}

/** Returns the rollout plan for a snapshot. It is memoized, because several rules and the status code all need it. */
export const planRollout = once(computePlan);

function computePlan(snapshot: ClusterSnapshot): RolloutPlan {
  const all = readSets(snapshot);
  const rolledBack = activeRollback(snapshot, all);
  const targets = all.map((set) => aim(set, rolledBack !== undefined, snapshot.nowMs));
  const sets = inOrder(snapshot, targets);
  const revision = revisionOfAll(all);
  const failures = rolledBack === undefined ? standingFailures(snapshot, targets) : [];
  const open = findOpen(snapshot, sets, failures);
  const step: Step =
    open.length === 0
      ? { verdicts: [] }
      : guardData(snapshot, sets, nextStep(snapshot, { sets, open, revision, failures }));
  const failedPods = withNewFailures(failures, open, step);
  const outdated = new Set(sets.flatMap((set) => set.outdated.map(({ slot }) => slot.name)));
  const isAutomatic = snapshot.cluster.spec.rollout?.autoRollback === true;
  const failure = rolledBack ?? (isAutomatic ? step.failure : undefined);
  const status: RolloutStatus = {
    revision,
    outdatedInstances: outdated.size,
    ...rolloutPositionOf(step),
    ...recordFailedLeader(snapshot, sets, step),
    ...(failedPods.length > 0 && { failedPods: [...failedPods] }),
    ...(failure === undefined ? {} : { rolledBack: failure }),
  };
  const isIdle = open.length === 0 && rolledBack === undefined;
  return {
    verdicts: [...step.verdicts, ...(rolledBack === undefined ? [] : reportRollback(rolledBack))],
    status: isIdle ? undefined : status,
    records: new Map(targets.map((set) => [set.name, recordOf(snapshot, set, step, isIdle)])),
    outdated,
    restarting: new Set(step.restarting),
    rollingFirst: setsRollingFirst(open, failedPods, step),
    turns: turnsOf(sets, step),
    isImagePending: !isIdle && sets.some(hasOtherImage),
  };
}

function turnsOf(sets: readonly Target[], step: Step): RolloutPlan['turns'] {
  const turnOf = (set: Target): 'later' | 'prepare' | 'replace' => {
    if (!hasTemplate(set) || step.held?.includes(set) || !step.sets?.includes(set)) return 'later';
    return step.yielding?.includes(set) ? 'replace' : 'prepare';
  };
  const unfinished = sets.filter((set) => set.outdated.length > 0 || !hasTemplate(set));
  return new Map(unfinished.map((set) => [set.name, turnOf(set)]));
}

/** The coordinator demotes a leader whose roles fail, and it then looks healthy. So the status remembers the failure. */
function recordFailedLeader(
  snapshot: ClusterSnapshot,
  sets: readonly Target[],
  step: Step,
): Pick<RolloutStatus, 'failedLeader'> {
  const failedLeader =
    sets.flatMap((set) => failedLeaderOf(snapshot, set) ?? [])[0] ?? step.failedLeader;
  return failedLeader === undefined ? {} : { failedLeader };
}

function aim(set: RolloutSet, isRolledBack: boolean, nowMs: number): Target {
  const { declared, stable } = set.revisions;
  const target = isRolledBack ? (stable ?? declared) : declared;
  const isOnTrial = stable !== undefined && stable.id !== target.id;
  const members = set.members.map((member) =>
    isOnTrial && member.revision === target.id
      ? failIfUnstable(withMigration(set, member), nowMs)
      : member,
  );
  const outdated = members.filter(
    ({ pod, revision }) => pod !== undefined && revision !== target.id,
  );
  return { ...set, members, target, outdated };
}

/** Orders the replica sets for the update: the canary, then storages, then the rest. */
function inOrder(snapshot: ClusterSnapshot, sets: readonly Target[]): readonly Target[] {
  return sets
    .filter(({ statefulSet, revisions }) => (statefulSet ?? revisions.stable) !== undefined)
    .filter((set) => !isDrainedInPlace(snapshot, set))
    .filter((set) => set.replicaSet.metadata.deletionTimestamp === undefined || needsNewPods(set))
    .toSorted((a, b) => phaseOf(snapshot, a) - phaseOf(snapshot, b));
}

/** A deleted ReplicaSet is not worth an update, unless a pod that its drain may need is down. */
function needsNewPods({ members }: Target): boolean {
  return members.some(({ slot }) => slot.instance?.ready === false && !isBlank(slot));
}

/** A replica set whose pod has failed stays open for as long as any other is. */
function findOpen(
  snapshot: ClusterSnapshot,
  sets: readonly Target[],
  failures: readonly FailedPod[],
): readonly Target[] {
  if (!sets.some((set) => isOpen(snapshot, set))) return [];
  return sets.filter((set) => isOpen(snapshot, set) || hasFailure(set, failures));
}

function hasFailure({ name }: Target, failures: readonly FailedPod[]): boolean {
  return failures.some(({ replicaSet }) => replicaSet === name);
}

/**
 * Whether the rollout is unfinished in this replica set: pods are still outdated, or updated pods are not yet healthy.
 */
function isOpen({ cluster, config }: ClusterSnapshot, set: Target): boolean {
  if (set.outdated.length > 0) return true;
  const isWatched = isUntested(set) || updatingSets(cluster.status?.rollout).includes(set.name);
  // A new set is not waited for before the cluster's first config, because no pod can be ready until then.
  if (config === undefined && set.revisions.stable === undefined) return false;
  return isWatched && !isHealthy(set);
}

function isHealthy({ members }: Target): boolean {
  return members.every(({ problem }) => problem === undefined);
}

function hasOtherImage({ revisions: { declared, stable }, members }: Target): boolean {
  const isSameImage = stable?.settings.cluster.image === declared.settings.cluster.image;
  return members.some(({ pod, revision }) =>
    pod === undefined
      ? stable !== undefined && !isSameImage
      : revision !== declared.id && !(isSameImage && revision === stable.id),
  );
}

function recordOf(
  snapshot: ClusterSnapshot,
  set: Target,
  step: Step,
  isIdle: boolean,
): RevisionRecord {
  const { stable } = set.revisions;
  const isDeleted = set.replicaSet.metadata.deletionTimestamp !== undefined;
  const isHeld =
    isDrainedInPlace(snapshot, set) || ((!isIdle || isDeleted) && keepsTemplate(set, step));
  const isProven = stable === undefined ? hasStarted(set) : isIdle && isSettled(set);
  return {
    template: isHeld && stable !== undefined ? stable : set.target,
    stable: isProven && stable?.id !== set.target.id ? set.target : stable,
  };
}

/**
 * The first settings of a replica set count as known-good once one member works with them. Without such settings, the
 * next update would have no canary and no rollback there.
 */
function hasStarted({ members, outdated, replicaSet }: Target): boolean {
  // `UpToDate` turns true with the join, so a new member counts at once. One that recovers its data may still fail.
  const isNew = ({ slot }: Member): boolean =>
    replicaSet.status?.members?.find(({ name }) => name === slot.name)?.state === 'Unconfigured';
  const running = members.filter(({ slot, hasFailed }) => isPresent(slot) && !hasFailed);
  return (
    outdated.length === 0 &&
    running.some((one) => one.slot.status?.state === 'RolesConfigured' || isNew(one))
  );
}

function keepsTemplate(set: Target, { sets = [], held = [] }: Step): boolean {
  return held.includes(set) || (isUntouched(set) && !sets.includes(set));
}

interface Rollout {
  readonly sets: readonly Target[];
  readonly open: readonly Target[];
  readonly revision: string;
  readonly failures: readonly FailedPod[];
}

/** After a migration has failed, returns leadership to the old code, and rules out a rollback that is not safe. */
function guardData(snapshot: ClusterSnapshot, sets: readonly Target[], step: Step): Step {
  if (snapshot.cluster.spec.rollout?.paused === true) return step;
  const verdicts = [...step.verdicts, ...sets.flatMap((set) => returnToOldCode(snapshot, set))];
  const obstacle = whyNoRollback(sets);
  if (obstacle === undefined) return { ...step, verdicts };
  const { failure: _failure, ...rest } = step;
  const warning = ` ${obstacle}, so the old code may not be able to use its data, and no rollback is automatic.`;
  const warned = verdicts.map((verdict) =>
    verdict.reason === 'RolloutFailed'
      ? { ...verdict, message: verdict.message + warning }
      : verdict,
  );
  return { ...rest, verdicts: warned };
}

function nextStep(snapshot: ClusterSnapshot, rollout: Rollout): Step {
  const { name } = snapshot.cluster.metadata;
  const holds = [findMemoryHold, findVolumeHold].flatMap(
    (find) => find(snapshot, rollout.open) ?? [],
  );
  const stopped = holdForRemovedPod(snapshot, rollout.open, rollout.failures);
  const held = [...holds.flatMap(({ sets }) => sets), ...(stopped?.held ?? [])];
  if (snapshot.cluster.spec.rollout?.paused === true) {
    const message = `The rolling update is paused: set spec.rollout.paused of Cluster ${name} to false to continue.`;
    return { verdicts: [hold('RolloutPaused', message)], held };
  }
  if (stopped !== undefined) return { ...stopped, held };
  return advance(snapshot, rollout, holds);
}

function advance(snapshot: ClusterSnapshot, rollout: Rollout, holds: readonly Hold[]): Step {
  const { failures } = rollout;
  const gate = canaryGate(snapshot, rollout);
  const open = rollout.open.filter((set) => gate?.holds(set) !== true);
  if (holds.length > 0) return holdAll(snapshot, open, holds);
  const touched = open.filter((set) => !isUntouched(set) || hasFailure(set, failures));
  const candidates = [...touched, ...open].filter(({ outdated }) => outdated.length > 0);
  const waiting = awaitUpdatedPods(snapshot, touched);
  // A failed pod that is being retried looks like any other that restarts.
  const isRetrying = failures.length > 0 && waiting !== undefined;
  const chosen = isRetrying ? [] : chooseSets(snapshot, candidates, waiting);
  const next = chosen.map((set) => updateSet(snapshot, set, rollout));
  const step = replaceDownPods(open, touched) ?? combineSteps(waiting, next);
  if (step !== undefined) return step;
  if (gate !== undefined) return { verdicts: [gate.verdict] };
  return awaitUpdatedPods(snapshot, open) ?? { verdicts: [] };
}

/** No healthy pod of any replica set restarts. Pods that are down are still replaced in the sets that are not held. */
function holdAll(snapshot: ClusterSnapshot, open: readonly Target[], holds: readonly Hold[]): Step {
  const sets = holds.flatMap((one) => one.sets);
  const verdicts = holds.flatMap((one) => one.verdicts);
  const fitting = open.filter((set) => !sets.includes(set));
  const touched = open.filter((set) => (fitting.includes(set) ? !isUntouched(set) : hasBegun(set)));
  const step = replaceDownPods(fitting, touched) ?? awaitUpdatedPods(snapshot, touched);
  return { ...step, held: sets, verdicts: [...verdicts, ...(step?.verdicts ?? [])] };
}

interface Gate {
  readonly holds: (set: Target) => boolean;
  readonly verdict: Verdict;
}

function canaryGate({ cluster }: ClusterSnapshot, rollout: Rollout): Gate | undefined {
  const canary = cluster.spec.rollout?.canary;
  const approved = cluster.metadata.annotations?.[ANNOTATIONS.approveCanary];
  if (canary === undefined || approved === rollout.revision) return undefined;
  const holds = (set: Target): boolean => set.name !== canary && isUntested(set);
  if (!rollout.open.some(holds)) return undefined;
  const found = rollout.sets.find(({ name }) => name === canary);
  if (found === undefined) {
    const message = `spec.rollout.canary names ${canary}, which is not a ReplicaSet of this cluster. No pod is updated until it is corrected or removed.`;
    return { holds, verdict: { kind: 'refuse', reason: 'CanaryUnknown', message } };
  }
  if (!isUntested(found)) return undefined;
  const command = approval(cluster.metadata.name, ANNOTATIONS.approveCanary, rollout.revision);
  const message = `The canary ${canary} is updated. To update the other replica sets, run: ${command}`;
  return { holds, verdict: hold('AwaitingCanaryApproval', message) };
}

function approval(cluster: string, annotation: string, revision: string): string {
  return `kubectl annotate --overwrite tcl/${cluster} ${annotation}=${revision}`;
}

function updateSet(snapshot: ClusterSnapshot, set: Target, { revision, failures }: Rollout): Step {
  const step = (verdict: Verdict): Step => ({ sets: [set], verdicts: [verdict] });
  if (!hasTemplate(set)) return step(awaitTemplate(set));
  const unprepared = awaitTemporaryMember(snapshot, set);
  if (unprepared !== undefined) return unprepared;
  const { leader, members, replicaSet } = set;
  const failed = failedLeaderOf(snapshot, set);
  if (failed !== undefined && set.outdated.some(({ slot }) => slot === leader))
    return stopAtFailedLeader(set, failed.message);
  const surplus = members.find(({ slot }) => !slot.wanted && replicaSet.spec.replicas > 0);
  if (surplus !== undefined && !rollsFirst(set, failures)) {
    const message = `The rolling update waits until instance ${surplus.slot.name} is expelled.`;
    return step(wait('RollingUpdate', message));
  }
  const follower = set.outdated.findLast(({ slot }) => slot !== leader);
  const member = follower ?? set.outdated[0];
  if (member === undefined || leader === undefined) return step(awaitTemplate(set));
  if (follower === undefined) return updateLeader(snapshot, set, member, revision);
  const awaited = awaitNewLeader(snapshot, set);
  return awaited === undefined ? restart(snapshot, set, follower) : step(awaited);
}

function stopAtFailedLeader(set: Target, message: string): Step {
  const advice = `Correct or revert the spec, or try again with tonearm failover promote --replica-set ${set.name}`;
  const verdicts = reportFailure(`An updated pod failed as the leader: ${message} ${advice}`);
  return { sets: [set], verdicts };
}

function updateLeader(
  snapshot: ClusterSnapshot,
  set: Target,
  member: Member,
  revision: string,
): Step {
  const step = (verdict: Verdict): Step => ({ sets: [set], verdicts: [verdict] });
  const approvalDue = awaitSupervisor(snapshot, set, revision);
  if (approvalDue !== undefined) return step(approvalDue);
  const leader = member.slot;
  const successor = successorAmong(snapshot, set.members, leader);
  if (successor !== undefined && isUnfit(successor) && !isUnfit(leader)) {
    const message = `The rolling update waits until ${successor.name} is fit to lead (${successor.status?.unfitToLead}).`;
    return step(wait('RollingUpdate', message));
  }
  if (successor !== undefined) {
    const message = `Switching over from ${leader.name} to ${successor.name}, so that ${leader.name} can be updated.`;
    return step(switchOver(snapshot, { leader, successor }, { reason: 'SwitchingOver', message }));
  }
  const isOnlyCopy = holdsOnlyCopy(set, member);
  return isOnlyCopy ? keepOnlyCopy(snapshot, set, member) : restart(snapshot, set, member);
}

function awaitSupervisor(
  { cluster }: ClusterSnapshot,
  set: Target,
  revision: string,
): Verdict | undefined {
  const { name, annotations } = cluster.metadata;
  const isSupervised = cluster.spec.rollout?.mode === 'Supervised';
  if (
    !isSupervised ||
    !set.isStorage ||
    annotations?.[ANNOTATIONS.approveSwitchover] === revision
  ) {
    return undefined;
  }
  if (set.target !== set.revisions.declared) return undefined;
  const command = approval(name, ANNOTATIONS.approveSwitchover, revision);
  const message = `Only the leader ${set.leader?.name ?? ''} of ReplicaSet ${set.name} is left to update. Promote a follower with tonearm failover promote --replica-set ${set.name}, or approve all switchovers of this update: ${command}`;
  return hold('AwaitingSwitchover', message);
}

/**
 * Restarts a pod by evicting it. Unlike a deletion, an eviction respects the PodDisruptionBudget, so the rollout and a
 * concurrent node drain cannot take down two members of one replica set. The budget of an only copy allows no eviction
 * at all, and has no second member to protect.
 */
function restart(snapshot: ClusterSnapshot, set: Target, member: Member): Step {
  const { replicaSet } = set;
  const { slot, pod } = member;
  const yielded = yieldToMove(snapshot, set, member);
  if (yielded !== undefined) return yielded;
  const isAlone = set.members.length === 1 && guardsOnlyCopy(snapshot, replicaSet);
  const action = {
    kind: 'evict-pod',
    name: slot.name,
    uid: pod?.metadata.uid ?? '',
    ...(isAlone && { ignoresBudget: true as const }),
  } as const;
  const eviction = act(
    [action],
    'RestartingPod',
    isAlone
      ? `Restarting pod ${slot.name}, the only member of ${set.name}, to update it.`
      : `Evicting pod ${slot.name} to update it, as soon as its PodDisruptionBudget allows.`,
  );
  if (replicaSet.spec.volume !== undefined) return { sets: [set], verdicts: [eviction] };
  return { sets: [set], verdicts: guardLostRows(snapshot, replicaSet, slot, eviction) };
}

function reportRollback(failure: NonNullable<RolloutStatus['rolledBack']>): readonly Verdict[] {
  const message = `The rolling update was rolled back. ${failure.message} Correct or revert the spec, or change the annotation ${ANNOTATIONS.restart} to try again.`;
  return [{ kind: 'complain', reason: 'RolledBack', message }, hold('RolledBack', message)];
}

function rolloutPositionOf({
  sets = [],
  waitingFor,
}: Step): Pick<RolloutStatus, 'replicaSet' | 'replicaSets' | 'waitingFor'> {
  const current = sets[0]?.name;
  return {
    ...(current === undefined ? {} : { replicaSet: current }),
    ...(sets.length > 1 ? { replicaSets: sets.map(({ name }) => name).toSorted() } : {}),
    ...(waitingFor === undefined ? {} : { waitingFor }),
  };
}

function isSettled(set: Target): boolean {
  return isHealthy(set) && set.outdated.length === 0;
}
