/**
 * The names of a cluster's objects. All names are deterministic, so an operator with a stale cache finds its own object
 * again instead of creating a second one.
 */
import type { ObjectMeta } from '../../api/kube-object.ts';

export const PORTS = {
  http: 8081,
  iproto: 3301,
  iprotoTls: 3302,
  etcdClient: 2379,
  etcdPeer: 2380,
  etcdMetrics: 2381,
  etcdPeerTls: 2382,
};

export const DATA_VOLUME = 'data';
export const TLS_VOLUME = 'tonearm-tls';
export const TLS_MOUNT = '/etc/tonearm-tls';

export const ETCD_MEMBERS_MAX = 5;

/** The labels that record which cluster and replica set a PVC's data belongs to, even after the Cluster is deleted. */
export const PVC_LABELS = {
  clusterUuid: 'tonearm.dev/cluster-uuid',
  replicaSetUuid: 'tonearm.dev/replica-set-uuid',
} as const;

/** The annotations in which the operator keeps its own state on the objects. */
export const MEMORY = {
  /** On a pod: says that the operator has set `DO_NOT_DISRUPT`, and so may remove it. */
  onlyCopy: 'tonearm.dev/only-copy',
  /** A hash of the object as the operator last applied it, which detects fields that have been removed since. */
  intent: 'tonearm.dev/intent',
  /** On a ReplicaSet: the `replicas` value that the operator last enforced from the Cluster's template. */
  enforcedReplicas: 'tonearm.dev/enforced-replicas',
  /** On a ReplicaSet that was created before the cluster config was known: its `replicas`, which the config may raise. */
  provisionalReplicas: 'tonearm.dev/provisional-replicas',
  /** On objects that are patched instead of applied: the keys that came from `spec.inheritedMetadata`, as JSON. */
  inheritedKeys: 'tonearm.dev/inherited-keys',
  /** On a PVC: the cluster's TLS mode, for a Cluster that is recreated without its Secrets. */
  tlsMode: 'tonearm.dev/tls-mode',
  /** On a StatefulSet: when the operator last made Kubernetes retry a rejected pod. */
  podRetry: 'tonearm.dev/pod-retry',
  /** On pods and their template: a hash of the user's pod settings from which they were built. */
  revision: 'tonearm.dev/revision',
  /** On pods and their template: the last `tonearm.dev/restart` values of the Cluster and of the ReplicaSet. */
  clusterRestart: 'tonearm.dev/cluster-restart',
  replicaSetRestart: 'tonearm.dev/replica-set-restart',
  /** The last pod settings with which all pods were healthy, as JSON. A rollback returns to them. */
  stableSettings: 'tonearm.dev/stable-settings',
  /** On etcd pods: a hash of the settings from the spec that they were started with. */
  etcdSettings: 'tonearm.dev/etcd-settings',
  /** On etcd pods: a hash of the TLS settings that they were started with. */
  etcdTls: 'tonearm.dev/etcd-tls',
  /** On the pods of a new etcd: the kubelet starts etcd only once this is set. */
  etcdStartGate: 'tonearm.dev/start-gate',
  /** On pods: it is changed whenever a mounted Secret changes, so that the kubelet refreshes the mount immediately. */
  secrets: 'tonearm.dev/secrets-version',
  /** On the etcd StatefulSet while its volumes are being replaced with empty ones. */
  etcdRebuild: 'tonearm.dev/etcd-rebuild',
} as const;

export function templatedReplicaSetName(
  cluster: string,
  template: string,
  index: number | '',
): string {
  return `${cluster}-${template}-${index}`;
}

export function cookieSecretName(cluster: string): string {
  return `${cluster}-cookie`;
}

export function caSecretName(cluster: string): string {
  return `${cluster}-internal-ca`;
}

export function tlsSecretName(cluster: string): string {
  return `${cluster}-internal-tls`;
}

/** Returns the name of the cluster's cert-manager Certificate, which is also the name of that Certificate's Secret. */
export function certificateName(cluster: string): string {
  return `${cluster}-certificate`;
}

export function etcdName(cluster: string): string {
  return `${cluster}-etcd`;
}

export function adminServiceName(cluster: string): string {
  return `${cluster}-admin`;
}

export function templateServiceName(cluster: string, template: string): string {
  return `${cluster}-${template}`;
}

export function podName(statefulSet: string, ordinal: number): string {
  return `${statefulSet}-${ordinal}`;
}

/** Returns the name that a StatefulSet gives to an instance's data PVC. */
export function pvcName(pod: string): string {
  return `${DATA_VOLUME}-${pod}`;
}

/** Returns the number after the last dash of a pod's name, or undefined if there is none. */
export function ordinalOf(pod: string): number | undefined {
  const match = /-(\d+)$/.exec(pod);
  return match?.[1] === undefined ? undefined : Number(match[1]);
}

export function namespaceOf(object: { readonly metadata: Pick<ObjectMeta, 'namespace'> }): string {
  return object.metadata.namespace ?? 'default';
}

/** Karpenter does not consolidate the node of a pod with this annotation. */
export const DO_NOT_DISRUPT = 'karpenter.sh/do-not-disrupt';
