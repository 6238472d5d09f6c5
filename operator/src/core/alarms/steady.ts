/** Keeps conditions as they are while the operator cannot tell: a missed poll neither raises an alarm nor ends one. */
import type { Cluster } from '../../api/v1alpha1/cluster.ts';
import type { Condition, ConditionType } from '../../api/v1alpha1/conditions.ts';
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import { type ClusterSnapshot, statusOf } from '../snapshot.ts';
import { memberSets } from '../spec/wanted-sets.ts';
import { conditionOf, type Fact, factOf, mentions } from '../status/conditions.ts';
import type { Doubt } from './confirm-alarms.ts';
import { subjectOf } from './findings.ts';
import type { ReasonName } from './reasons.ts';

/** A condition gets one of these reasons when an instance merely does not respond. */
const FROM_SILENCE: ReadonlySet<ReasonName> = new Set([
  'ArchiveStarting',
  'ConfigUnknown',
  'InstanceMissing',
  'NoLeader',
  'NoSpareVoter',
  'NotBootstrapped',
  'PodNotReady',
  'ReplicaSetNotReady',
  'RolesUnknown',
  'Sealing',
  'SingleCoordinator',
  'SingleNode',
  'SingleRouter',
  'SingleStorageMember',
  'Waiting',
  'WaitingForEtcd',
  'WaitingForInstances',
]);

/** These describe the running cluster. Any other condition that outlived an edit would call that edit applied. */
const OUTLIVE_EDITS: readonly ConditionType[] = ['Ready', 'LeaderElected', 'SinglePointOfFailure'];
/** These depend on every member, and the others only on the leaders. */
const COUNT_MEMBERS: readonly ConditionType[] = [
  'SinglePointOfFailure',
  'UpToDate',
  'Progressing',
  'Reconciling',
];
/** The pod that such an alarm names tries again and again, and looks like any starting pod meanwhile. */
const RETRIED = ['InstanceBroken', 'PodCrashing', 'RolloutFailed'];

export function steadyClusterFact(
  snapshot: ClusterSnapshot,
  fact: Fact,
  doubt: Doubt | undefined,
): Fact {
  const before = conditionOf(snapshot.cluster, fact.type);
  if (before === undefined || before.status === fact.status) return fact;
  const hasEdit = isAnyEdited(snapshot);
  const isKept = endsAlarm(fact)
    ? !hasEdit && (doubt !== undefined || isRetrying(snapshot, before))
    : doubt !== undefined && isDoubtful(fact, doubt.certain, hasEdit);
  return isKept ? factOf(before) : fact;
}

function endsAlarm({ type, status }: Fact): boolean {
  return (type === 'Degraded' && status === 'False') || (type === 'SpecValid' && status === 'True');
}

export function steadyReplicaSetFact(
  replicaSet: ReplicaSet,
  fact: Fact,
  doubt: Doubt | undefined,
): Fact {
  const before = conditionOf(replicaSet, fact.type);
  if (doubt === undefined || before?.status !== 'True' || fact.status === 'True') return fact;
  const own = doubt.certain.filter(({ scope, subject }) =>
    scope === 'pod'
      ? subject.replace(/-\d+$/, '') === replicaSet.metadata.name
      : subject === subjectOf(replicaSet),
  );
  const isLeaderless = fact.type === 'LeaderElected' && own.some(({ scope }) => scope === 'leader');
  return !isLeaderless && isDoubtful(fact, own, isEdited(replicaSet)) ? factOf(before) : fact;
}

/** `Reconciling` and `Stalled` are absent unless they are true, and their absence tells a pipeline that it has succeeded. */
export function steadyKstatus(
  snapshot: ClusterSnapshot,
  fact: Fact | undefined,
  doubt: Doubt | undefined,
): Fact | undefined {
  if (fact?.type === 'Stalled') return fact;
  const stall = keptStall(snapshot, fact, doubt);
  if (stall !== undefined || doubt === undefined) return stall ?? fact;
  if (isAnyEdited(snapshot) || conditionOf(snapshot.cluster, 'Reconciling') !== undefined)
    return (
      fact ?? { type: 'Reconciling', status: 'True', reason: 'Rechecking', message: doubt.message }
    );
  return fact !== undefined && isDoubtful(fact, doubt.certain, false) ? undefined : fact;
}

function keptStall(
  snapshot: ClusterSnapshot,
  fact: Fact | undefined,
  doubt: Doubt | undefined,
): Fact | undefined {
  const before = conditionOf(snapshot.cluster, 'Stalled');
  if (before === undefined || isAnyEdited(snapshot)) return undefined;
  const isUnknown =
    doubt !== undefined &&
    (fact === undefined || FROM_SILENCE.has(fact.reason) || before.reason === 'RebalancingBlocked');
  return isUnknown || isRetrying(snapshot, before) ? factOf(before) : undefined;
}

function isDoubtful({ type, reason }: Fact, certain: Doubt['certain'], hasEdit: boolean): boolean {
  if (!FROM_SILENCE.has(reason)) return false;
  if (hasEdit && !OUTLIVE_EDITS.includes(type) && reason !== 'NoLeader') return false;
  return !certain.some(
    ({ scope, subject }) =>
      scope === 'service' ||
      subject === reason ||
      (scope === 'pod' && COUNT_MEMBERS.includes(type)),
  );
}

/** Whether the very pod that an alarm names is in its next attempt, whose outcome is not known yet. */
function isRetrying({ instances }: ClusterSnapshot, alarm: Condition): boolean {
  if (!RETRIED.includes(alarm.reason)) return false;
  return instances.some((one) => {
    const { state = 'ConfiguringRoles', work } = statusOf(one) ?? {};
    if (work !== undefined) return false;
    const isSame = !one.terminating && one.createdMs <= Date.parse(alarm.lastTransitionTime);
    return state === 'ConfiguringRoles' && isSame && mentions(alarm, one.podName);
  });
}

function isAnyEdited(snapshot: ClusterSnapshot): boolean {
  return [snapshot.cluster, ...memberSets(snapshot)].some(isEdited);
}

function isEdited({ metadata, status }: Cluster | ReplicaSet): boolean {
  return status?.observedGeneration !== (metadata.generation ?? 0);
}
