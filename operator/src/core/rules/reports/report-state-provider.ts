/**
 * Reports problems of the state provider. They are listed before other problems, because an unavailable provider is
 * usually the cause of those.
 */
import { explainEtcdWeakness, explainProviderOutage } from '../../etcd/report.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';
import type { Verdict } from '../../verdict.ts';

export function reportStateProvider(snapshot: ClusterSnapshot): readonly Verdict[] {
  if (snapshot.config === undefined) return [];
  const outage = explainProviderOutage(snapshot);
  const problems = outage === undefined ? explainEtcdWeakness(snapshot) : [outage];
  // A member whose volume follows the spec has not failed. `status.repairs` reports one that does not come back.
  const moved = (snapshot.cluster.status?.repairs ?? []).filter(({ mismatch }) => mismatch);
  return problems
    .filter(({ subject }) => moved.every(({ pod }) => pod !== subject))
    .map((problem) => ({ kind: 'complain', ...problem }));
}
