/**
 * Everything that one reconcile of a Cluster depends on, read before anything is decided. A snapshot is plain,
 * immutable data, so planning makes no further requests and sees no concurrent changes.
 */

import type {
  BackupLocation,
  ClusterConfig,
  DestinationSurvey,
  InstanceStatus,
  Json,
  RestorePlan,
  RestoreProgress,
  SetRestore,
} from '@tonearm/runtime/internal/contract';
import type {
  KubeObject,
  PersistentVolumeClaim,
  Pod,
  PodDisruptionBudget,
  Service,
  StatefulSet,
  StatusCondition,
} from '../api/kube-object.ts';
import type { Cluster } from '../api/v1alpha1/cluster.ts';
import type { ReplicaSet } from '../api/v1alpha1/replica-set.ts';
import type { Symptoms } from './alarms/symptoms.ts';
import type { EtcdStatus } from './etcd/facts.ts';
import type { VolumeFacts } from './repair/volume-facts.ts';
import type { SsoSources } from './spec/sso-sources.ts';
import type { TlsFacts } from './tls/facts.ts';

/** The state provider for clusters that do not specify one, with its address if the operator does not run it. */
export type DefaultStateProvider =
  | { readonly kind: 'ManagedEtcd' }
  | { readonly kind: 'Etcd'; readonly endpoints: readonly string[] }
  | {
      readonly kind: 'Stateboard';
      readonly uri: string;
      readonly password: string;
      readonly tls?: true;
    };

export interface OperatorFacts {
  /** The namespace of the operator's own pods. */
  readonly namespace: string;
  readonly etcdImage: string;
  readonly defaultStateProvider: DefaultStateProvider;
  /** The PEM key with which instances verify the operator's tokens. */
  readonly publicKey: string;
  /**
   * Whether ReplicaSets get a finalizer. An operator whose rights are granted inside the watched namespace must not use
   * one: deleting the namespace removes those rights first, and the finalizer would then block the deletion forever.
   */
  readonly guardsReplicaSets: boolean;
  /** Set on OpenShift, where pods must not specify a user or group ID. */
  readonly platformAssignsUser?: boolean;
  /** Whether a new cluster without `spec.tls` gets TLS. */
  readonly defaultTls?: boolean;
  /** How far the clock of the operator's machine is ahead of the API server's, unless they agree. */
  readonly clockSkewMs?: number | undefined;
}

/** One pod of a replica set, and the status that its instance reports. */
export interface InstanceFacts {
  readonly podName: string;
  /** The name of the ReplicaSet object. */
  readonly replicaSet: string;
  readonly ordinal: number;
  /** The `host:port` of the instance's HTTP server. */
  readonly address: string;
  readonly ready: boolean;
  readonly terminating: boolean;
  /** The node of the pod, or an empty string until it is scheduled. */
  readonly node: string;
  /** Wall time of the pod's creation. */
  readonly createdMs: number;
  /** The instance's status, or why there is none. A response from an instance of another cluster counts as `silent`. */
  readonly answer:
    | { readonly kind: 'status'; readonly status: InstanceStatus }
    | {
        readonly kind: 'silent';
        readonly reason: string;
        readonly relayed?: InstanceStatus;
        /** Set if the instance responds, but a time keeps the operator out. It continues "Instance NAME". */
        readonly skew?: string;
        /** Set if the instance responds, but from a volume that is not this pod's. */
        readonly misplaced?: MisplacedVolume;
      };
}

export interface MisplacedVolume {
  /** The instance whose data the volume has. */
  readonly uuid: string;
  /** The pod of that instance, or undefined if the topology does not know the UUID. */
  readonly owner: string | undefined;
}

/** A role of the application, as its instances report it. */
export interface KnownRole {
  readonly name: string;
  readonly dependencies: readonly string[];
  /** The unsharded spaces that are declared wherever the role is enabled. */
  readonly unshardedSpaces?: readonly string[] | undefined;
}

/** One entry of `spec.configFrom`, read and parsed. */
export type ConfigSource =
  | {
      readonly kind: 'read';
      readonly name: string;
      readonly sections: Readonly<Record<string, Json>>;
      /** For `spec.backup`, the IDs of the keys in the Secret that encrypts. */
      readonly keyIds?: readonly string[];
    }
  | {
      readonly kind: 'unusable';
      /** The field that refers to the source, if that is not `spec.configFrom`. */
      readonly field?: string;
      readonly name: string;
      readonly reason: string;
      readonly isMissing?: true;
      /**
       * Present if the source is invalid, but has a lenient reading, which the stored config may already hold.
       * `sections` is the whole source in that reading, and `rejected` names the invalid sections.
       */
      readonly legacy?: {
        readonly sections: Readonly<Record<string, Json>>;
        readonly rejected: readonly string[];
      };
    };

/** What a cluster without a config has found in its own backup destination. */
export type DestinationFacts =
  /** Not every instance is blank yet. */
  | { readonly kind: 'pending' }
  /** The instances run a release that cannot look. */
  | { readonly kind: 'unsupported' }
  /** A Secret or ConfigMap that the destination needs is missing or wrong. */
  | { readonly kind: 'unusable'; readonly message: string; readonly missing?: string }
  | { readonly kind: 'unreadable'; readonly message: string }
  | {
      readonly kind: 'read';
      readonly survey: DestinationSurvey;
      /** How long the operator has seen no new upload, and whether it has ever seen one. */
      readonly unchangedMs: number;
      readonly hasChanged: boolean;
    };

/** The state of `spec.bootstrap.restore`: the plan made from the backup, and the instances' download progress. */
export type RestoreFacts =
  | { readonly kind: 'failed'; readonly message: string; readonly missing?: string }
  | {
      readonly kind: 'planned';
      readonly plan: RestorePlan;
      readonly source: BackupLocation;
      readonly progress: readonly RestoreProgress[];
      /** Whether it is time to start failed downloads again. */
      readonly mayRetry: boolean;
    };

/**
 * The response to the operator's last request to restore lost replica sets. `wish` identifies which loss the request
 * was for.
 */
export type SetRestoreFacts = { readonly wish: string } & (
  | { readonly kind: 'running'; readonly restore: SetRestore }
  | { readonly kind: 'failed'; readonly message: string; readonly mayRetry: boolean }
);

export interface CookieSecret {
  readonly hasCookie: boolean;
  /** The operator's public keys as concatenated PEM, or an empty string if the Secret has none. */
  readonly operatorKeys: string;
  readonly resourceVersion?: string | undefined;
}

/** A password's hash, or why it cannot be read. `problem` continues a sentence that begins with the Secret's name. */
export type UserPassword =
  | { readonly hash: string; readonly problemIfNew?: string }
  | { readonly problem: string; readonly isMissing?: true };

export type PodReference = 'missing' | { readonly createdMs: number };

export interface ProviderCredentials {
  readonly username: string;
  readonly password: string;
}

/**
 * A config change that an instance has rejected. `wish` is the change's fingerprint, and the operator does not retry a
 * change with the same fingerprint.
 */
export interface RejectedChange {
  readonly wish: string;
  readonly message: string;
}

/**
 * The outcome of the last config change that this operator process attempted for the cluster. `wish` is the change's
 * fingerprint. The outcome is kept only in memory.
 */
export type LastChange =
  | { readonly kind: 'none' }
  | ({ readonly kind: 'refused' } & RejectedChange)
  | { readonly kind: 'aborted'; readonly wish: string; readonly reason: string }
  | { readonly kind: 'undecided'; readonly wish: string; readonly reason: string }
  | { readonly kind: 'committed'; readonly wish: string };

/** An action that the API server or an instance did not accept when it was last tried. */
export interface RefusedAction {
  /** The action's ID, as computed by `identifyAction`. */
  readonly action: string;
  readonly by: 'kubernetes' | 'instance';
  /** Says who rejected what, and quotes the error. */
  readonly message: string;
  /** Whether it is time to retry the action. */
  readonly again: boolean;
}

export interface ClusterSnapshot {
  /** The wall time of the snapshot, which is compared with timestamps such as the creation times of pods. */
  readonly nowMs: number;
  readonly operator: OperatorFacts;
  readonly cluster: Cluster;
  /** The ReplicaSets whose `clusterName` is this cluster, plus any other whose name one of its templates would use. */
  readonly replicaSets: readonly ReplicaSet[];
  /** The names of those that are stored without `spec.replicas`. Their number here is a placeholder. */
  readonly unsizedSets?: readonly string[];
  readonly statefulSets: readonly StatefulSet[];
  readonly services: readonly Service[];
  readonly disruptionBudgets: readonly PodDisruptionBudget[];
  readonly networkPolicies: readonly KubeObject[];
  readonly pods: readonly Pod[];
  readonly claims: readonly PersistentVolumeClaim[];
  readonly cookie: CookieSecret | undefined;
  /** The Secrets that the operator has created, without their data. They are read only for `spec.inheritedMetadata`. */
  readonly ownSecrets?: readonly KubeObject[];
  readonly tls?: TlsFacts;
  /**
   * The credentials for the state provider, or undefined if the spec names no Secret for them or it is missing. A
   * `problem` follows the Secret's name, and says why it cannot be used.
   */
  readonly providerCredentials: ProviderCredentials | { readonly problem: string } | undefined;
  /** The objects that may keep a pod from starting, by kind and name, as in "Secret app". */
  readonly podReferences?: ReadonlyMap<string, PodReference>;
  readonly configSources: readonly ConfigSource[];
  /** The passwords of `spec.users`, by user name. */
  readonly userPasswords?: ReadonlyMap<string, UserPassword>;
  readonly ssoSources?: SsoSources;
  /** The cluster's instances, sorted by replica set and ordinal. */
  readonly instances: readonly InstanceFacts[];
  /** The number of instances in all clusters that this operator manages. Default: those of this cluster. */
  readonly managedInstances?: number;
  /** The statuses of the managed etcd's members that responded, by pod name. */
  readonly etcdStatuses: ReadonlyMap<string, EtcdStatus>;
  /** The zone of each node, by node name. It is empty if the operator has no permission to read nodes. */
  readonly nodeZones: ReadonlyMap<string, string>;
  /** The names of the cordoned nodes that run the cluster's pods. It is empty without permission to read nodes. */
  readonly cordonedNodes: ReadonlySet<string>;
  /** The `Ready` condition of each of the pods' nodes that is not ready. It is empty without permission to read nodes. */
  readonly unreadyNodes?: ReadonlyMap<string, StatusCondition>;
  /** The volumes of the pods that do not respond or are to be replaced, by the name of the PVC. */
  readonly volumes?: ReadonlyMap<string, VolumeFacts> | undefined;
  /** The PVCs of only copies whose volumes are node-local, or may be because the operator may not read them. */
  readonly localVolumes?: ReadonlySet<string> | undefined;
  /** Where the volumes are that their pods could not reach with new settings, as a predicate, by the name of the PVC. */
  readonly unreachableVolumes?: ReadonlyMap<string, string> | undefined;
  /** The spaces with rows, by ReplicaSet, for leaders that do not say so in their status and were asked just now. */
  readonly countedSpaces?: ReadonlyMap<string, readonly string[]> | undefined;
  /** Why Kubernetes did not create a missing pod, in its own words, by the name of the StatefulSet. */
  readonly podRejections?: ReadonlyMap<string, string>;
  /** The newest config that any instance has committed, or undefined if none reported one. */
  readonly config: ClusterConfig | undefined;
  /** The roles that the application defines, or undefined until an instance has reported them. */
  readonly roles: readonly KnownRole[] | undefined;
  /** It is undefined unless a first bootstrap depends on the backup destination. */
  readonly destination?: DestinationFacts | undefined;
  readonly restore?: RestoreFacts | undefined;
  readonly setRestore?: SetRestoreFacts | undefined;
  /** It is undefined in this operator process's first reconcile of the cluster. */
  readonly symptoms?: Symptoms | undefined;
  /** How long the last reconcile waited in vain for a config change or a switchover after its last poll. */
  readonly blockedMs?: number;
  readonly lastChange: LastChange;
  readonly rejectedChanges: readonly RejectedChange[];
  readonly refusedActions: readonly RefusedAction[];
  /** The `identifyRewritten` fingerprints of objects that the server stored differently from how they were applied. */
  readonly rewritten: ReadonlySet<string>;
}

/** What the operator keeps in memory from earlier reconciles. */
export type Remembered = Pick<
  ClusterSnapshot,
  | 'lastChange'
  | 'rejectedChanges'
  | 'refusedActions'
  | 'rewritten'
  | 'setRestore'
  | 'symptoms'
  | 'blockedMs'
>;

export function misplacedVolumeOf(
  instance: InstanceFacts | undefined,
): MisplacedVolume | undefined {
  return instance?.answer.kind === 'silent' ? instance.answer.misplaced : undefined;
}

/** Returns the status that the instance reported, or undefined if it did not respond. */
export function statusOf(instance: InstanceFacts): InstanceStatus | undefined {
  return instance.answer.kind === 'status' ? instance.answer.status : undefined;
}
