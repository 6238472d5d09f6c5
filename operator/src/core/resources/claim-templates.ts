import type { StatefulSet } from '../../api/kube-object.ts';

/** Claim templates can never change, so those of a StatefulSet that exists are taken as they are. */
export function keptClaimTemplates(found: StatefulSet | undefined): readonly unknown[] | undefined {
  return found?.spec.volumeClaimTemplates?.map(({ metadata, spec }) => ({
    metadata: { name: metadata.name, labels: metadata.labels },
    spec: withoutStatus(spec),
  }));
}

type ClaimSpec = NonNullable<StatefulSet['spec']['volumeClaimTemplates']>[number]['spec'];

/** Only the fields that the operator itself writes: the server fills in others, which are not its to own. */
function withoutStatus(spec: ClaimSpec): unknown {
  return {
    accessModes: spec.accessModes,
    ...(spec.storageClassName === undefined ? {} : { storageClassName: spec.storageClassName }),
    resources: spec.resources,
  };
}
