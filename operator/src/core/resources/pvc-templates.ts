import type { StatefulSet } from '../../api/kube-object.ts';

/**
 * Returns the PVC templates of the existing StatefulSet, or undefined if there is none. They must be applied again
 * unchanged, because Kubernetes does not allow editing them.
 */
export function keptPvcTemplates(found: StatefulSet | undefined): readonly unknown[] | undefined {
  return found?.spec.volumeClaimTemplates?.map(({ metadata, spec }) => ({
    metadata: {
      name: metadata.name,
      labels: metadata.labels,
      ...(metadata.annotations && { annotations: metadata.annotations }),
    },
    spec: withoutStatus(spec),
  }));
}

type PvcSpec = NonNullable<StatefulSet['spec']['volumeClaimTemplates']>[number]['spec'];

/**
 * Returns only the PVC fields that the operator sets, without the defaults that the API server filled in. With
 * server-side apply, the operator would become the owner of every field that it sends back.
 */
function withoutStatus(spec: PvcSpec): unknown {
  return {
    accessModes: spec.accessModes,
    ...(spec.storageClassName === undefined ? {} : { storageClassName: spec.storageClassName }),
    resources: spec.resources,
  };
}
