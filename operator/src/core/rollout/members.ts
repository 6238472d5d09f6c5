/**
 * Collects what a rolling update needs to know about each replica set and its pods: the revision (version of the pod
 * settings) that each pod runs, and the reason why a pod is not ready and in sync, if there is one.
 */

import type { Pod, StatefulSet } from '../../api/kube-object.ts';
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import { mayHaveBuckets } from '../buckets/buckets.ts';
import { isInSync, lacksProvider, leaderAmong } from '../failover/in-sync.ts';
import { replicaSetUuidOf } from '../identity.ts';
import { ofReplicaSet } from '../lookup.ts';
import { findLocalSpaces, type LocalRows } from '../pods/local-rows.ts';
import {
  describeOomKill,
  oomKilledContainer,
  quote,
  schedulingFailure,
} from '../pods/pod-faults.ts';
import { crashLoopOf, describeCrashes, startFailure } from '../pods/pod-runs.ts';
import { BROKEN_STATES, isPresent, type PodSlot, podSlotsOf } from '../pods/pod-slots.ts';
import { mayHideConfig } from '../progress.ts';
import { REFERENCE_GRACE_MS } from '../references/grace.ts';
import { awaitedByPod } from '../references/pod-references.ts';
import { awaitsNewVolume, isVolumeUnreachable } from '../repair/leaving-volume.ts';
import { MEMORY } from '../resources/names.ts';
import { type ClusterSnapshot, misplacedVolumeOf } from '../snapshot.ts';
import { memberSets, statefulSetOf } from '../spec/wanted-sets.ts';
import { mountsTls } from '../tls/state.ts';
import { type Revisions, readRevisions } from './revisions.ts';

export interface Member {
  readonly slot: PodSlot;
  readonly pod: Pod | undefined;
  readonly revision: string | undefined;
  /** Why the pod is not ready and in sync, as the rest of a sentence that begins with the pod's name. */
  readonly problem: string | undefined;
  /** Whether the problem is one that waiting will not solve. */
  readonly hasFailed: boolean;
  /** Whether the pod lacks a Secret or ConfigMap that may still be on its way. Its failure then stops no update. */
  readonly awaitsReference: boolean;
  /** Whether a pod with the target settings could not be scheduled beside its volume. */
  readonly isUnreachable: boolean;
  /** Set if the problem is that of a migration, in a pod that is being tried with new settings. */
  readonly migrating?: 'running' | 'failed';
}

export interface RolloutSet {
  readonly name: string;
  readonly replicaSet: ReplicaSet;
  readonly statefulSet: StatefulSet | undefined;
  readonly revisions: Revisions;
  readonly isStorage: boolean;
  /** Set if the replica set is no storage, but may lose rows with its pods. */
  readonly localRows: LocalRows | undefined;
  /** True while no instance reports the config, so that it is unknown which pods have joined. */
  readonly isConfigHidden: boolean;
  readonly members: readonly Member[];
  readonly leader: PodSlot | undefined;
}

export function readSets(snapshot: ClusterSnapshot): readonly RolloutSet[] {
  return memberSets(snapshot).map((replicaSet) =>
    readSet(snapshot, replicaSet, ofReplicaSet(snapshot.pods, replicaSet.metadata.name)),
  );
}

function readSet(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
  pods: readonly Pod[],
): RolloutSet {
  const statefulSet = statefulSetOf(snapshot, replicaSet);
  const owners = { cluster: snapshot.cluster, replicaSet, mountsTls: mountsTls(snapshot) };
  const revisions = readRevisions(owners, statefulSet);
  const slots = podSlotsOf(snapshot, replicaSet).filter(
    ({ wanted, server }) => wanted || server !== undefined,
  );
  const leader = leaderAmong(slots);
  const members = slots.map((slot): Member => {
    const pod = pods.find(({ metadata }) => metadata.name === slot.name);
    const failure = pod === undefined ? undefined : failureOf(pod, slot, snapshot.nowMs);
    const missing = pod && awaitedByPod(snapshot, pod);
    return {
      slot,
      pod,
      revision: pod?.metadata.annotations?.[MEMORY.revision],
      problem:
        (missing && `cannot start without ${missing}`) ??
        failure ??
        problemOfPod(pod) ??
        problemOfInstance(slot, leader) ??
        (awaitsNewVolume(snapshot, slot.name) ? 'is about to get a new volume' : undefined),
      hasFailed: failure !== undefined,
      isUnreachable: isVolumeUnreachable(snapshot, slot.name),
      awaitsReference: missing !== undefined && ageMs(snapshot, pod) < REFERENCE_GRACE_MS,
    };
  });
  const isStorage = mayHaveBuckets(snapshot, replicaSetUuidOf(snapshot, replicaSet));
  const { name } = replicaSet.metadata;
  const localRows = findLocalSpaces(snapshot, replicaSet);
  const isConfigHidden = mayHideConfig(snapshot);
  return {
    name,
    replicaSet,
    statefulSet,
    revisions,
    isStorage,
    localRows,
    isConfigHidden,
    members,
    leader,
  };
}

/**
 * Marks a member that has been OOM-killed or keeps crashing as failed. It stays so after its container has restarted,
 * because it looks healthy in between.
 */
export function failIfUnstable(member: Member, nowMs: number): Member {
  const { pod } = member;
  if (pod === undefined || pod.metadata.deletionTimestamp !== undefined) return member;
  const killed = oomKilledContainer(pod);
  if (killed !== undefined)
    return { ...member, problem: describeOomKill(pod, killed), hasFailed: true };
  const container = crashLoopOf(pod, nowMs);
  if (member.hasFailed || container === undefined) return member;
  return { ...member, problem: describeCrashes(container), hasFailed: true };
}

function ageMs({ nowMs }: ClusterSnapshot, pod: Pod | undefined): number {
  return nowMs - Date.parse(pod?.metadata.creationTimestamp ?? '');
}

function failureOf(pod: Pod, slot: PodSlot, nowMs: number): string | undefined {
  if (pod.metadata.deletionTimestamp !== undefined) return undefined;
  // A ready pod serves, so its earlier crashes must not let the update delete it out of turn.
  const failure = slot.instance?.ready === true ? undefined : startFailure(pod, nowMs);
  return failure === undefined
    ? instanceFailure(slot)
    : `cannot start container ${failure.container} (${failure.reason})`;
}

function instanceFailure({ status }: PodSlot): string | undefined {
  if (status === undefined || !BROKEN_STATES.includes(status.state)) return undefined;
  // A restart often brings old damage to light, which is no fault of the update.
  if (status.repair !== undefined && status.repair.state !== 'stalled') return undefined;
  return `is in ${status.state} (${status.error?.slice(0, 400) ?? 'no reason given'})`;
}

function problemOfPod(pod: Pod | undefined): string | undefined {
  if (pod === undefined) return 'does not exist';
  if (pod.metadata.deletionTimestamp !== undefined) return 'is terminating';
  const failure = schedulingFailure(pod);
  return failure && `cannot be scheduled${quote(failure.message)}`;
}

function problemOfInstance(slot: PodSlot, leader: PodSlot | undefined): string | undefined {
  const { status, instance } = slot;
  if (instance !== undefined && 'skew' in instance.answer)
    return 'disagrees with the operator about the time';
  if (status === undefined)
    return misplacedVolumeOf(instance) ? 'has a wrong volume' : 'does not respond';
  if (!isPresent(slot)) return 'has not joined the cluster';
  if (status.state !== 'RolesConfigured') return `is in state ${status.state}`;
  if (leader === undefined) return 'has no leader';
  if (!isInSync(slot, leader)) return 'is not in sync with its leader';
  if (lacksProvider(slot, leader)) return 'cannot read the state provider';
  return instance?.ready === true ? undefined : 'is not ready';
}
