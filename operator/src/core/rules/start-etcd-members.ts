/** Starts the members of a new etcd together. `etcd/start-gate.ts` explains why they wait. */
import { openStartGates } from '../etcd/start-gate.ts';
import { viewEtcd } from '../etcd/view.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import type { Verdict } from '../verdict.ts';

export function startEtcdMembers(snapshot: ClusterSnapshot): readonly Verdict[] {
  const { slots, replicas } = viewEtcd(snapshot);
  const pods = slots.slice(0, replicas).map(({ pod }) => pod);
  return openStartGates(snapshot.nowMs, pods);
}
