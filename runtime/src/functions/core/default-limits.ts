/** The limits that apply to a function unless the application sets its own. They stop only what would do harm. */
import { enabledServers } from '../../config/core/read-sections.ts';
import type { Topology } from '../../contract/cluster-config.ts';
import { TIMEOUT_MS_DEFAULT } from './attempt-times.ts';

const MIB = 2 ** 20;
const STALL_MS_MIN = 2000;

/** A lease survives a stall of two TTLs. The last quarter of a TTL is left for the rollback. */
const STALL_TTLS = 1.75;

/** The error has to reach the caller before the deadline does. */
export const DEADLINE_SHARE = 0.9;

/** A mutation's result is stored in a row, and a query's travels between instances. Both need room for a header. */
export const RESULT_BYTES_MAX = { write: 16 * MIB - 1024, read: 64 * MIB - 1024 } as const;

/** Every call asks for the stall limit, so the latest one is kept. */
let last: { readonly topology: Topology; readonly uuid: string; readonly ms: number } | undefined;

/** Returns how long an instance may stall before another takes its place, or Infinity if no other can. */
export function stallLimitMs(topology: Topology, uuid: string): number {
  if (last?.topology !== topology || last.uuid !== uuid)
    last = { topology, uuid, ms: findStallLimitMs(topology, uuid) };
  return last.ms;
}

function findStallLimitMs(topology: Topology, uuid: string): number {
  const { mode, fencing_ttl, failover_timeout, disable_raft_on_small_clusters } = topology.failover;
  const servers = enabledServers(topology);
  const own = servers.find(([each]) => each === uuid)?.[1].replicaset_uuid;
  const members = servers.filter(([, server]) => server.replicaset_uuid === own).length;
  const fewest = mode === 'raft' && disable_raft_on_small_clusters ? 3 : 2;
  if (mode === 'disabled' || members < fewest) return Number.POSITIVE_INFINITY;
  const seconds = mode === 'stateful' ? STALL_TTLS * fencing_ttl : failover_timeout;
  return Math.max(STALL_MS_MIN, 1000 * seconds);
}

/** Returns the default time limit. A short timeout does not lower it, because the caller may repeat the call. */
export function defaultTimeMs(stallMs: number, callerWaitsMs = 0): number {
  const knownMs = Number.isFinite(callerWaitsMs) ? callerWaitsMs : 0;
  return Math.min(stallMs, DEADLINE_SHARE * Math.max(TIMEOUT_MS_DEFAULT, knownMs));
}
