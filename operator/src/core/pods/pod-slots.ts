/**
 * A pod slot is one StatefulSet ordinal of a replica set. It combines the pod's name, the instance that the cluster
 * config lists under that name, and the status that the pod reports. All rules that add or remove instances use slots,
 * so that they agree on which instances should exist.
 */

import { hasNeverSynced } from '@tonearm/runtime/internal';
import type { InstanceStatus } from '@tonearm/runtime/internal/contract';
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import { replicaSetUuidOf } from '../identity.ts';
import { instancesOf } from '../lookup.ts';
import { podName } from '../resources/names.ts';
import type { ClusterSnapshot, InstanceFacts } from '../snapshot.ts';
import { statusOf } from '../snapshot.ts';
import { statefulSetOf } from '../spec/wanted-sets.ts';
import { isPodDown, type KnownServer, readTopology, serversIn } from '../topology.ts';
import { wantedMembers } from '../volumes/temporary-members.ts';

export const BROKEN_STATES = ['InitError', 'BootError', 'OperationError', 'ReloadError'];

export interface PodSlot {
  readonly name: string;
  readonly ordinal: number;
  /** Whether the ordinal is within `spec.replicas`, or is that of a temporary member. */
  readonly wanted: boolean;
  /** The cluster config's entry for the instance with this pod's name, or undefined if no such instance has joined. */
  readonly server: KnownServer | undefined;
  readonly instance: InstanceFacts | undefined;
  readonly status: InstanceStatus | undefined;
}

/** Returns the slots from ordinal 0 up to the last one that is wanted, has a pod or is in the config. */
export function podSlotsOf(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): readonly PodSlot[] {
  const name = replicaSet.metadata.name;
  const servers = serversIn(readTopology(snapshot.config), replicaSetUuidOf(snapshot, replicaSet));
  const instances = instancesOf(snapshot.instances, name);
  const present = statefulSetOf(snapshot, replicaSet)?.spec.replicas ?? 0;
  const wanted = wantedMembers(snapshot, replicaSet);
  const ordinals = [
    wanted,
    present,
    ...instances.map(({ ordinal }) => ordinal + 1),
    ...servers.map((server) => ordinalIn(name, server.alias) + 1),
  ];
  return Array.from({ length: Math.max(...ordinals) }, (_, ordinal): PodSlot => {
    const slot = podName(name, ordinal);
    const instance = instances.find((one) => one.podName === slot);
    return {
      name: slot,
      ordinal,
      wanted: ordinal < wanted,
      server: servers.find((server) => server.alias === slot),
      instance,
      status: instance === undefined ? undefined : statusOf(instance),
    };
  });
}

/** Whether the instance is blank: it has no config yet, and may join the cluster under this pod's name. */
export function isBlank(slot: PodSlot): boolean {
  return slot.status?.state === 'Unconfigured' && slot.status.config.version === 0;
}

/** Whether the slot's pod responds as the instance that the cluster config lists for it, with the same UUID. */
export function isPresent(slot: PodSlot): boolean {
  return slot.server !== undefined && slot.status?.uuid === slot.server.uuid;
}

/** Whether the instance has joined but never synced, and so holds no data. */
export function isEmptyMember(slot: PodSlot): boolean {
  return isPresent(slot) && slot.status !== undefined && hasNeverSynced(slot.status);
}

/** Whether the instance responds without rows, and has set none aside that could be put back. */
export function holdsNothing(slot: PodSlot): boolean {
  return isBlank(slot) || (isEmptyMember(slot) && slot.status?.repair?.keptCopy === undefined);
}

export function isDown({ instance }: PodSlot): boolean {
  return isPodDown(instance);
}

/**
 * Whether the instance that the cluster config lists for this slot is known not to be running. Either its pod is down,
 * or the pod responds with another UUID because it has lost its disk.
 */
export function isGone(slot: PodSlot): boolean {
  const { server, status } = slot;
  if (server === undefined) return false;
  return isDown(slot) || (status !== undefined && status.uuid !== server.uuid);
}

function ordinalIn(replicaSet: string, alias: string): number {
  const rest = alias.startsWith(`${replicaSet}-`) ? alias.slice(replicaSet.length + 1) : '';
  return /^\d+$/.test(rest) ? Number(rest) : -1;
}
