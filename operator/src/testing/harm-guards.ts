/** Assertions for actions that the operator must never take on a cluster. Each function throws on a violation. */
import type { Topology } from '@tonearm/runtime/internal/contract';
import type { StatefulSet } from '../api/kube-object.ts';
import { sameProvider } from '../core/failover/failover-change.ts';

/** A scale-down may remove only one pod at a time, and never one whose instance is still in the config. */
export function guardLowering(
  before: StatefulSet | undefined,
  next: StatefulSet,
  joined: readonly string[],
): void {
  const { name } = next.metadata;
  const from = before?.spec.replicas ?? 0;
  const to = next.spec.replicas ?? 0;
  if (from - to > 1) throw new Error(`${name} was lowered from ${from} to ${to}`);
  if (to < from && joined.includes(`${name}-${to}`)) {
    throw new Error(`${name}-${to} loses its pod before it is expelled`);
  }
}

/**
 * Throws if a config change expels more than one instance of a replica set that holds rows, or expels that set's
 * leader. A replica set without buckets may have all its instances expelled. Without a state provider, several lost
 * instances may be replaced together.
 */
export function guardPodSlots(
  before: Topology,
  next: Topology,
  facts: {
    readonly leaders: ReadonlyMap<string, string>;
    readonly ownsRows: (roles: readonly string[]) => boolean;
    readonly buckets: (replicaSetUuid: string) => number;
  },
): void {
  for (const [set, replicaSet] of Object.entries(before.replicasets)) {
    if (!facts.ownsRows(replicaSet.roles)) continue;
    const gone = Object.entries(before.servers)
      .filter(([, server]) => server !== 'expelled' && server.replicaset_uuid === set)
      .map(([uuid]) => uuid)
      .filter((uuid) => next.servers[uuid] === 'expelled');
    if (next.replicasets[set] === undefined) {
      const left = facts.buckets(set);
      if (left > 0) throw new Error(`${replicaSet.alias} goes with ${left} buckets`);
      continue;
    }
    if (gone.length > 1 && !replacesTogether(before, next, set))
      throw new Error(`${gone.length} instances of ${replicaSet.alias} are removed at once`);
    if (gone.includes(facts.leaders.get(set) ?? '')) {
      throw new Error(`the leader of ${replicaSet.alias} is expelled`);
    }
  }
}

function replacesTogether(before: Topology, next: Topology, set: string): boolean {
  const sizeIn = ({ servers }: Topology): number =>
    Object.values(servers).filter((one) => one !== 'expelled' && one.replicaset_uuid === set)
      .length;
  const keepsProvider =
    before.failover.state_provider !== undefined && sameProvider(before.failover, next.failover);
  return !keepsProvider && sizeIn(next) >= sizeIn(before);
}
