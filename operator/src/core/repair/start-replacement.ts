/** Decides whether a volume is replaced now, and takes the steps up to the deletion of its PVC. */
import type { PersistentVolumeClaim } from '../../api/kube-object.ts';
import { ANNOTATIONS } from '../../api/names.ts';
import { NODE_GONE_SECONDS, type RepairStatus } from '../../api/v1alpha1/repair.ts';
import type { ReasonName } from '../alarms/reasons.ts';
import { isTerminating } from '../etcd/view.ts';
import { quote } from '../pods/pod-faults.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { timeOf } from '../status/conditions.ts';
import { type Action, act, type Verdict, wait } from '../verdict.ts';
import { dueVolumes } from '../volumes/plan-moves.ts';
import { identifyAction } from '../withhold-refused.ts';
import { releaseCommands } from './advice.ts';
import { type Copy, forbidsRequest, replaceCommand } from './copies.ts';
import { ATTEMPTS_MAX, REPAIR_STALLED, REPLACING, type Step, whySuspended } from './step.ts';
import { isLost, isReplacementRequested, type VolumeFacts } from './volume-facts.ts';

/** The second attempt waits this much longer than the first, and the third three times as much. */
const BACKOFF_MS = 5 * 60_000;
const NO_RIGHT = 'the operator may not set its PersistentVolume to Retain';

interface Candidate {
  readonly copy: Copy;
  readonly claim: PersistentVolumeClaim;
  readonly volume: VolumeFacts;
  readonly record: Omit<RepairStatus, 'phase' | 'message'>;
  /** The member of the same replica set whose replacement is under way. */
  readonly ahead: string | undefined;
}

/** Returns undefined if the pod's current volume needs no replacement. */
export function startReplacement(
  snapshot: ClusterSnapshot,
  copy: Copy,
  before: RepairStatus | undefined,
  ahead: string | undefined,
): Step | undefined {
  const { claim } = copy;
  const volume = claim && snapshot.volumes?.get(claim.metadata.name);
  if (claim === undefined || volume === undefined) return undefined;
  const requested = isReplacementRequested(claim);
  const record = { pod: copy.name, requested, ...continueRecord(snapshot, claim, volume, before) };
  const candidate = { copy, claim, volume, record, ahead };
  const mismatch = dueVolumes(snapshot).get(copy.name);
  if (mismatch !== undefined)
    return onMismatch(snapshot, { ...candidate, record: { ...record, mismatch } });
  if (isTerminating(claim) || (!requested && (copy.responds || !isLost(volume)))) return undefined;
  return (requested ? onRequest : onLoss)(snapshot, candidate);
}

/** `volumes/choose-member.ts` has checked the other members. */
function onMismatch(snapshot: ClusterSnapshot, candidate: Candidate): Step {
  const message = `The volume of ${candidate.copy.name} is not replaced, because ${NO_RIGHT}. Run kubectl patch pv/${candidate.claim.spec.volumeName} -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'`;
  return (
    release(snapshot, candidate) ?? {
      status: { ...candidate.record, phase: 'AwaitingRetain', message },
      verdicts: [{ kind: 'hold', reason: 'VolumeMustMove', message }],
    }
  );
}

function continueRecord(
  { nowMs }: ClusterSnapshot,
  { metadata: { uid = '' }, spec }: PersistentVolumeClaim,
  { reclaim }: VolumeFacts,
  before: RepairStatus | undefined,
): Pick<RepairStatus, 'pvcUid' | 'volume' | 'since' | 'attempts'> {
  const isKnown = before?.pvcUid === uid && Date.parse(before.since) <= nowMs;
  return {
    pvcUid: uid,
    ...(reclaim !== 'absent' && { volume: spec.volumeName }),
    since: isKnown ? before.since : timeOf(nowMs),
    attempts: before?.attempts ?? 0,
  };
}

function onRequest(snapshot: ClusterSnapshot, candidate: Candidate): Step {
  const { copy, claim, record, ahead } = candidate;
  const held = (phase: RepairStatus['phase'], why: string): Step => {
    const message = `The volume of ${copy.name} is not replaced, because ${why}.`;
    const advice = `To withdraw the request, run kubectl annotate pvc/${claim.metadata.name} ${ANNOTATIONS.replace}-`;
    return {
      status: { ...record, phase, message },
      verdicts: [{ kind: 'hold', reason: 'ReplacementBlocked', message: `${message} ${advice}` }],
    };
  };
  const suspension = whySuspended(snapshot);
  if (suspension !== undefined) return held('Blocked', suspension);
  if (ahead !== undefined || copy.obstacle?.isUnconfirmed === true) {
    const awaited = ahead === undefined ? 'its leader responds' : `${ahead} has caught up`;
    const message = `The volume of ${copy.name} will be replaced once ${awaited}.`;
    return {
      status: { ...record, phase: 'Waiting', message },
      verdicts: [wait(REPLACING, message)],
    };
  }
  if (copy.obstacle && forbidsRequest(copy.obstacle)) return held('Blocked', copy.obstacle.why);
  return release(snapshot, candidate) ?? held('AwaitingRetain', NO_RIGHT);
}

function onLoss(snapshot: ClusterSnapshot, candidate: Candidate): Step {
  const { copy, record } = candidate;
  const { name, obstacle } = copy;
  const { cause, lost, isDue, when } = describeLoss(snapshot, candidate);
  const command = `run ${replaceCommand(copy)}.`;
  const report = (phase: 'Waiting' | 'Blocked', rest: string): Step => {
    const message = `${lost} ${rest}`;
    const reason = phase === 'Blocked' && isDue ? REPAIR_STALLED : cause;
    return {
      status: { ...record, phase, message },
      verdicts: [{ kind: 'complain', reason, message }],
    };
  };
  const ask = (why: string): Step =>
    report(
      'Blocked',
      `It is not replaced automatically, because ${why}. To replace it, ${command}`,
    );
  if (obstacle?.kind === 'last-copy') {
    const advice = `If its disk is permanently lost, run ${releaseCommands(snapshot, [name])}, and the conditions then say how to go on without it.`;
    return report(
      'Blocked',
      `Bring the ${cause === 'NodeGone' ? 'node' : 'disk'} back, because ${obstacle.why}. ${advice}`,
    );
  }
  const delay = whyLater(snapshot, candidate);
  if (delay !== undefined) return report('Waiting', `It is not replaced yet, because ${delay}.`);
  const doubt = whyNotAutomatic(snapshot, candidate);
  if (doubt !== undefined) return ask(doubt);
  if (!isDue) return report('Waiting', `It will be replaced ${when}. To do that now, ${command}`);
  const step = release(snapshot, candidate);
  const complaint: Verdict = { kind: 'complain', reason: cause, message: lost };
  return step === undefined ? ask(NO_RIGHT) : { ...step, verdicts: [complaint, ...step.verdicts] };
}

interface Loss {
  readonly cause: ReasonName;
  readonly lost: string;
  readonly isDue: boolean;
  /** It continues "It will be replaced". */
  readonly when: string;
}

function describeLoss(snapshot: ClusterSnapshot, { copy, volume, record }: Candidate): Loss {
  const { node, mountFailure } = volume;
  const seenMs = Date.parse(record.since);
  if (node?.isGone === true || mountFailure === undefined) {
    const dueMs = seenMs + delayOf(snapshot, record);
    const lost = `Node ${node?.name} no longer exists, and the volume of ${copy.name} was local to it.`;
    return { cause: 'NodeGone', lost, isDue: snapshot.nowMs >= dueMs, when: `at ${timeOf(dueMs)}` };
  }
  // The time for which the Node was gone does not count, because its disk may only be slow to appear. A mount that
  // succeeds is not reported, so only a failure after the delay shows that the disk is still missing.
  const dueMs = Math.max(seenMs, mountFailure.sinceMs) + delayOf(snapshot, record);
  return {
    cause: 'VolumeNotMounted',
    lost: `Node ${node?.name} is newer than the local volume of ${copy.name}, and cannot mount it${quote(mountFailure.message)}.`,
    isDue: Math.min(snapshot.nowMs, mountFailure.lastMs) >= dueMs,
    when: `if mounting still fails after ${timeOf(dueMs)}`,
  };
}

function delayOf({ cluster }: ClusterSnapshot, { attempts }: Candidate['record']): number {
  const delayMs = 1000 * (cluster.spec.repair?.nodeGoneSeconds ?? NODE_GONE_SECONDS);
  const backoffMs = attempts < ATTEMPTS_MAX ? BACKOFF_MS * (2 ** attempts - 1) : 0;
  return delayMs + backoffMs;
}

function whyLater(snapshot: ClusterSnapshot, { copy, ahead }: Candidate): string | undefined {
  if (ahead !== undefined) return `${ahead} has to catch up first`;
  return (
    whySuspended(snapshot) ?? (copy.obstacle?.kind === 'doubt' ? undefined : copy.obstacle?.why)
  );
}

function whyNotAutomatic(
  { cluster }: ClusterSnapshot,
  { copy, record }: Candidate,
): string | undefined {
  if (copy.obstacle !== undefined) return copy.obstacle.why;
  if (cluster.spec.repair?.enabled === false) return 'spec.repair.enabled is false';
  if (record.attempts < ATTEMPTS_MAX) return undefined;
  return `its last ${record.attempts} volumes were lost before it had caught up`;
}

/** Returns undefined if the volume would not outlive its PVC, and the operator may not change that. */
function release(
  { refusedActions }: ClusterSnapshot,
  { copy, claim, volume, record }: Candidate,
): Step | undefined {
  const { name, uid = '', resourceVersion, annotations } = claim.metadata;
  const step = (actions: readonly Action[], message: string): Step => ({
    status: { ...record, phase: 'Starting', message },
    verdicts: [act(actions, REPLACING, message)],
  });
  if (volume.reclaim === 'deleted') {
    const retain = { kind: 'retain-volume', name: claim.spec.volumeName ?? '' } as const;
    if (refusedActions.some(({ action }) => action === identifyAction(retain))) return undefined;
    return step([retain], `Setting PersistentVolume ${retain.name} of ${copy.name} to Retain.`);
  }
  if (volume.reclaim === 'forbidden' && annotations?.[ANNOTATIONS.volumeRetained] !== uid)
    return undefined;
  const deletion: Action = { kind: 'delete-claim', name, uid, resourceVersion };
  // A member that responds keeps running until its pod is deleted, and so stays if the deletion is rejected.
  return step([...(copy.responds ? [] : copy.departure), deletion], `Deleting PVC ${name}.`);
}
