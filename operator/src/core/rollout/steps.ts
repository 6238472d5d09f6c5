/** What the parts of a rolling update share: a replica set with its target revision, and one step of the update. */

import type { RolloutStatus } from '../../api/v1alpha1/rollout.ts';
import type { ReasonName } from '../alarms/reasons.ts';
import { isUnfit, successorsOf } from '../failover/switchover.ts';
import { describeRows } from '../pods/local-rows.ts';
import type { PodSlot } from '../pods/pod-slots.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { wantedTemplated } from '../spec/wanted-sets.ts';
import { type Verdict, wait } from '../verdict.ts';
import { isTemporary } from '../volumes/temporary-members.ts';
import type { Member, RolloutSet } from './members.ts';
import { isObserved, type Revision } from './revisions.ts';

/**
 * A replica set, and the revision of the pod settings that its pods should run. That is the revision in the spec or,
 * after a rollback, the last one that was healthy.
 */
export interface Target extends RolloutSet {
  readonly target: Revision;
  readonly outdated: readonly Member[];
}

/** What keeps every healthy pod from restarting. */
export interface Hold {
  /** The replica sets that must keep their pod template. */
  readonly sets: readonly Target[];
  readonly verdicts: readonly Verdict[];
}

export interface Step {
  readonly verdicts: readonly Verdict[];
  /** The replica sets that are being updated in this step. */
  readonly sets?: readonly Target[];
  /** The replica sets that keep or get back their last healthy pod template, even if their update has begun. */
  readonly held?: readonly Target[] | undefined;
  /** The replica sets whose next pod is updated by the replacement of its volume. */
  readonly yielding?: readonly Target[];
  readonly waitingFor?: RolloutStatus['waitingFor'];
  readonly failure?: RolloutStatus['rolledBack'];
  /** Set if the pod that failed is an updated leader. */
  readonly failedLeader?: RolloutStatus['failedLeader'];
  readonly restarting?: readonly string[];
}

/**
 * Whether the replica set's target pod settings differ from the last ones that were healthy. This is false during a
 * rollback, so a rollback does not wait for a user to approve the canary.
 */
export function isUntested({ revisions: { stable }, target }: Target): boolean {
  return stable !== undefined && stable.id !== target.id;
}

export function isUntouched(set: Target): boolean {
  return isUntested(set) && set.revisions.applied === set.revisions.stable?.id;
}

/** Whether some pod of the replica set already runs the target settings. */
export function hasBegun({ members, target }: Target): boolean {
  return members.some(({ revision }) => revision === target.id);
}

/** Whether the pod may hold the only copy of its set's rows and has no volume, so that a restart would lose them. */
export function holdsOnlyCopy(set: Target, { slot, pod }: Member): boolean {
  if (!mayLoseRows(set)) return false;
  const isEmpty = pod?.status?.phase === 'Pending' || slot.status?.config.version === 0;
  if ((slot.server === undefined && !set.isConfigHidden) || isEmpty) return false;
  return set.leader === undefined || set.leader === slot;
}

function mayLoseRows({ isStorage, localRows, isConfigHidden, replicaSet }: Target): boolean {
  if (replicaSet.spec.volume !== undefined) return false;
  const hadBuckets = isConfigHidden && (replicaSet.status?.bucketCount ?? 0) > 0;
  return isStorage || hadBuckets || localRows !== undefined;
}

/** During an update, a member that is to be scaled away may lead if no other can. */
export function successorAmong(
  snapshot: ClusterSnapshot,
  members: readonly Member[],
  leader: PodSlot,
): PodSlot | undefined {
  const followers = members.map(({ slot }) => slot).filter((slot) => slot !== leader);
  const all = followers.map((slot) => ({ ...slot, wanted: true }));
  const best = successorsOf(snapshot, followers, leader);
  // A temporary member would have to switch over once more before it leaves.
  const staying = best.find((slot) => !isTemporary(snapshot, slot.name) && !isUnfit(slot));
  return staying ?? best[0] ?? successorsOf(snapshot, all, leader)[0];
}

export function hasTemplate({ statefulSet, revisions, target }: Target): boolean {
  return statefulSet !== undefined && revisions.applied === target.id && isObserved(statefulSet);
}

export function awaitTemplate({ name }: Target): Verdict {
  return wait('RollingUpdate', `StatefulSet ${name} is getting its new pod template.`);
}

export function keepOnlyCopy(snapshot: ClusterSnapshot, set: Target, { slot }: Member): Step {
  const { localRows, leader } = set;
  const pod = slot.name;
  if (localRows?.isPending === true) {
    const message = `The rolling update waits until ${pod}, which has no volume, reports whether it has rows.`;
    return { sets: [set], verdicts: [wait('RollingUpdate', message)] };
  }
  const rows = localRows === undefined ? 'its rows' : describeRows(localRows);
  const keep = leader === undefined ? 'first get the pod running again' : addMember(snapshot, set);
  const discard = `${localRows === undefined ? '' : 'set ephemeral: true, or '}run kubectl delete pod ${pod}`;
  const message =
    `Pod ${pod} has no volume and may hold the only copy of ${rows}, so it is not restarted. ` +
    `To keep the rows, ${keep}. To discard them, ${discard}.`;
  return { sets: [set], verdicts: [hold('RolloutWouldLoseData', message)] };
}

/** The operator reverts `kubectl scale` if the template has `replicas`. */
function addMember(snapshot: ClusterSnapshot, { name, replicaSet }: Target): string {
  const replicas = replicaSet.spec.replicas + 1;
  const template = wantedTemplated(snapshot).find((one) => one.name === name)?.template;
  const how =
    template?.replicas === undefined
      ? `kubectl scale trs/${name} --replicas=${replicas}`
      : `replicas: ${replicas} in the template ${template.name}`;
  return `scale up with ${how}, so that a new member copies them and takes over`;
}

export function hold(reason: ReasonName, message: string): Verdict {
  return { kind: 'hold', reason, message };
}
