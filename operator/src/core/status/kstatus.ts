/**
 * The conditions `Reconciling` and `Stalled`, which Helm 4 and Flux read through the library kstatus. Each is present
 * only while it is true, and never together with the other. An object with neither counts as successfully deployed.
 *
 * `Stalled` makes a pipeline fail at once and perhaps roll back. So it is reported only when a person has to act, and
 * nothing that the operator is still doing could remove the cause.
 */

import type { Pod } from '../../api/kube-object.ts';
import { LABELS } from '../../api/names.ts';
import type { ClusterStatus } from '../../api/v1alpha1/cluster.ts';
import type { Condition } from '../../api/v1alpha1/conditions.ts';
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import { findNeverStarted } from '../pods/never-started.ts';
import { describeOomKill, oomKilledContainer } from '../pods/pod-faults.ts';
import { crashLoopOf, startFailure } from '../pods/pod-runs.ts';
import { BROKEN_STATES, podSlotsOf } from '../pods/pod-slots.ts';
import type { MissingReferences } from '../references/missing-references.ts';
import { awaitedByPod } from '../references/pod-references.ts';
import { adviseOnFailure, findStalledRebuild } from '../repair/advice.ts';
import { REPAIR_STALLED } from '../repair/step.ts';
import { DATA_EXCEEDS_LIMIT } from '../rollout/memory-fit.ts';
import { type ClusterSnapshot, statusOf } from '../snapshot.ts';
import { memberSets } from '../spec/wanted-sets.ts';
import type { Reason, Verdict } from '../verdict.ts';
import { type Fact, factOf } from './conditions.ts';

/** These problems last until a person acts, whichever pods are replaced. */
const NEEDS_PERSON = new Set([
  'BucketsWithoutOwner',
  'CannotFollow',
  'ClaimsUnused',
  'DataLost',
  'InstanceLostData',
  'NoCoordinator',
  'NoInstances',
  'NoRouter',
  REPAIR_STALLED,
  'ReplicaSetMissing',
  'RuntimeTooOld',
  'Superseded',
  'WrongVolume',
]);

const STOPPED_ROLLOUT = new Set([
  DATA_EXCEEDS_LIMIT,
  'RolledBack',
  'RolloutFailed',
  'RolloutWouldLoseData',
  'VolumeMustMove',
]);

/** These problems make a cluster `Degraded`, but must not keep every later deployment from succeeding. */
const ADVISORY = new Set([
  'AutoscalingLimitReached',
  'CriticalIssue',
  'DirectoryNotShared',
  'EtcdNearQuota',
  'EtcdUnreachable',
  'Flapping',
  'Lagging',
  'MetadataRefused',
  'OOMKilled',
  'ProtectionRefused',
  'StorageWithoutVolume',
  'VolumeCannotGrow',
  'VolumeLimitReached',
]);

/** While one of these is reported, pods are still to be replaced. */
const ROLLING = new Set([
  'AwaitingCanaryApproval',
  'AwaitingSwitchover',
  'RollingUpdate',
  'RolloutPaused',
]);

/** An application may cause these only because it has not got its config sections yet. */
const NEEDS_SECTIONS = new Set(['ConfigRefused', 'InstanceBroken', 'RolloutFailed']);

/** The kubelet reports these once it has failed to get an image, and they seldom end without an edit. */
const NO_IMAGE = new Set([
  'ErrImageNeverPull',
  'ErrImagePull',
  'ImagePullBackOff',
  'InvalidImageName',
]);

/** An instance ends in these states if it cannot use its files. The other errors are those of roles. */
const UNREADABLE_STATES = ['InitError', 'BootError'];

/** The kubelet has restarted a container this often about half a minute after its first crash. */
const CRASHES_MIN = 3;
const ROLE_RETRY_MS = 60_000;

/** Returns undefined if the cluster matches its spec and serves. */
export function clusterKstatus(
  snapshot: ClusterSnapshot,
  verdicts: readonly Verdict[],
  ready: Fact,
  missing: MissingReferences | undefined,
): Fact | undefined {
  const cause = findStall(snapshot, verdicts, missing);
  if (cause !== undefined) return stalled(cause);
  const open =
    missing?.cause ??
    verdicts.find(({ kind }) => kind !== 'complain' && kind !== 'refuse') ??
    verdicts.find(({ kind, reason }) => kind === 'refuse' || !ADVISORY.has(reason)) ??
    (ready.status === 'True' ? findUnreadyPod(snapshot) : ready);
  return open && reconciling(open);
}

/** A cluster serves before its new followers are ready, but its deployment is not finished until they are. */
function findUnreadyPod(snapshot: ClusterSnapshot): Reason | undefined {
  const slot = memberSets(snapshot)
    .flatMap((replicaSet) => podSlotsOf(snapshot, replicaSet))
    .find(({ wanted, instance }) => wanted && instance?.ready === false);
  if (slot === undefined) return undefined;
  const message = `Pod ${slot.name} is not ready; see kubectl describe pod ${slot.name}.`;
  return { reason: 'PodNotReady', message };
}

/** Leaves out the problems that may end when a missing Secret or ConfigMap is created. */
function withoutAwaited(verdicts: readonly Verdict[]): readonly Verdict[] {
  const lacksSections = verdicts.some(
    ({ reason, missing }) => reason === 'ConfigSourceUnusable' && missing !== undefined,
  );
  return verdicts.filter(
    ({ reason, missing }) =>
      missing === undefined && !(lacksSections && NEEDS_SECTIONS.has(reason)),
  );
}

function findStall(
  snapshot: ClusterSnapshot,
  all: readonly Verdict[],
  missing: MissingReferences | undefined,
): Reason | undefined {
  const verdicts = withoutAwaited(all);
  // The other verdicts may describe objects that this round replaces, such as ReplicaSets of the previous spec.
  if (verdicts.some(({ reason }) => reason === 'ApplyingReplicaSets')) return undefined;
  // No other action changes whether the data fits a memory limit, so that stall continues through them.
  if (isActing(verdicts)) return verdicts.find(({ reason }) => reason === DATA_EXCEEDS_LIMIT);
  const overdue = missing?.isOverdue === true ? missing.cause : undefined;
  // What stops the reconcile comes first, because the other problems may only follow from that.
  if (all.some((one) => one.kind === 'stop' && one.missing !== undefined))
    return overdue ?? verdicts.find(isUnapplied);
  const lasting = verdicts.filter(({ reason }) => NEEDS_PERSON.has(reason));
  if (lasting.length > 0) return lasting.find(({ kind }) => kind === 'stop') ?? lasting[0];
  return overdue ?? findStalledRebuild(snapshot) ?? findFailedChange(snapshot, verdicts);
}

/** A config change that a failed pod blocks is retried forever, which must not hide that failure. */
function isActing(verdicts: readonly Verdict[]): boolean {
  const isBlocked = verdicts.some(
    ({ kind, reason }) => kind === 'complain' && reason === 'ConfigChangeBlocked',
  );
  return verdicts.some(({ kind, reason }) =>
    isBlocked ? kind === 'act' && reason !== 'ChangingConfig' : kind === 'act' || kind === 'edit',
  );
}

function findFailedChange(
  snapshot: ClusterSnapshot,
  verdicts: readonly Verdict[],
): Reason | undefined {
  // New pods may accept what the old ones reject, and a rollback is finished before it is reported.
  if (verdicts.some(({ reason }) => ROLLING.has(reason))) return undefined;
  return (
    verdicts.find(({ reason }) => STOPPED_ROLLOUT.has(reason)) ??
    verdicts.find(isUnapplied) ??
    findBrokenInstance(snapshot, verdicts) ??
    snapshot.pods
      .filter((pod) => awaitedByPod(snapshot, pod) === undefined)
      .toSorted((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1))
      .flatMap((pod) => explainFailedPod(snapshot, pod))[0] ??
    findNeverStarted(snapshot) ??
    findBlockedMoves(snapshot, verdicts)
  );
}

/** Any other problem, such as a leader that is down, may be what blocks the buckets, and may end by itself. */
function findBlockedMoves(
  snapshot: ClusterSnapshot,
  verdicts: readonly Verdict[],
): Reason | undefined {
  const problems = verdicts.filter(
    ({ kind, reason }) => kind === 'complain' && !ADVISORY.has(reason),
  );
  const isAlone = problems.every(({ reason }) => reason === 'RebalancingBlocked');
  return isAlone && hasLasted(snapshot) ? problems[0] : undefined;
}

/** An instance that reports a repair says itself when that has stalled. */
function findBrokenInstance(
  snapshot: ClusterSnapshot,
  verdicts: readonly Verdict[],
): Reason | undefined {
  if (!hasLasted(snapshot)) return undefined;
  const broken = verdicts.filter(({ reason }) => reason === 'InstanceBroken');
  for (const { name, state, repair } of snapshot.instances.flatMap((one) => statusOf(one) ?? [])) {
    if (repair !== undefined || !BROKEN_STATES.includes(state)) continue;
    const found = broken.find(({ concerns }) => concerns?.includes(name));
    if (found === undefined) continue;
    const advice = UNREADABLE_STATES.includes(state) ? adviseOnFailure(snapshot, name) : undefined;
    return advice === undefined ? found : { ...found, message: `${found.message} ${advice}` };
  }
  return undefined;
}

/** Whether the verdict says that a part of the spec is not applied, and will not be as things are. */
export function isUnapplied(verdict: Verdict): boolean {
  if (verdict.kind === 'stop') return verdict.refused;
  return verdict.kind === 'refuse' || verdict.reason === 'AutoMergeUnsupported';
}

/** A first installation and a scale-out are not rolling updates, so nothing else reports that their pods cannot start. */
function explainFailedPod(snapshot: ClusterSnapshot, pod: Pod): readonly Reason[] {
  const { metadata } = pod;
  if (metadata.deletionTimestamp !== undefined) return [];
  const { name, labels } = metadata;
  // The operator itself replaces an etcd member that keeps crashing.
  const isInstance = labels?.[LABELS.replicaSet] !== undefined;
  const { reason = '' } = startFailure(pod, snapshot.nowMs) ?? {};
  if (NO_IMAGE.has(reason)) {
    const message = `Pod ${name} cannot get its image (${reason}). See kubectl describe pod ${name}, then correct or revert the spec.`;
    return [{ reason: 'ImageUnavailable', message }];
  }
  const { restartCount = 0 } = crashLoopOf(pod, snapshot.nowMs) ?? {};
  if (!isInstance || restartCount < CRASHES_MIN) return [];
  const killed = oomKilledContainer(pod);
  const advice = adviseOnFailure(snapshot, name);
  const next = advice === undefined ? ', then correct or revert the spec.' : `. ${advice}`;
  const message =
    killed === undefined
      ? `Pod ${name} keeps crashing. See kubectl logs ${name} --previous${next}`
      : `Pod ${name} keeps crashing, because it ${describeOomKill(pod, killed)}. Raise its memory limit.`;
  return [{ reason: 'PodCrashing', message }];
}

/** Instances retry a role that has failed, so its error stalls a deployment only when it has lasted. */
function hasLasted({ cluster, nowMs }: ClusterSnapshot): boolean {
  const conditions = cluster.status?.conditions ?? [];
  const before = conditions.find(isKstatus);
  if (before === undefined || before.observedGeneration !== cluster.metadata.generation)
    return false;
  if (before.type === 'Stalled') return true;
  const degraded = conditions.find(({ type, status }) => type === 'Degraded' && status === 'True');
  return [before, degraded].every(
    (one) => one !== undefined && nowMs - Date.parse(one.lastTransitionTime) >= ROLE_RETRY_MS,
  );
}

/**
 * Much of a ReplicaSet's spec is applied through the cluster config. So after an edit, a ReplicaSet follows the
 * condition of its Cluster until that has cleared once. The message is constant, because each change is a write.
 */
export function replicaSetKstatus(
  replicaSet: ReplicaSet,
  upToDate: Fact,
  clusterStatus: ClusterStatus | undefined,
): Fact | undefined {
  const isUpToDate = upToDate.status === 'True';
  if (isUpToDate && !isEdited(replicaSet)) return undefined;
  const ofCluster = clusterStatus?.conditions?.find(isKstatus);
  if (ofCluster === undefined) return isUpToDate ? undefined : reconciling(upToDate);
  if (ofCluster.type === 'Stalled') return stalled(factOf(ofCluster));
  const { clusterName } = replicaSet.spec;
  const message = `Cluster ${clusterName} has not finished applying its spec; see kubectl describe tcl/${clusterName}.`;
  return reconciling({ reason: 'ClusterReconciling', message });
}

/** Whether its current spec has not been reported as applied yet. */
function isEdited({ metadata, status }: ReplicaSet): boolean {
  const { observedGeneration, conditions = [] } = status ?? {};
  return observedGeneration !== metadata.generation || conditions.some(isKstatus);
}

export function isKstatus({ type }: Condition): boolean {
  return type === 'Reconciling' || type === 'Stalled';
}

export function stalled({ reason, message }: Reason): Fact {
  return { type: 'Stalled', status: 'True', reason, message };
}

function reconciling({ reason, message }: Reason): Fact {
  return { type: 'Reconciling', status: 'True', reason, message };
}
