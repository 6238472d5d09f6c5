/**
 * Computes the cluster topology that results from a batch of edits. Instances are edited first, then replica sets are
 * edited and joined by new instances, and instances are expelled last.
 */
import { releaseAssignment } from '../../../config/core/topology/assign-buckets.ts';
import {
  addReplicaSet,
  editInstance,
  editReplicaSet,
  expelInstance,
  type InstancePatch,
  joinInstance,
  type NewInstance,
  type TopologyEdit,
} from '../../../config/core/topology/edit-topology.ts';
import type { ReplicaSetConfig, Topology, VshardGroups } from '../../../contract/cluster-config.ts';
import { ClusterError } from '../../../foundation/errors.ts';

export const DEFAULT_BUCKET_COUNT = 30_000;

export interface ServerEdit extends InstancePatch {
  readonly uuid: string;
  readonly expelled?: boolean;
}

export interface Join extends Omit<NewInstance, 'replicaSetUuid'> {
  readonly electable?: boolean;
}

export interface ReplicaSetEdit {
  readonly uuid: string;
  readonly alias?: string;
  readonly roles?: readonly string[];
  readonly weight?: number;
  readonly vshard_group?: string;
  readonly failover_priority?: readonly string[];
  readonly rebalancer?: boolean;
  readonly locked?: boolean;
  readonly all_rw?: boolean;
  readonly auto_merge?: boolean;
  readonly joins: readonly Join[];
}

export interface GroupEdit {
  readonly name: string;
  readonly bucket_count?: number;
}

export interface Layout {
  readonly topology: Topology;
  readonly groups: VshardGroups;
}

export interface RoleFacts {
  /** Returns the roles together with their dependencies. */
  readonly enabled: (roles: readonly string[]) => readonly string[];
  readonly storesBuckets: (roles: readonly string[]) => boolean;
}

export interface TopologyEdits {
  readonly servers: readonly ServerEdit[];
  readonly replicaSets: readonly ReplicaSetEdit[];
}

export function planTopology(present: Layout, edits: TopologyEdits, roles: RoleFacts): Layout {
  let { topology } = present;
  for (const { uuid, expelled: _, ...patch } of edits.servers.filter((one) => !one.expelled))
    topology = accept(editInstance(topology, uuid, patch));
  for (const edit of edits.replicaSets) topology = editSet({ ...present, topology }, edit, roles);
  // Expulsions come last, so that a replica set can replace all of its members in one batch.
  for (const { uuid } of edits.servers.filter((one) => one.expelled))
    topology = accept(expelInstance(topology, uuid));
  const groups = formerStorages(present.topology, topology, roles).reduce(
    releaseAssignment,
    withDefaultGroup(present.groups),
  );
  return { topology, groups };
}

export function withDefaultGroup(groups: VshardGroups): VshardGroups {
  if (Object.keys(groups).length > 0) return groups;
  return { default: { bucket_count: DEFAULT_BUCKET_COUNT, bootstrapped: false, assignment: [] } };
}

/**
 * Applies edits to the vshard groups, and creates the groups that are new. Config validation rejects a different bucket
 * count once a group is bootstrapped.
 */
export function withGroups(layout: Layout, edits: readonly GroupEdit[]): Layout {
  const groups = new Map(Object.entries(layout.groups));
  const empty = { bucket_count: DEFAULT_BUCKET_COUNT, bootstrapped: false, assignment: [] };
  for (const { name, ...count } of edits)
    groups.set(name, { ...empty, ...groups.get(name), ...count });
  return { ...layout, groups: Object.fromEntries(groups) };
}

/** UUIDs of the replica sets that are removed or lose the storage role. */
export function formerStorages(
  present: Topology,
  wanted: Topology,
  roles: Pick<RoleFacts, 'storesBuckets'>,
): string[] {
  const stores = (set: ReplicaSetConfig | undefined): boolean =>
    set !== undefined && roles.storesBuckets(set.roles);
  return Object.keys(present.replicasets).filter(
    (uuid) => stores(present.replicasets[uuid]) && !stores(wanted.replicasets[uuid]),
  );
}

function editSet(layout: Layout, edit: ReplicaSetEdit, facts: RoleFacts): Topology {
  const { uuid, joins, ...patch } = edit;
  const before = layout.topology.replicasets[uuid];
  if (before === undefined && joins.length === 0) {
    const message = `Replica set ${uuid} does not exist. A new one needs join_servers.`;
    throw new ClusterError('NOT_FOUND', { field: 'uuid', message });
  }
  const added = { uuid, alias: 'unnamed', roles: [], weight: 0 };
  let topology = accept(addReplicaSet(layout.topology, added));
  for (const { electable = true, ...join } of joins) {
    topology = accept(joinInstance(topology, { ...join, replicaSetUuid: uuid }));
    topology = accept(editInstance(topology, join.uuid, { electable }));
  }
  const roles = rolesOf(before?.roles ?? [], edit.roles, facts);
  const weight = facts.storesBuckets(roles) ? weightOf(layout, edit, facts) : 0;
  return accept(editReplicaSet(topology, uuid, { ...patch, roles, weight }));
}

/**
 * Returns the roles to store for a replica set. The API reports the roles together with their dependencies, and clients
 * send that longer list back. If `wanted` only adds such dependencies, the stored roles are left unchanged.
 */
function rolesOf(
  present: readonly string[],
  wanted: readonly string[] | undefined,
  { enabled }: RoleFacts,
): readonly string[] {
  if (wanted === undefined) return present;
  const running = enabled(present);
  const isSame =
    present.every((role) => wanted.includes(role)) &&
    wanted.every((role) => running.includes(role));
  return isSame ? present : wanted;
}

/**
 * Returns a replica set's weight after an edit. A new storage defaults to weight 0 if its group is already
 * bootstrapped, so that no buckets move until someone gives it a weight.
 */
function weightOf({ topology, groups }: Layout, edit: ReplicaSetEdit, facts: RoleFacts): number {
  if (edit.weight !== undefined) return edit.weight;
  const before = topology.replicasets[edit.uuid];
  if (before !== undefined && facts.storesBuckets(before.roles)) return before.weight;
  const group = edit.vshard_group ?? before?.vshard_group ?? 'default';
  return groups[group]?.bootstrapped === true ? 0 : 1;
}

function accept(edit: TopologyEdit): Topology {
  if (edit.kind === 'edited') return edit.topology;
  const { message, field = 'sections.topology' } = edit.refusal;
  throw new ClusterError('CONFIG_INVALID', { message, field });
}
