/**
 * Names of the objects that belong to a cluster. All are derived and none is generated: an operator with a stale view
 * meets its own object again instead of making a second one.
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

/** Beside the labels of `api/names.ts`: what is needed to find the claims of a cluster that is gone. */
export const CLAIM_LABELS = {
  clusterUuid: 'tonearm.dev/cluster-uuid',
  replicaSetUuid: 'tonearm.dev/replica-set-uuid',
} as const;

/** Annotations by which the operator remembers, on the objects themselves, what it wanted of them. */
export const MEMORY = {
  /** Of the intent that was last applied: finds fields that the present intent no longer has. */
  intent: 'tonearm.dev/intent',
  /** The number of replicas that a template enforced last. */
  enforcedReplicas: 'tonearm.dev/enforced-replicas',
  /** On pods and their template: the hash of the declared settings that they were built from. */
  revision: 'tonearm.dev/revision',
  /** On pods and their template: the last values of the restart annotation. */
  clusterRestart: 'tonearm.dev/cluster-restart',
  replicaSetRestart: 'tonearm.dev/replica-set-restart',
  /** The pod settings that last worked, as JSON. */
  stableSettings: 'tonearm.dev/stable-settings',
  /** The revision of pods that do not carry one. */
  adoptedRevision: 'tonearm.dev/adopted-revision',
  /** On etcd pods: a hash of the settings from the spec that they were started with. */
  etcdSettings: 'tonearm.dev/etcd-settings',
  /** On etcd pods: a hash of the TLS settings that they were started with. */
  etcdTls: 'tonearm.dev/etcd-tls',
  /** On pods: changes when a Secret that they mount has changed. */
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

/** Of cert-manager's Certificate, and of its Secret. */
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

/** The claim for the data of an instance, as a StatefulSet names it. */
export function claimName(pod: string): string {
  return `${DATA_VOLUME}-${pod}`;
}

/** The number behind the last dash of a pod's name; nothing when there is none. */
export function ordinalOf(pod: string): number | undefined {
  const match = /-(\d+)$/.exec(pod);
  return match?.[1] === undefined ? undefined : Number(match[1]);
}

export function namespaceOf(object: { readonly metadata: Pick<ObjectMeta, 'namespace'> }): string {
  return object.metadata.namespace ?? 'default';
}
