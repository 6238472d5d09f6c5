/** Finds current and imminent problems of the cluster as a whole, from one instance's point of view. */

import { enabledServers } from '../../../config/core/read-sections.ts';
import {
  COORDINATOR_ROLE,
  hasCoordinatorRole,
} from '../../../config/core/topology/coordinator-role.ts';
import { MEMORY_SHARE_MAX } from '../../../contract/capacity/memory-use.ts';
import { declaredSettings, type Topology } from '../../../contract/cluster-config.ts';
import type { GossipView } from '../../../contract/instance-status.ts';
import { type RaisedIssue, raise } from '../../../contract/issues/issue-codes.ts';
import { CLOCK_DELTA_MAX_MS } from '../../../membership/core/clock-vote.ts';
import { adviseOnFullMemory } from '../../../storage/core/memory/allocation/memory-budget.ts';

export interface ClusterView {
  readonly topology: Topology;
  /** The members as this instance knows them from gossip. */
  readonly membership: readonly GossipView[];
  /** This instance's memory usage, or undefined until it has joined a replica set. */
  readonly storage:
    | { readonly memoryUsedBytes: number; readonly memoryLimitBytes: number }
    | undefined;
}

const BROKEN_STATES: readonly (string | null)[] = ['InitError', 'BootError'];

export function clusterIssues(view: ClusterView): readonly RaisedIssue[] {
  return [
    ...deadReplicaSets(view),
    ...noCoordinator(view),
    ...disabledInstances(view),
    ...fullMemory(view),
    ...differentClocks(view),
  ];
}

/**
 * Reports replica sets whose members are all down. Normally the members of a replica set report each other's failures.
 * When none is left to do so, the instances of the other replica sets report it.
 */
function deadReplicaSets({ topology, membership }: ClusterView): readonly RaisedIssue[] {
  const gone = new Set(
    membership
      .filter(({ status, state }) => isGone(status) || BROKEN_STATES.includes(state))
      .map(({ uri }) => uri),
  );
  if (gone.size === 0) return [];
  const servers = enabledServers(topology).map(([, server]) => server);
  const bySet = Map.groupBy(servers, (server) => server.replicaset_uuid);
  return Object.entries(topology.replicasets).flatMap(([uuid, { alias }]) => {
    const members = bySet.get(uuid) ?? [];
    if (members.length === 0 || members.some(({ uri }) => !gone.has(uri))) return [];
    const names = members.map((server) => server.alias).join(', ');
    const message = `No instance of replica set ${alias} is healthy according to gossip. Start ${names}, or look at their logs.`;
    return [raise('critical', 'replica-set-down', message, { replicaSet: alias })];
  });
}

function isGone(status: GossipView['status']): boolean {
  return status === 'dead' || status === 'left';
}

function noCoordinator({ topology }: ClusterView): readonly RaisedIssue[] {
  if (topology.failover.mode !== 'stateful') return [];
  const hasOne = enabledServers(topology).some(([, server]) =>
    hasCoordinatorRole(topology.replicasets[server.replicaset_uuid]?.roles),
  );
  if (hasOne) return [];
  const message = `No enabled instance has the role ${COORDINATOR_ROLE}, so a replica set that has no leader gets none: add it to the roles of a replica set.`;
  return [raise('warning', 'no-coordinator', message)];
}

/** Every instance reports a disabled one, because that instance may be down, or may not know that it is disabled. */
function disabledInstances({ topology }: ClusterView): readonly RaisedIssue[] {
  return Object.values(topology.servers).flatMap((server) => {
    if (server === 'expelled' || !server.disabled) return [];
    const { alias } = server;
    const remedy = declaredSettings(server).includes('disabled')
      ? 'To enable it, set disabled to false under instances in the manifest.'
      : `Once it runs, enable it with "tonearm repair enable ${alias}".`;
    const message = `${alias} is disabled, so it cannot take over as leader. ${remedy}`;
    return [raise('warning', 'instance-disabled', message, { instance: alias })];
  });
}

function fullMemory({ storage }: ClusterView): readonly RaisedIssue[] {
  if (storage === undefined) return [];
  const part = storage.memoryUsedBytes / storage.memoryLimitBytes;
  if (part <= MEMORY_SHARE_MAX) return [];
  const percent = Math.floor(part * 100);
  const message =
    `Rows and indexes take ${percent} % of memtx_memory; writes fail when it is full. ` +
    adviseOnFullMemory(storage.memoryLimitBytes);
  return [raise('critical', 'memory-low', message)];
}

function differentClocks({ membership }: ClusterView): readonly RaisedIssue[] {
  const alive = membership.filter(({ status }) => status === 'alive');
  const deltas = [0, ...alive.map(({ clockDeltaMs }) => clockDeltaMs ?? 0)];
  const differenceMs = Math.max(...deltas) - Math.min(...deltas);
  if (differenceMs <= CLOCK_DELTA_MAX_MS) return [];
  const message = `The clocks of instances differ by ${Math.round(differenceMs / 1000)} s: synchronize them with NTP.`;
  return [raise('warning', 'clocks-differ', message)];
}
