/**
 * Builds a ReplicaSet from a template of its Cluster.
 *
 * After creation, users and autoscalers control `replicas`. The operator cannot omit the field, because server-side
 * apply would then remove it. So the operator applies the current value together with the resource version that it
 * read. If someone has scaled the ReplicaSet since that read, the apply fails and the operator reconciles again.
 */
import { API_GROUP_VERSION, FINALIZER, LABELS } from '../../api/names.ts';
import type { Cluster, ReplicaSetTemplate } from '../../api/v1alpha1/cluster.ts';
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import { enforcedSize, type Size } from '../spec/set-sizes.ts';
import type { Intent } from '../verdict.ts';
import { clusterLabels } from './labels.ts';
import { MEMORY, namespaceOf } from './names.ts';
import { ownerReference } from './owner.ts';

export interface DesiredReplicaSet {
  readonly cluster: Cluster;
  readonly template: ReplicaSetTemplate;
  readonly name: string;
  readonly found: ReplicaSet | undefined;
  /** The size of a new object. An existing one keeps its own. */
  readonly size?: Size | undefined;
  /** Whether the ReplicaSet gets the finalizer that delays its deletion until its buckets have moved away. */
  readonly guarded: boolean;
}

export function buildReplicaSet(desired: DesiredReplicaSet): Intent {
  const { cluster, template, name, found, size } = desired;
  const replicas = found?.spec.replicas ?? size?.replicas ?? 1;
  const annotations = sizeAnnotations(desired, replicas);
  const resourceVersion = found?.metadata.resourceVersion;
  return {
    apiVersion: API_GROUP_VERSION,
    kind: 'ReplicaSet',
    metadata: {
      name,
      namespace: namespaceOf(cluster),
      ...(resourceVersion === undefined ? {} : { resourceVersion }),
      labels: {
        ...clusterLabels(cluster.metadata.name, 'instance'),
        [LABELS.template]: template.name,
      },
      ...(annotations.length === 0 ? {} : { annotations: Object.fromEntries(annotations) }),
      ownerReferences: [ownerReference(cluster)],
      ...(desired.guarded ? { finalizers: [FINALIZER] } : {}),
    },
    spec: {
      clusterName: cluster.metadata.name,
      replicas,
      roles: template.roles,
      weight: template.weight,
      vshardGroup: template.vshardGroup,
      ephemeral: template.ephemeral,
      ...optionalFields(template),
    },
  };
}

function sizeAnnotations(
  { cluster, template, found, size }: DesiredReplicaSet,
  replicas: number,
): readonly (readonly [string, string])[] {
  const first = size?.isProvisional ? replicas : undefined;
  return Object.entries({
    [MEMORY.enforcedReplicas]: enforcedSize(cluster, template, { replicas, found }),
    [MEMORY.provisionalReplicas]: found
      ? found.metadata.annotations?.[MEMORY.provisionalReplicas]
      : first,
  }).flatMap(([key, value]) => (value === undefined ? [] : [[key, String(value)] as const]));
}

/**
 * Returns the optional spec fields that the template sets. Unset fields are omitted, so that users can set them on the
 * ReplicaSet itself. With server-side apply, the operator owns every field that it sends, and would overwrite them.
 */
function optionalFields(template: ReplicaSetTemplate): Record<string, unknown> {
  const { zone, failoverPriority, instances, resources, env, podTemplate, volume } = template;
  const given = Object.entries({
    zone,
    allRw: template.allRw,
    autoMerge: template.autoMerge,
    failoverPriority,
    instances,
    resources,
    env,
    podTemplate,
    volume,
  });
  return Object.fromEntries(given.filter(([, value]) => value !== undefined));
}
