/**
 * Invalid manifests, each with the expected field and message. The same cases test the operator's own validator and
 * each API server, real or emulated, on which the CRDs are installed.
 */
import type { FieldProblem } from '../api/index.ts';

export interface ManifestCase {
  readonly title: string;
  readonly object: ManifestObject;
  /** The stored object, if the case is an update. */
  readonly old?: ManifestObject;
  readonly problem: FieldProblem;
}

export interface ManifestObject {
  readonly apiVersion: string;
  readonly kind: 'Cluster' | 'ReplicaSet';
  readonly metadata: { readonly name: string; readonly namespace: string };
  readonly spec: Readonly<Record<string, unknown>>;
}

type Fields = Readonly<Record<string, unknown>>;

export function clusterManifest(spec: Fields = {}, name = 'employees'): ManifestObject {
  return {
    apiVersion: 'tonearm.dev/v1alpha1',
    kind: 'Cluster',
    metadata: { name, namespace: 'default' },
    spec: { image: 'localhost/tonearm/employees:dev', ...spec },
  };
}

export function replicaSetManifest(
  spec: Fields = {},
  name = 'employees-storage-1',
): ManifestObject {
  return {
    apiVersion: 'tonearm.dev/v1alpha1',
    kind: 'ReplicaSet',
    metadata: { name, namespace: 'default' },
    spec: { clusterName: 'employees', ...spec },
  };
}

function withTemplate(template: Fields): ManifestObject {
  return clusterManifest({ replicaSets: [{ name: 'storage', ...template }] });
}

function withProvider(stateProvider: Fields): ManifestObject {
  return clusterManifest({ failover: { stateProvider } });
}

/** Manifests that the schema itself rejects. API servers word the message differently, but name the same field. */
export const MALFORMED: readonly ManifestCase[] = [
  {
    title: 'a cluster without an image',
    object: { ...clusterManifest(), spec: {} },
    problem: { field: 'spec.image', message: 'Required value' },
  },
  {
    title: 'a failover mode that does not exist',
    object: clusterManifest({ failover: { mode: 'Manual' } }),
    problem: {
      field: 'spec.failover.mode',
      message:
        'Unsupported value: "Manual": supported values: "Disabled", "Eventual", "Stateful", "Raft", "disabled", "eventual", "stateful", "raft"',
    },
  },
  {
    title: 'a zone as the label of local volumes',
    object: clusterManifest({ repair: { localVolumeLabels: ['topology.kubernetes.io/zone'] } }),
    problem: {
      field: 'spec.repair.localVolumeLabels',
      message: 'a zone or a region does not name a single Node',
    },
  },
  {
    title: 'a negative weight',
    object: withTemplate({ weight: -1 }),
    problem: {
      field: 'spec.replicaSets[0].weight',
      message: 'Too small: expected number to be >=0',
    },
  },
  {
    title: 'a string instead of a number',
    object: clusterManifest({ bucketCount: '3000' }),
    problem: {
      field: 'spec.bucketCount',
      message: 'Invalid input: expected number, received string',
    },
  },
  {
    title: 'a template name with capitals',
    object: clusterManifest({ replicaSets: [{ name: 'Storage' }] }),
    problem: {
      field: 'spec.replicaSets[0].name',
      message: 'Invalid value: "Storage": should match /^[a-z]([-a-z0-9]*[a-z0-9])?$/',
    },
  },
  ...['../../kube-system/secrets/x', '..', 'a?b'].map((secretName) => ({
    title: `the Secret ${secretName}, which is elsewhere`,
    object: clusterManifest({ configFrom: [{ secretName }] }),
    problem: {
      field: 'spec.configFrom[0].secretName',
      message: `Invalid value: "${secretName}": should match /^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$/`,
    },
  })),
  {
    title: 'a volume of size zero',
    object: withTemplate({ volume: { size: 'big' } }),
    problem: {
      field: 'spec.replicaSets[0].volume.size',
      message:
        'Invalid value: "big": should match /^[0-9]{1,15}(\\.[0-9]{1,6})?(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$/',
    },
  },
  {
    title: 'more replicas than a set may have',
    object: replicaSetManifest({ replicas: 32 }),
    problem: { field: 'spec.replicas', message: 'Too big: expected number to be <=31' },
  },
  {
    title: 'a lease that is too long',
    object: clusterManifest({ failover: { fencing: { ttlSeconds: 600 } } }),
    problem: {
      field: 'spec.failover.fencing.ttlSeconds',
      message: 'Too big: expected number to be <=60',
    },
  },
  {
    title: 'two templates of one name',
    object: clusterManifest({ replicaSets: [{ name: 'storage' }, { name: 'storage' }] }),
    problem: { field: 'spec.replicaSets[1]', message: 'Duplicate value: {"name":"storage"}' },
  },
  {
    title: 'a role twice',
    object: replicaSetManifest({ roles: ['metrics', 'metrics'] }),
    problem: { field: 'spec.roles[1]', message: 'Duplicate value: "metrics"' },
  },
  {
    title: 'an invalid resource quantity',
    object: replicaSetManifest({ resources: { limits: { memory: '512MB' } } }),
    problem: {
      field: 'spec.resources.limits.memory',
      message:
        'Invalid value: "512MB": should match /^[0-9]+(\\.[0-9]+)?([KMGTPE]i|[numkMGTPE]|[eE][0-9]+)?$/',
    },
  },
];

/** Manifests that a validation rule rejects. The field and the message are the same on every API server. */
export const AGAINST_RULES: readonly ManifestCase[] = [
  {
    title: 'a group of admins with grants',
    object: clusterManifest({
      sso: {
        issuer: 'https://login.example.com',
        clientId: 'tonearm',
        groups: [{ name: 'platform', role: 'admin', grants: {} }],
      },
    }),
    problem: { field: 'spec.sso.groups[0].grants', message: 'an admin cannot have grants' },
  },
  {
    title: 'mode RestoreOrNew without a backup destination',
    object: clusterManifest({ bootstrap: { mode: 'RestoreOrNew' } }),
    problem: {
      field: 'spec.bootstrap.mode',
      message: 'mode RestoreOrNew needs spec.backup, from whose destination it restores',
    },
  },
  {
    title: 'a cluster name that leaves no room for the names of pods',
    object: clusterManifest({}, 'a'.repeat(41)),
    problem: {
      field: '',
      message:
        'the name of a Cluster must have at most 40 lower-case letters, digits and dashes, and begin with a letter',
    },
  },
  {
    title: 'a cluster name that begins with a digit',
    object: clusterManifest({}, '1st'),
    problem: {
      field: '',
      message:
        'the name of a Cluster must have at most 40 lower-case letters, digits and dashes, and begin with a letter',
    },
  },
  {
    title: 'names that are too long together',
    object: clusterManifest({ replicaSets: [{ name: 'b'.repeat(20) }] }, 'a'.repeat(30)),
    problem: {
      field: 'spec.replicaSets',
      message:
        'the names of the cluster and of a template must have at most 47 characters together',
    },
  },
  {
    title: 'a template named as the etcd of the cluster',
    object: clusterManifest({ replicaSets: [{ name: 'etcd' }] }),
    problem: {
      field: 'spec.replicaSets[0].name',
      message:
        "the names admin, etcd, stateboard, cookie are reserved for the cluster's own objects",
    },
  },
  {
    title: 'replicas and initialReplicas',
    object: withTemplate({ replicas: 2, initialReplicas: 2 }),
    problem: {
      field: 'spec.replicaSets[0]',
      message: 'set replicas (enforced) or initialReplicas (used only at creation), not both',
    },
  },
  {
    title: 'a storage without a volume',
    object: withTemplate({ roles: ['vshard-storage'] }),
    problem: {
      field: 'spec.replicaSets[0]',
      message: 'a storage needs a volume, or ephemeral: true',
    },
  },
  {
    title: 'a storage by its Cartridge name, without a volume',
    object: withTemplate({ roles: ['cartridge.roles.crud-storage'] }),
    problem: {
      field: 'spec.replicaSets[0]',
      message: 'a storage needs a volume, or ephemeral: true',
    },
  },
  {
    title: 'a volume on an ephemeral replica set',
    object: replicaSetManifest({ ephemeral: true, volume: { size: '1Gi' } }),
    problem: { field: 'spec.ephemeral', message: 'set a volume or ephemeral: true, not both' },
  },
  {
    title: 'a volume that starts above its maxSize',
    object: replicaSetManifest({ volume: { size: '2Gi', maxSize: '1500Mi' } }),
    problem: { field: 'spec.volume.maxSize', message: 'maxSize must be at least size' },
  },
  {
    title: 'a memory request above its limit',
    object: withTemplate({ resources: { requests: { memory: '1Gi' }, limits: { memory: '1G' } } }),
    problem: {
      field: 'spec.replicaSets[0].resources',
      message: 'requests.memory must not be above limits.memory',
    },
  },
  {
    title: 'a CPU request above its limit, as an integer',
    object: replicaSetManifest({ resources: { requests: { cpu: 2 }, limits: { cpu: '1500m' } } }),
    problem: { field: 'spec.resources', message: 'requests.cpu must not be above limits.cpu' },
  },
  {
    title: 'a request of etcd above its limit',
    object: withProvider({
      etcd: { managed: { resources: { requests: { cpu: '1.5' }, limits: { cpu: 1 } } } },
    }),
    problem: {
      field: 'spec.failover.stateProvider.etcd.managed.resources',
      message: 'requests.cpu must not be above limits.cpu',
    },
  },
  {
    title: 'a memory limit in which no instance starts',
    object: withTemplate({ resources: { limits: { memory: '64Mi' } } }),
    problem: {
      field: 'spec.replicaSets[0].resources',
      message: 'limits.memory is too small to run an instance: set at least 192Mi',
    },
  },
  {
    title: 'leases in mode Eventual',
    object: clusterManifest({ failover: { mode: 'Eventual', fencing: { mode: 'Lease' } } }),
    problem: {
      field: 'spec.failover.fencing.mode',
      message:
        'mode Stateful always uses fencing.mode Lease, no other mode can, and Connectivity is for mode Eventual: correct or omit fencing.mode',
    },
  },
  {
    title: 'an inherited label with an invalid key',
    object: clusterManifest({ inheritedMetadata: { labels: { 'cost center': 'a' } } }),
    problem: {
      field: 'spec.inheritedMetadata.labels',
      message:
        'a key must be a name of at most 63 letters, digits, dots, dashes and underscores, with an optional prefix such as example.com/',
    },
  },
  {
    title: "an inherited annotation of the operator's",
    object: clusterManifest({ inheritedMetadata: { annotations: { 'tonearm.dev/paused': 'a' } } }),
    problem: {
      field: 'spec.inheritedMetadata.annotations',
      message: 'keys that begin with tonearm.dev/ are reserved for the operator',
    },
  },
  {
    title: 'an empty volume',
    object: replicaSetManifest({ volume: { size: '0Gi' } }),
    problem: { field: 'spec.volume.size', message: 'a volume needs a size above zero' },
  },
  {
    title: 'another bucket count',
    old: clusterManifest({ bucketCount: 3000 }),
    object: clusterManifest({ bucketCount: 3001 }),
    problem: {
      field: 'spec.bucketCount',
      message: 'bucketCount is fixed for the life of a cluster',
    },
  },
  {
    title: 'a bucket count left out after it was given',
    old: clusterManifest({ bucketCount: 3000 }),
    object: clusterManifest(),
    problem: {
      field: 'spec.bucketCount',
      message: 'bucketCount is fixed for the life of a cluster',
    },
  },
  {
    title: 'another bucket count of a group',
    old: clusterManifest({ vshardGroups: [{ name: 'cold' }, { name: 'hot', bucketCount: 30 }] }),
    object: clusterManifest({ vshardGroups: [{ name: 'hot', bucketCount: 31 }, { name: 'cold' }] }),
    problem: {
      field: 'spec.vshardGroups[0].bucketCount',
      message: 'bucketCount is fixed for the life of a cluster',
    },
  },
  {
    title: 'a second group named default',
    object: clusterManifest({ vshardGroups: [{ name: 'default' }] }),
    problem: {
      field: 'spec.vshardGroups[0].name',
      message: 'the group default always exists, and uses the bucketCount of the cluster',
    },
  },
  {
    title: 'the removal of a volume',
    old: replicaSetManifest({ volume: { size: '1Gi' } }),
    object: replicaSetManifest(),
    problem: {
      field: 'spec.volume',
      message: 'a volume cannot be added to or removed from existing instances',
    },
  },
  {
    title: 'a load balancer class without a load balancer',
    object: clusterManifest({
      replicaSets: [{ name: 'router', service: { loadBalancerClass: 'a' } }],
    }),
    problem: {
      field: 'spec.replicaSets[0].service.type',
      message: 'loadBalancerClass and loadBalancerSourceRanges require type LoadBalancer',
    },
  },
  {
    title: 'another cluster',
    old: replicaSetManifest(),
    object: replicaSetManifest({ clusterName: 'customers' }),
    problem: {
      field: 'spec.clusterName',
      message: 'a replica set cannot move to another cluster',
    },
  },
  {
    title: "a replica set with the name of the cluster's etcd",
    object: replicaSetManifest({}, 'employees-etcd'),
    problem: { field: '', message: "this name belongs to the cluster's etcd" },
  },
  {
    title: 'two state providers',
    object: withProvider({ etcd: { managed: {} }, stateboard: {} }),
    problem: {
      field: 'spec.failover.stateProvider',
      message: 'stateProvider must have exactly one of etcd and stateboard',
    },
  },
  {
    title: 'an etcd that is both managed and external',
    object: withProvider({ etcd: { managed: {}, endpoints: ['http://etcd:2379'] } }),
    problem: {
      field: 'spec.failover.stateProvider.etcd',
      message: 'set exactly one of managed and endpoints for etcd',
    },
  },
  {
    title: 'a CA for S3 that names neither a Secret nor a ConfigMap',
    object: clusterManifest({
      backup: { destination: { s3: { bucket: 'b', ca: { key: 'ca.crt' } } } },
    }),
    problem: {
      field: 'spec.backup.destination.s3.ca',
      message: 'set exactly one of secretName and configMapName',
    },
  },
  {
    title: 'a key to request without an issuer to request it from',
    object: clusterManifest({ tls: { privateKey: { algorithm: 'RSA' } } }),
    problem: { field: 'spec.tls', message: 'privateKey and serviceNames require issuerRef' },
  },
  {
    title: 'an ECDSA key with the size of an RSA key',
    object: clusterManifest({ tls: { issuerRef: { name: 'ca' }, privateKey: { size: 2048 } } }),
    problem: {
      field: 'spec.tls.privateKey',
      message: 'size must be 256, 384 or 521 for ECDSA, and 2048, 3072, 4096 or 8192 for RSA',
    },
  },
  {
    title: 'credentials for a managed etcd',
    object: withProvider({ etcd: { managed: {}, credentialsSecretName: 'etcd' } }),
    problem: {
      field: 'spec.failover.stateProvider.etcd',
      message: 'credentialsSecretName and tlsSecretName can be used only with endpoints',
    },
  },
  {
    title: 'an endpoint without a scheme',
    object: withProvider({ etcd: { endpoints: ['http://one:2379', 'two:2379'] } }),
    problem: {
      field: 'spec.failover.stateProvider.etcd.endpoints[1]',
      message: 'an etcd endpoint must be http:// or https:// with a host and a port',
    },
  },
  {
    title: 'fencing that comes no earlier than failover',
    object: clusterManifest({ failover: { mode: 'Eventual', fencing: { mode: 'Connectivity' } } }),
    problem: {
      field: 'spec.failover',
      message:
        'with fencing.mode Connectivity, failoverTimeoutSeconds must be longer than fencing.timeoutSeconds, which must be at least fencing.pauseSeconds',
    },
  },
  {
    title: 'a variable that the operator sets',
    object: clusterManifest({ env: [{ name: 'TONEARM_WORKDIR', value: '/tmp' }] }),
    problem: { field: 'spec.env[0].name', message: 'this variable is set by the operator' },
  },
  {
    title: 'a variable with two values',
    object: clusterManifest({
      env: [{ name: 'A', value: 'a', valueFrom: { secretKeyRef: { name: 's', key: 'k' } } }],
    }),
    problem: { field: 'spec.env[0]', message: 'set value or valueFrom, not both' },
  },
  {
    title: 'a variable with an empty valueFrom',
    object: clusterManifest({ env: [{ name: 'A', valueFrom: {} }] }),
    problem: {
      field: 'spec.env[0].valueFrom',
      message: 'valueFrom must have exactly one of secretKeyRef and configMapKeyRef',
    },
  },
  {
    title: 'a config source that names two objects',
    object: clusterManifest({ configFrom: [{ configMapName: 'a', secretName: 'b' }] }),
    problem: {
      field: 'spec.configFrom[0]',
      message: 'set exactly one of configMapName and secretName',
    },
  },
  {
    title: 'a system section',
    object: clusterManifest({ config: { topology: {} } }),
    problem: {
      field: 'spec.config.topology',
      message:
        'the section topology is reserved for the system: use the fields of this object instead',
    },
  },
];

/**
 * Manifests that the API server accepts, because its CEL validation rules cannot see the keys of free-form objects. The
 * operator rejects them, and reports that in a status condition.
 */
export const BEYOND_CEL: readonly ManifestCase[] = [
  {
    title: 'a section name that is not a valid file name',
    object: clusterManifest({ config: { '../secrets': {} } }),
    problem: {
      field: 'spec.config',
      message:
        'a section name consists of at most 128 letters, digits, dots, dashes and underscores',
    },
  },
];

/** Manifests that an earlier release has accepted, and this one rejects. Stored objects like these must stay editable. */
export const ONCE_VALID: readonly ManifestObject[] = [
  withTemplate({ resources: { requests: { memory: '1Gi' }, limits: { memory: '64Mi' } } }),
  clusterManifest({ failover: { mode: 'Eventual', fencing: { mode: 'Lease' } } }),
];

/** Resources at the edge of the rules, on the valid side. */
export const VALID_RESOURCES: readonly ManifestObject[] = [
  { requests: { cpu: '700m', memory: '1024Mi' }, limits: { cpu: '0.7', memory: '1Gi' } },
  { requests: { cpu: 1, memory: 201_326_592 }, limits: { cpu: '1000m', memory: '192Mi' } },
  { requests: { memory: '1Gi' }, limits: { cpu: 1 } },
  { limits: { memory: 0 } },
  {},
].map((resources) => withTemplate({ resources }));
