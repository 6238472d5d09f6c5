/** Maintains a PodDisruptionBudget for each replica set, and one for an etcd that can survive the loss of a member. */
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import { applyNeeded } from '../apply-needed.ts';
import { lacksProvider, leaderAmong, outOfSync } from '../failover/in-sync.ts';
import { findNamed } from '../lookup.ts';
import { findLocalRows } from '../pods/local-rows.ts';
import { podSlotsOf } from '../pods/pod-slots.ts';
import { buildEtcdBudget, buildInstanceBudget } from '../resources/build-disruption-budget.ts';
import { etcdName } from '../resources/names.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { storesBuckets } from '../spec/roles.ts';
import { memberSets } from '../spec/wanted-sets.ts';
import type { Verdict } from '../verdict.ts';

/**
 * The fewest members for which etcd gets a PodDisruptionBudget. A smaller etcd cannot lose a member and keep its
 * quorum, so a budget would block every node drain.
 */
const ETCD_MEMBERS_MIN = 3;

export function keepDisruptionBudgets(snapshot: ClusterSnapshot): readonly Verdict[] {
  const { cluster } = snapshot;
  const actions = [
    ...memberSets(snapshot)
      .filter(({ metadata }) => metadata.deletionTimestamp === undefined)
      .flatMap((each) =>
        applyNeeded(
          snapshot,
          'disruptionBudgets',
          buildInstanceBudget(
            cluster,
            each,
            hasOnlyCopy(snapshot, each) || guardsOnlyCopy(snapshot, each)
              ? 0
              : spareMembers(snapshot, each),
          ),
        ),
      ),
    ...(countEtcd(snapshot) < ETCD_MEMBERS_MIN
      ? []
      : applyNeeded(snapshot, 'disruptionBudgets', buildEtcdBudget(cluster))),
  ];
  if (actions.length === 0) return [];
  const message = `Applying ${actions.length} PodDisruptionBudgets.`;
  const isUpkeep = actions.every(
    (one) =>
      one.kind === 'apply' &&
      findNamed(snapshot.disruptionBudgets, one.intent.metadata.name) !== undefined,
  );
  return [{ kind: 'act', actions, isUpkeep, reason: 'ApplyingDisruptionBudgets', message }];
}

/**
 * Returns how many of the replica set's pods may be evicted. Kubernetes counts every Ready pod as available, but a
 * follower that is out of sync, or cannot read the state provider, cannot take over. The result is therefore 0 while such a
 * follower is Ready.
 *
 * Normally an out-of-sync follower stops being Ready. It stays Ready if it is a router, or has no way
 * to learn that its leader no longer counts it as in sync.
 */
function spareMembers(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): 0 | 1 {
  const slots = podSlotsOf(snapshot, replicaSet);
  const cutOff = slots.filter((slot) => lacksProvider(slot, leaderAmong(slots)));
  const isMiscounted = [...outOfSync(slots), ...cutOff].some((slot) => slot.instance?.ready);
  return isMiscounted ? 0 : 1;
}

/** Whether the replica set is a storage with one member, whose eviction would make its buckets unavailable. */
export function guardsOnlyCopy(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): boolean {
  const { cluster, roles } = snapshot;
  const { spec, status } = replicaSet;
  if (cluster.spec.evictOnlyCopies === true) return false;
  const isStorage =
    roles === undefined
      ? (status?.bucketCount ?? Number(spec.volume !== undefined)) > 0
      : storesBuckets(spec.roles, roles);
  const joined = podSlotsOf(snapshot, replicaSet).filter(({ server }) => server !== undefined);
  return isStorage && (joined.length || spec.replicas) === 1;
}

/** Returns a sentence with a leading space for the condition `SinglePointOfFailure`, or nothing. */
export function explainBlockedDrains(snapshot: ClusterSnapshot): string {
  const isBlocked = memberSets(snapshot).some(
    (each) => each.spec.replicas === 1 && guardsOnlyCopy(snapshot, each),
  );
  return isBlocked
    ? " A node drain does not evict a storage's only copy, unless you set spec.evictOnlyCopies to true."
    : '';
}

/** An eviction deletes the rows of a pod without a volume, so a node drain must wait until another member has them. */
function hasOnlyCopy(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): boolean {
  const spaces = findLocalRows(snapshot, replicaSet)?.spaces ?? [];
  return replicaSet.spec.replicas === 1 && spaces.length > 0;
}

function countEtcd({ cluster, statefulSets }: ClusterSnapshot): number {
  const name = etcdName(cluster.metadata.name);
  return statefulSets.find(({ metadata }) => metadata.name === name)?.spec.replicas ?? 0;
}
