/**
 * The kinds of Kubernetes resources that the operator uses, with their API groups and versions. The table is static,
 * because API discovery would cost requests at startup and add nothing that the operator needs.
 */

import type {
  ConfigMap,
  KubeEvent,
  KubeObject,
  Lease,
  Namespace,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  Pod,
  PodDisruptionBudget,
  Secret,
  Service,
  StatefulSet,
} from './kube-object.ts';
import { API_GROUP, API_VERSION } from './names.ts';
import type { Backup, ScheduledBackup } from './v1alpha1/backup.ts';
import type { Cluster } from './v1alpha1/cluster.ts';
import type { ReplicaSet } from './v1alpha1/replica-set.ts';

export interface Resource<T extends KubeObject = KubeObject> {
  /** The API group. It is empty for the core group. */
  readonly group: string;
  readonly version: string;
  readonly plural: string;
  readonly kind: string;
  readonly namespaced: boolean;
  /** This field never has a value. It exists so that TypeScript can infer the object type `T` from a resource. */
  readonly objects?: T;
}

function namespaced<T extends KubeObject>(
  names: Omit<Resource, 'namespaced' | 'objects'>,
): Resource<T> {
  return { ...names, namespaced: true };
}

export const RESOURCES = {
  clusters: namespaced<Cluster>({
    group: API_GROUP,
    version: API_VERSION,
    plural: 'clusters',
    kind: 'Cluster',
  }),
  replicaSets: namespaced<ReplicaSet>({
    group: API_GROUP,
    version: API_VERSION,
    plural: 'replicasets',
    kind: 'ReplicaSet',
  }),
  backups: namespaced<Backup>({
    group: API_GROUP,
    version: API_VERSION,
    plural: 'backups',
    kind: 'Backup',
  }),
  scheduledBackups: namespaced<ScheduledBackup>({
    group: API_GROUP,
    version: API_VERSION,
    plural: 'scheduledbackups',
    kind: 'ScheduledBackup',
  }),
  statefulSets: namespaced<StatefulSet>({
    group: 'apps',
    version: 'v1',
    plural: 'statefulsets',
    kind: 'StatefulSet',
  }),
  pods: namespaced<Pod>({ group: '', version: 'v1', plural: 'pods', kind: 'Pod' }),
  services: namespaced<Service>({ group: '', version: 'v1', plural: 'services', kind: 'Service' }),
  secrets: namespaced<Secret>({ group: '', version: 'v1', plural: 'secrets', kind: 'Secret' }),
  configMaps: namespaced<ConfigMap>({
    group: '',
    version: 'v1',
    plural: 'configmaps',
    kind: 'ConfigMap',
  }),
  claims: namespaced<PersistentVolumeClaim>({
    group: '',
    version: 'v1',
    plural: 'persistentvolumeclaims',
    kind: 'PersistentVolumeClaim',
  }),
  disruptionBudgets: namespaced<PodDisruptionBudget>({
    group: 'policy',
    version: 'v1',
    plural: 'poddisruptionbudgets',
    kind: 'PodDisruptionBudget',
  }),
  networkPolicies: namespaced({
    group: 'networking.k8s.io',
    version: 'v1',
    plural: 'networkpolicies',
    kind: 'NetworkPolicy',
  }),
  certificates: namespaced({
    group: 'cert-manager.io',
    version: 'v1',
    plural: 'certificates',
    kind: 'Certificate',
  }),
  roleBindings: namespaced({
    group: 'rbac.authorization.k8s.io',
    version: 'v1',
    plural: 'rolebindings',
    kind: 'RoleBinding',
  }),
  leases: namespaced<Lease>({
    group: 'coordination.k8s.io',
    version: 'v1',
    plural: 'leases',
    kind: 'Lease',
  }),
  events: namespaced<KubeEvent>({
    group: 'events.k8s.io',
    version: 'v1',
    plural: 'events',
    kind: 'Event',
  }),
  namespaces: {
    group: '',
    version: 'v1',
    plural: 'namespaces',
    kind: 'Namespace',
    namespaced: false,
  } as Resource<Namespace>,
  nodes: {
    group: '',
    version: 'v1',
    plural: 'nodes',
    kind: 'Node',
    namespaced: false,
  } as Resource<Node>,
  volumes: {
    group: '',
    version: 'v1',
    plural: 'persistentvolumes',
    kind: 'PersistentVolume',
    namespaced: false,
  } as Resource<PersistentVolume>,
} as const;

/** Returns the resource's `apiVersion`. */
export function groupVersion(resource: Pick<Resource, 'group' | 'version'>): string {
  return resource.group === '' ? resource.version : `${resource.group}/${resource.version}`;
}
