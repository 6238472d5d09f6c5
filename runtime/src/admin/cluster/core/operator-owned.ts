/** Rejects edits that the operator would undo, and names the manifest field to change instead. */
import { sameJson } from '../../../config/core/canonical-json.ts';
import type { FailoverConfig, Server, Topology } from '../../../contract/cluster-config.ts';
import type { Json } from '../../../contract/json.ts';
import { ClusterError } from '../../../foundation/errors.ts';

/** The label in which the operator lists the flags that `spec.instances` sets. */
const DECLARED = 'tonearm.dev/declared';

const FAILOVER_FIELDS: Readonly<Record<keyof FailoverConfig, string>> = {
  mode: 'mode',
  state_provider: 'stateProvider',
  failover_timeout: 'failoverTimeoutSeconds',
  fencing_enabled: 'fencing.mode',
  fencing_timeout: 'fencing.timeoutSeconds',
  fencing_pause: 'fencing.pauseSeconds',
  fencing_ttl: 'fencing.ttlSeconds',
  leader_autoreturn: 'leaderAutoreturn.enabled',
  autoreturn_delay: 'leaderAutoreturn.delaySeconds',
  check_cookie_hash: 'checkCookieHash',
  enable_failover_suppressing: 'suppressing.enabled',
  failover_suppress_threshold: 'suppressing.threshold',
  failover_suppress_timeout: 'suppressing.windowSeconds',
  immunity_timeout: 'immunityTimeoutSeconds',
  preferred_zone: 'preferredZone',
  spread_leaders: 'spreadLeaders',
  disable_raft_on_small_clusters: 'disableRaftOnSmallClusters',
};

const REPLICA_SET_FIELDS = [
  ['alias', 'metadata.name'],
  ['roles', 'spec.roles'],
  ['weight', 'spec.weight'],
  ['vshard_group', 'spec.vshardGroup'],
  ['locked', 'spec.locked'],
  ['all_rw', 'spec.allRw'],
] as const;

/** @param replicaSet the alias of the replica set; left out for a field of the Cluster */
export function operatorOwned(field: string, replicaSet?: string): ClusterError {
  const where =
    replicaSet === undefined
      ? 'the Cluster'
      : `replica set ${replicaSet} (its ReplicaSet, or its entry in the Cluster's spec.replicaSets)`;
  const message = `The operator manages this setting. Change ${field} in the manifest of ${where}.`;
  return new ClusterError('OPERATOR_OWNED', { field, message });
}

export function rejectOwnedFailover(present: FailoverConfig, patch: Record<string, Json>): void {
  for (const [name, field] of Object.entries(FAILOVER_FIELDS)) {
    const before = (present[name as keyof FailoverConfig] ?? null) as Json;
    if (Object.hasOwn(patch, name) && !sameJson(patch[name], before))
      throw operatorOwned(`spec.failover.${field}`);
  }
}

export function rejectOwnedTopology(present: Topology, wanted: Topology): void {
  for (const [uuid, before] of Object.entries(present.servers)) {
    if (before === 'expelled') continue;
    const field = ownedServerField(before, wanted.servers[uuid]);
    if (field !== undefined)
      throw operatorOwned(field, present.replicasets[before.replicaset_uuid]?.alias);
  }
  for (const [uuid, before] of Object.entries(present.replicasets)) {
    const after = wanted.replicasets[uuid];
    const changed = REPLICA_SET_FIELDS.find(
      ([name]) => !sameJson(before[name] ?? false, after?.[name] ?? false),
    );
    if (changed !== undefined) throw operatorOwned(changed[1], before.alias);
  }
}

function ownedServerField(before: Server, after: Topology['servers'][string] | undefined) {
  if (typeof after !== 'object') return 'spec.replicas';
  const declared = before.labels[DECLARED]?.split(',') ?? [];
  const flag = (['disabled', 'electable'] as const).find(
    (name) => declared.includes(name) && before[name] !== after[name],
  );
  if (flag !== undefined) return `spec.instances[].${flag}`;
  if (before.zone !== after.zone) return 'spec.instances[].zone';
  if (before.labels[DECLARED] !== after.labels[DECLARED]) return 'spec.instances';
  // The address and the node are those of the pod.
  const isMoved = before.uri !== after.uri || before.labels['node'] !== after.labels['node'];
  return isMoved ? 'spec.podTemplate' : undefined;
}

/** Labels are replaced as a whole, but those that the operator sets stay. */
export function withOperatorLabels(
  present: Server['labels'],
  wanted: Server['labels'],
): Server['labels'] {
  const kept = Object.entries(present).filter(([name]) => name === 'node' || name === DECLARED);
  return { ...Object.fromEntries(kept), ...wanted };
}
