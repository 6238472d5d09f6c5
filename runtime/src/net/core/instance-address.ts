import type { Topology } from '../../contract/cluster-config.ts';

/** `uri` of an enabled instance, where links lead; undefined when it is unknown, disabled or expelled. */
export function addressOf(topology: Topology, instanceUuid: string): string | undefined {
  const server = topology.servers[instanceUuid];
  return server === undefined || server === 'expelled' || server.disabled ? undefined : server.uri;
}
