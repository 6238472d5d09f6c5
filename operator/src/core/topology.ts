/** The committed topology, as the operator's rules ask for it. */
import { topologyOf, vshardGroupsOf } from '@tonearm/runtime/config';
import type { ClusterConfig, Server, Topology, VshardGroups } from '@tonearm/runtime/contract';
import type { ClusterSnapshot, InstanceFacts } from './snapshot.ts';
import { statusOf } from './snapshot.ts';

export interface KnownServer extends Server {
  readonly uuid: string;
}

export function readTopology(config: ClusterConfig | undefined): Topology {
  return topologyOf(config);
}

/** Those that were not expelled, by instance UUID. */
export function serversOf(topology: Topology): readonly KnownServer[] {
  return Object.entries(topology.servers)
    .flatMap(([uuid, server]) => (server === 'expelled' ? [] : [{ ...server, uuid }]))
    .toSorted((a, b) => (a.uuid < b.uuid ? -1 : 1));
}

export function serversIn(topology: Topology, replicaSetUuid: string): readonly KnownServer[] {
  return serversOf(topology).filter((server) => server.replicaset_uuid === replicaSetUuid);
}

export function isExpelled(topology: Topology, uuid: string): boolean {
  return topology.servers[uuid] === 'expelled';
}

export function readGroups(config: ClusterConfig | undefined): VshardGroups {
  return vshardGroupsOf(config);
}

/** Who leads the replica set and may write now, by its own word; nothing when nobody does. */
export function writableLeader(
  snapshot: ClusterSnapshot,
  replicaSetUuid: string,
): InstanceFacts | undefined {
  return snapshot.instances.find((instance) => {
    const view = statusOf(instance)?.replicaSet;
    return view?.uuid === replicaSetUuid && view.writable;
  });
}

/** Is nothing to be expected of the pod? One that is ready but silent may only be slow. */
export function isPodDown(instance: InstanceFacts | undefined): boolean {
  return instance === undefined || (statusOf(instance) === undefined && !instance.ready);
}

/**
 * Do all enabled instances hold the newest config, without a lock? Only then is it certain that no other change is on
 * its way which the operator has not seen. Those that are down take part in none; with most of them down, the newest
 * config may be theirs.
 */
export function isSettled(snapshot: ClusterSnapshot): boolean {
  const { config, instances } = snapshot;
  if (config === undefined) return false;
  if (instances.some((instance) => (statusOf(instance)?.preparedChangeId ?? null) !== null)) {
    return false;
  }
  const enabled = serversOf(readTopology(config)).filter((server) => !server.disabled);
  const present = enabled.filter((server) => !isGone(snapshot, server));
  if (present.length * 2 < enabled.length) return false;
  return present.every((server) => {
    const found = instances.find((instance) => statusOf(instance)?.uuid === server.uuid);
    const has = found === undefined ? undefined : statusOf(found)?.config;
    return has?.version === config.meta.version && has.checksum === config.meta.checksum;
  });
}

/** Its pod is down, or has lost its disk and answers as another one. */
function isGone({ instances }: ClusterSnapshot, { uuid, alias }: KnownServer): boolean {
  if (instances.some((instance) => statusOf(instance)?.uuid === uuid)) return false;
  const instance = instances.find(({ podName }) => podName === alias);
  return isPodDown(instance) || (instance !== undefined && statusOf(instance) !== undefined);
}
