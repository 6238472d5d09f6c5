import type { Pod, StatefulSet } from '../../api/kube-object.ts';
import type { ClusterSnapshot } from '../snapshot.ts';

const REVISION_LABEL = 'controller-revision-hash';

/**
 * Returns the pods that run an older template than their StatefulSet. Kubernetes replaces them only once they are
 * deleted.
 */
export function oldPods(
  { pods }: Pick<ClusterSnapshot, 'pods'>,
  set: StatefulSet | undefined,
): readonly Pod[] {
  const revision = set?.status?.updateRevision;
  if (set === undefined || revision === undefined) return [];
  const selector = Object.entries(set.spec.selector.matchLabels);
  return pods
    .filter(({ metadata }) =>
      selector.every(([label, value]) => metadata.labels?.[label] === value),
    )
    .filter(({ metadata }) => metadata.labels?.[REVISION_LABEL] !== revision);
}
