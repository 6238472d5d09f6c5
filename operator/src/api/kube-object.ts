/**
 * Types for Kubernetes objects as raw JSON. They declare only the fields that the operator reads or writes. The other
 * fields are not lost, because the operator changes objects with patches and server-side apply. The only object that
 * it replaces as a whole is its own leader election Lease.
 */
export interface OwnerReference {
  readonly apiVersion: string;
  readonly kind: string;
  readonly name: string;
  readonly uid: string;
  readonly controller?: boolean | undefined;
  readonly blockOwnerDeletion?: boolean | undefined;
}

export interface ObjectMeta {
  readonly name: string;
  readonly namespace?: string | undefined;
  readonly uid?: string | undefined;
  readonly resourceVersion?: string | undefined;
  readonly generation?: number | undefined;
  readonly creationTimestamp?: string | undefined;
  readonly deletionTimestamp?: string | undefined;
  readonly deletionGracePeriodSeconds?: number | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly annotations?: Readonly<Record<string, string>> | undefined;
  readonly ownerReferences?: readonly OwnerReference[] | undefined;
  readonly finalizers?: readonly string[] | undefined;
}

export interface KubeObject {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: ObjectMeta;
}

export interface StatusCondition {
  readonly type: string;
  readonly status: string;
  readonly reason?: string | undefined;
  readonly message?: string | undefined;
  readonly lastTransitionTime?: string | undefined;
}

export interface ResourceRequirements {
  readonly requests?: Readonly<Record<string, string | number>> | undefined;
  readonly limits?: Readonly<Record<string, string | number>> | undefined;
}

export interface KeySelector {
  readonly name: string;
  readonly key: string;
}

export interface EnvironmentVariable {
  readonly name: string;
  readonly value?: string | undefined;
  readonly valueFrom?:
    | {
        readonly fieldRef?: { readonly fieldPath: string } | undefined;
        readonly secretKeyRef?: KeySelector | undefined;
        readonly configMapKeyRef?: KeySelector | undefined;
      }
    | undefined;
}

export interface Probe {
  readonly httpGet?: { readonly path: string; readonly port: string | number } | undefined;
  readonly periodSeconds?: number | undefined;
  readonly timeoutSeconds?: number | undefined;
  readonly failureThreshold?: number | undefined;
  readonly initialDelaySeconds?: number | undefined;
}

export interface Container {
  readonly name: string;
  readonly image: string;
  readonly imagePullPolicy?: string | undefined;
  readonly command?: readonly string[] | undefined;
  readonly args?: readonly string[] | undefined;
  readonly env?: readonly EnvironmentVariable[] | undefined;
  readonly ports?:
    | readonly {
        readonly name: string;
        readonly containerPort: number;
        readonly protocol?: string;
      }[]
    | undefined;
  readonly resources?: ResourceRequirements | undefined;
  readonly volumeMounts?:
    | readonly {
        readonly name: string;
        readonly mountPath: string;
        readonly readOnly?: boolean;
        readonly subPathExpr?: string;
      }[]
    | undefined;
  readonly lifecycle?: Readonly<Record<string, unknown>> | undefined;
  readonly livenessProbe?: Probe | undefined;
  readonly readinessProbe?: Probe | undefined;
  readonly startupProbe?: Probe | undefined;
  readonly securityContext?: Readonly<Record<string, unknown>> | undefined;
}

interface VolumeSource {
  readonly name?: string;
  readonly optional?: boolean;
}

export interface PodVolume {
  readonly name: string;
  readonly secret?:
    | { readonly secretName: string; readonly defaultMode?: number; readonly optional?: boolean }
    | undefined;
  readonly configMap?: VolumeSource | undefined;
  readonly projected?:
    | { readonly sources?: readonly { secret?: VolumeSource; configMap?: VolumeSource }[] }
    | undefined;
  readonly emptyDir?: Readonly<Record<string, unknown>> | undefined;
  readonly persistentVolumeClaim?: { readonly claimName: string } | undefined;
}

export interface Toleration {
  readonly key?: string | undefined;
  readonly operator?: string | undefined;
  readonly value?: string | undefined;
  readonly effect?: string | undefined;
}

interface NodeAffinity {
  readonly requiredDuringSchedulingIgnoredDuringExecution?: {
    readonly nodeSelectorTerms?: readonly NodeSelectorTerm[];
  };
}

export interface PodSpec {
  readonly containers: readonly Container[];
  readonly initContainers?: readonly Container[] | undefined;
  readonly volumes?: readonly PodVolume[] | undefined;
  readonly nodeName?: string | undefined;
  readonly hostname?: string | undefined;
  readonly subdomain?: string | undefined;
  readonly terminationGracePeriodSeconds?: number | undefined;
  readonly serviceAccountName?: string | undefined;
  readonly automountServiceAccountToken?: boolean | undefined;
  readonly imagePullSecrets?: readonly { readonly name: string }[] | undefined;
  readonly securityContext?: Readonly<Record<string, unknown>> | undefined;
  readonly nodeSelector?: Readonly<Record<string, string>> | undefined;
  readonly tolerations?: readonly Toleration[] | undefined;
  readonly affinity?:
    | (Readonly<Record<string, unknown>> & { readonly nodeAffinity?: NodeAffinity | undefined })
    | undefined;
  readonly topologySpreadConstraints?: readonly Readonly<Record<string, unknown>>[] | undefined;
}

export interface TemplateMeta {
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly annotations?: Readonly<Record<string, string>> | undefined;
}

export interface ContainerStatus {
  readonly name: string;
  readonly ready: boolean;
  /** Whether it runs and has passed its startup probe. */
  readonly started?: boolean;
  readonly restartCount: number;
  readonly state?: ContainerState;
  readonly lastState?: ContainerState;
}

type ContainerState = Readonly<
  Record<
    string,
    {
      readonly reason?: string;
      readonly message?: string;
      readonly exitCode?: number;
      readonly startedAt?: string;
      readonly finishedAt?: string;
    }
  >
>;

export interface Pod extends KubeObject {
  readonly spec: PodSpec;
  readonly status?:
    | {
        readonly phase?: string | undefined;
        readonly podIP?: string | undefined;
        readonly conditions?: readonly StatusCondition[] | undefined;
        readonly initContainerStatuses?: readonly ContainerStatus[] | undefined;
        readonly containerStatuses?: readonly ContainerStatus[] | undefined;
      }
    | undefined;
}

export interface PersistentVolumeClaim extends KubeObject {
  readonly spec: {
    readonly accessModes?: readonly string[] | undefined;
    readonly storageClassName?: string | undefined;
    readonly volumeName?: string | undefined;
    readonly resources?: ResourceRequirements | undefined;
  };
  readonly status?:
    | {
        readonly phase?: string | undefined;
        readonly capacity?: Readonly<Record<string, string>> | undefined;
        readonly conditions?: readonly StatusCondition[] | undefined;
      }
    | undefined;
}

export interface NodeRequirement {
  readonly key: string;
  readonly operator: string;
  readonly values?: readonly string[];
}

export interface NodeSelectorTerm {
  readonly matchExpressions?: readonly NodeRequirement[];
  readonly matchFields?: readonly NodeRequirement[];
}

export interface PersistentVolume extends KubeObject {
  readonly spec: {
    readonly persistentVolumeReclaimPolicy?: string;
    readonly csi?: {
      readonly driver: string;
      readonly volumeAttributes?: Readonly<Record<string, string>>;
    };
    readonly nodeAffinity?: {
      readonly required?: { readonly nodeSelectorTerms: readonly NodeSelectorTerm[] };
    };
  };
}

export interface StatefulSet extends KubeObject {
  readonly spec: {
    readonly replicas?: number | undefined;
    readonly serviceName: string;
    readonly podManagementPolicy?: string | undefined;
    readonly updateStrategy?: { readonly type: string } | undefined;
    readonly revisionHistoryLimit?: number | undefined;
    readonly persistentVolumeClaimRetentionPolicy?:
      | { readonly whenDeleted: string; readonly whenScaled: string }
      | undefined;
    readonly selector: { readonly matchLabels: Readonly<Record<string, string>> };
    readonly template: { readonly metadata: TemplateMeta; readonly spec: PodSpec };
    readonly volumeClaimTemplates?:
      | readonly {
          readonly metadata: TemplateMeta & { readonly name: string };
          readonly spec: PersistentVolumeClaim['spec'];
        }[]
      | undefined;
  };
  readonly status?:
    | {
        readonly observedGeneration?: number | undefined;
        readonly replicas?: number | undefined;
        readonly readyReplicas?: number | undefined;
        readonly currentRevision?: string | undefined;
        readonly updateRevision?: string | undefined;
      }
    | undefined;
}

export interface Service extends KubeObject {
  readonly spec: {
    readonly type?: string | undefined;
    readonly clusterIP?: string | undefined;
    readonly publishNotReadyAddresses?: boolean | undefined;
    readonly selector?: Readonly<Record<string, string>> | undefined;
    readonly ports?:
      | readonly {
          readonly name: string;
          readonly port: number;
          readonly targetPort?: string | number | undefined;
          readonly protocol?: string | undefined;
        }[]
      | undefined;
  };
}

export interface Secret extends KubeObject {
  readonly type?: string | undefined;
  /** The values are base64. */
  readonly data?: Readonly<Record<string, string>> | undefined;
  /** The values are plain strings. This field is write-only. */
  readonly stringData?: Readonly<Record<string, string>> | undefined;
}

export interface ConfigMap extends KubeObject {
  readonly binaryData?: Readonly<Record<string, string>>;
  readonly data?: Readonly<Record<string, string>> | undefined;
}

export interface PodDisruptionBudget extends KubeObject {
  readonly spec: {
    readonly maxUnavailable?: number | undefined;
    readonly selector: { readonly matchLabels: Readonly<Record<string, string>> };
  };
}

export interface Lease extends KubeObject {
  readonly spec: {
    readonly holderIdentity?: string | undefined;
    readonly leaseDurationSeconds?: number | undefined;
    readonly acquireTime?: string | undefined;
    readonly renewTime?: string | undefined;
    readonly leaseTransitions?: number | undefined;
  };
}

/** An event of events.k8s.io/v1, not the older kind in the core group. */
export interface KubeEvent extends KubeObject {
  readonly eventTime: string;
  readonly reportingController: string;
  readonly reportingInstance: string;
  readonly action: string;
  readonly reason: string;
  readonly note: string;
  readonly type: 'Normal' | 'Warning';
  readonly regarding: ObjectReference;
  readonly series?: { readonly count: number; readonly lastObservedTime: string } | undefined;
  /** Kubernetes' own controllers write events through the core group, and set these instead of `eventTime`. */
  readonly deprecatedFirstTimestamp?: string | null | undefined;
  readonly deprecatedLastTimestamp?: string | null | undefined;
}

export interface ObjectReference {
  readonly apiVersion: string;
  readonly kind: string;
  readonly name: string;
  readonly namespace?: string | undefined;
  readonly uid?: string | undefined;
  readonly resourceVersion?: string | undefined;
}

export interface Node extends KubeObject {
  readonly spec?:
    | {
        readonly unschedulable?: boolean | undefined;
        readonly taints?:
          | readonly { readonly key: string; readonly value?: string; readonly effect?: string }[]
          | undefined;
      }
    | undefined;
  readonly status?: { readonly conditions?: readonly StatusCondition[] | undefined } | undefined;
}

export interface Namespace extends KubeObject {
  readonly status?: { readonly phase?: string | undefined } | undefined;
}

export interface CustomResourceDefinition extends KubeObject {
  readonly spec: Readonly<Record<string, unknown>>;
}
