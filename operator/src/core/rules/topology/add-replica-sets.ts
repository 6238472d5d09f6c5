/**
 * Autoscaling of storages: a template with `autoscaling` gets one more replica set when one of its sets is too full.
 *
 * This rule only creates the ReplicaSet. `wanted-sets.ts` keeps it from being removed as surplus, the other rules join
 * it to the cluster, and the rebalancer moves buckets to it. Fullness is checked only while no buckets are moving, so
 * one new replica set takes its share of the data before another is considered. Replica sets are never removed
 * automatically.
 */

import { usedShareOf } from '@tonearm/runtime/internal';
import { isFrozen } from '@tonearm/runtime/internal/contract';
import { parseQuantity } from '../../../api/quantity.ts';
import type { ReplicaSetTemplate } from '../../../api/v1alpha1/cluster.ts';
import type { ReplicaSet } from '../../../api/v1alpha1/replica-set.ts';
import { applyNeeded } from '../../apply-needed.ts';
import { countBuckets, rebalancerOf } from '../../buckets/buckets.ts';
import { replicaSetUuidOf } from '../../identity.ts';
import { findNamed } from '../../lookup.ts';
import { buildReplicaSet } from '../../resources/build-replica-set.ts';
import { pvcName, templatedReplicaSetName } from '../../resources/names.ts';
import { type ClusterSnapshot, type InstanceFacts, statusOf } from '../../snapshot.ts';
import { storesBuckets } from '../../spec/roles.ts';
import { firstSize } from '../../spec/set-sizes.ts';
import { countOf, isLeaving, memberSets, wantedTemplated } from '../../spec/wanted-sets.ts';
import { isSettled, readTopology, writableLeader } from '../../topology.ts';
import type { Action, Verdict } from '../../verdict.ts';
import { act } from '../../verdict.ts';
import { explainUnfittingBuckets } from '../refusals/refuse-unfitting-buckets.ts';

interface Fullness {
  readonly cause: string;
  readonly limit: string;
  /** The bucket that fills the replica set alone, if the rebalancer has found one. */
  readonly hugeBucket: number | undefined;
}

export function addReplicaSets(snapshot: ClusterSnapshot): readonly Verdict[] {
  if (isFrozen(snapshot.config?.sections)) return [];
  return snapshot.cluster.spec.replicaSets.flatMap((template) => autoscale(snapshot, template));
}

function autoscale(snapshot: ClusterSnapshot, template: ReplicaSetTemplate): readonly Verdict[] {
  const { autoscaling } = template;
  const { cluster, roles } = snapshot;
  if (autoscaling === undefined || roles === undefined) return [];
  if (!storesBuckets(template.roles, roles)) {
    const message = `Template ${template.name} stores no buckets, so autoscaling does not apply to it: scale routers with a HorizontalPodAutoscaler.`;
    return [{ kind: 'refuse', reason: 'AutoscalingUnsupported', message }];
  }
  const fullSets = setsAtRest(snapshot, template)
    .filter(({ spec }) => !spec.locked)
    .flatMap((replicaSet) => whyFull(snapshot, replicaSet, autoscaling) ?? []);
  const full = fullSets.find(({ hugeBucket }) => hugeBucket === undefined) ?? fullSets[0];
  if (full === undefined) return [];
  const { cause, limit, hugeBucket } = full;
  if (hugeBucket !== undefined) {
    const message = `${cause}, and more replica sets would not help, because bucket ${hugeBucket} cannot be split: raise ${limit}, or find its key with tonearm top.`;
    return [{ kind: 'complain', reason: 'AutoscalingLimitReached', message }];
  }
  const count = countOf(snapshot, template);
  if (count >= autoscaling.maxCount) {
    const message = `${cause}, and template ${template.name} has reached autoscaling.maxCount: raise that or ${limit}.`;
    return [{ kind: 'complain', reason: 'AutoscalingLimitReached', message }];
  }
  const name = templatedReplicaSetName(cluster.metadata.name, template.name, count + 1);
  if (snapshot.replicaSets.some(({ metadata }) => metadata.name === name)) return [];
  const guarded = snapshot.operator.guardsReplicaSets;
  const size = firstSize(snapshot, name, template);
  const intent = buildReplicaSet({ cluster, template, name, found: undefined, size, guarded });
  const note = `${cause}: adding ReplicaSet ${name}.`;
  const event: Action = {
    kind: 'event',
    regarding: { kind: 'Cluster', name: cluster.metadata.name },
    type: 'Normal',
    reason: 'AddingReplicaSet',
    action: 'Scale',
    note,
  };
  return [act([...applyNeeded(snapshot, 'replicaSets', intent), event], 'AddingReplicaSet', note)];
}

/** Returns the template's replica sets, or an empty list while moving buckets may still change how full they are. */
function setsAtRest(
  snapshot: ClusterSnapshot,
  template: ReplicaSetTemplate,
): readonly ReplicaSet[] {
  const rebalancer = rebalancerOf(snapshot, template.vshardGroup);
  const isBalanced =
    rebalancer?.state === 'balanced' && rebalancer.configVersion === snapshot.config?.meta.version;
  // If the last new replica set has no room for its share, only another one lets the rebalancing finish.
  const lacksRoom =
    rebalancer?.state === 'waiting' &&
    explainUnfittingBuckets(snapshot, template.vshardGroup).length > 0;
  if (!(isBalanced || lacksRoom) || !isSettled(snapshot)) return [];
  const names = wantedTemplated(snapshot)
    .filter((wanted) => wanted.template === template)
    .map(({ name }) => name);
  const sets = memberSets(snapshot).filter(({ metadata }) => names.includes(metadata.name));
  const isAtRest = sets.length === names.length && sets.every((set) => hasItsShare(snapshot, set));
  return isAtRest ? sets : [];
}

/**
 * Whether the replica set is in the config with a weight above 0, and has no buckets in transfer or left to clean up.
 */
function hasItsShare(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): boolean {
  const uuid = replicaSetUuidOf(snapshot, replicaSet);
  const weight = readTopology(snapshot.config).replicasets[uuid]?.weight ?? 0;
  const buckets = countBuckets(snapshot, uuid);
  if (weight === 0 || buckets === undefined || isLeaving(snapshot, replicaSet)) return false;
  return buckets.present === buckets.owned;
}

/**
 * Judges a replica set by its leader, because that is the member that rejects writes when it is full. The disk is judged
 * by what the rows need. The files do not shrink when buckets leave, so their size would add one set after another.
 */
function whyFull(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
  {
    memoryThresholdPercent,
    diskThresholdPercent = Infinity,
  }: NonNullable<ReplicaSetTemplate['autoscaling']>,
): Fullness | undefined {
  const uuid = replicaSetUuidOf(snapshot, replicaSet);
  const leader = writableLeader(snapshot, uuid);
  if (leader === undefined) return undefined;
  const { skews = [] } = rebalancerOf(snapshot, replicaSet.spec.vshardGroup)?.byCosts ?? {};
  const hugeIn = (measure: 'memory' | 'disk'): number | undefined =>
    skews.find((skew) => skew.uuid === uuid && skew.measure === measure)?.bucketId ?? undefined;
  const memory = statusOf(leader)?.memory;
  const { name } = replicaSet.metadata;
  if (memory !== undefined && 100 * usedShareOf(memory) > memoryThresholdPercent) {
    const cause = `ReplicaSet ${name} uses more than ${memoryThresholdPercent}% of its memory for rows`;
    return { cause, limit: 'the memory limit', hugeBucket: hugeIn('memory') };
  }
  if (diskPercent(snapshot, leader) <= diskThresholdPercent) return undefined;
  const cause = `ReplicaSet ${name} needs more than ${diskThresholdPercent}% of its volume for rows`;
  return { cause, limit: 'volume.size', hugeBucket: hugeIn('disk') };
}

/** Of a file system that several volumes share, only the capacity of the PVC counts. */
function diskPercent({ claims }: ClusterSnapshot, instance: InstanceFacts): number {
  const { neededBytes = 0, totalBytes = 0 } = statusOf(instance)?.disk ?? {};
  const capacity = findNamed(claims, pvcName(instance.podName))?.status?.capacity?.['storage'];
  const limitBytes = Math.min(totalBytes, parseQuantity(capacity ?? totalBytes));
  return limitBytes > 0 ? (100 * neededBytes) / limitBytes : 0;
}
