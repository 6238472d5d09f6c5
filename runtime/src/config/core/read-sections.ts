/** The typed view of the system's sections. Validation refuses what does not fit before it is ever committed. */
import { z } from 'zod';
import {
  type Sections,
  type Server,
  type StateProviderConfig,
  stateProviderSchema,
  type Topology,
  topologySchema,
  type VshardGroups,
  vshardGroupsSchema,
} from '../../contract/cluster-config.ts';
import type { Json } from '../../contract/json.ts';
import type { Participant } from '../../contract/two-phase.ts';
import { assert } from '../../foundation/assert.ts';

const providerViewSchema = z.object({
  failover: z.object({ state_provider: stateProviderSchema.optional() }).optional(),
});
const EMPTY_TOPOLOGY: Topology = topologySchema.parse({});
/** By the section itself, which nobody changes: leaders ask many times a second, and reading takes time per instance. */
const topologies = new WeakMap<object, Topology>();

/** Of a config that was validated. */
export function topologyOf(config: { readonly sections: Sections } | undefined): Topology {
  const section = config?.sections['topology'];
  if (typeof section !== 'object' || section === null) return EMPTY_TOPOLOGY;
  const known = topologies.get(section);
  if (known !== undefined) return known;
  const parsed = topologySchema.safeParse(section);
  assert(parsed.success, 'the topology of a committed config is valid');
  topologies.set(section, parsed.data);
  return parsed.data;
}

/** The roles that a user asked for where this instance belongs; none when it belongs nowhere. */
export function rolesAskedOf(topology: Topology, uuid: string): readonly string[] {
  const own = topology.servers[uuid];
  if (own === undefined || own === 'expelled') return [];
  return topology.replicasets[own.replicaset_uuid]?.roles ?? [];
}

const NO_GROUPS: VshardGroups = {};
/** As with topologies: routers ask for every call. */
const groups = new WeakMap<object, VshardGroups>();

/** Of a config that was validated. */
export function vshardGroupsOf(config: { readonly sections: Sections } | undefined): VshardGroups {
  const section = config?.sections['vshard_groups'];
  if (typeof section !== 'object' || section === null) return NO_GROUPS;
  const known = groups.get(section);
  if (known !== undefined) return known;
  const parsed = vshardGroupsSchema.safeParse(section);
  assert(parsed.success, 'the vshard groups of a committed config are valid');
  groups.set(section, parsed.data);
  return parsed.data;
}

/** As it is written into a config: without fields that have no value. */
export function toSection(value: Topology | VshardGroups): Json {
  return JSON.parse(JSON.stringify(value)) as Json;
}

/** Of any config; undefined when it names none, or when that is not valid. */
export function stateProviderOf(
  config: { readonly sections: Sections } | undefined,
): StateProviderConfig | undefined {
  const parsed = providerViewSchema.safeParse(config?.sections['topology'] ?? {});
  return parsed.success ? parsed.data.failover?.state_provider : undefined;
}

/** Instances that are neither expelled nor disabled, sorted by UUID. */
export function enabledServers(topology: Topology): readonly (readonly [string, Server])[] {
  return Object.entries(topology.servers)
    .filter((entry): entry is [string, Server] => entry[1] !== 'expelled' && !entry[1].disabled)
    .toSorted(([a], [b]) => (a < b ? -1 : 1));
}

export function enabledParticipants(topology: Topology): readonly Participant[] {
  return enabledServers(topology).map(([uuid, server]) => ({ uuid, httpUri: server.http_uri }));
}
