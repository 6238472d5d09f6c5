/** Builds the statuses of a cluster's ReplicaSets, and returns only those that have changed. */

import { sameJson } from '@tonearm/runtime/internal/config';
import type { BucketProgress } from '../../api/v1alpha1/bucket-progress.ts';
import type { ClusterStatus } from '../../api/v1alpha1/cluster.ts';
import type { Member, ReplicaSet, ReplicaSetStatus } from '../../api/v1alpha1/replica-set.ts';
import type { Alarms, Doubt } from '../alarms/confirm-alarms.ts';
import type { ReasonName } from '../alarms/reasons.ts';
import { steadyReplicaSetFact } from '../alarms/steady.ts';
import { describeBucketProgress, isNear, secondsLeftOf } from '../buckets/bucket-progress.ts';
import { countBuckets, explainBlockedMoves, rebalancerOf } from '../buckets/buckets.ts';
import { drainProgress } from '../buckets/drain.ts';
import { toJson } from '../config-draft.ts';
import { isIdentified, replicaSetUuidOf } from '../identity.ts';
import { instancesOf } from '../lookup.ts';
import { rememberLocalRows } from '../pods/local-rows.ts';
import { summarizeLongWork } from '../pods/long-work.ts';
import { isPresent, type PodSlot, podSlotsOf } from '../pods/pod-slots.ts';
import { withRememberedMembers } from '../pods/remembered-members.ts';
import { mayHideConfig } from '../progress.ts';
import { replicaSetSelector } from '../resources/labels.ts';
import { planRollout } from '../rollout/plan-rollout.ts';
import { rememberStableSettings } from '../rules/volumes/update-pvc-templates.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { isLeaving, memberSets } from '../spec/wanted-sets.ts';
import { readGroups } from '../topology.ts';
import type { Reason } from '../verdict.ts';
import { rememberDeclaredSizes, volumeGroupOf } from '../volumes/misfits.ts';
import { moveOf } from '../volumes/temporary-members.ts';
import { buildConditions, conditionOf, type Fact, factOf } from './conditions.ts';
import { replicaSetKstatus } from './kstatus.ts';
import { explainReplicaSet, summarize } from './replica-set-facts.ts';

export function buildReplicaSetStatuses(
  snapshot: ClusterSnapshot,
  { verdicts, doubt }: Alarms,
  clusterStatus: ClusterStatus | undefined,
): ReadonlyMap<string, ReplicaSetStatus> {
  const statuses = new Map<string, ReplicaSetStatus>();
  // A rejected spec must record no UUID. The pods of a runtime that is too old already have theirs, and keep running.
  const stop = verdicts.find((verdict) => verdict.kind === 'stop' && verdict.refused);
  if (stop !== undefined && stop.reason !== 'RuntimeTooOld') return statuses;
  for (const replicaSet of memberSets(snapshot)) {
    const status = buildStatus(snapshot, replicaSet, clusterStatus, doubt);
    const before = replicaSet.status;
    if (before !== undefined && sameJson(toJson(before), toJson(status))) continue;
    statuses.set(replicaSet.metadata.name, status);
  }
  return statuses;
}

function buildStatus(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
  clusterStatus: ClusterStatus | undefined,
  doubt: Doubt | undefined,
): ReplicaSetStatus {
  const { name, generation = 0 } = replicaSet.metadata;
  const before = replicaSet.status;
  const { replicas, readyReplicas, leader } = summarize(snapshot, replicaSet);
  const isOpen = !isIdentified(snapshot, replicaSet) && mayHideConfig(snapshot);
  const selector = replicaSetSelector(snapshot.cluster.metadata.name, name);
  const bucketCount = tellBuckets(snapshot, replicaSet);
  const draining = drainProgress(snapshot, replicaSet);
  return {
    observedGeneration: generation,
    ...(isOpen ? {} : { uuid: replicaSetUuidOf(snapshot, replicaSet) }),
    replicas,
    readyReplicas,
    selector: Object.entries(selector)
      .map(([label, value]) => `${label}=${value}`)
      .join(','),
    ...(leader === undefined ? {} : { leader }),
    members: withRememberedMembers(
      snapshot,
      replicaSet,
      podSlotsOf(snapshot, replicaSet)
        .filter((slot) => slot.instance !== undefined || slot.server !== undefined)
        .map((slot) => describeSlot(snapshot, slot)),
    ),
    ...(bucketCount === undefined ? {} : { bucketCount }),
    ...rememberLocalRows(snapshot, replicaSet),
    ...rememberDeclaredSizes(snapshot, replicaSet),
    ...rememberStableSettings(snapshot, replicaSet),
    ...(draining === undefined ? {} : { draining }),
    ...summarizeLongWork(instancesOf(snapshot.instances, name)),
    conditions: buildConditions(factsOf(snapshot, replicaSet, clusterStatus, doubt), {
      before: before?.conditions,
      owner: replicaSet,
      nowMs: snapshot.nowMs,
    }),
  };
}

/**
 * Returns the bucket count for the status, as the leader reports it. To save status writes while buckets move, the
 * previous count is kept until it differs substantially from the current one.
 */
function tellBuckets(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): number | undefined {
  const before = replicaSet.status?.bucketCount;
  const now = countBuckets(snapshot, replicaSetUuidOf(snapshot, replicaSet))?.owned;
  if (now === undefined || before === undefined) return now ?? before;
  const group = replicaSet.spec.vshardGroup;
  if (secondsLeftOf(rebalancerOf(snapshot, group)) === undefined) return now;
  const all = readGroups(snapshot.config)[group]?.bucket_count ?? now;
  return isNear({ before, now }, all) ? before : now;
}

function describeSlot(snapshot: ClusterSnapshot, slot: PodSlot): Member {
  const { name, status, server, instance } = slot;
  const uuid = status?.uuid ?? server?.uuid;
  const version = status?.config.version;
  const isLagging = version !== undefined && version !== snapshot.config?.meta.version;
  return {
    name,
    ...(uuid === undefined ? {} : { uuid }),
    state: status?.state ?? (instance === undefined ? 'NoPod' : 'Silent'),
    ...(isLagging ? { configVersion: version } : {}),
  };
}

function factsOf(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
  clusterStatus: ClusterStatus | undefined,
  doubt: Doubt | undefined,
): readonly Fact[] {
  const hibernated = clusterStatus?.conditions?.find(({ type }) => type === 'Hibernated');
  if (hibernated?.status === 'True') {
    const why = factOf(hibernated);
    return [
      { ...why, type: 'Ready', status: 'False' },
      { ...why, type: 'UpToDate', status: 'True' },
      leaderElected(snapshot, replicaSet),
    ];
  }
  const steady = (fact: Fact): Fact => steadyReplicaSetFact(replicaSet, fact, doubt);
  const applied = steady(upToDate(snapshot, replicaSet));
  const facts = [
    steady(ready(snapshot, replicaSet)),
    applied,
    steady(leaderElected(snapshot, replicaSet)),
  ];
  const progress = drainProgress(snapshot, replicaSet);
  if (isLeaving(snapshot, replicaSet) || progress !== undefined) {
    facts.push({
      type: 'Draining',
      status: 'True',
      ...explainDrain(snapshot, replicaSet, progress),
    });
  }
  const kstatus = replicaSetKstatus(replicaSet, applied, clusterStatus);
  return kstatus === undefined ? facts : [...facts, kstatus];
}

function explainDrain(
  snapshot: ClusterSnapshot,
  { metadata, spec }: ReplicaSet,
  progress: BucketProgress | undefined,
): Reason {
  const next =
    metadata.deletionTimestamp === undefined
      ? 'To cancel the removal, restore the spec before the drain finishes.'
      : 'Its deletion cannot be undone.';
  if (progress !== undefined) {
    const hold = explainBlockedMoves(rebalancerOf(snapshot, spec.vshardGroup));
    return {
      reason: 'MovingBuckets',
      message: `${describeBucketProgress(progress)}${hold}. ${next}`,
    };
  }
  const message = `The replica set is being removed; see kubectl describe tcl/${spec.clusterName} for what it is waiting for. ${next}`;
  return { reason: 'Leaving', message };
}

function ready(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): Fact {
  const problem: Reason | undefined =
    snapshot.config === undefined
      ? { reason: 'NotBootstrapped', message: 'No instance reports the cluster config.' }
      : explainReplicaSet(
          snapshot,
          replicaSet,
          `tcl/${replicaSet.spec.clusterName} (condition Degraded)`,
        );
  if (problem !== undefined) return { type: 'Ready', status: 'False', ...problem };
  return {
    type: 'Ready',
    status: 'True',
    reason: 'Serving',
    message: 'The replica set is serving.',
  };
}

function upToDate(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): Fact {
  const slots = podSlotsOf(snapshot, replicaSet);
  const absent = slots.find((slot) => slot.wanted && !isPresent(slot));
  const surplus = slots.find((slot) => !slot.wanted);
  const old = slots.find((slot) => planRollout(snapshot).outdated.has(slot.name));
  const fact = (reason: ReasonName, message: string): Fact => ({
    type: 'UpToDate',
    status: 'False',
    reason,
    message,
  });
  const { name } = replicaSet.metadata;
  const details = `see kubectl describe tcl/${replicaSet.spec.clusterName}`;
  if (moveOf(snapshot, name) !== undefined)
    return fact('MovingVolumes', `Its volumes are being replaced: ${details}.`);
  if (volumeGroupOf(snapshot, name)?.misfits.length)
    return fact('VolumeMustMove', `Its volumes do not match the spec: ${details}.`);
  if (absent !== undefined)
    return fact('InstanceMissing', `Instance ${absent.name} has not joined.`);
  if (surplus !== undefined) return fact('InstanceLeaving', `Instance ${surplus.name} is leaving.`);
  if (old !== undefined) {
    const message = `Pod ${old.name} waits for the rolling update: see kubectl describe tcl/${replicaSet.spec.clusterName}.`;
    return fact('PodsRunOldTemplate', message);
  }
  const message = 'Every instance matches the spec.';
  return { type: 'UpToDate', status: 'True', reason: 'Realised', message };
}

function leaderElected(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): Fact {
  const { leader } = summarize(snapshot, replicaSet);
  if (leader === undefined) {
    const message = 'No instance accepts writes.';
    return { type: 'LeaderElected', status: 'False', reason: 'NoLeader', message };
  }
  const message = `${leader} accepts writes.`;
  // A rolling update reads from `lastTransitionTime` how long this instance has led.
  const isRestarted = conditionOf(replicaSet, 'LeaderElected')?.message !== message;
  return { type: 'LeaderElected', status: 'True', reason: 'Elected', message, isRestarted };
}
