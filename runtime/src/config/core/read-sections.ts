/**
 * Typed access to the cluster config's system sections, `topology` and `vshard_groups`. A committed config always fits
 * the types, because it was validated before its commit.
 */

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
import { indexMembers } from './topology/leader-order.ts';
import { timeoutScale } from './topology/timeout-scale.ts';

const providerViewSchema = z.object({
  failover: z.object({ state_provider: stateProviderSchema.optional() }).optional(),
});
const ttlViewSchema = z.object({ failover: z.object({ fencing_ttl: z.number() }) });
const modeViewSchema = z.object({
  failover: z.object({ mode: z.string().default('disabled') }).prefault({}),
});
const EMPTY_TOPOLOGY: Topology = topologySchema.parse({});
/**
 * The parsed form of each topology section. It is cached because leaders read the topology many times a second, and
 * parsing takes longer as the cluster grows.
 */
const topologies = new WeakMap<object, Topology>();
/** Each call reads the section several times, and a comparison is cheaper than a lookup. */
let lastTopology = { section: {}, parsed: EMPTY_TOPOLOGY };

/** Returns the topology of a validated config, or an empty topology if there is none. */
export function topologyOf(config: { readonly sections: Sections } | undefined): Topology {
  const section = config?.sections['topology'];
  if (typeof section !== 'object' || section === null) return EMPTY_TOPOLOGY;
  if (section !== lastTopology.section)
    lastTopology = { section, parsed: topologies.get(section) ?? parseTopology(section) };
  return lastTopology.parsed;
}

function parseTopology(section: object): Topology {
  const parsed = topologySchema.safeParse(section);
  assert(parsed.success, 'the topology of a committed config is valid');
  topologies.set(section, parsed.data);
  indexMembers(parsed.data);
  return parsed.data;
}

/** Returns the roles configured for this instance's replica set, or none if it is not in the topology. */
export function rolesAskedOf(topology: Topology, uuid: string): readonly string[] {
  const own = topology.servers[uuid];
  if (own === undefined || own === 'expelled') return [];
  return topology.replicasets[own.replicaset_uuid]?.roles ?? [];
}

const NO_GROUPS: VshardGroups = {};
/** The parsed form of each `vshard_groups` section. It is cached because routers read it for every call. */
const groups = new WeakMap<object, VshardGroups>();
let lastGroups = { section: {}, parsed: NO_GROUPS };

/** Returns the vshard groups of a validated config. */
export function vshardGroupsOf(config: { readonly sections: Sections } | undefined): VshardGroups {
  const section = config?.sections['vshard_groups'];
  if (typeof section !== 'object' || section === null) return NO_GROUPS;
  if (section !== lastGroups.section)
    lastGroups = { section, parsed: groups.get(section) ?? parseGroups(section) };
  return lastGroups.parsed;
}

function parseGroups(section: object): VshardGroups {
  const parsed = vshardGroupsSchema.safeParse(section);
  assert(parsed.success, 'the vshard groups of a committed config are valid');
  groups.set(section, parsed.data);
  return parsed.data;
}

/** Converts a value to its stored form, which has no undefined fields. */
export function toSection(value: Topology | VshardGroups): Json {
  return JSON.parse(JSON.stringify(value)) as Json;
}

/**
 * Returns the state provider's settings, even from an unvalidated config, or undefined if they are absent or invalid.
 */
export function stateProviderOf(
  config: { readonly sections: Sections } | undefined,
): StateProviderConfig | undefined {
  const parsed = providerViewSchema.safeParse(config?.sections['topology'] ?? {});
  return parsed.success ? parsed.data.failover?.state_provider : undefined;
}

/** Returns the failover mode that a config names, even if the config has not been validated. */
export function failoverModeOf(
  config: { readonly sections: Sections } | undefined,
): string | undefined {
  return modeViewSchema.safeParse(config?.sections['topology']).data?.failover.mode;
}

/** Returns the `timeoutScale` for a config's lease TTL, even if the config has not been validated. */
export function timeoutScaleOf(config: { readonly sections: Sections } | undefined): number {
  const parsed = ttlViewSchema.safeParse(config?.sections['topology']);
  return parsed.success ? timeoutScale(parsed.data.failover.fencing_ttl * 1000) : 1;
}

/** Returns the instances that are neither expelled nor disabled, sorted by UUID. */
export function enabledServers(topology: Topology): readonly (readonly [string, Server])[] {
  return Object.entries(topology.servers)
    .filter((entry): entry is [string, Server] => entry[1] !== 'expelled' && !entry[1].disabled)
    .toSorted(([a], [b]) => (a < b ? -1 : 1));
}

export function enabledParticipants(topology: Topology): readonly Participant[] {
  return enabledServers(topology).map(([uuid, server]) => ({ uuid, httpUri: server.http_uri }));
}
