/** Pods that run an older template than their StatefulSet: rolling updates are not made yet, so people are told. */
import { oldPods } from '../old-pods.ts';
import { isBootstrapped } from '../progress.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { isPodReady } from '../status/replica-set-facts.ts';
import type { Verdict } from '../verdict.ts';
import { memberSets, statefulSetOf } from '../wanted-sets.ts';

export function reportOldTemplates(snapshot: ClusterSnapshot): readonly Verdict[] {
  const old = memberSets(snapshot)
    .flatMap((replicaSet) => oldPods(snapshot, statefulSetOf(snapshot, replicaSet)))
    .toSorted((a, b) => (a.metadata.name < b.metadata.name ? 1 : -1));
  // One that is down already is no loss; a healthy one beside it would be.
  const next = old.find((pod) => !isPodReady(pod)) ?? old[0];
  if (next === undefined) return [];
  const { name } = snapshot.cluster.metadata;
  const advice = isBootstrapped(snapshot)
    ? `and rolling updates are not supported yet: delete them one at a time, each when the one before is ready; next is kubectl delete pod ${next.metadata.name}.`
    : // None is ready before all are there, so nobody must wait for that.
      `and the cluster does not serve yet: kubectl delete pods -l tonearm.dev/cluster=${name},app.kubernetes.io/component=instance makes them anew.`;
  return [
    {
      kind: 'refuse',
      reason: 'PodsRunOldTemplate',
      message: `${old.length === 1 ? '1 pod runs' : `${old.length} pods run`} an older template, ${advice}`,
    },
  ];
}
