/**
 * Reads everything that one reconcile of a cluster depends on.
 *
 * Most objects come from caches. The API server is queried directly in two cases:
 * - The Cluster has no UUID in its status yet. The UUID is derived from the Cluster and its PVCs and can never change,
 *   so a stale cache must not decide it.
 * - An object that the operator needs is not in the cache. Before creating it, the operator must know whether someone
 *   else's object already has that name.
 */

import type { Clock } from '@tonearm/runtime/internal/foundation';
import type { KubeObject, StatefulSet } from '../api/kube-object.ts';
import { LABELS } from '../api/names.ts';
import { RESOURCES, type Resource } from '../api/resources.ts';
import { type Cluster, clusterSchema } from '../api/v1alpha1/cluster.ts';
import { type ReplicaSet, replicaSetSchema } from '../api/v1alpha1/replica-set.ts';
import { clusterUuidOf } from '../core/identity.ts';
import { buildServices } from '../core/resources/build-services.ts';
import { etcdName } from '../core/resources/names.ts';
import type { ClusterSnapshot, OperatorFacts, Remembered } from '../core/snapshot.ts';
import { wantedTemplated } from '../core/spec/wanted-sets.ts';
import type { TlsFacts } from '../core/tls/facts.ts';
import type { AccessRegistry, AdminApi } from '../ports/admin-api.ts';
import type { BackupApi } from '../ports/backup-api.ts';
import type { EtcdAdmin } from '../ports/etcd-admin.ts';
import type { Kube } from '../ports/kube.ts';
import type { ObjectCache } from '../ports/object-cache.ts';
import { BY_CLUSTER, type ClusterCaches, keyOfCluster, parseKey } from './cluster-caches.ts';
import { ConfigSourceReader } from './config-sources.ts';
import { readNetworkPolicies } from './network-policies.ts';
import type { NodeStates } from './node-states.ts';
import type { NodeZones } from './node-zones.ts';
import { DestinationObserver } from './observe-destination.ts';
import { observeEtcd } from './observe-etcd.ts';
import { InstanceObserver, isInstance } from './observe-instances.ts';
import { observePodReferences } from './observe-pod-references.ts';
import { RestoreObserver } from './observe-restore.ts';
import { readOwnSecrets } from './own-secrets.ts';
import type { PodRejections } from './pod-rejections.ts';
import { RowCounts } from './row-counts.ts';
import { etcdAccess, instanceAccess } from './tls/access.ts';
import type { TlsObserver } from './tls/observe-tls.ts';
import { readUserPasswords } from './user-passwords.ts';
import type { VolumeReach } from './volume-reach.ts';
import type { VolumeStates } from './volume-states.ts';

export interface ClusterObserverOptions {
  readonly kube: Kube;
  readonly caches: ClusterCaches;
  readonly admin: AdminApi;
  readonly backups?: BackupApi;
  readonly etcd: EtcdAdmin;
  readonly clock: Clock;
  readonly operator: OperatorFacts;
  /** Reads certificates and passes them to the admin API client. If this option is omitted, no cluster uses TLS. */
  readonly tls?: { readonly observer: TlsObserver; readonly registry: AccessRegistry };
  /** These read the zones and the states of Kubernetes nodes. If both are omitted, the operator reads no nodes. */
  readonly nodeZones?: NodeZones | undefined;
  readonly nodeStates?: NodeStates | undefined;
  readonly volumeStates?: VolumeStates | undefined;
  readonly volumeReach?: VolumeReach | undefined;
  readonly podRejections?: PodRejections | undefined;
}

export type Observed =
  | { readonly kind: 'snapshot'; readonly snapshot: ClusterSnapshot }
  /** The Cluster is deleted or being deleted. Its remaining ReplicaSets may still need their finalizers removed. */
  | { readonly kind: 'gone' }
  /**
   * The stored Cluster fails this operator's validation, for example because it was stored under another CRD version.
   */
  | { readonly kind: 'invalid'; readonly cluster: Cluster; readonly reason: string };

export class ClusterObserver {
  readonly #options: ClusterObserverOptions;
  readonly #instances: InstanceObserver;
  readonly #rowCounts: RowCounts;
  readonly #sources: ConfigSourceReader;
  readonly #destinations: DestinationObserver | undefined;
  readonly #restores: RestoreObserver | undefined;

  constructor(options: ClusterObserverOptions) {
    this.#options = options;
    this.#instances = new InstanceObserver(options.admin);
    this.#rowCounts = new RowCounts(options.admin);
    this.#sources = new ConfigSourceReader(options.kube);
    this.#destinations =
      options.backups && new DestinationObserver(options.backups, this.#sources, options.clock);
    this.#restores =
      options.backups && new RestoreObserver(options.backups, this.#sources, options.clock);
  }

  async observe(key: string, remembered: Remembered): Promise<Observed> {
    const found = await this.#cluster(key);
    if (found === undefined || found.metadata.deletionTimestamp !== undefined) {
      this.#options.tls?.registry.setAccess(key, undefined);
      this.#rowCounts.forget(key);
      this.#destinations?.forget(key);
      return { kind: 'gone' };
    }
    const parsed = clusterSchema.safeParse(found);
    if (!parsed.success) {
      const issue = parsed.error.issues[0];
      const reason = `${issue?.path.join('.') ?? ''}: ${issue?.message ?? ''}`;
      return { kind: 'invalid', cluster: found, reason };
    }
    const snapshot = await this.#snapshot(parsed.data, remembered);
    return { kind: 'snapshot', snapshot: await this.#complete(snapshot) };
  }

  /** Adds the facts whose need follows from the rest of the snapshot. */
  async #complete(seen: ClusterSnapshot): Promise<ClusterSnapshot> {
    const unreachableVolumes = await this.#options.volumeReach?.of(seen);
    const snapshot = { ...seen, unreachableVolumes };
    const volumes = await this.#options.volumeStates?.withMisfits(snapshot);
    const offer = (await this.#options.tls?.observer.offer(snapshot)) ?? {};
    const localVolumes = await this.#options.volumeStates?.localOnes(snapshot);
    const countedSpaces = await this.#rowCounts.of(snapshot);
    return {
      ...snapshot,
      volumes,
      localVolumes,
      countedSpaces,
      tls: { stored: snapshot.tls?.stored, offer },
    };
  }

  async #snapshot(cluster: Cluster, remembered: Remembered): Promise<ClusterSnapshot> {
    const { kube, etcd, caches, clock, operator, nodeZones, nodeStates, podRejections } =
      this.#options;
    const key = keyOfCluster(cluster.metadata);
    const { namespace } = parseKey(key);
    const claims = await this.#pvcs(cluster, key);
    const pods = caches.pods.byIndex(BY_CLUSTER, key);
    const clusterUuid = clusterUuidOf({ cluster, claims });
    const objects = await this.#objects(cluster, key);
    const cookie = await this.#sources.readCookie(cluster, namespace);
    const tls = await this.#storedTls(cluster, clusterUuid);
    const [view, etcdStatuses] = await Promise.all([
      this.#instances.observe(pods, clusterUuid),
      observeEtcd(etcd, cluster, pods, etcdAccess({ cluster, tls })),
    ]);
    const hasEtcd = objects.services.some(
      ({ metadata }) => metadata.name === etcdName(cluster.metadata.name),
    );
    const destination = await this.#destinations?.observe({ cluster, ...view }, clusterUuid);
    const nodes = view.instances.map(({ node }) => node);
    return {
      nowMs: clock.wallMs(),
      // `operator` is copied, because its `publicKey` getter follows key rotations and a snapshot must not change.
      operator: { ...operator },
      cluster,
      ...objects,
      networkPolicies: await readNetworkPolicies(kube, cluster, hasEtcd),
      etcdStatuses,
      pods,
      claims,
      cookie,
      ownSecrets: await readOwnSecrets(kube, { cluster, claims, pods }),
      tls,
      providerCredentials: await this.#sources.readCredentials(cluster, namespace),
      configSources: await this.#sources.readSections(cluster, namespace),
      userPasswords: await readUserPasswords(kube, cluster, namespace),
      ssoSources: await this.#sources.readSso(cluster),
      podReferences: await observePodReferences(kube, cluster, pods),
      ...view,
      managedInstances: caches.pods.list().filter(isInstance).length,
      destination,
      restore: await this.#restores?.observe({ cluster, ...view, destination }, clusterUuid),
      nodeZones: (await nodeZones?.of(nodes)) ?? new Map<string, string>(),
      cordonedNodes: new Set<string>(),
      ...(await nodeStates?.of(pods)),
      volumes: await this.#options.volumeStates?.of({
        cluster,
        claims,
        pods,
        etcdStatuses,
        ...view,
      }),
      podRejections: (await podRejections?.of(objects.statefulSets, pods)) ?? new Map(),
      ...remembered,
    };
  }

  /**
   * Reads the cluster's stored certificates and registers them with the admin API client. This must run before the
   * instances are queried, because it determines whether the client uses TLS.
   */
  async #storedTls(cluster: Cluster, clusterUuid: string): Promise<TlsFacts> {
    const { observer, registry } = this.#options.tls ?? {};
    const tls = { stored: await observer?.readStored(cluster, clusterUuid), offer: {} };
    registry?.setAccess(keyOfCluster(cluster.metadata), instanceAccess({ cluster, tls }));
    return tls;
  }

  async #cluster(key: string): Promise<Cluster | undefined> {
    const { caches, kube } = this.#options;
    const known = caches.clusters.get(parseKey(key));
    if (known?.status?.uuid !== undefined) return known;
    return kube.get(RESOURCES.clusters, parseKey(key));
  }

  async #pvcs(cluster: Cluster, key: string): Promise<ClusterSnapshot['claims']> {
    const { caches, kube } = this.#options;
    if (cluster.status?.uuid !== undefined) return caches.claims.byIndex(BY_CLUSTER, key);
    const { namespace, name } = parseKey(key);
    const labelSelector = `${LABELS.cluster}=${name}`;
    const { items } = await kube.list(RESOURCES.claims, { namespace, labelSelector });
    return items;
  }

  async #objects(
    cluster: Cluster,
    key: string,
  ): Promise<
    Pick<
      ClusterSnapshot,
      'replicaSets' | 'unsizedSets' | 'statefulSets' | 'services' | 'disruptionBudgets'
    >
  > {
    const { caches } = this.#options;
    const etcd = etcdName(cluster.metadata.name);
    const templated = wantedTemplated({ cluster }).map(({ name }) => name);
    const replicaSets = await this.#withNames(RESOURCES.replicaSets, caches.replicaSets, {
      key,
      names: templated,
    });
    const statefulSets = await this.#withNames<StatefulSet>(
      RESOURCES.statefulSets,
      caches.statefulSets,
      { key, names: [etcd, ...replicaSets.map(({ metadata }) => metadata.name)] },
    );
    const services = await this.#withNames(RESOURCES.services, caches.services, {
      key,
      names: [etcd, ...buildServices(cluster).map(({ metadata }) => metadata.name)],
    });
    const disruptionBudgets = await this.#withNames(
      RESOURCES.disruptionBudgets,
      caches.disruptionBudgets,
      { key, names: statefulSets.map(({ metadata }) => metadata.name) },
    );
    return {
      replicaSets: replicaSets.map(withDefaults),
      unsizedSets: replicaSets
        .filter(({ spec }) => !Object.hasOwn(spec, 'replicas'))
        .map(({ metadata }) => metadata.name),
      statefulSets,
      services,
      disruptionBudgets,
    };
  }

  /**
   * Returns the cluster's cached objects of one kind. Each of `wanted.names` that is not among them is fetched from the
   * API server, so the result also has objects of those names that belong to someone else.
   */
  async #withNames<T extends KubeObject>(
    resource: Resource<T>,
    cache: ObjectCache<T>,
    wanted: { readonly key: string; readonly names: readonly string[] },
  ): Promise<readonly T[]> {
    const { kube } = this.#options;
    const { namespace } = parseKey(wanted.key);
    const ours = cache.byIndex(BY_CLUSTER, wanted.key);
    const known = new Set(ours.map(({ metadata }) => metadata.name));
    const found: T[] = [...ours];
    for (const name of wanted.names.filter((one) => !known.has(one))) {
      const object = await kube.get(resource, { name, namespace });
      if (object !== undefined) found.push(object);
    }
    return found;
  }
}

/** Fills in the schema's defaults, because a stored object lacks those that were added after its last write. */
function withDefaults(replicaSet: ReplicaSet): ReplicaSet {
  const parsed = replicaSetSchema.safeParse(replicaSet);
  return parsed.success ? parsed.data : replicaSet;
}
