/**
 * The conditions `Reconciling` and `Stalled`, which Helm 4 and Flux read through the library kstatus. Each is present
 * only while it is true, and never together with the other. An object with neither counts as successfully deployed.
 *
 * `Stalled` makes a pipeline fail at once and perhaps roll back. So it is reported only when a person has to act, and
 * nothing that the operator is still doing could remove the cause.
 */
import type { ClusterStatus } from '../../api/v1alpha1/cluster.ts';
import type { Condition } from '../../api/v1alpha1/conditions.ts';
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import type { Reason, Verdict } from '../verdict.ts';
import type { Fact } from './conditions.ts';

/** These problems last until a person acts. */
const NEEDS_PERSON = new Set([
  'BucketsWithoutOwner',
  'ClaimsUnused',
  'CookieLost',
  'DataLost',
  'InstanceLostData',
  'NoCoordinator',
  'NoInstances',
  'ReplicaSetMissing',
  'RolledBack',
  'RolloutFailed',
  'RolloutWouldLoseData',
]);

/** A part of the spec is withheld, because an instance runs a release that does not support it. */
const UNSUPPORTED = new Set(['AllRwUnsupported', 'S3OptionsUnsupported', 'UsersUnsupported']);

/** These problems make a cluster `Degraded`, but must not keep every later deployment from succeeding. */
const ADVISORY = new Set([
  'AutoscalingLimitReached',
  'CriticalIssue',
  'EtcdEndpointsOutdated',
  'EtcdNearQuota',
  'EtcdUnreachable',
  'StorageWithoutVolume',
]);

/** While one of these is reported, pods are still to be replaced. */
const ROLLING = new Set([
  'AwaitingCanaryApproval',
  'AwaitingSwitchover',
  'RollingUpdate',
  'RolloutPaused',
]);

/** The kubelet reports these once it has failed to get an image, and they seldom end without an edit. */
const NO_IMAGE = new Set(['ErrImageNeverPull', 'ImagePullBackOff', 'InvalidImageName']);

/** Returns undefined if the cluster matches its spec and serves. */
export function clusterKstatus(
  snapshot: ClusterSnapshot,
  verdicts: readonly Verdict[],
  ready: Fact,
): Fact | undefined {
  const cause = findStall(snapshot, verdicts);
  if (cause !== undefined) return stalled(cause);
  const open =
    verdicts.find(({ kind }) => kind !== 'complain' && kind !== 'refuse') ??
    verdicts.find(({ kind, reason }) => kind === 'refuse' || !ADVISORY.has(reason)) ??
    (ready.status === 'True' ? undefined : ready);
  return open && reconciling(open);
}

function findStall(snapshot: ClusterSnapshot, verdicts: readonly Verdict[]): Reason | undefined {
  // The other verdicts may describe objects that this round replaces, such as ReplicaSets of the previous spec.
  if (verdicts.some(({ kind }) => kind === 'act' || kind === 'edit')) return undefined;
  // New pods may accept what the old ones reject, and a rollback is finished before it is reported.
  if (verdicts.some(({ reason }) => ROLLING.has(reason))) return undefined;
  return (
    verdicts.find(({ reason }) => NEEDS_PERSON.has(reason)) ??
    verdicts.find(isUnapplied) ??
    findMissingImage(snapshot)
  );
}

/** Whether the verdict says that a part of the spec is not applied, and will not be as things are. */
export function isUnapplied(verdict: Verdict): boolean {
  if (verdict.kind === 'stop') return verdict.refused;
  return verdict.kind === 'refuse' || UNSUPPORTED.has(verdict.reason);
}

/** A first installation and a scale-out are not rolling updates, so nothing else reports their missing image. */
function findMissingImage({ pods }: ClusterSnapshot): Reason | undefined {
  for (const { metadata, status } of pods) {
    const reason = (status?.containerStatuses ?? [])
      .map(({ state }) => state?.['waiting']?.reason ?? '')
      .find((one) => NO_IMAGE.has(one));
    if (reason === undefined || metadata.deletionTimestamp !== undefined) continue;
    const message = `Pod ${metadata.name} cannot get its image (${reason}); see kubectl describe pod ${metadata.name}.`;
    return { reason: 'ImageUnavailable', message };
  }
  return undefined;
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
  if (ofCluster.type === 'Stalled') return stalled(ofCluster);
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
