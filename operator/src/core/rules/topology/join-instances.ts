/**
 * Joins blank instances (those without a config) to the cluster: new ones, and those that have lost their data.
 *
 * A pod that has lost its data never gets its old instance UUID back, because its peers believe that the instance with
 * that UUID holds rows. Instead, one config change expels the old instance and joins a new one. In a replica set that
 * owns buckets, this happens only while another instance has the rows. That other instance must be writable, or a user
 * must have accepted that its rows may be incomplete. If a state provider decides the change, one instance is replaced at a time.
 */

import {
  addReplicaSet,
  effectiveMode,
  expelInstance,
  joinInstance,
  stateProviderOf,
  type TopologyEdit,
} from '@tonearm/runtime/internal/config';
import type { Topology } from '@tonearm/runtime/internal/contract';
import { ANNOTATIONS } from '../../../api/names.ts';
import type { ReplicaSet } from '../../../api/v1alpha1/replica-set.ts';
import {
  hasBackups,
  isRestorable,
  isRestoreWanted,
  restoreCommand,
} from '../../backup/restore-lost-sets.ts';
import { isStateless, mayHaveBuckets } from '../../buckets/buckets.ts';
import { acceptsLoss, awaitsCopies } from '../../buckets/drain.ts';
import { editTopology } from '../../config-draft.ts';
import { isLeavingLostProvider } from '../../failover/failover-change.ts';
import { isBeingExpelled } from '../../heirs.ts';
import { replicaSetUuidOf, uuidToJoin } from '../../identity.ts';
import { findPodWithVolumeOf } from '../../pods/misplaced-volumes.ts';
import { placeOf } from '../../pods/place.ts';
import {
  isBlank,
  isEmptyMember,
  isPresent,
  type PodSlot,
  podSlotsOf,
} from '../../pods/pod-slots.ts';
import { awaitImageForRoles } from '../../rollout/new-roles.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';
import { resolveRoles, storesBuckets, unknownRoles } from '../../spec/roles.ts';
import { refuseStorageWithoutVolume } from '../../spec/storage-volumes.ts';
import { wantedGroups } from '../../spec/wanted-groups.ts';
import { isLeaving, memberSets } from '../../spec/wanted-sets.ts';
import { readTopology, writableLeader } from '../../topology.ts';
import type { Verdict } from '../../verdict.ts';
import { wait } from '../../verdict.ts';
import { isRollingFirst } from '../pods/roll-pods.ts';
import { labelReplicas } from './declare-replicas.ts';

/**
 * How long after its pod's creation a new instance waits for other new pods that are still starting. The wait lets the
 * instances of one scale-up join in a single config change.
 */
const GATHER_MS = 30_000;

export function joinInstances(snapshot: ClusterSnapshot): readonly Verdict[] {
  return memberSets(snapshot)
    .filter((replicaSet) => !isBeingExpelled(snapshot, replicaSet))
    .filter((replicaSet) => !isGivenUp(snapshot, replicaSet))
    .flatMap((replicaSet) => joinTo(snapshot, replicaSet));
}

/** The user has made the decision already, and `removeReplicaSets` says what the removal still waits for. */
function isGivenUp(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): boolean {
  return isLeaving(snapshot, replicaSet) && acceptsLoss(snapshot, replicaSet);
}

function joinTo(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): readonly Verdict[] {
  // A set that is being drained gets no new instances, but lost members are still replaced until it is empty.
  const isGoing = isLeaving(snapshot, replicaSet) || replicaSet.spec.replicas === 0;
  const slots = podSlotsOf(snapshot, replicaSet).filter((slot) =>
    isGoing ? slot.server !== undefined : slot.wanted || isStillNeeded(snapshot, replicaSet, slot),
  );
  if (slots.length === 0) return [];
  const uuid = replicaSetUuidOf(snapshot, replicaSet);
  const joined = readTopology(snapshot.config).replicasets[uuid];
  const awaited = awaitImageForRoles(snapshot, replicaSet);
  const refusals = awaited === undefined ? refuseRoles(snapshot, replicaSet) : [awaited];
  // If the replica set has already joined another vshard group than its spec names, `keepSetConfig` reports that, so
  // the group is not checked here.
  const hasItsGroup = joined === undefined || joined.vshard_group === replicaSet.spec.vshardGroup;
  if (!isGoing && hasItsGroup) refusals.push(...refuseUnknownGroup(snapshot, replicaSet));
  // A replica set that is already in the config keeps its roles and group there, so its instances can join even if the
  // new spec is rejected.
  if (joined !== undefined) return [...refusals, ...joinSlots(snapshot, replicaSet, slots)];
  return refusals.length > 0 ? refusals : joinSlots(snapshot, replicaSet, slots);
}

/**
 * A surplus instance is expelled only while its replica set has a leader, and the coordinator may be waiting for that
 * very instance. So one that has lost its data is first replaced like any other. So is one that a rolling update has restarted,
 * or that the move from a lost state provider needs.
 */
function isStillNeeded(snapshot: ClusterSnapshot, replicaSet: ReplicaSet, slot: PodSlot): boolean {
  if (slot.server === undefined || !isBlank(slot)) return false;
  const leader = writableLeader(snapshot, slot.server.replicaset_uuid);
  return (
    leader === undefined || isRollingFirst(snapshot, replicaSet) || isLeavingLostProvider(snapshot)
  );
}

function joinSlots(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
  slots: readonly PodSlot[],
): readonly Verdict[] {
  const uuid = replicaSetUuidOf(snapshot, replicaSet);
  // If the replica set has lost all its volumes and can be restored from a backup, no empty instance joins it. A
  // restore is not allowed to overwrite an instance that has joined, so joining would rule the restore out.
  if (isRestorable(snapshot, replicaSet) && mayHaveBuckets(snapshot, uuid))
    return isRestoreWanted(snapshot, replicaSet)
      ? []
      : [offerKeptCopy(snapshot, replicaSet) ?? offerRestore(snapshot, replicaSet)];
  const late = slots.filter((slot) => slot.server === undefined && !isBlank(slot));
  const newcomers = slots.filter((slot) => slot.server === undefined && mayJoin(snapshot, slot));
  const [starting] = late;
  if (starting !== undefined && newcomers.some((slot) => isYoung(snapshot, slot))) {
    return [
      wait(
        'WaitingForInstances',
        `Waiting for instance ${starting.name} to start, so that it can join.`,
      ),
    ];
  }
  const blank = slots.filter((slot) => slot.server !== undefined && mayJoin(snapshot, slot));
  const replaced = replaceable(snapshot, replicaSet, blank);
  const weight = awaitsCopies(snapshot, replicaSet, newcomers.length) ? 0 : replicaSet.spec.weight;
  return [
    ...[...newcomers, ...replaced].map((slot) => joinSlot(snapshot, replicaSet, slot, weight)),
    ...complainOfLost(snapshot, replicaSet, { blank, replaced }),
    ...late
      .filter((slot) => slot.status === undefined)
      .map(({ name }) =>
        wait(
          'WaitingForInstances',
          `Instance ${name} cannot join yet, because it does not respond.`,
        ),
      ),
  ];
}

export function refuseRoles(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): Verdict[] {
  const unsafe = refuseStorageWithoutVolume(snapshot, replicaSet);
  return [...refuseUnknownRoles(snapshot, replicaSet), ...(unsafe === undefined ? [] : [unsafe])];
}

function refuseUnknownRoles(snapshot: ClusterSnapshot, { metadata, spec }: ReplicaSet): Verdict[] {
  const unknown = unknownRoles(spec.roles, snapshot.roles);
  if (unknown.length === 0) return [];
  const message = `ReplicaSet ${metadata.name} specifies role ${unknown.join(', ')}, which its instances do not have; they have ${(snapshot.roles ?? []).map(({ name }) => name).join(', ')}.`;
  return [{ kind: 'refuse', reason: 'RoleUnknown', message }];
}

function refuseUnknownGroup(
  { cluster }: ClusterSnapshot,
  { metadata, spec }: ReplicaSet,
): Verdict[] {
  const { vshardGroup } = spec;
  const known = wantedGroups(cluster).map(({ name }) => name);
  if (known.includes(vshardGroup)) return [];
  const message = `ReplicaSet ${metadata.name} specifies vshardGroup ${vshardGroup}, but the cluster has only ${known.join(', ')}: declare it in spec.vshardGroups of the Cluster.`;
  return [{ kind: 'refuse', reason: 'VshardGroupUnknown', message }];
}

/** Whether the pod is so new that its instance still waits for the other new pods, in order to join with them. */
function isYoung(snapshot: ClusterSnapshot, { instance }: PodSlot): boolean {
  return instance !== undefined && snapshot.nowMs - instance.createdMs < GATHER_MS;
}

function mayJoin(snapshot: ClusterSnapshot, slot: PodSlot): boolean {
  const { instance, status } = slot;
  if (instance === undefined || instance.terminating || status === undefined) return false;
  return isBlank(slot) && readTopology(snapshot.config).servers[status.uuid] === undefined;
}

function replaceable(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
  blank: readonly PodSlot[],
): readonly PodSlot[] {
  const uuid = replicaSetUuidOf(snapshot, replicaSet);
  const isLed = writableLeader(snapshot, uuid) !== undefined;
  // The member's volume, which another pod has, may be the last copy. An expelled member would set its data aside.
  const isElsewhere = ({ server }: PodSlot): boolean =>
    findPodWithVolumeOf(snapshot, server?.uuid) !== undefined;
  if (!mayHaveBuckets(snapshot, uuid)) return blank.filter((slot) => isLed || !isElsewhere(slot));
  // Without a state provider, a lost instance that the change does not expel would have to prepare it.
  const needsAll =
    stateProviderOf(snapshot.config) === undefined || isLeavingLostProvider(snapshot);
  if (isLed) return needsAll ? blank : blank.slice(0, 1);
  const lost = findLostLeader(snapshot, replicaSet, blank);
  const accepted = replicaSet.metadata.annotations?.[ANNOTATIONS.acceptDataLoss];
  return lost !== undefined && lost === accepted ? blank.slice(0, 1) : [];
}

/**
 * Returns the UUID of the replica set's leader if it has lost its disk and can now be replaced, or otherwise undefined.
 *
 * With failover disabled, the config names the leader, and no other instance can lead until that one is expelled. The
 * same holds with stateful failover if the coordinator does not know the others to be in sync, and in mode `raft` if too
 * few of them may vote. The instance with the longest WAL then takes over. All other instances must be running for that
 * comparison, because only the lost leader knew which of them were in sync. Instances that have never synced have no
 * rows to continue with.
 */
function findLostLeader(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
  blank: readonly PodSlot[],
): string | undefined {
  const uuid = replicaSetUuidOf(snapshot, replicaSet);
  const mode = effectiveMode(readTopology(snapshot.config), uuid);
  if (mode !== 'stateful' && (mode === 'eventual' || blank.length > 1)) return undefined;
  const others = podSlotsOf(snapshot, replicaSet).filter(
    (slot) => slot.server !== undefined && !isBlank(slot),
  );
  const areThere = others.every(isPresent) && !others.every(isEmptyMember);
  return areThere ? blank[0]?.server?.uuid : undefined;
}

function complainOfLost(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
  {
    blank,
    replaced,
  }: { readonly blank: readonly PodSlot[]; readonly replaced: readonly PodSlot[] },
): readonly Verdict[] {
  const stuck = blank.filter((slot) => !replaced.includes(slot));
  if (stuck.length === 0 || replaced.length > 0) return [];
  const kept = offerKeptCopy(snapshot, replicaSet);
  if (kept !== undefined) return [kept];
  const names = stuck.map(({ name }) => name).join(', ');
  const { name } = replicaSet.metadata;
  const lost = findLostLeader(snapshot, replicaSet, blank);
  if (lost !== undefined) {
    const message =
      `${names} of ReplicaSet ${name} came back without data, and the other instances may lack its last ` +
      'rows: restore its volume. If that is permanently lost, run kubectl annotate ' +
      `--overwrite trs/${name} ${ANNOTATIONS.acceptDataLoss}=${lost} to continue with the rows that the others have.`;
    return [{ kind: 'complain', reason: 'InstanceLostData', message }];
  }
  const restore = hasBackups(snapshot)
    ? 'start every instance with an empty volume, and the operator offers a restore from the backup destination. To discard the rows instead, '
    : '';
  return [
    {
      kind: 'complain',
      reason: 'InstanceLostData',
      // A ready member that has missed this poll may be the leader.
      isProven: !podSlotsOf(snapshot, replicaSet).some(
        ({ instance, status }) => instance?.ready === true && status === undefined,
      ),
      message:
        `${names} of ReplicaSet ${name} came back without data, and no other instance of the replica set ` +
        'is writable: bring back one that has the rows; kubectl get pods -l ' +
        `tonearm.dev/replica-set=${name} lists them. If the rows are permanently lost, ${restore}${tellGivingUp(snapshot, replicaSet)}`,
    },
  ];
}

/** A member whose rebuild had just begun may have the newest copy in its `aside/`. */
function offerKeptCopy(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): Verdict | undefined {
  const slots = podSlotsOf(snapshot, replicaSet);
  const repair = slots.find(({ status }) => status?.repair?.keptCopy !== undefined)?.status?.repair;
  if (repair === undefined) return undefined;
  const names = slots.filter(isBlank).map(({ name }) => name);
  const message = `${names.join(', ')} of ReplicaSet ${replicaSet.metadata.name} came back without data. ${repair.message}`;
  return { kind: 'complain', reason: 'InstanceLostData', message };
}

function offerRestore(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): Verdict {
  const message =
    `No instance of ReplicaSet ${replicaSet.metadata.name} has its data. Bring one of its volumes back ` +
    `if you can. Otherwise, ${restoreCommand(snapshot, replicaSet)} restores it from the backup destination, up to its last ` +
    `archived write. To discard its rows instead, ${tellGivingUp(snapshot, replicaSet)}`;
  return { kind: 'complain', reason: 'InstanceLostData', message };
}

function tellGivingUp(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): string {
  const { name } = replicaSet.metadata;
  const accepted = `${ANNOTATIONS.acceptDataLoss}=${replicaSetUuidOf(snapshot, replicaSet)}`;
  const { vshardGroup } = replicaSet.spec;
  return (
    `run kubectl annotate --overwrite trs/${name} ${accepted} and then kubectl delete trs/${name} to remove the replica ` +
    `set, and tonearm rebalance remake --group ${vshardGroup} to recreate its buckets empty.`
  );
}

function joinSlot(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
  slot: PodSlot,
  weight: number,
): Verdict {
  const edits = editsOf(snapshot, replicaSet, slot, weight);
  const replaces = slot.server !== undefined;
  return {
    kind: 'edit',
    edit: editTopology(...edits, labelReplicas(snapshot, replicaSet)),
    reason: replaces ? 'ReplacingInstance' : 'JoiningInstance',
    message: replaces
      ? describeReplacement(snapshot, replicaSet, slot)
      : `Joining instance ${slot.name}.`,
  };
}

function describeReplacement(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
  { name }: PodSlot,
): string {
  return isStateless(snapshot, replicaSet)
    ? `Instance ${name} keeps no data across restarts, so it is joining again as a new instance.`
    : `Instance ${name} has lost its data, so it is being expelled and joined again as a new instance.`;
}

function editsOf(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
  slot: PodSlot,
  weight: number,
): readonly ((topology: Topology) => TopologyEdit)[] {
  const { name, server, status } = slot;
  if (status === undefined) return [];
  const replicaSetUuid = uuidToJoin(snapshot, replicaSet);
  const { vshardGroup, locked } = replicaSet.spec;
  const roles = resolveRoles(replicaSet.spec.roles, snapshot.roles);
  const { zone, labels } = placeOf(snapshot, replicaSet, slot);
  const stores = storesBuckets(roles, snapshot.roles ?? []);
  const join = (topology: Topology): TopologyEdit =>
    joinInstance(topology, {
      uuid: status.uuid,
      alias: name,
      uri: status.uri,
      httpUri: status.httpUri,
      replicaSetUuid,
      labels,
      ...(zone === '' ? {} : { zone }),
    });
  const add = (topology: Topology): TopologyEdit =>
    addReplicaSet(topology, {
      uuid: replicaSetUuid,
      alias: replicaSet.metadata.name,
      roles,
      weight: stores ? weight : 0,
      vshardGroup,
      locked,
    });
  if (server === undefined) return [add, join];
  // The new instance joins before the old one is expelled. If the old one were the set's only instance, expelling it
  // first would remove the whole replica set from the config.
  return [join, (topology) => expelInstance(topology, server.uuid)];
}
