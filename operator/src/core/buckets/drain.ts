/**
 * Moves the buckets off a replica set before the set, or its storage role, is removed:
 *
 *     weight 0 in the config ──▶ the rebalancer moves its buckets ──▶ its leader reports none ──▶ it can be removed
 *
 * The operator does not remember which step it has reached. Each reconcile derives the step from the cluster config and
 * from the bucket counts that the replica sets' leaders report. If the user cancels the removal, the replica set gets
 * its weight back from its spec, and nothing else has to be undone.
 *
 * A replica set is removed only if it has no buckets and cannot gain any. These checks ensure that:
 * - Its leader has applied the config that gives the set weight 0, and so accepts no more buckets. The removal is based
 *   on that same config.
 * - Its leader reports no buckets.
 * - The other sets together own all buckets. Otherwise the leader may have just started, and be about to create its
 *   initial buckets.
 */
import { editReplicaSet } from '@tonearm/runtime/internal/config';
import { ANNOTATIONS } from '../../api/names.ts';
import type { BucketProgress } from '../../api/v1alpha1/bucket-progress.ts';
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import { editTopology } from '../config-draft.ts';
import { replicaSetUuidOf } from '../identity.ts';
import { isGone, podSlotsOf } from '../pods/pod-slots.ts';
import { type ClusterSnapshot, statusOf } from '../snapshot.ts';
import { storesBuckets } from '../spec/roles.ts';
import { wantedGroups } from '../spec/wanted-groups.ts';
import { comingTemplated, isLeaving, memberSets } from '../spec/wanted-sets.ts';
import { readGroups, readTopology, serversIn, writableLeader } from '../topology.ts';
import { type Verdict, wait } from '../verdict.ts';
import { describeBucketProgress, measureProgress, pollWhileMoving } from './bucket-progress.ts';
import { countBuckets, explainBlockedMoves, mayHaveBuckets, rebalancerOf } from './buckets.ts';

/**
 * Whether the replica set should have no buckets, because it is being removed, scaled to zero or losing its storage
 * role.
 */
export function isUnwantedStorage(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): boolean {
  const { roles, replicas } = replicaSet.spec;
  if (isLeaving(snapshot, replicaSet) || replicas === 0) return true;
  return snapshot.roles !== undefined && !storesBuckets(roles, snapshot.roles);
}

/**
 * Whether the replica set gets no weight yet, because it would keep the rows of a leaving storage in fewer copies than
 * both that storage has and its own spec asks for. `joining` counts the members that the next config change adds.
 */
export function awaitsCopies(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
  joining = 0,
): boolean {
  const topology = readTopology(snapshot.config);
  const uuidOf = (each: ReplicaSet): string => replicaSetUuidOf(snapshot, each);
  if ((topology.replicasets[uuidOf(replicaSet)]?.weight ?? 0) > 0) return false;
  const { replicas, vshardGroup } = replicaSet.spec;
  const members = serversIn(topology, uuidOf(replicaSet)).length + joining;
  return (
    members < replicas &&
    memberSets(snapshot).some(
      (each) =>
        isLeaving(snapshot, each) &&
        each.spec.vshardGroup === vshardGroup &&
        mayHaveBuckets(snapshot, uuidOf(each)) &&
        serversIn(topology, uuidOf(each)).length > members,
    )
  );
}

/** Returns the next step or wait of a drain, or undefined once the replica set has no buckets. */
export function drain(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): Verdict | undefined {
  const { name } = replicaSet.metadata;
  const uuid = replicaSetUuidOf(snapshot, replicaSet);
  const present = readTopology(snapshot.config).replicasets[uuid];
  if (present === undefined || !mayHaveBuckets(snapshot, uuid)) return undefined;
  if (snapshot.roles === undefined) {
    const message = `ReplicaSet ${name} will be drained once an instance reports the application's roles.`;
    return wait('RolesUnknown', message);
  }
  if (readGroups(snapshot.config)[present.vshard_group]?.bootstrapped !== true) return undefined;
  if (isGroupGivenUp(snapshot, present.vshard_group)) return undefined;
  if (replicaSet.spec.locked) {
    const message =
      `ReplicaSet ${name} cannot be drained because it is locked. To unlock it, run kubectl patch ` +
      `trs/${name} --type=merge -p '{"spec":{"locked":false}}'`;
    return { kind: 'refuse', reason: 'CannotDrain', message };
  }
  if (present.weight > 0 || present.locked === true) {
    const verdict = takeWeight(snapshot, replicaSet);
    if (verdict.kind !== 'edit' || !keepsItsWeight(snapshot, replicaSet)) return verdict;
  }
  return awaitDrained(snapshot, replicaSet);
}

/**
 * Whether the replica set's weight cannot be set to 0, because all its instances are dead. Without a state provider, a
 * config change commits only if every instance takes part, except those that the change itself expels.
 */
function keepsItsWeight(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): boolean {
  if (readTopology(snapshot.config).failover.state_provider !== undefined) return false;
  return podSlotsOf(snapshot, replicaSet).every(
    (slot) => slot.server === undefined || isGone(slot),
  );
}

function awaitDrained(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): Verdict | undefined {
  if (acceptsLoss(snapshot, replicaSet)) return undefined;
  return awaitBuckets(snapshot, replicaSet) ?? awaitOthers(snapshot, replicaSet);
}

/** Whether a user has accepted the loss of this replica set's rows by annotation, and the rows cannot be saved. */
export function acceptsLoss(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): boolean {
  return isLossAnnotated(snapshot, replicaSet) && !isLossRefuted(snapshot, replicaSet);
}

/**
 * Whether a user has accepted the loss of the replica set's rows although they can still be saved. They can be saved if
 * the set's leader reports buckets, and the Cluster still declares the set's vshard group.
 */
export function isLossRefuted(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): boolean {
  if (!isLossAnnotated(snapshot, replicaSet)) return false;
  const uuid = replicaSetUuidOf(snapshot, replicaSet);
  const group = readTopology(snapshot.config).replicasets[uuid]?.vshard_group;
  return isGroupWanted(snapshot, group) && (countBuckets(snapshot, uuid)?.present ?? 0) > 0;
}

function isLossAnnotated(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): boolean {
  const accepted = replicaSet.metadata.annotations?.[ANNOTATIONS.acceptDataLoss];
  return accepted !== undefined && accepted === replicaSetUuidOf(snapshot, replicaSet);
}

/**
 * Whether a vshard group is to be discarded together with its rows. That is the only way to remove a group, because
 * buckets cannot move to another one. It requires that the Cluster no longer declares the group, and that a user has
 * accepted data loss for all of the group's storage replica sets.
 */
export function isGroupGivenUp(snapshot: ClusterSnapshot, group: string): boolean {
  if (isGroupWanted(snapshot, group)) return false;
  const givenUp = memberSets(snapshot)
    .filter((each) => isLeaving(snapshot, each) && acceptsLoss(snapshot, each))
    .map((each) => replicaSetUuidOf(snapshot, each));
  return Object.entries(readTopology(snapshot.config).replicasets)
    .filter(([uuid, { vshard_group: of }]) => of === group && mayHaveBuckets(snapshot, uuid))
    .every(([uuid]) => givenUp.includes(uuid));
}

/** Returns the progress for the status, or undefined if the replica set is not being drained. */
export function drainProgress(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
): BucketProgress | undefined {
  const before = replicaSet.status?.draining;
  if (!isUnwantedStorage(snapshot, replicaSet)) return undefined;
  if (snapshot.config === undefined) return before;
  const uuid = replicaSetUuidOf(snapshot, replicaSet);
  const present = readTopology(snapshot.config).replicasets[uuid];
  if (present === undefined || present.weight > 0 || !mayHaveBuckets(snapshot, uuid)) {
    return undefined;
  }
  const left = countBuckets(snapshot, uuid)?.present;
  if (left === undefined) return before;
  const { bucketCount: all = left } = replicaSet.status ?? {};
  const rebalancer = rebalancerOf(snapshot, present.vshard_group);
  return measureProgress(left, rebalancer, before ?? { buckets: all, left: all });
}

function takeWeight(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): Verdict {
  const { name } = replicaSet.metadata;
  const uuid = replicaSetUuidOf(snapshot, replicaSet);
  // The vshard group is read from the cluster config, because the buckets belong to that group even if the ReplicaSet's
  // spec now names another.
  const group = readTopology(snapshot.config).replicasets[uuid]?.vshard_group ?? '';
  const takers = memberSets(snapshot)
    .filter(({ spec }) => spec.weight > 0 && spec.vshardGroup === group)
    .filter((each) => !isUnwantedStorage(snapshot, each));
  const { replicasets } = readTopology(snapshot.config);
  const canTake = (each: ReplicaSet): boolean =>
    replicasets[replicaSetUuidOf(snapshot, each)] !== undefined && !awaitsCopies(snapshot, each);
  if (takers.some(canTake)) {
    return {
      kind: 'edit',
      edit: editTopology((topology) =>
        editReplicaSet(topology, uuid, { weight: 0, locked: false }),
      ),
      reason: 'Draining',
      message: `Setting the weight of ReplicaSet ${name} to 0, so that its buckets move to the others.`,
    };
  }
  if (takers.length > 0 || isStorageComing(snapshot, group)) {
    const message = `ReplicaSet ${name} will be drained once another storage has joined with its members.`;
    return wait('WaitingForInstances', message);
  }
  return {
    kind: 'refuse',
    reason: 'LastStorage',
    message: `ReplicaSet ${name} has buckets, and no other storage with a non-zero weight remains in its group to take them: ${wayOut(snapshot, replicaSet)}.${tellGivingUp(snapshot, replicaSet, group)}`,
  };
}

function isStorageComing(snapshot: ClusterSnapshot, group: string): boolean {
  return comingTemplated(snapshot)
    .map(({ template }) => template)
    .filter(({ vshardGroup, weight }) => vshardGroup === group && weight > 0)
    .some(({ roles }) => storesBuckets(roles, snapshot.roles ?? []));
}

function tellGivingUp(snapshot: ClusterSnapshot, replicaSet: ReplicaSet, group: string): string {
  if (group === 'default' || !isLeaving(snapshot, replicaSet)) return '';
  const { replicasets } = readTopology(snapshot.config);
  const commands = memberSets(snapshot).flatMap((each) => {
    const uuid = replicaSetUuidOf(snapshot, each);
    if (replicasets[uuid]?.vshard_group !== group || !mayHaveBuckets(snapshot, uuid)) return [];
    const name = `trs/${each.metadata.name}`;
    const annotate = `kubectl annotate --overwrite ${name} ${ANNOTATIONS.acceptDataLoss}=${uuid}`;
    return [
      ...(isLossAnnotated(snapshot, each) ? [] : [annotate]),
      ...(isLeaving(snapshot, each) ? [] : [`kubectl delete ${name}`]),
    ];
  });
  const first = isGroupWanted(snapshot, group) ? 'remove it from spec.vshardGroups, and ' : '';
  return ` To discard group ${group} and its data, ${first}run ${commands.join(' and ')}.`;
}

function isGroupWanted({ cluster }: ClusterSnapshot, group: string | undefined): boolean {
  return wantedGroups(cluster).some(({ name }) => name === group);
}

function wayOut(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): string {
  const { metadata, spec } = replicaSet;
  if (metadata.deletionTimestamp !== undefined) {
    return 'its deletion cannot be undone, so raise the count of a storage template';
  }
  const other = 'or add another storage first';
  if (isLeaving(snapshot, replicaSet)) return `restore the count of its template, ${other}`;
  if (spec.replicas === 0) return `run kubectl scale trs/${metadata.name} --replicas=1, ${other}`;
  return `restore its storage role, ${other}`;
}

/**
 * Returns a reason to wait until the replica set's leader has the config that sets its weight to 0, and reports no
 * buckets. Returns undefined once the set is drained.
 */
function awaitBuckets(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): Verdict | undefined {
  const { name } = replicaSet.metadata;
  const uuid = replicaSetUuidOf(snapshot, replicaSet);
  const leader = writableLeader(snapshot, uuid);
  const version = leader === undefined ? undefined : statusOf(leader)?.config.version;
  const count = countBuckets(snapshot, uuid);
  if (count === undefined || version !== snapshot.config?.meta.version) {
    return wait(
      'BucketsUnknown',
      `ReplicaSet ${name} is being drained, but no leader reports how many buckets are left; see ` +
        `kubectl describe trs/${name}. If its data is permanently lost, run ` +
        `kubectl annotate --overwrite trs/${name} ${ANNOTATIONS.acceptDataLoss}=${uuid} to allow its removal.`,
    );
  }
  if (count.present === 0) return undefined;
  const progress = drainProgress(snapshot, replicaSet);
  const progressText = progress === undefined ? '' : `: ${describeBucketProgress(progress)}`;
  const group = readTopology(snapshot.config).replicasets[uuid]?.vshard_group ?? '';
  const message = `ReplicaSet ${name} is being drained${progressText}${explainBlockedMoves(rebalancerOf(snapshot, group))}.`;
  return wait('Draining', message, pollWhileMoving(snapshot));
}

function awaitOthers(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): Verdict | undefined {
  const { name } = replicaSet.metadata;
  const uuid = replicaSetUuidOf(snapshot, replicaSet);
  const { replicasets } = readTopology(snapshot.config);
  const group = replicasets[uuid]?.vshard_group ?? '';
  const others = Object.entries(replicasets)
    .filter(([other, { vshard_group: of }]) => other !== uuid && of === group)
    .filter(([other]) => mayHaveBuckets(snapshot, other))
    .map(([other, { alias }]) => ({ alias, owned: countBuckets(snapshot, other)?.owned }));
  const silent = others.find(({ owned }) => owned === undefined);
  if (silent !== undefined) {
    return wait(
      'BucketsUnknown',
      `ReplicaSet ${name} has no buckets left, and will be removed once ${silent.alias} has a leader that ` +
        `reports its bucket count; see kubectl describe trs/${silent.alias}.`,
    );
  }
  const all = readGroups(snapshot.config)[group]?.bucket_count;
  if (others.reduce((sum, { owned = 0 }) => sum + owned, 0) === all) return undefined;
  const message = `ReplicaSet ${name} has no buckets left, and will be removed once the others own all ${all ?? 0}; see tonearm rebalance status.`;
  return wait('Draining', message);
}
