/** Builds the status of a Cluster from the rules' verdicts. Returns undefined if the status is unchanged. */

import { isSameStore, sameJson } from '@tonearm/runtime/internal/config';
import type { ClusterStatus } from '../../api/v1alpha1/cluster.ts';
import type { Alarms } from '../alarms/confirm-alarms.ts';
import { WAKING } from '../alarms/expected.ts';
import type { ReasonName } from '../alarms/reasons.ts';
import { steadyClusterFact, steadyKstatus } from '../alarms/steady.ts';
import { archiveCondition } from '../backup/archive-condition.ts';
import { encryptionCondition } from '../backup/encryption.ts';
import { pausedJobsCondition } from '../backup/paused-jobs.ts';
import { toJson } from '../config-draft.ts';
import { explainProviderOutage } from '../etcd/report.ts';
import { recordMembers } from '../etcd/view.ts';
import { wantedProvider } from '../failover/state-provider.ts';
import { clusterUuidOf } from '../identity.ts';
import { workStatus } from '../pods/long-work.ts';
import { isBootstrapped } from '../progress.ts';
import { findMissingReferences, type MissingReferences } from '../references/missing-references.ts';
import { repairsStatus } from '../repair/plan-repairs.ts';
import { planRollout } from '../rollout/plan-rollout.ts';
import { balanceProgress } from '../rules/topology/await-balance.ts';
import { accessConditions } from '../site/conditions.ts';
import { followingCondition, standbyStatus } from '../site/following.ts';
import { hibernation } from '../site/hibernate.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { managedSections } from '../spec/wanted-sections.ts';
import { memberSets } from '../spec/wanted-sets.ts';
import { encrypted, tlsStatus } from '../tls/report.ts';
import { isSettled, readTopology } from '../topology.ts';
import type { Reason, Verdict } from '../verdict.ts';
import { volumeMovesStatus } from '../volumes/plan-moves.ts';
import { buildConditions, type Fact } from './conditions.ts';
import { withWarnings } from './instance-warnings.ts';
import { clusterKstatus, isUnapplied } from './kstatus.ts';
import { listProblems } from './list-problems.ts';
import { readiness } from './readiness.ts';
import { summarize } from './replica-set-facts.ts';
import { routersStatus } from './routers.ts';
import { singlePointOfFailure } from './single-points-of-failure.ts';

export function buildClusterStatus(
  snapshot: ClusterSnapshot,
  alarms: Alarms,
): ClusterStatus | undefined {
  const before = snapshot.cluster.status;
  const generation = snapshot.cluster.metadata.generation ?? 0;
  // If a rejected spec stopped the reconcile, the status records no new decisions, such as the cluster's UUID. A
  // recorded UUID can never be changed, and the corrected spec may call for another one.
  const stopped = alarms.verdicts.some((verdict) => verdict.kind === 'stop' && verdict.refused);
  const sets = memberSets(snapshot).map((replicaSet) => summarize(snapshot, replicaSet));
  const rebalancing = balanceProgress(snapshot);
  const rollout = planRollout(snapshot).status;
  const status: ClusterStatus = {
    observedGeneration: generation,
    ...(stopped ? recordedMemory(before) : memory(snapshot)),
    instances: sets.reduce((sum, { replicas }) => sum + replicas, 0),
    readyInstances: sets.reduce((sum, { readyReplicas }) => sum + readyReplicas, 0),
    replicaSets: sets,
    ...(rebalancing === undefined ? {} : { rebalancing }),
    ...(rollout === undefined ? {} : { rollout }),
    ...routersStatus(snapshot),
    ...workStatus(snapshot),
    ...repairsStatus(snapshot),
    ...volumeMovesStatus(snapshot),
    ...tlsStatus(snapshot),
    ...standbyStatus(snapshot),
    conditions: buildConditions(factsOf(snapshot, alarms), {
      before: before?.conditions,
      owner: snapshot.cluster,
      nowMs: snapshot.nowMs,
    }),
  };
  return before !== undefined && sameJson(toJson(before), toJson(status)) ? undefined : status;
}

type Memory = Pick<
  ClusterStatus,
  'uuid' | 'stateProvider' | 'etcdMembers' | 'configVersion' | 'managedSections'
>;

/** Returns the status fields that record decisions, which later reconciles read back. */
function memory(snapshot: ClusterSnapshot): Memory {
  const before = snapshot.cluster.status;
  const provider = wantedProvider(snapshot);
  const offered = provider.kind === 'usable' ? provider.provider : undefined;
  const configured = readTopology(snapshot.config).failover.state_provider;
  const wanted = provider.kind === 'usable' ? provider.config : undefined;
  const isInUse = snapshot.config !== undefined && isSameStore(configured, wanted);
  const settled = isSettled(snapshot) ? snapshot.config?.meta.version : undefined;
  return present({
    uuid: clusterUuidOf(snapshot),
    stateProvider: isInUse ? offered : (before?.stateProvider ?? offered),
    etcdMembers: recordMembers(snapshot),
    configVersion: settled ?? before?.configVersion,
    managedSections: [...managedSections(snapshot)],
  });
}

function recordedMemory(before: ClusterStatus | undefined): Memory {
  const {
    uuid,
    stateProvider,
    etcdMembers,
    configVersion,
    managedSections: sections,
  } = before ?? {};
  return present({ uuid, stateProvider, etcdMembers, configVersion, managedSections: sections });
}

function present(
  fields: {
    readonly [Field in keyof Memory]-?: Memory[Field] | undefined;
  },
): Memory {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
}

function factsOf(snapshot: ClusterSnapshot, alarms: Alarms): readonly Fact[] {
  const { verdicts, doubt } = alarms;
  const hibernated = hibernation(snapshot, verdicts);
  const outage = reportedOutage(snapshot, verdicts);
  const serving: Fact =
    hibernated === undefined
      ? steadyClusterFact(snapshot, readiness(snapshot, verdicts), doubt)
      : { ...hibernated, type: 'Ready', status: 'False' };
  const missing = findMissingReferences(snapshot, verdicts);
  // A hibernated cluster does not serve, but it has reached the state that its spec asks for.
  const kstatus = steadyKstatus(
    snapshot,
    clusterKstatus(snapshot, verdicts, hibernated ?? serving, missing),
    doubt,
  );
  return [
    serving,
    upToDate(verdicts, outage),
    progressing(verdicts, missing),
    withWarnings(degraded(snapshot, alarms, hibernated ?? serving), snapshot),
    specValid(verdicts),
    bootstrapped(snapshot),
    singlePointOfFailure(snapshot),
    ...archiveCondition(snapshot),
    ...encryptionCondition(snapshot),
    encrypted(snapshot),
    ...accessConditions(snapshot),
    ...followingCondition(snapshot),
    ...pausedJobsCondition(snapshot),
    ...(hibernated === undefined ? [] : [hibernated]),
    ...(missing === undefined ? [] : [missing.condition]),
    ...(kstatus === undefined ? [] : [kstatus]),
  ].map((fact) => steadyClusterFact(snapshot, withOutage(fact, outage), doubt));
}

/** Other conditions blame the state provider only once its outage, or the silence of all instances, is confirmed. */
function reportedOutage(
  snapshot: ClusterSnapshot,
  verdicts: readonly Verdict[],
): Reason | undefined {
  const outage = explainProviderOutage(snapshot);
  const isReported = verdicts.some(
    ({ kind, reason }) =>
      reason === outage?.reason || (kind === 'complain' && reason === 'ConfigUnknown'),
  );
  return isReported ? outage : undefined;
}

/** The conditions that an unavailable state provider can cause, with the status that they then have. */
const FOLLOWS_OUTAGE: Partial<Record<Fact['type'], readonly Fact['status'][]>> = {
  Ready: ['False', 'Unknown'],
  UpToDate: ['False'],
  Progressing: ['True'],
  Reconciling: ['True'],
  WalArchived: ['False', 'Unknown'],
};

function withOutage(fact: Fact, outage: Reason | undefined): Fact {
  if (outage === undefined || fact.message.includes(outage.message)) return fact;
  const isAffected = FOLLOWS_OUTAGE[fact.type]?.includes(fact.status) === true;
  return isAffected ? { ...fact, message: `${fact.message} ${outage.message}` } : fact;
}

/** The state provider is part of the spec, and no change can be applied without it. */
function upToDate(verdicts: readonly Verdict[], outage: Reason | undefined): Fact {
  const open =
    verdicts.find(({ kind }) => kind !== 'complain') ?? verdicts.find(isUnapplied) ?? outage;
  if (open !== undefined) {
    return { type: 'UpToDate', status: 'False', reason: open.reason, message: open.message };
  }
  const message = 'The cluster matches its spec.';
  return { type: 'UpToDate', status: 'True', reason: 'Realised', message };
}

/** The wait for a Secret or ConfigMap counts as progress, because Argo CD would otherwise fail on `Degraded`. */
function progressing(verdicts: readonly Verdict[], missing: MissingReferences | undefined): Fact {
  const open =
    verdicts.find(({ kind }) => kind === 'act' || kind === 'edit' || kind === 'wait') ??
    (missing?.isOverdue === false ? missing.cause : undefined);
  if (open !== undefined) {
    return { type: 'Progressing', status: 'True', reason: open.reason, message: open.message };
  }
  const message = 'No change is in progress.';
  return { type: 'Progressing', status: 'False', reason: 'Settled', message };
}

function degraded({ cluster }: ClusterSnapshot, { verdicts, doubt }: Alarms, serving: Fact): Fact {
  // An issue that an instance reports seldom gives the reason, because it often follows from what the operator has found.
  const complaints = lastly('CriticalIssue', verdicts)
    .filter(({ kind }) => kind === 'complain')
    .toSorted(
      (a, b) => Number(b.reason === 'RolloutFailed') - Number(a.reason === 'RolloutFailed'),
    );
  const [first] = complaints;
  if (first === undefined && verdicts.some(({ reason }) => reason === WAKING.reason))
    return { type: 'Degraded', status: 'False', ...WAKING };
  if (first === undefined && doubt !== undefined)
    return { type: 'Degraded', status: 'False', reason: 'Rechecking', message: doubt.message };
  if (first === undefined) {
    const message =
      serving.status === 'True'
        ? 'No problems were found.'
        : 'Nothing has failed, but the cluster is not ready. The condition Ready says why.';
    return { type: 'Degraded', status: 'False', reason: 'Healthy', message };
  }
  const message = listProblems(complaints, cluster);
  return { type: 'Degraded', status: 'True', reason: first.reason, message };
}

function specValid(verdicts: readonly Verdict[]): Fact {
  const refusal = verdicts.find(
    (verdict) => verdict.kind === 'refuse' || (verdict.kind === 'stop' && verdict.refused),
  );
  if (refusal !== undefined) {
    return { type: 'SpecValid', status: 'False', reason: refusal.reason, message: refusal.message };
  }
  const message = 'The spec is valid.';
  return { type: 'SpecValid', status: 'True', reason: 'Accepted', message };
}

/** Moves the verdicts with this reason to the end, so that they do not hide the others. */
function lastly(reason: ReasonName, verdicts: readonly Verdict[]): readonly Verdict[] {
  return verdicts.toSorted((a, b) => Number(a.reason === reason) - Number(b.reason === reason));
}

function bootstrapped(snapshot: ClusterSnapshot): Fact {
  if (isBootstrapped(snapshot)) {
    const message = 'The cluster has a config and its buckets have owners.';
    return { type: 'Bootstrapped', status: 'True', reason: 'Bootstrapped', message };
  }
  const message = 'The cluster has no config yet.';
  return { type: 'Bootstrapped', status: 'False', reason: 'NotBootstrapped', message };
}
