/**
 * An instance that only the operator cannot reach still serves clients, so readiness counts the status that another
 * instance has relayed. Rules do not, because they could not act on such an instance.
 */
import { once } from '../lookup.ts';
import type { ClusterSnapshot, InstanceFacts } from '../snapshot.ts';

export const withRelayedStatuses = once((snapshot: ClusterSnapshot): ClusterSnapshot => {
  const instances = snapshot.instances.map((instance): InstanceFacts => {
    const status = instance.answer.kind === 'silent' ? instance.answer.relayed : undefined;
    return status === undefined ? instance : { ...instance, answer: { kind: 'status', status } };
  });
  const isSame = instances.every((instance, at) => instance === snapshot.instances[at]);
  return isSame ? snapshot : { ...snapshot, instances };
});
