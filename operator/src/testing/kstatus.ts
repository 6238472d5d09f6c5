/** Judges an object by the rules that the library kstatus has for custom resources. */
import type { Cluster } from '../api/v1alpha1/cluster.ts';
import type { ReplicaSet } from '../api/v1alpha1/replica-set.ts';

export type Kstatus = 'Current' | 'InProgress' | 'Failed';

/** An object without a status gets the default of its CRD, as it does from an API server. */
export function kstatusOf({ metadata, status }: Cluster | ReplicaSet): Kstatus {
  const { observedGeneration = 0, conditions = [] } = status ?? {};
  if (observedGeneration !== metadata.generation) return 'InProgress';
  const first = conditions.find(
    (one) => ['Reconciling', 'Stalled'].includes(one.type) && one.status === 'True',
  );
  if (first !== undefined) return first.type === 'Stalled' ? 'Failed' : 'InProgress';
  const ready = conditions.find(({ type }) => type === 'Ready');
  return ready === undefined || ready.status === 'True' ? 'Current' : 'InProgress';
}
