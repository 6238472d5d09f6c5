/**
 * Restores replica sets that have lost all their volumes, once a user has annotated them with
 * `tonearm.dev/restore-from-backup`. An instance of another replica set does the work, including the config change.
 * Each request from the operator advances the restore by one step.
 *
 * A member that has joined but never synced counts as empty. The restore expels it, and it then joins again as a follower.
 *
 * The annotation is removed as soon as the set has data, so that it never applies to a later loss.
 */
import {
  BACKUP_SECTION,
  describeLostBuckets,
  type SetRestore,
  setRestoreRecordsOf,
} from '@tonearm/runtime/internal/contract';
import { ANNOTATIONS } from '../../api/names.ts';
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import { isBeingExpelled } from '../heirs.ts';
import { replicaSetUuidOf } from '../identity.ts';
import { isBlank, isEmptyMember, isPresent, type PodSlot, podSlotsOf } from '../pods/pod-slots.ts';
import { namespaceOf } from '../resources/names.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { memberSets } from '../spec/wanted-sets.ts';
import { type Action, act, type Reason, type Verdict, wait } from '../verdict.ts';

const RESTORING = 'RestoringReplicaSet';
const FAILED = 'ReplicaSetRestoreFailed';

export function restoreLostSets(snapshot: ClusterSnapshot): readonly Verdict[] {
  const annotated = memberSets(snapshot).filter((set) => annotationOf(set) !== undefined);
  const withData = annotated.filter((set) => hasData(membersOf(snapshot, set)));
  const others = annotated.filter(
    (set) => !withData.includes(set) && !isBeingExpelled(snapshot, set),
  );
  const wanted = others.filter((set) => isRestoreWanted(snapshot, set));
  return [
    ...withData.map((set) => withdraw(snapshot, set)),
    ...others.filter((set) => !wanted.includes(set)).map((set) => correctValue(snapshot, set)),
    ...(wanted.length === 0 ? [] : advance(snapshot, wanted)),
  ];
}

export function isRestoreWanted(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): boolean {
  return annotationOf(replicaSet) === replicaSetUuidOf(snapshot, replicaSet);
}

/**
 * Whether a replica set can be restored: the cluster has a backup destination, some member has restarted without
 * data, and no other member has any data. A blank instance that the config lists by its own UUID has lost nothing: it
 * has yet to commit the change that joins it.
 */
export function isRestorable(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): boolean {
  const members = membersOf(snapshot, replicaSet);
  const hasLoss = members.some((slot) => isBlank(slot) && !isPresent(slot));
  if (!hasBackups(snapshot) || !hasLoss) return false;
  return members.every((slot) => isBlank(slot) || isEmptyMember(slot));
}

export function hasBackups({ config }: ClusterSnapshot): boolean {
  return config?.sections[BACKUP_SECTION] !== undefined;
}

function hasData(members: readonly PodSlot[]): boolean {
  // A replica set that has never had a leader consists only of members that never synced, and has lost nothing.
  if (members.length > 0 && members.every(isPresent)) return true;
  return members.some((slot) => isPresent(slot) && !isEmptyMember(slot));
}

export function restoreCommand(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): string {
  const annotation = `${ANNOTATIONS.restoreFromBackup}=${replicaSetUuidOf(snapshot, replicaSet)}`;
  return `kubectl annotate --overwrite -n ${namespaceOf(snapshot.cluster)} trs/${replicaSet.metadata.name} ${annotation}`;
}

function annotationOf({ metadata }: ReplicaSet): string | undefined {
  return metadata.annotations?.[ANNOTATIONS.restoreFromBackup];
}

function membersOf(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): readonly PodSlot[] {
  return podSlotsOf(snapshot, replicaSet).filter(({ server }) => server !== undefined);
}

function advance(snapshot: ClusterSnapshot, sets: readonly ReplicaSet[]): readonly Verdict[] {
  const subject = `ReplicaSet ${sets.map(({ metadata }) => metadata.name).join(', ')}`;
  const members = sets.flatMap((set) => membersOf(snapshot, set));
  const silent = members.find(({ status }) => status === undefined);
  if (silent !== undefined) {
    const message = `The restore of ${subject} waits for instance ${silent.name} to respond.`;
    return [wait(RESTORING, message)];
  }
  const address = findCoordinator(snapshot);
  if (address === undefined) {
    const message = `${subject} cannot be restored until an enabled instance of another replica set is running with the current config.`;
    return [{ kind: 'complain', reason: FAILED, message }];
  }
  const wish = members.map(({ server }) => server?.uuid).join();
  const replicaSets = sets.map((set) => replicaSetUuidOf(snapshot, set));
  const action: Action = { kind: 'restore-sets', address, wish, replicaSets };
  const last = snapshot.setRestore?.wish === wish ? snapshot.setRestore : undefined;
  if (last?.kind === 'failed') {
    const message = `The restore of ${subject} has failed, and is retried: ${last.message}`;
    const retry = last.mayRetry ? act([action], FAILED, message) : wait(FAILED, message);
    return [retry, { kind: 'complain', reason: FAILED, message }];
  }
  const message = `${subject} has lost its data, and is being restored${describeRestoreProgress(last?.restore)}.`;
  return [act([action], RESTORING, message), { kind: 'complain', reason: RESTORING, message }];
}

/** Picks the instance that runs the restore. That instance holds the restore plan, so the choice should not vary. */
function findCoordinator(snapshot: ClusterSnapshot): string | undefined {
  return memberSets(snapshot)
    .flatMap((set) => podSlotsOf(snapshot, set))
    .filter((slot) => isPresent(slot) && slot.server?.disabled === false)
    .filter(({ status }) => status?.config.version === snapshot.config?.meta.version)
    .find(({ instance }) => instance?.terminating === false)?.instance?.address;
}

/**
 * Formats the restore's target time and percentage for a status message. The percentage is rounded down to a multiple
 * of five, because each new value causes a write to the Kubernetes API.
 */
function describeRestoreProgress(restore: SetRestore | undefined): string {
  if (restore === undefined) return '';
  const { state, replicaSets, objects, totalObjects } = restore;
  const share = state === 'downloading' ? objects / Math.max(totalObjects, 1) : 1;
  return ` up to ${replicaSets.map(({ time }) => time).join(', ')}: ${5 * Math.floor(20 * share)}%`;
}

function correctValue(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): Verdict {
  const message = `${ANNOTATIONS.restoreFromBackup} of ReplicaSet ${replicaSet.metadata.name} is ignored, because its value is not the UUID of that replica set. To restore it, run: ${restoreCommand(snapshot, replicaSet)}`;
  return { kind: 'complain', reason: FAILED, message };
}

function withdraw(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): Verdict {
  const { name } = replicaSet.metadata;
  const event = describeOutcome(snapshot, replicaSet);
  const regarding = { kind: 'ReplicaSet', name } as const;
  return act(
    [
      { kind: 'withdraw-restore', name },
      { kind: 'event', regarding, action: 'Annotate', ...event },
    ],
    event.reason,
    event.note,
  );
}

function describeOutcome(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
): Pick<Extract<Action, { kind: 'event' }>, 'type' | 'note'> & Pick<Reason, 'reason'> {
  const { name } = replicaSet.metadata;
  const members = membersOf(snapshot, replicaSet);
  const record = setRestoreRecordsOf(snapshot.config?.sections).find(({ instances }) =>
    members.every((slot) => instances.includes(slot.status?.uuid ?? slot.server?.uuid ?? '')),
  );
  if (record === undefined) {
    const note = `An instance of ReplicaSet ${name} still has its data, so nothing is restored and ${ANNOTATIONS.restoreFromBackup} is removed.`;
    return { type: 'Warning', reason: 'DataNotLost', note };
  }
  const lost = describeLostBuckets(record);
  const losses = [lost ?? 'No bucket is lost.', record.warning ?? []].flat().join(' ');
  const note = `ReplicaSet ${name} was restored at ${record.restoredAt}, with ${record.buckets} buckets and its writes up to ${record.time}. ${losses}`;
  const type = (lost ?? record.warning) === undefined ? 'Normal' : 'Warning';
  return { type, reason: 'ReplicaSetRestored', note };
}
