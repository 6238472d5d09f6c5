/**
 * The names that Tonearm writes into a Kubernetes cluster. Other programs select on them and objects from earlier
 * versions carry them, so existing names must never change.
 */

/** The API group of the custom resources, defined only here. The project must own this domain before it publishes. */
export const API_GROUP = 'tonearm.dev';
export const API_VERSION = 'v1alpha1';
export const API_GROUP_VERSION = `${API_GROUP}/${API_VERSION}`;

export const LABELS = {
  cluster: 'tonearm.dev/cluster',
  replicaSet: 'tonearm.dev/replica-set',
  template: 'tonearm.dev/template',
  /** On a PVC that no member uses, such as one left by a scale-down. The value is `true`. */
  unused: 'tonearm.dev/unused',
  name: 'app.kubernetes.io/name',
  instance: 'app.kubernetes.io/instance',
  component: 'app.kubernetes.io/component',
  partOf: 'app.kubernetes.io/part-of',
  managedBy: 'app.kubernetes.io/managed-by',
} as const;

export const ANNOTATIONS = {
  /** The `host:port` of an instance's HTTP server, if it is not the default. `tonearm up` sets it on its pods. */
  httpAddress: 'tonearm.dev/http-address',
  /** `tonearm up` sets it on its pods, which are processes on one machine and share its files. */
  localPorts: 'tonearm.dev/local-ports',
  /**
   * On a Cluster, with any value: pauses reconciliation, so that only the status is updated. On a ReplicaSet, it
   * only stops the operator from adding the finalizer to a user-written set and from reporting a missing Cluster.
   */
  paused: 'tonearm.dev/paused',
  /** On a ReplicaSet: accepts the loss of data. The value is the UUID of the replica set, or of its lost leader. */
  acceptDataLoss: 'tonearm.dev/accept-data-loss',
  /** On a ReplicaSet that has lost all its volumes: requests a restore from backup. The value is the set's UUID. */
  restoreFromBackup: 'tonearm.dev/restore-from-backup',
  /** On a Cluster: names a template whose `replicas` is a chart's default, and so must not shrink a hand-scaled set. */
  defaultReplicas: 'tonearm.dev/default-replicas',
  /** On a Cluster: lets a sealed cluster accept writes again. The value is the name of the seal. */
  breakSeal: 'tonearm.dev/break-seal',
  /** On a Cluster: lets a sealed cluster change its backup destination. The value is the name of the seal. */
  abandonSeal: 'tonearm.dev/abandon-seal',
  /** On a Cluster or a ReplicaSet: each new value restarts its pods in a rolling update. */
  restart: 'tonearm.dev/restart',
  /** On a Cluster: lets a rollout continue past its canary replica set. The value is the rollout's revision. */
  approveCanary: 'tonearm.dev/approve-canary',
  /** On a Cluster: lets a supervised rollout perform its leader switchovers. The value is the rollout's revision. */
  approveSwitchover: 'tonearm.dev/approve-switchover',
  /** On a PVC: asks the operator to replace it with an empty one. The value is the PVC's UID. */
  replace: 'tonearm.dev/replace',
  /** On a PVC: tells an operator that may not read its PersistentVolume that it is retained. The value is the PVC's UID. */
  volumeRetained: 'tonearm.dev/volume-retained',
} as const;

/** The finalizer that delays a ReplicaSet's deletion until its buckets have moved to other replica sets. */
export const FINALIZER = 'tonearm.dev/drain';

/** The operator's field manager names. They must never change, because server-side apply tracks ownership by name. */
export const FIELD_MANAGERS = {
  spec: 'tonearm-operator',
  status: 'tonearm-operator-status',
} as const;

/** The operator sets these variables in every pod, and users may not override them. */
export const RESERVED_ENVIRONMENT = [
  'TONEARM_CLUSTER_UUID',
  'TONEARM_CLUSTER_NAME',
  'TONEARM_REPLICA_SET_UUID',
  'TONEARM_REPLICA_SET_NAME',
  'TONEARM_INSTANCE_NAME',
  'TONEARM_ADVERTISE_HOST',
  'TONEARM_HTTP_PORT',
  'TONEARM_PORT',
  'TONEARM_WORKDIR',
  'TONEARM_CLUSTER_COOKIE_FILE',
  'TONEARM_OPERATOR_KEYS_FILE',
] as const;

/** Tonearm itself writes these sections of the cluster config, so users may not declare them. */
export const SYSTEM_SECTIONS = [
  'topology',
  'vshard_groups',
  'vshard',
  'auth',
  'users_acl',
  'failover',
  'meta',
] as const;

/** A valid name of a config section. The length is limited because the Cluster's status lists these names. */
export const SECTION_NAME = /^[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}$/;
export const SECTION_NAME_RULE =
  'a section name consists of at most 128 letters, digits, dots, dashes and underscores';
