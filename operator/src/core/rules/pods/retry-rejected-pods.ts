/**
 * Makes Kubernetes try again to create a pod that it has rejected. The StatefulSet controller doubles its delay after
 * each failure, up to 16 minutes, and does not notice that a quota has been raised. Any change of the StatefulSet makes
 * it retry at once, so this rule changes an annotation.
 */
import { MEMORY } from '../../resources/names.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';
import { act, type Verdict } from '../../verdict.ts';

const RETRY_MS = 15_000;

export function retryRejectedPods(snapshot: ClusterSnapshot): readonly Verdict[] {
  const { nowMs, podRejections, statefulSets } = snapshot;
  return statefulSets.flatMap(({ metadata: { name, annotations } }) => {
    if (podRejections?.has(name) !== true) return [];
    const lastMs = Date.parse(annotations?.[MEMORY.podRetry] ?? '');
    if (Math.abs(nowMs - lastMs) < RETRY_MS) return [];
    const action = { kind: 'retry-pods', name, at: new Date(nowMs).toISOString() } as const;
    const message = `Asking Kubernetes again for the missing pod of StatefulSet ${name}.`;
    return [act([action], 'WaitingForInstances', message)];
  });
}
