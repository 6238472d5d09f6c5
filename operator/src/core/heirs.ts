/**
 * Delays the removal of a replica set until the sets that take over its roles (its heirs) are serving. For example,
 * renaming a template in the Cluster's spec replaces all of that template's replica sets. Removing the old sets first
 * could leave the cluster without an API or a failover coordinator.
 */

import type { ReplicaSet } from '../api/v1alpha1/replica-set.ts';
import { acceptsLoss, drain } from './buckets/drain.ts';
import { keepUnshardedRows } from './buckets/unsharded-rows.ts';
import { keepConflicts } from './failover/unmerged-writes.ts';
import { replicaSetUuidOf } from './identity.ts';
import { isPresent, podSlotsOf } from './pods/pod-slots.ts';
import type { ClusterSnapshot } from './snapshot.ts';
import { resolveRoles } from './spec/roles.ts';
import { comingTemplated, isLeaving, memberSets } from './spec/wanted-sets.ts';
import { readTopology } from './topology.ts';
import { type Verdict, wait } from './verdict.ts';

/**
 * Returns the next step or wait before all instances of the replica set may be expelled, or undefined if there is none.
 */
export function prepareRemoval(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
): Verdict | undefined {
  return (
    keepConflicts(snapshot, replicaSet) ??
    drain(snapshot, replicaSet) ??
    keepUnshardedRows(snapshot, replicaSet) ??
    awaitHeir(snapshot, replicaSet)
  );
}

/** Whether this reconcile expels all instances of the replica set. If so, no other rule may edit those instances. */
export function isBeingExpelled(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): boolean {
  const isGoing = isLeaving(snapshot, replicaSet) || replicaSet.spec.replicas === 0;
  return isGoing && prepareRemoval(snapshot, replicaSet) === undefined;
}

function awaitHeir(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): Verdict | undefined {
  if (acceptsLoss(snapshot, replicaSet)) return undefined;
  const orphaned = rolesOf(snapshot, replicaSet).find(
    (role) => serves(snapshot, replicaSet, role) && isAwaited(snapshot, role),
  );
  if (orphaned === undefined) return undefined;
  return wait(
    'WaitingForInstances',
    `ReplicaSet ${replicaSet.metadata.name} will be removed once another one is serving with role ${orphaned}.`,
  );
}

/** Whether a replica set that is staying in the cluster should provide the role, but no such set is serving yet. */
function isAwaited(snapshot: ClusterSnapshot, role: string): boolean {
  const hasRole = ({ roles }: { readonly roles: readonly string[] }): boolean =>
    resolveRoles(roles, snapshot.roles).includes(role);
  const heirs = memberSets(snapshot)
    .filter((each) => !isLeaving(snapshot, each) && each.spec.replicas > 0)
    .filter(({ spec }) => hasRole(spec));
  const isComing = comingTemplated(snapshot).some(({ template }) => hasRole(template));
  if (heirs.length === 0 && !isComing) return false;
  return !heirs.some((heir) => serves(snapshot, heir, role));
}

function serves(snapshot: ClusterSnapshot, replicaSet: ReplicaSet, role: string): boolean {
  if (!rolesOf(snapshot, replicaSet).includes(role)) return false;
  return podSlotsOf(snapshot, replicaSet).some(
    (slot) => isPresent(slot) && slot.instance?.ready === true,
  );
}

function rolesOf(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): readonly string[] {
  const uuid = replicaSetUuidOf(snapshot, replicaSet);
  return readTopology(snapshot.config).replicasets[uuid]?.roles ?? [];
}
