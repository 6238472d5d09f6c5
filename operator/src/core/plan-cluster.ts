/**
 * Plans one reconcile of a Cluster from one snapshot of everything it depends on.
 *
 * `rules` lists everything that the operator does, in order. Each rule sees the whole snapshot and returns verdicts,
 * which are its decisions, such as an action, a config edit or a wait. No rule remembers an earlier reconcile, so after
 * a crash the operator simply plans again. A `stop` verdict skips the remaining rules. All edits of the cluster config
 * are combined into one two-phase commit.
 *
 * When a plan is carried out, the Cluster's status is written first, and the actions then run in order. The status
 * holds decisions that later reconciles depend on, such as the cluster's UUID and the config sections that the operator
 * manages. Writing it first ensures that a crash cannot lose a decision that an action has already used.
 */

import type { ClusterStatus } from '../api/v1alpha1/cluster.ts';
import type { ReplicaSetStatus } from '../api/v1alpha1/replica-set.ts';
import { type Alarms, confirmAlarms } from './alarms/confirm-alarms.ts';
import type { Symptoms } from './alarms/symptoms.ts';
import { checkDestination } from './backup/earlier-backups.ts';
import { restoreData } from './backup/restore-data.ts';
import { restoreLostSets } from './backup/restore-lost-sets.ts';
import { reportPrivateDirectory } from './backup/shared-directory.ts';
import { reportStuckBuckets } from './buckets/report-stuck-buckets.ts';
import { gatherChange } from './gather-change.ts';
import { separateRemovalsFromCommits } from './pods/pod-removals.ts';
import { replaceVolumes, reportLostVolumes } from './repair/plan-repairs.ts';
import { finishChange } from './rules/config/finish-change.ts';
import { awaitProviderMove, keepFailover } from './rules/config/keep-failover.ts';
import { keepLeaderSettings } from './rules/config/keep-leader-settings.ts';
import { keepSections } from './rules/config/keep-sections.ts';
import { keepSetConfig } from './rules/config/keep-set-config.ts';
import { keepSso } from './rules/config/keep-sso.ts';
import { keepUsers } from './rules/config/keep-users.ts';
import { keepCookie } from './rules/keep-cookie.ts';
import { keepDisruptionBudgets } from './rules/keep-disruption-budgets.ts';
import { keepMetadata } from './rules/keep-metadata.ts';
import { keepNetworkPolicy } from './rules/keep-network-policy.ts';
import { keepReplicaSets } from './rules/keep-replica-sets.ts';
import { keepServices } from './rules/keep-services.ts';
import { keepStateProvider } from './rules/keep-state-provider.ts';
import { keepStatefulSets } from './rules/keep-stateful-sets.ts';
import { awaitLeavingPods } from './rules/pods/await-leaving-pods.ts';
import { leaveCordonedNodes } from './rules/pods/leave-cordoned-nodes.ts';
import { protectOnlyCopies } from './rules/pods/protect-only-copies.ts';
import { releaseStrandedPods } from './rules/pods/release-stranded-pods.ts';
import { retryRejectedPods } from './rules/pods/retry-rejected-pods.ts';
import { rollPods } from './rules/pods/roll-pods.ts';
import { refuseOldRuntime, reportOldRuntime } from './rules/refusals/refuse-old-runtime.ts';
import { refuseTakenNames } from './rules/refusals/refuse-taken-names.ts';
import { refuseUnfittingBuckets } from './rules/refusals/refuse-unfitting-buckets.ts';
import { refuseUnsupported } from './rules/refusals/refuse-unsupported.ts';
import { removeUnusedEtcd } from './rules/remove-unused-etcd.ts';
import { reportHealth } from './rules/reports/report-health.ts';
import { reportNoCoordinator } from './rules/reports/report-no-coordinator.ts';
import { reportNodes } from './rules/reports/report-nodes.ts';
import { reportPods } from './rules/reports/report-pods.ts';
import { reportStateProvider } from './rules/reports/report-state-provider.ts';
import { reportWrongVolumes } from './rules/reports/report-wrong-volumes.ts';
import { settleIdentity } from './rules/settle-identity.ts';
import { settleSizes } from './rules/settle-sizes.ts';
import { skipWhenPaused } from './rules/skip-when-paused.ts';
import { awaitEtcdStart, startEtcdMembers } from './rules/start-etcd-members.ts';
import { addReplicaSets } from './rules/topology/add-replica-sets.ts';
import { assignBuckets } from './rules/topology/assign-buckets.ts';
import { awaitBalance } from './rules/topology/await-balance.ts';
import { awaitFirstInstances } from './rules/topology/await-first-instances.ts';
import { declareReplicas } from './rules/topology/declare-replicas.ts';
import { expelLastInstances } from './rules/topology/expel-last-instances.ts';
import { joinInstances } from './rules/topology/join-instances.ts';
import { removeReplicaSets } from './rules/topology/remove-replica-sets.ts';
import { setBalance } from './rules/topology/set-balance.ts';
import { tellExpelled } from './rules/topology/tell-expelled.ts';
import { withdrawAcceptedLoss } from './rules/topology/withdraw-accepted-loss.ts';
import { growVolumes } from './rules/volumes/grow-volumes.ts';
import { resizeVolumes } from './rules/volumes/resize-volumes.ts';
import { updatePvcTemplates } from './rules/volumes/update-pvc-templates.ts';
import { awaitReadOnly } from './site/conditions.ts';
import { reportSite } from './site/following.ts';
import { hibernate, withoutHibernationNoise } from './site/hibernate.ts';
import { keepReadOnly } from './site/read-only.ts';
import { keepStandby } from './site/standby.ts';
import type { ClusterSnapshot } from './snapshot.ts';
import { memberSets } from './spec/wanted-sets.ts';
import { buildClusterStatus } from './status/build-cluster-status.ts';
import { buildReplicaSetStatuses } from './status/build-replica-set-status.ts';
import { explainReplicaSet, isReplicaSetMoving } from './status/replica-set-facts.ts';
import { reportNoRouter } from './status/routers.ts';
import { reconcileCertificates } from './tls/keep-tls.ts';
import { type Action, POLL_MS, type Rule, type Verdict } from './verdict.ts';
import { moveVolumes } from './volumes/plan-moves.ts';
import { withholdRefused } from './withhold-refused.ts';

const rules: readonly Rule[] = [
  // These rules report problems. Causes come before their symptoms, because conditions show the first ones.
  reportOldRuntime,
  reportWrongVolumes,
  reportNodes,
  reportLostVolumes,
  reportStateProvider,
  reportPods,
  reportHealth,
  reportNoCoordinator,
  reportNoRouter,
  reportPrivateDirectory,
  reportSite,
  reportStuckBuckets,

  // These rules decide whether the reconcile may proceed.
  settleIdentity,
  refuseUnsupported,
  refuseTakenNames,
  skipWhenPaused,
  hibernate,
  refuseOldRuntime,

  // These rules maintain the Kubernetes objects.
  startEtcdMembers,
  keepCookie,
  reconcileCertificates,
  updatePvcTemplates,
  keepStateProvider,
  keepNetworkPolicy,
  keepServices,
  settleSizes,
  keepReplicaSets,
  withdrawAcceptedLoss,
  keepStatefulSets,
  retryRejectedPods,
  resizeVolumes,
  growVolumes,
  keepDisruptionBudgets,
  protectOnlyCopies,
  awaitLeavingPods,

  // These rules replace pods and move leaders.
  releaseStrandedPods,
  replaceVolumes,
  moveVolumes,
  rollPods,
  leaveCordonedNodes,

  // This rule comes after those that delete pods and PVCs, which fail if the object has changed since it was read.
  keepMetadata,

  // These rules edit the cluster config.
  awaitProviderMove,
  finishChange,
  awaitFirstInstances,
  awaitEtcdStart,
  checkDestination,
  restoreData,
  restoreLostSets,
  tellExpelled,
  refuseUnfittingBuckets,
  removeReplicaSets,
  expelLastInstances,
  joinInstances,
  keepSetConfig,
  keepLeaderSettings,
  declareReplicas,
  keepFailover,
  removeUnusedEtcd,
  assignBuckets,
  setBalance,
  keepSections,
  keepUsers,
  keepSso,
  keepStandby,
  keepReadOnly,
  awaitReadOnly,
  awaitBalance,
  addReplicaSets,
];

export interface TraceEntry {
  readonly rule: string;
  readonly verdict: Verdict['kind'];
  readonly reason: string;
  readonly message: string;
}

export interface ClusterPlan {
  /** The Cluster status to write, or undefined if the stored one is already correct. */
  readonly status: ClusterStatus | undefined;
  /** The statuses that have changed, by the name of the ReplicaSet. */
  readonly replicaSetStatuses: ReadonlyMap<string, ReplicaSetStatus>;
  readonly actions: readonly Action[];
  readonly requeueAfterMs: number;
  readonly trace: readonly TraceEntry[];
  /** The next snapshot gets these back. */
  readonly symptoms?: Symptoms;
}

/**
 * The bounds of the interval at which the instances of an idle cluster are polled. Polling is needed because a change
 * of leader causes no Kubernetes event. The interval grows with the number of instances in all clusters, so that the
 * operator sends about ten requests a second in total. `most` caps the interval even if that means more requests, to
 * limit how stale a status can be.
 */
const IDLE_POLL_MS = { perInstance: 100, least: 3_000, most: 30_000 };
/** The poll interval while the cluster has a problem or a rejected change, when a user is probably watching it. */
const TROUBLED_POLL_MS = 5_000;
/** The poll interval after an action, and while the status of instances keeps changing. */
const MOVING_POLL_MS = 500;

export function planCluster(snapshot: ClusterSnapshot): ClusterPlan {
  const trace: TraceEntry[] = [];
  const verdicts: Verdict[] = [];
  for (const rule of rules) {
    const answers = rule(snapshot);
    verdicts.push(...answers);
    for (const { kind, reason, message } of answers) {
      trace.push({ rule: rule.name, verdict: kind, reason, message });
    }
    if (answers.some(({ kind }) => kind === 'stop')) break;
  }
  const change = gatherChange(snapshot, verdicts);
  for (const { kind, reason, message } of change) {
    trace.push({ rule: gatherChange.name, verdict: kind, reason, message });
  }
  // Edits that were rejected must not be reported as in progress.
  const isRefused = change.some(({ kind }) => kind === 'refuse');
  const open = isRefused ? verdicts.filter(({ kind }) => kind !== 'edit') : verdicts;
  const { verdicts: planned, retries } = withholdRefused(
    snapshot,
    separateRemovalsFromCommits(withoutHibernationNoise(open), change),
  );
  const alarms = confirmAlarms(
    snapshot,
    planned.filter((one) => one.kind !== 'act' || one.isUpkeep !== true),
  );
  const { doubt, symptoms } = alarms;
  if (doubt !== undefined)
    trace.push({
      rule: confirmAlarms.name,
      verdict: 'wait',
      reason: 'Rechecking',
      message: doubt.message,
    });
  const status = buildClusterStatus(snapshot, alarms);
  const told = {
    status,
    replicaSetStatuses: buildReplicaSetStatuses(
      snapshot,
      alarms,
      status ?? snapshot.cluster.status,
    ),
  };
  const isNews = told.status !== undefined || told.replicaSetStatuses.size > 0;
  return {
    ...told,
    actions: [
      ...planned.flatMap((verdict) => (verdict.kind === 'act' ? verdict.actions : [])),
      ...retries,
    ],
    requeueAfterMs: Math.min(chooseRequeue(alarms), isNews ? MOVING_POLL_MS : choosePoll(snapshot)),
    trace,
    symptoms,
  };
}

/**
 * Returns the delay until the next reconcile. It is short while instances are changing state, which takes seconds and
 * causes no Kubernetes event.
 */
function choosePoll(snapshot: ClusterSnapshot): number {
  const idleMs = idlePoll(snapshot);
  if (snapshot.config === undefined) return idleMs;
  const replicaSets = memberSets(snapshot);
  if (replicaSets.some((each) => isReplicaSetMoving(snapshot, each))) return MOVING_POLL_MS;
  const isServing = replicaSets.every((each) => explainReplicaSet(snapshot, each) === undefined);
  return isServing ? idleMs : Math.min(idleMs, TROUBLED_POLL_MS);
}

/** Returns the poll interval of a healthy, idle cluster in milliseconds. */
export function idlePoll({
  instances,
  managedInstances = 0,
}: Pick<ClusterSnapshot, 'instances' | 'managedInstances'>): number {
  const count = Math.max(instances.length, managedInstances);
  const { perInstance, least, most } = IDLE_POLL_MS;
  return Math.min(Math.max(perInstance * count, least), most);
}

function chooseRequeue({ verdicts, doubt }: Alarms): number {
  const delays = verdicts.map((verdict) => {
    if (verdict.kind === 'act') return MOVING_POLL_MS;
    return verdict.kind === 'wait' ? verdict.requeueAfterMs : TROUBLED_POLL_MS;
  });
  return Math.min(doubt === undefined ? IDLE_POLL_MS.most : POLL_MS, ...delays);
}
