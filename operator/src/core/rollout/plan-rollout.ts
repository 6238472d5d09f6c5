/**
 * Plans the next step of a rolling update of the instance pods. The step depends only on the observed state of the
 * cluster, so a restarted operator continues the update. Pods are updated in this order:
 *
 *     replica sets   the one named in `spec.rollout.canary`, then storages, then the others; one at a time
 *     in each set    followers from the highest ordinal, a switchover, then the former leader
 *
 * A healthy pod restarts only while all pods are ready and in sync in every replica set that the update has reached.
 * The other replica sets keep their last known-good pod template until their turn, so a pod that is evicted early does
 * not pick up an untested image.
 */

import { ANNOTATIONS } from '../../api/names.ts';
import type { RolloutStatus } from '../../api/v1alpha1/rollout.ts';
import { hasStoppedPolling } from '../in-sync.ts';
import { once } from '../lookup.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { timeOf } from '../status/conditions.ts';
import { successorsOf, switchOver } from '../switchover.ts';
import { act, type Verdict, wait } from '../verdict.ts';
import { type Member, type RolloutSet, readSets } from './members.ts';
import { shortHash } from './pod-settings.ts';
import { isObserved, type Revision, type RevisionRecord } from './revisions.ts';
import { newestEndpoint } from './service-delay.ts';

const PROGRESS_DEADLINE_SECONDS = 600;
/** A pod that takes longer than this to return makes the cluster `Degraded`, although the update still waits for it. */
const RESTART_MS_MAX = 120_000;

/**
 * A replica set, and the revision of the pod settings that its pods should run. That is the revision in the spec or,
 * after a rollback, the last one that was healthy.
 */
interface Target extends RolloutSet {
  readonly target: Revision;
  readonly outdated: readonly Member[];
}

interface Step {
  readonly verdicts: readonly Verdict[];
  /** The replica sets that are being updated in this step. */
  readonly sets?: readonly Target[];
  readonly waitingFor?: RolloutStatus['waitingFor'];
  readonly failure?: RolloutStatus['rolledBack'];
  readonly restarting?: readonly string[];
}

export interface RolloutPlan {
  readonly verdicts: readonly Verdict[];
  readonly status: RolloutStatus | undefined;
  /** By replica set name: the revision for the StatefulSet's pod template, and those to store in its annotations. */
  readonly records: ReadonlyMap<string, RevisionRecord>;
  /** The names of the pods that are still to be replaced. */
  readonly outdated: ReadonlySet<string>;
  /** The names of the pods that are down only because the update is replacing them. */
  readonly restarting: ReadonlySet<string>;
  /** Whether some pod does not run the spec's image yet, and may therefore lack roles that the new image adds. */
  readonly isImagePending: boolean;
}

/** Returns the rollout plan for a snapshot. It is memoized, because several rules and the status code all need it. */
export const planRollout = once(computePlan);

function computePlan(snapshot: ClusterSnapshot): RolloutPlan {
  const all = readSets(snapshot);
  const rolledBack = activeRollback(snapshot, all);
  const targets = all.map((set) => aim(set, rolledBack !== undefined));
  const sets = inOrder(snapshot, targets);
  const revision = shortHash([...new Set(all.map((set) => set.revisions.declared.id))].toSorted());
  const open = sets.filter((set) => isOpen(snapshot, set));
  const step: Step =
    open.length === 0 ? { verdicts: [] } : nextStep(snapshot, { sets, open, revision });
  const outdated = new Set(sets.flatMap((set) => set.outdated.map(({ slot }) => slot.name)));
  const isAutomatic = snapshot.cluster.spec.rollout?.autoRollback === true;
  const failure = rolledBack ?? (isAutomatic ? step.failure : undefined);
  const status: RolloutStatus = {
    revision,
    outdatedInstances: outdated.size,
    ...progressOf(step),
    ...(failure === undefined ? {} : { rolledBack: failure }),
  };
  const isIdle = open.length === 0 && rolledBack === undefined;
  return {
    verdicts: [...step.verdicts, ...(rolledBack === undefined ? [] : reportRollback(rolledBack))],
    status: isIdle ? undefined : status,
    records: new Map(targets.map((set) => [set.name, recordOf(set, step, isIdle)])),
    outdated,
    restarting: new Set(step.restarting),
    isImagePending: !isIdle && sets.some(hasOtherImage),
  };
}

/**
 * Returns the rollback that is recorded in the Cluster's status, if it still applies. It applies until the user changes
 * the pod settings that failed, or turns off automatic rollback.
 */
function activeRollback(
  { cluster }: ClusterSnapshot,
  sets: readonly RolloutSet[],
): RolloutStatus['rolledBack'] {
  const recorded = cluster.status?.rollout?.rolledBack;
  if (recorded === undefined || cluster.spec.rollout?.autoRollback !== true) return undefined;
  const failed = sets.find(({ name }) => name === recorded.replicaSet);
  return failed?.revisions.declared.id === recorded.revision ? recorded : undefined;
}

function aim(set: RolloutSet, isRolledBack: boolean): Target {
  const { declared, stable } = set.revisions;
  const target = isRolledBack ? (stable ?? declared) : declared;
  const outdated = set.members.filter(
    ({ pod, revision }) => pod !== undefined && revision !== target.id,
  );
  return { ...set, target, outdated };
}

/**
 * Orders the replica sets for the update: the canary, then storages, then the rest. Deleted ReplicaSets are skipped,
 * because the operator no longer updates their StatefulSets.
 */
function inOrder({ cluster }: ClusterSnapshot, sets: readonly Target[]): readonly Target[] {
  const rank = ({ name, isStorage }: Target): number => {
    if (name === cluster.spec.rollout?.canary) return 0;
    return isStorage ? 1 : 2;
  };
  return sets
    .filter(({ statefulSet }) => statefulSet !== undefined)
    .filter(({ replicaSet }) => replicaSet.metadata.deletionTimestamp === undefined)
    .toSorted((a, b) => rank(a) - rank(b));
}

/**
 * Whether the replica set's target pod settings differ from the last ones that were healthy. This is false during a
 * rollback, so a rollback does not wait for a user to approve the canary.
 */
function isUntested({ revisions: { stable }, target }: Target): boolean {
  return stable !== undefined && stable.id !== target.id;
}

function isUntouched(set: Target): boolean {
  return isUntested(set) && set.revisions.applied === set.revisions.stable?.id;
}

/**
 * Whether the rollout is unfinished in this replica set: pods are still outdated, or updated pods are not yet healthy.
 */
function isOpen({ cluster, config }: ClusterSnapshot, set: Target): boolean {
  if (set.outdated.length > 0) return true;
  const isWatched = isUntested(set) || cluster.status?.rollout?.replicaSet === set.name;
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

function recordOf(set: Target, step: Step, isIdle: boolean): RevisionRecord {
  const { stable, adopted } = set.revisions;
  const isHeld = !isIdle && isUntouched(set) && step.sets?.includes(set) !== true;
  const hasRun = set.members.length > 0 || stable !== undefined;
  const isProven = isIdle && hasRun && isSettled(set);
  return {
    template: isHeld && stable !== undefined ? stable : set.target,
    stable: isProven && stable?.id !== set.target.id ? set.target : stable,
    adopted,
  };
}

interface Rollout {
  readonly sets: readonly Target[];
  readonly open: readonly Target[];
  readonly revision: string;
}

function nextStep(snapshot: ClusterSnapshot, rollout: Rollout): Step {
  const { name } = snapshot.cluster.metadata;
  if (snapshot.cluster.spec.rollout?.paused === true) {
    const message = `The rolling update is paused: set spec.rollout.paused of Cluster ${name} to false to continue.`;
    return { verdicts: [hold('RolloutPaused', message)] };
  }
  const gate = canaryGate(snapshot, rollout);
  const open = rollout.open.filter((set) => gate?.holds(set) !== true);
  const touched = open.filter((set) => !isUntouched(set));
  const [next] = [...touched, ...open].filter(({ outdated }) => outdated.length > 0);
  const step =
    replaceDownPods(open, touched) ??
    awaitUpdatedPods(snapshot, touched) ??
    (next === undefined ? undefined : updateSet(snapshot, next, rollout.revision));
  if (step !== undefined) return step;
  if (gate !== undefined) return { verdicts: [gate.verdict] };
  return awaitUpdatedPods(snapshot, open) ?? { verdicts: [] };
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

/**
 * Replaces outdated pods that are down without waiting for their turn, because they may need the update to recover.
 *
 * Pods that are being rolled back to known-good settings are all replaced at once. Pods that get untested settings are
 * replaced one at a time, and only while all pods updated so far are healthy.
 *
 * There is one exception. A pod that has failed permanently is replaced as soon as the updated pods are running, even
 * if they are not healthy. They may need that pod to elect a leader, and so could never become healthy without it.
 */
function replaceDownPods(open: readonly Target[], touched: readonly Target[]): Step | undefined {
  const down = open.flatMap((set) =>
    set.outdated
      .filter((member) => isDown(set, member) && !holdsOnlyCopy(set, member))
      // In a replica set that the rollout has not reached, only a failed pod is replaced early. A pod that is merely
      // restarting, for example after an eviction, waits for its set's turn.
      .filter((member) => !isUntouched(set) || member.hasFailed)
      .map((member) => ({ set, member })),
  );
  const safe = down.filter(({ set }) => !isUntested(set));
  const updated = touched
    .filter(isUntested)
    .flatMap(({ members, outdated }) =>
      members.filter((member) => !outdated.includes(member) || member.slot.instance?.terminating),
    );
  const areHealthy = updated.every(({ problem }) => problem === undefined);
  const untested = down.filter(
    ({ member }) => areHealthy || (member.hasFailed && updated.every(isRunning)),
  );
  const chosen = safe.length > 0 ? safe : untested.slice(0, 1);
  if (chosen.length === 0) return undefined;
  const sets = [...new Set(chosen.map(({ set }) => set))];
  const pending = sets.find((set) => !hasTemplate(set));
  if (pending !== undefined) return { sets, verdicts: [awaitTemplate(pending)] };
  const verdicts = chosen.map(({ member: { slot, pod, problem } }) => {
    const { uid = '', resourceVersion } = pod?.metadata ?? {};
    const action = { kind: 'delete-pod', name: slot.name, uid, resourceVersion } as const;
    return act(
      [action],
      'ReplacingPod',
      `Replacing pod ${slot.name}, which is outdated and ${problem}.`,
    );
  });
  return { sets, verdicts };
}

function isDown({ leader }: Target, { slot, pod }: Member): boolean {
  if (pod?.metadata.deletionTimestamp !== undefined || slot === leader) return false;
  if (slot.instance?.ready !== true) return true;
  // A follower that has stopped polling its leader for WAL also counts as down, because on older runtime versions such
  // a pod stays Ready.
  return leader !== undefined && hasStoppedPolling(slot, leader);
}

function isRunning({ slot, hasFailed }: Member): boolean {
  return slot.status !== undefined && slot.instance?.terminating === false && !hasFailed;
}

/** Whether the pod may hold the only copy of its set's rows and has no volume, so that a restart would lose them. */
function holdsOnlyCopy(set: Target, { slot, pod }: Member): boolean {
  if (!set.isStorage || set.replicaSet.spec.volume !== undefined) return false;
  const isEmpty = pod?.status?.phase === 'Pending' || slot.status?.config.version === 0;
  if (slot.server === undefined || isEmpty) return false;
  return set.leader === undefined || set.leader === slot;
}

function hasTemplate({ statefulSet, revisions, target }: Target): boolean {
  return statefulSet !== undefined && revisions.applied === target.id && isObserved(statefulSet);
}

function awaitTemplate({ name }: Target): Verdict {
  return wait('RollingUpdate', `StatefulSet ${name} is getting its new pod template.`);
}

/**
 * Returns a step that waits for the most urgent pod that is not ready and in sync, or undefined if all pods are. A
 * failed pod is the most urgent.
 */
function awaitUpdatedPods(snapshot: ClusterSnapshot, sets: readonly Target[]): Step | undefined {
  const [first] = sets
    .flatMap((set) => set.members.map((member) => ({ set, member })))
    .filter(({ member }) => member.problem !== undefined)
    .toSorted((a, b) => urgency(b.set, b.member) - urgency(a.set, a.member));
  if (first === undefined) return undefined;
  const { set, member } = first;
  const pod = member.slot.name;
  if (set.outdated.includes(member) && holdsOnlyCopy(set, member)) return keepOnlyCopy(set, pod);
  const { waitingFor, deadline, isLate } = waitOn(snapshot, pod);
  if (!member.hasFailed && !isLate) {
    const message = `The rolling update waits for pod ${pod}, which ${member.problem}.`;
    const isSlow = snapshot.nowMs - Date.parse(waitingFor.since) > RESTART_MS_MAX;
    const restarting = isSlow ? [] : restartingPods(set);
    return { sets: [set], waitingFor, restarting, verdicts: [wait('RollingUpdate', message)] };
  }
  const failure = `Pod ${pod} ${member.problem}${member.hasFailed ? '' : ` after ${deadline} s`}.`;
  const message = `The rolling update has stopped. ${failure} See kubectl describe pod ${pod} and kubectl logs ${pod}, then correct or revert the spec.`;
  const mayRollBack =
    isUntested(set) && (member.pod === undefined || member.revision === set.target.id);
  return {
    sets: [set],
    waitingFor,
    verdicts: [
      { kind: 'complain', reason: 'RolloutFailed', message },
      hold('RolloutFailed', message),
    ],
    ...(mayRollBack
      ? { failure: { replicaSet: set.name, revision: set.target.id, message: failure } }
      : {}),
  };
}

function restartingPods({ members, outdated }: Target): readonly string[] {
  return members
    .filter(({ problem, hasFailed }) => problem !== undefined && !hasFailed)
    .filter((member) => !outdated.includes(member) || member.slot.instance?.terminating === true)
    .map(({ slot }) => slot.name);
}

/**
 * Ranks the pods that the rollout waits for, highest first: failed pods, then unavailable ones, then those already
 * updated. The aim is to report the root cause, because a problem of a higher-ranked pod often causes those of others.
 */
function urgency({ target }: Target, { slot, revision, hasFailed }: Member): number {
  const isUnavailable = slot.status === undefined || slot.instance?.terminating === true;
  return 4 * Number(hasFailed) + 2 * Number(isUnavailable) + Number(revision === target.id);
}

function updateSet(snapshot: ClusterSnapshot, set: Target, revision: string): Step {
  const step = (verdict: Verdict): Step => ({ sets: [set], verdicts: [verdict] });
  if (!hasTemplate(set)) return step(awaitTemplate(set));
  const { leader, members, replicaSet } = set;
  const surplus = members.find(({ slot }) => !slot.wanted && replicaSet.spec.replicas > 0);
  if (surplus !== undefined) {
    const message = `The rolling update waits until instance ${surplus.slot.name} is expelled.`;
    return step(wait('RollingUpdate', message));
  }
  const follower = set.outdated.findLast(({ slot }) => slot !== leader);
  const member = follower ?? set.outdated[0];
  if (member === undefined || leader === undefined) return step(awaitTemplate(set));
  if (follower !== undefined) return step(restart(snapshot, set, follower));
  const approvalDue = awaitSupervisor(snapshot, set, revision);
  if (approvalDue !== undefined) return step(approvalDue);
  const slots = members.map(({ slot }) => slot);
  const [successor] = successorsOf(snapshot, slots, leader);
  if (successor !== undefined) {
    const message = `Switching over from ${leader.name} to ${successor.name}, so that ${leader.name} can be updated.`;
    return step(switchOver(snapshot, { leader, successor }, { reason: 'SwitchingOver', message }));
  }
  const isOnlyCopy = holdsOnlyCopy(set, member);
  return isOnlyCopy ? keepOnlyCopy(set, leader.name) : step(restart(snapshot, set, member));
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
 * concurrent node drain cannot take down two members of one replica set.
 */
function restart(snapshot: ClusterSnapshot, { isStorage }: Target, member: Member): Verdict {
  const { slot, pod } = member;
  const newest = isStorage ? undefined : newestEndpoint(snapshot, member);
  if (newest !== undefined)
    return wait('RollingUpdate', `The rolling update waits for Services to use pod ${newest}.`);
  const action = { kind: 'evict-pod', name: slot.name, uid: pod?.metadata.uid ?? '' } as const;
  return act(
    [action],
    'RestartingPod',
    `Evicting pod ${slot.name} to update it, as soon as its PodDisruptionBudget allows.`,
  );
}

function keepOnlyCopy(set: Target, pod: string): Step {
  const message =
    `Pod ${pod} has no volume and may hold the only copy of its rows, so it is not restarted. ` +
    `Scale ReplicaSet ${set.name} up, or discard the rows with kubectl delete pod ${pod}.`;
  return { sets: [set], verdicts: [hold('RolloutWouldLoseData', message)] };
}

function reportRollback(failure: NonNullable<RolloutStatus['rolledBack']>): readonly Verdict[] {
  const message = `The rolling update was rolled back. ${failure.message} Correct or revert the spec, or change the annotation ${ANNOTATIONS.restart} to try again.`;
  return [{ kind: 'complain', reason: 'RolledBack', message }, hold('RolledBack', message)];
}

function hold(reason: string, message: string): Verdict {
  return { kind: 'hold', reason, message };
}

function progressOf({ sets, waitingFor }: Step): Pick<RolloutStatus, 'replicaSet' | 'waitingFor'> {
  const current = sets?.[0]?.name;
  return {
    ...(current === undefined ? {} : { replicaSet: current }),
    ...(waitingFor === undefined ? {} : { waitingFor }),
  };
}

function isSettled(set: Target): boolean {
  return isHealthy(set) && set.outdated.length === 0;
}

interface PodWait {
  readonly waitingFor: NonNullable<RolloutStatus['waitingFor']>;
  /** The progress deadline in seconds. */
  readonly deadline: number;
  readonly isLate: boolean;
}

function waitOn({ cluster, nowMs }: ClusterSnapshot, pod: string): PodWait {
  const before = cluster.status?.rollout?.waitingFor;
  const waitingFor = before?.pod === pod ? before : { pod, since: timeOf(nowMs) };
  const deadline = cluster.spec.rollout?.progressDeadlineSeconds ?? PROGRESS_DEADLINE_SECONDS;
  return { waitingFor, deadline, isLate: nowMs - Date.parse(waitingFor.since) > deadline * 1000 };
}
