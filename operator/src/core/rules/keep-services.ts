import type { Service } from '../../api/kube-object.ts';
import { LABELS } from '../../api/names.ts';
import { applyNeeded } from '../apply-needed.ts';
import { buildServices } from '../resources/build-services.ts';
import { hasIstioSidecar } from '../resources/mesh.ts';
import { templateServiceName } from '../resources/names.ts';
import { isOurs } from '../resources/owner.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { controllerOf } from '../spec/wanted-sets.ts';
import { tlsModeOf } from '../tls/state.ts';
import type { Verdict } from '../verdict.ts';
import { act } from '../verdict.ts';

export function keepServices(snapshot: ClusterSnapshot): readonly Verdict[] {
  const intents = buildServices(snapshot.cluster, {
    hasTls: tlsModeOf(snapshot) !== 'off',
    hasSidecars: snapshot.pods.some(hasIstioSidecar),
  });
  const actions = intents.flatMap((intent) => applyNeeded(snapshot, 'services', intent));
  const names = intents.map(({ metadata }) => metadata.name);
  const removals = snapshot.services
    .filter((service) => !names.includes(service.metadata.name) && isLeftOver(snapshot, service))
    .map(({ metadata: { name, uid = '' } }) =>
      act(
        [{ kind: 'delete', resource: 'services', name, uid }],
        'RemovingService',
        `Removing Service ${name}, because its template is gone.`,
      ),
    );
  if (actions.length === 0) return removals;
  return [act(actions, 'ApplyingServices', `Applying ${actions.length} Services.`), ...removals];
}

/**
 * Whether the Service can be deleted. The Service of a removed template stays until that template's replica sets are
 * gone too, because it still routes to them.
 */
function isLeftOver({ cluster, replicaSets }: ClusterSnapshot, service: Service): boolean {
  const { name, labels, deletionTimestamp } = service.metadata;
  // The check of the component label excludes the etcd Service, which this rule must not delete.
  const isOwn = isOurs(service, cluster.metadata.name) && labels?.[LABELS.component] === 'cluster';
  if (!isOwn || deletionTimestamp !== undefined) return false;
  if (controllerOf(service)?.uid !== cluster.metadata.uid) return false;
  return !replicaSets.some(({ metadata }) => {
    const template = metadata.labels?.[LABELS.template] ?? '';
    return templateServiceName(cluster.metadata.name, template) === name;
  });
}
