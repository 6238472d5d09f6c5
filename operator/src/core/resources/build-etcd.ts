/**
 * Builds the managed etcd: a StatefulSet with retained PVCs, and the headless Service through which its members find
 * each other. `core/etcd/` decides which members there are.
 */
import { hashJson } from '@tonearm/runtime/internal/config';
import { dialsTls, type TlsMode } from '@tonearm/runtime/internal/contract';
import type { PodSpec, StatefulSet } from '../../api/kube-object.ts';
import { LABELS } from '../../api/names.ts';
import type { Cluster } from '../../api/v1alpha1/cluster.ts';
import { toJson } from '../config-draft.ts';
import { ETCD_STORAGE_FLAGS } from '../etcd/plan-maintenance.ts';
import { withStartGate } from '../etcd/start-gate.ts';
import {
  type EtcdTls,
  etcdListenFlags,
  etcdTlsEnvironment,
  etcdTlsVolume,
  peerUrl,
} from '../tls/etcd-tls.ts';
import type { Intent, Reason } from '../verdict.ts';
import { checkPodTemplate } from './check-pod-template.ts';
import { clusterLabels, ownerlessLabels } from './labels.ts';
import { OPAQUE } from './mesh.ts';
import {
  etcdName,
  MEMORY,
  namespaceOf,
  PORTS,
  PVC_LABELS,
  podName,
  TLS_MOUNT,
  TLS_VOLUME,
} from './names.ts';
import { ownerReference } from './owner.ts';
import { podSecurityContext, selectPeers, spreadAffinity } from './pod-defaults.ts';
import {
  customizePodTemplate,
  type Fields,
  type Overlay,
  type PodTemplate,
} from './pod-overlay.ts';
import { keptPvcTemplates } from './pvc-templates.ts';

export interface DesiredEtcd {
  readonly cluster: Cluster;
  readonly clusterUuid: string;
  readonly replicas: number;
  /**
   * The ordinals of the members of the running etcd cluster. A member that starts without data joins these members. If
   * the field is omitted, the members bootstrap a new etcd cluster.
   */
  readonly joining?: readonly number[];
  readonly isRebuilding?: boolean;
  readonly image: string;
  readonly tls?: EtcdTls | undefined;
  readonly platformAssignsUser?: boolean | undefined;
  /** Set while the volumes stay where the spec's pods could not reach them. The pods then keep this placement. */
  readonly placedLike?: PodTemplate | undefined;
  /** The existing StatefulSet, from which immutable fields are copied. */
  readonly found: StatefulSet | undefined;
}

const VOLUME_SIZE = '2Gi';
/**
 * The default requests and limits of an etcd pod. They are set because a namespace with a ResourceQuota rejects pods
 * that have none. The etcd of a small cluster uses about a tenth of them.
 */
const RESOURCES = {
  requests: { cpu: '100m', memory: '128Mi' },
  limits: { cpu: '1', memory: '1Gi' },
};
const DATA_MOUNT = '/var/lib/etcd';

export function etcdEndpoints(
  cluster: Cluster,
  replicas: number,
  mode?: TlsMode,
): readonly string[] {
  const scheme = dialsTls(mode) ? 'https' : 'http';
  return ordinals(replicas).map(
    (ordinal) => `${scheme}://${memberHost(cluster, ordinal)}:${PORTS.etcdClient}`,
  );
}

export function etcdPeerUrl(cluster: Cluster, ordinal: number, mode?: TlsMode): string {
  return peerUrl(memberHost(cluster, ordinal), dialsTls(mode));
}

/** The value of a command-line flag of the etcd container. */
export function etcdFlag(spec: PodSpec | undefined, flag: string): string | undefined {
  const command = spec?.containers.find(({ name }) => name === 'etcd')?.command;
  return command?.find((word) => word.startsWith(`--${flag}=`))?.slice(flag.length + 3);
}

export function buildEtcdService(cluster: Cluster): Intent {
  const name = etcdName(cluster.metadata.name);
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: {
      name,
      namespace: namespaceOf(cluster),
      labels: clusterLabels(cluster.metadata.name, 'etcd'),
      ownerReferences: [ownerReference(cluster)],
    },
    spec: {
      clusterIP: 'None',
      // DNS must list pods that are not ready, because etcd members become ready only after they reach each other.
      publishNotReadyAddresses: true,
      selector: etcdSelector(cluster),
      ports: [
        {
          name: 'client',
          port: PORTS.etcdClient,
          targetPort: 'client',
          protocol: 'TCP',
          ...OPAQUE,
        },
        { name: 'peer', port: PORTS.etcdPeer, targetPort: 'peer', protocol: 'TCP', ...OPAQUE },
        // A mesh proxy encrypts only traffic to declared ports. The target is a number, because pods without TLS
        // have no port with this name.
        {
          name: 'peer-tls',
          port: PORTS.etcdPeerTls,
          targetPort: PORTS.etcdPeerTls,
          protocol: 'TCP',
          ...OPAQUE,
        },
      ],
    },
  };
}

export function buildEtcdStatefulSet(desired: DesiredEtcd): Intent {
  const { cluster } = desired;
  const { size = VOLUME_SIZE, storageClassName } =
    cluster.spec.failover.stateProvider?.etcd?.managed?.volume ?? {};
  const name = etcdName(cluster.metadata.name);
  const labels = clusterLabels(cluster.metadata.name, 'etcd');
  return {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: {
      name,
      namespace: namespaceOf(cluster),
      labels,
      ...(desired.isRebuilding === true ? { annotations: { [MEMORY.etcdRebuild]: 'true' } } : {}),
      ownerReferences: [ownerReference(cluster)],
    },
    spec: {
      replicas: desired.replicas,
      serviceName: name,
      podManagementPolicy: 'Parallel',
      updateStrategy: { type: 'OnDelete' },
      revisionHistoryLimit: 5,
      persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Retain', whenScaled: 'Retain' },
      selector: { matchLabels: etcdSelector(cluster) },
      template: buildPodTemplate(desired),
      volumeClaimTemplates: keptPvcTemplates(desired.found) ?? [
        {
          metadata: {
            name: 'data',
            labels: {
              ...ownerlessLabels(cluster.metadata.name, 'etcd'),
              [PVC_LABELS.clusterUuid]: desired.clusterUuid,
            },
          },
          spec: {
            accessModes: ['ReadWriteOnce'],
            ...(storageClassName === undefined ? {} : { storageClassName }),
            resources: { requests: { storage: size } },
          },
        },
      ],
    },
  };
}

export function etcdSelector(cluster: Cluster): Record<string, string> {
  return { [LABELS.cluster]: cluster.metadata.name, [LABELS.component]: 'etcd' };
}

/** Validates the spec's settings for the etcd pods. Returns why they are invalid, or undefined if they are valid. */
export function checkEtcdPods(cluster: Cluster): Reason | undefined {
  const message = checkPodTemplate(basePodTemplate(sampleOf(cluster)), overlaysOf(cluster));
  return message === undefined ? undefined : { reason: 'PodTemplateInvalid', message };
}

/** Returns what the spec's settings make of an etcd pod, or undefined if they are invalid. */
export function etcdPodTemplate(cluster: Cluster): PodTemplate | undefined {
  return checkEtcdPods(cluster) === undefined ? buildPodTemplate(sampleOf(cluster)) : undefined;
}

function sampleOf(cluster: Cluster): DesiredEtcd {
  return { cluster, clusterUuid: '', replicas: 1, image: 'etcd', found: undefined };
}

/** The hash of the settings is kept too, so that such a pod still counts as outdated. */
function keepPlacement(template: PodTemplate, former: PodTemplate | undefined): PodTemplate {
  if (former === undefined) return template;
  const { nodeSelector, tolerations, affinity } = former.spec;
  const { [MEMORY.etcdSettings]: _, ...others } = template.metadata.annotations ?? {};
  const settings = former.metadata.annotations?.[MEMORY.etcdSettings];
  const annotations = { ...others, ...(settings && { [MEMORY.etcdSettings]: settings }) };
  return {
    metadata: { ...template.metadata, annotations },
    spec: { ...template.spec, nodeSelector, tolerations, affinity },
  };
}

function overlaysOf({ spec }: Cluster): readonly Overlay[] {
  const patch = spec.failover.stateProvider?.etcd?.managed?.podTemplate;
  return [{ field: 'spec.failover.stateProvider.etcd.managed.podTemplate', patch }];
}

function buildPodTemplate(desired: DesiredEtcd): PodTemplate {
  const { cluster, replicas, joining } = desired;
  const merged = customizePodTemplate(basePodTemplate(desired), overlaysOf(cluster));
  const template = keepPlacement(selectPeers(merged, etcdSelector(cluster)), desired.placedLike);
  const isForming = joining === undefined && replicas > 1;
  return isForming ? { ...template, spec: withStartGate(template.spec) } : template;
}

function basePodTemplate(desired: DesiredEtcd): PodTemplate {
  const { cluster, tls } = desired;
  const labels = clusterLabels(cluster.metadata.name, 'etcd');
  const annotations = {
    ...settingsAnnotation(cluster),
    ...(tls && { [MEMORY.etcdTls]: tls.stamp }),
  };
  const metadata = Object.keys(annotations).length === 0 ? { labels } : { labels, annotations };
  return {
    metadata,
    spec: tls === undefined ? buildPodSpec(desired) : withTls(desired, buildPodSpec(desired)),
  };
}

function withTls({ cluster, image }: DesiredEtcd, spec: PodSpec): PodSpec {
  const port = { name: 'peer-tls', containerPort: PORTS.etcdPeerTls, protocol: 'TCP' } as const;
  const mount = { name: TLS_VOLUME, mountPath: TLS_MOUNT, readOnly: true };
  return {
    ...spec,
    containers: spec.containers.map(
      ({ env = [], ports = [], volumeMounts = [], ...container }) => ({
        ...container,
        env: [...env, ...etcdTlsEnvironment(image)],
        ports: [...ports, port],
        volumeMounts: [...volumeMounts, mount],
      }),
    ),
    volumes: [etcdTlsVolume(cluster)],
  };
}

/** The fields of `spec.failover.stateProvider.etcd.managed` that can change without restarting the etcd pods. */
const LIVE_SETTINGS: readonly string[] = ['replicas', 'networkPolicy', 'volume'];

/**
 * Returns the pod annotation with a hash of the etcd settings. The operator restarts a pod whose annotation differs.
 * There is none if the spec has no settings. Adding one would restart those pods when the operator is upgraded.
 */
function settingsAnnotation(cluster: Cluster): Record<string, string> {
  const settings = Object.entries(cluster.spec.failover.stateProvider?.etcd?.managed ?? {}).filter(
    ([field]) => !LIVE_SETTINGS.includes(field),
  );
  if (settings.length === 0) return {};
  const hash = hashJson(toJson(Object.fromEntries(settings))).slice(0, 16);
  return { [MEMORY.etcdSettings]: hash };
}

function buildPodSpec(desired: DesiredEtcd): PodSpec {
  return {
    automountServiceAccountToken: false,
    terminationGracePeriodSeconds: 30,
    securityContext: podSecurityContext(desired.platformAssignsUser === true),
    affinity: spreadAffinity(etcdSelector(desired.cluster)),
    ...ownNameAlias(desired),
    containers: [
      {
        name: 'etcd',
        image: desired.image,
        command: ['etcd', ...buildArguments(desired)],
        env: [{ name: 'POD_NAME', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } }],
        ports: [
          { name: 'client', containerPort: PORTS.etcdClient, protocol: 'TCP' },
          { name: 'peer', containerPort: PORTS.etcdPeer, protocol: 'TCP' },
          { name: 'metrics', containerPort: PORTS.etcdMetrics, protocol: 'TCP' },
        ],
        resources:
          desired.cluster.spec.failover.stateProvider?.etcd?.managed?.resources ?? RESOURCES,
        volumeMounts: [{ name: 'data', mountPath: DATA_MOUNT }],
        // With `serializable`, the liveness probe checks only this member, so a lost quorum does not restart it. The
        // NOSPACE alarm is excluded because a restart frees no space.
        livenessProbe: probe('/health?serializable=true&exclude=NOSPACE', {
          periodSeconds: 10,
          failureThreshold: 6,
        }),
        readinessProbe: probe('/health', { periodSeconds: 2, failureThreshold: 3 }),
        securityContext: {
          allowPrivilegeEscalation: false,
          readOnlyRootFilesystem: true,
          capabilities: { drop: ['ALL'] },
        },
      },
    ],
  };
}

/**
 * Lets the member of a one-member etcd find its own name without DNS. At its first start, etcd 3.4 looks that name up
 * before Kubernetes has published it. DNS caches then hide the name for half a minute, from the instances too, and etcd
 * exits. A larger etcd cannot have the alias, because all members share one pod template. It has a start gate instead.
 */
function ownNameAlias({ cluster, replicas }: DesiredEtcd): Fields {
  if (replicas !== 1) return {};
  return { hostAliases: [{ ip: '127.0.0.1', hostnames: [memberHost(cluster, 0)] }] };
}

interface ProbeTiming {
  readonly periodSeconds: number;
  readonly failureThreshold: number;
}

function probe(path: string, timing: ProbeTiming): Record<string, unknown> {
  return { httpGet: { path, port: 'metrics' }, timeoutSeconds: 5, ...timing };
}

function buildArguments({
  cluster,
  clusterUuid,
  replicas,
  joining,
  tls,
}: DesiredEtcd): readonly string[] {
  const own = `$(POD_NAME).${domain(cluster)}`;
  const members = (joining ?? ordinals(replicas)).map((ordinal) => {
    const member = podName(etcdName(cluster.metadata.name), ordinal);
    return `${member}=${etcdPeerUrl(cluster, ordinal, tls?.mode)}`;
  });
  return [
    '--name=$(POD_NAME)',
    `--data-dir=${DATA_MOUNT}/data`,
    ...etcdListenFlags(tls?.mode ?? 'off', own),
    `--listen-metrics-urls=http://0.0.0.0:${PORTS.etcdMetrics}`,
    `--initial-cluster=${members.join(',')}`,
    `--initial-cluster-state=${joining === undefined ? 'new' : 'existing'}`,
    `--initial-cluster-token=${clusterUuid}`,
    ...ETCD_STORAGE_FLAGS,
  ];
}

function domain(cluster: Cluster): string {
  return `${etcdName(cluster.metadata.name)}.${namespaceOf(cluster)}.svc`;
}

export function memberHost(cluster: Cluster, ordinal: number): string {
  return `${podName(etcdName(cluster.metadata.name), ordinal)}.${domain(cluster)}`;
}

function ordinals(count: number): readonly number[] {
  return Array.from({ length: count }, (_, ordinal) => ordinal);
}
