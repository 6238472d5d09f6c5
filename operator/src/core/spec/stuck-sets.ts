/**
 * A ReplicaSet that is being removed no longer follows its template. But if its pods fail, it cannot be drained, and a
 * correction of the Cluster must still reach it. It then takes the pod settings of its template or, after a rename, of
 * the template with the same roles.
 */

import { LABELS } from '../../api/names.ts';
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import { instancesOf } from '../lookup.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { mentions } from '../status/conditions.ts';
import { isLeaving, isTemplated, memberSets, type WantedTemplated } from './wanted-sets.ts';

export function stuckTemplated(snapshot: ClusterSnapshot): readonly WantedTemplated[] {
  const templates = snapshot.cluster.spec.replicaSets;
  return memberSets(snapshot)
    .filter(
      (one) => isTemplated(snapshot, one) && isLeaving(snapshot, one) && isStuck(snapshot, one),
    )
    .flatMap(({ metadata, spec }) => {
      const name = metadata.labels?.[LABELS.template] ?? '';
      const source =
        templates.find((one) => one.name === name) ??
        templates.find(
          (one) =>
            one.vshardGroup === spec.vshardGroup &&
            spec.roles.every((role) => one.roles.includes(role)),
        );
      if (source === undefined) return [];
      const { env, resources, podTemplate } = source;
      const template = {
        ...spec,
        name,
        count: 0,
        replicas: undefined,
        env,
        resources,
        podTemplate,
      };
      return [{ name: metadata.name, template }];
    });
}

function isStuck(
  { cluster: { status }, instances }: ClusterSnapshot,
  { metadata: { name } }: ReplicaSet,
): boolean {
  const { failedPods = [], rolledBack } = status?.rollout ?? {};
  if ([...failedPods, rolledBack].some((failure) => failure?.replicaSet === name)) return true;
  // A stall about other pods may mean that the template's settings are the broken ones.
  const stall = status?.conditions?.find(({ type }) => type === 'Stalled');
  if (stall === undefined) return false;
  return instancesOf(instances, name).some(
    ({ ready, podName }) => !ready && mentions(stall, podName),
  );
}
