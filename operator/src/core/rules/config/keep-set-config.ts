/**
 * Keeps the cluster config in line with the ReplicaSets and their pods: each replica set's roles, weight and `locked`
 * flag, and each instance's zone and addresses.
 */
import { editInstance, editReplicaSet, sameJson } from '@tonearm/runtime/internal/config';
import type { Json, ReplicaSetConfig } from '@tonearm/runtime/internal/contract';
import type { ReplicaSet } from '../../../api/v1alpha1/replica-set.ts';
import { awaitsCopies, drain } from '../../buckets/drain.ts';
import { editInOrder, editTopology, releaseBuckets, toJson } from '../../config-draft.ts';
import { replicaSetUuidOf } from '../../identity.ts';
import { placeOf } from '../../pods/place.ts';
import { isPresent, type PodSlot, podSlotsOf } from '../../pods/pod-slots.ts';
import { awaitImageForRoles } from '../../rollout/new-roles.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';
import { resolveRoles, storesBuckets, unknownRoles } from '../../spec/roles.ts';
import { refuseStorageWithoutVolume } from '../../spec/storage-volumes.ts';
import { isLeaving, memberSets } from '../../spec/wanted-sets.ts';
import { readTopology } from '../../topology.ts';
import type { Verdict } from '../../verdict.ts';
import { keepAutoMerge } from './keep-auto-merge.ts';

type SetConfig = Pick<ReplicaSetConfig, 'roles' | 'weight' | 'locked'>;

export function keepSetConfig(snapshot: ClusterSnapshot): readonly Verdict[] {
  if (snapshot.config === undefined) return [];
  return memberSets(snapshot).flatMap((replicaSet) => [
    ...keepSet(snapshot, replicaSet),
    ...keepAllRw(snapshot, replicaSet),
    ...keepAutoMerge(snapshot, replicaSet),
    ...podSlotsOf(snapshot, replicaSet)
      .filter(isPresent)
      .flatMap((slot) => keepInstance(snapshot, replicaSet, slot)),
  ]);
}

function keepSet(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): readonly Verdict[] {
  const uuid = replicaSetUuidOf(snapshot, replicaSet);
  const present = readTopology(snapshot.config).replicasets[uuid];
  const { weight, locked } = replicaSet.spec;
  const known = snapshot.roles;
  const roles = resolveRoles(replicaSet.spec.roles, known);
  if (present === undefined || known === undefined) return [];
  if (isLeftAlone(snapshot, replicaSet)) return [];
  // If the spec adds a role that the application does not define, the replica set is left unchanged and `joinInstances`
  // reports the role. An unknown role that is already in the config blocks nothing. It was valid once, and may be
  // missing only from the image that is running now.
  if (unknownRoles(roles, known).some((role) => !present.roles.includes(role))) return [];
  if (present.vshard_group !== replicaSet.spec.vshardGroup)
    return [refuseMove(replicaSet, present)];
  const isStorage = storesBuckets(roles, known);
  // The storage role is removed only after the buckets have been drained.
  const undrained = isStorage ? undefined : drain(snapshot, replicaSet);
  if (undrained !== undefined) return [undrained];
  const takesBuckets = isStorage && !awaitsCopies(snapshot, replicaSet);
  const wanted = { roles, weight: takesBuckets ? weight : 0, locked };
  if (sameJson(describeSet(present), describeSet(wanted))) return [];
  return [
    {
      kind: 'edit',
      edit: editInOrder(
        editTopology((topology) => editReplicaSet(topology, uuid, wanted)),
        ...(isStorage ? [] : [releaseBuckets(uuid)]),
      ),
      reason: 'ChangingReplicaSet',
      message: `Changing ReplicaSet ${replicaSet.metadata.name} to ${tellSet(wanted)}.`,
    },
  ];
}

function keepAllRw(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): readonly Verdict[] {
  const uuid = replicaSetUuidOf(snapshot, replicaSet);
  const present = readTopology(snapshot.config).replicasets[uuid];
  const { allRw = false } = replicaSet.spec;
  if (present === undefined || present.all_rw === allRw || isLeftAlone(snapshot, replicaSet))
    return [];
  const { name } = replicaSet.metadata;
  return [
    {
      kind: 'edit',
      edit: editTopology((topology) => editReplicaSet(topology, uuid, { all_rw: allRw })),
      reason: 'ChangingReplicaSet',
      message: `ReplicaSet ${name} accepts writes on ${allRw ? 'every instance' : 'its leader only'}.`,
    },
  ];
}

function describeSet({ roles, weight, locked = false }: SetConfig): Json {
  return toJson({ roles, weight, locked });
}

function tellSet({ roles, weight, locked }: SetConfig): string {
  const lock = locked === true ? ', and locking it' : '';
  return `roles ${roles.join(', ')} and weight ${weight}${lock}`;
}

/** Rejects a change of `vshardGroup`. A replica set cannot change groups, because its buckets belong to its group. */
function refuseMove({ metadata, spec }: ReplicaSet, present: ReplicaSetConfig): Verdict {
  const { vshardGroup } = spec;
  return {
    kind: 'refuse',
    reason: 'VshardGroupFixed',
    message: `ReplicaSet ${metadata.name} belongs to vshardGroup ${present.vshard_group} and cannot move to ${vshardGroup}: revert the field, and create another replica set for ${vshardGroup}.`,
  };
}

/** Updates an instance's zone, labels and addresses in the config. Ports can change under `tonearm up`. */
function keepInstance(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
  slot: PodSlot,
): readonly Verdict[] {
  const { name, server, status } = slot;
  if (server === undefined || status === undefined) return [];
  const place = placeOf(snapshot, replicaSet, slot);
  const wanted = { uri: status.uri, http_uri: status.httpUri, ...place };
  const { uri, http_uri, zone = '', labels } = server;
  if (sameJson(toJson({ uri, http_uri, zone, labels }), toJson(wanted))) return [];
  const { node } = place.labels;
  const where = node === undefined ? '' : ` on node ${node}`;
  return [
    {
      kind: 'edit',
      edit: editTopology((topology) =>
        // Another rule may have expelled the instance in the same config change, which leaves nothing to edit.
        topology.servers[server.uuid] === 'expelled'
          ? { kind: 'edited', topology }
          : editInstance(topology, server.uuid, wanted),
      ),
      reason: 'ChangingInstance',
      message: `Recording that instance ${name} is at ${status.httpUri}${where}.`,
    },
  ];
}

function isLeftAlone(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): boolean {
  // A set that would become a storage without a volume is skipped here, and `joinInstances` reports it.
  if (refuseStorageWithoutVolume(snapshot, replicaSet) !== undefined) return true;
  // A set that is being removed is skipped here, because `removeReplicaSets` sets its weight to 0.
  if (isLeaving(snapshot, replicaSet) || replicaSet.spec.replicas === 0) return true;
  return awaitImageForRoles(snapshot, replicaSet) !== undefined;
}
