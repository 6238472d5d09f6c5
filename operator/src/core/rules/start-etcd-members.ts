/** Starts the members of a new etcd together. `etcd/start-gate.ts` explains why they wait. */
import { isStarting, openStartGates } from '../etcd/start-gate.ts';
import { viewEtcd } from '../etcd/view.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { type Verdict, wait } from '../verdict.ts';

export function startEtcdMembers(snapshot: ClusterSnapshot): readonly Verdict[] {
  const { slots, replicas } = viewEtcd(snapshot);
  const pods = slots.slice(0, replicas).map(({ pod }) => pod);
  return openStartGates(snapshot.nowMs, pods);
}

/**
 * Postpones config changes while etcd starts, as it does when a cluster wakes. A change would wait for etcd until it
 * timed out, and no other reconcile could open the gates meanwhile.
 */
export function awaitEtcdStart(snapshot: ClusterSnapshot): readonly Verdict[] {
  const { slots, quorum } = viewEtcd(snapshot);
  if (snapshot.config === undefined || quorum !== undefined) return [];
  if (!slots.some(({ pod }) => isStarting(snapshot.nowMs, pod))) return [];
  const reason = 'WaitingForEtcd';
  const message = 'Waiting for the etcd members to start.';
  return [wait(reason, message), { kind: 'stop', refused: false, reason, message }];
}
