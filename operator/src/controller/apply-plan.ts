/**
 * Carries out the plan that one reconcile of a Cluster has produced.
 *
 * The statuses of the Cluster and its ReplicaSets are written first. They record the plan's decisions, which later
 * reconciles rely on. The plan's actions then run in order.
 *
 * If Kubernetes, etcd or an instance rejects an action (see `RefusedActions`), the remaining actions still run, and the
 * next reconcile reports the rejection. Any other error stops the remaining actions.
 */

import type { KubeObject } from '../api/kube-object.ts';
import { ANNOTATIONS, FIELD_MANAGERS, FINALIZER } from '../api/names.ts';
import { RESOURCES, type Resource } from '../api/resources.ts';
import type { Cluster, ClusterStatus } from '../api/v1alpha1/cluster.ts';
import type { ReplicaSet, ReplicaSetStatus } from '../api/v1alpha1/replica-set.ts';
import { withMemory } from '../core/diff/needs-apply.ts';
import type { EtcdAction } from '../core/etcd/facts.ts';
import { GATE_OPEN } from '../core/etcd/start-gate.ts';
import { clusterUuidOf } from '../core/identity.ts';
import type { ClusterPlan } from '../core/plan-cluster.ts';
import { repairEvent } from '../core/repair/step.ts';
import { withTrackedMetadata } from '../core/resources/inherited-metadata.ts';
import { ownerlessLabels } from '../core/resources/labels.ts';
import { MEMORY, namespaceOf } from '../core/resources/names.ts';
import type { ClusterSnapshot } from '../core/snapshot.ts';
import type { StatusUpdate } from '../core/status/health-update.ts';
import type { Action, AppliedKind, Intent, VolumeAction } from '../core/verdict.ts';
import type { AdminApi, AdminTarget } from '../ports/admin-api.ts';
import type { BackupApi } from '../ports/backup-api.ts';
import type { EtcdAdmin } from '../ports/etcd-admin.ts';
import type { EventRecorder } from '../ports/events.ts';
import { type Kube, KubeError } from '../ports/kube.ts';
import type { ObjectCache } from '../ports/object-cache.ts';
import { applyMetadata } from './apply-metadata.ts';
import { applyToVolume } from './apply-volumes.ts';
import type { ChangeDriver } from './change-driver.ts';
import { type ClusterCaches, keyOfCluster } from './cluster-caches.ts';
import type { RefusedActions } from './refused-actions.ts';
import { encodeBase64 } from './secret-data.ts';
import type { SetRestores } from './set-restores.ts';
import { StatusWriter } from './status-writer.ts';
import { etcdAccess } from './tls/access.ts';
import { applyTls } from './tls/apply-tls.ts';

export interface PlanApplierOptions {
  readonly kube: Kube;
  readonly caches: ClusterCaches;
  readonly admin: AdminApi;
  readonly backups?: BackupApi;
  readonly setRestores?: SetRestores;
  readonly etcd: EtcdAdmin;
  readonly driver: ChangeDriver;
  readonly recorder: EventRecorder;
  readonly refused: RefusedActions;
  /** Returns a new random cluster cookie, the secret with which instances authenticate to each other. */
  readonly makeCookie: () => string;
}

type InstanceAction = Extract<
  Action,
  { kind: 'promote' | 'restore' | 'restore-sets' | 'tell-expelled' | 'finish-change' | 'change' }
>;
type ObjectAction = Exclude<Action, InstanceAction>;

/**
 * If deleting or evicting a pod fails with one of these HTTP statuses, a later reconcile decides again. Either the pod
 * has changed since it was read (409), or its PodDisruptionBudget allows no eviction now (429).
 */
const DECIDE_AGAIN = [409, 429];

const WITHDRAWN = {
  'withdraw-accepted-loss': ANNOTATIONS.acceptDataLoss,
  'withdraw-restore': ANNOTATIONS.restoreFromBackup,
} as const;

export class PlanApplier {
  readonly statuses: StatusWriter;
  readonly #options: PlanApplierOptions;

  constructor(options: PlanApplierOptions) {
    this.#options = options;
    this.statuses = new StatusWriter(options.kube, options.recorder);
  }

  async writeStatuses(update: StatusUpdate, snapshot: ClusterSnapshot): Promise<void> {
    if (update.status !== undefined) await this.tellCluster(snapshot.cluster, update.status);
    for (const [name, status] of update.replicaSetStatuses) {
      const object = snapshot.replicaSets.find(({ metadata }) => metadata.name === name);
      if (object !== undefined) await this.tellReplicaSet(object, status);
    }
  }

  /** Returns false if Kubernetes or an instance rejected any action. The plan's statuses must be written already. */
  async runActions(
    plan: ClusterPlan,
    snapshot: ClusterSnapshot,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { refused } = this.#options;
    const key = keyOfCluster(snapshot.cluster.metadata);
    let isAccepted = true;
    for (const action of plan.actions) {
      signal.throwIfAborted();
      const run = async (): Promise<void> => this.#act(action, snapshot, signal);
      if (!(await refused.attempt(key, action, run))) isAccepted = false;
    }
    return isAccepted;
  }

  async tellCluster(object: Cluster, status: ClusterStatus): Promise<void> {
    const { caches } = this.#options;
    caches.clusters.offer(await this.statuses.write(RESOURCES.clusters, object, status));
  }

  async tellReplicaSet(object: ReplicaSet, status: ReplicaSetStatus): Promise<void> {
    const { caches } = this.#options;
    caches.replicaSets.offer(await this.statuses.write(RESOURCES.replicaSets, object, status));
  }

  async dropFinalizer(namespace: string, name: string): Promise<void> {
    const found = await this.#options.kube.get(RESOURCES.replicaSets, { namespace, name });
    const finalizers = found?.metadata.finalizers ?? [];
    if (!finalizers.includes(FINALIZER)) return;
    const resourceVersion = found?.metadata.resourceVersion;
    const others = finalizers.filter((one) => one !== FINALIZER);
    await this.#patchMetadata({ namespace, name }, { resourceVersion, finalizers: others });
  }

  async #act(action: Action, snapshot: ClusterSnapshot, signal: AbortSignal): Promise<void> {
    switch (action.kind) {
      case 'promote':
      case 'restore':
      case 'restore-sets':
      case 'tell-expelled':
      case 'finish-change':
      case 'change':
        await this.#askInstances(action, snapshot, signal);
        return;
      default:
        await this.#writeObject(action, snapshot);
    }
  }

  async #askInstances(
    action: InstanceAction,
    snapshot: ClusterSnapshot,
    signal: AbortSignal,
  ): Promise<void> {
    const { admin, driver } = this.#options;
    const { cluster, config } = snapshot;
    const key = keyOfCluster(cluster.metadata);
    const clusterUuid = clusterUuidOf(snapshot);
    const at = (address: string): AdminTarget => ({ address, cluster: key, clusterUuid });
    switch (action.kind) {
      case 'promote': {
        const { address, replicaSetUuid, to } = action;
        return admin.promote(at(address), { replicaSetUuid, to });
      }
      case 'restore':
        return this.#options.backups?.startRestore(at(action.address), action.request);
      case 'restore-sets':
        return this.#options.setRestores?.advance(at(action.address), action);
      case 'tell-expelled':
        if (config === undefined) return;
        return admin.expelled(at(action.address), config);
      case 'finish-change':
        return driver.finish(action.addresses.map(at), action.changeId);
      case 'change': {
        const roles = snapshot.roles ?? [];
        await driver.drive({ key, clusterUuid, active: config, roles, action }, signal);
        return;
      }
      default:
        return action satisfies never;
    }
  }

  async #writeObject(action: ObjectAction, snapshot: ClusterSnapshot): Promise<void> {
    const { kube } = this.#options;
    const namespace = namespaceOf(snapshot.cluster);
    switch (action.kind) {
      case 'apply':
        return this.#applyObject(snapshot.cluster, action);
      case 'create-cookie':
        return this.#createCookie(snapshot.cluster, action);
      case 'publish-operator-key':
        return this.#publishKey(namespace, action);
      case 'write-secret':
      case 'request-certificate':
        return applyTls(kube, snapshot.cluster, action);
      case 'scale': {
        const name = { namespace, name: action.replicaSet };
        return kube.scale(RESOURCES.replicaSets, name, action.replicas);
      }
      case 'size-replica-set':
        return this.#sizeReplicaSet(namespace, action);
      case 'patch-metadata':
        return applyMetadata(this.#options, namespace, action);
      case 'discard':
        return this.#discard(namespace, action);
      case 'resize-claim':
      case 'retain-volume':
      case 'delete-claim':
        return this.#changeVolume(snapshot, action);
      case 'delete': {
        const preconditions = { uid: action.uid };
        const options = { preconditions, propagation: 'Background' } as const;
        await kube.delete(RESOURCES[action.resource], { namespace, name: action.name }, options);
        return;
      }
      case 'evict-pod':
      case 'delete-pod':
        return this.#removePod(namespace, action);
      case 'annotate-pod':
        return this.#annotatePod(namespace, action);
      case 'add-finalizer':
        return this.#addFinalizer(namespace, action.name);
      case 'drop-finalizer':
        return this.dropFinalizer(namespace, action.name);
      case 'withdraw-accepted-loss':
      case 'withdraw-restore':
        return this.#patchMetadata(
          { namespace, name: action.name },
          { annotations: { [WITHDRAWN[action.kind]]: null } },
        );
      case 'etcd':
        return this.#changeEtcd(snapshot, action);
      case 'retry-pods':
        return this.#retryPods(namespace, action);
      case 'open-start-gate':
        return this.#openStartGate({ namespace, name: action.name });
      case 'event':
        this.#record(action, snapshot);
        return;
      default:
        return action satisfies never;
    }
  }

  async #changeEtcd(
    snapshot: ClusterSnapshot,
    { call, deleteClaim, deletePod }: EtcdAction,
  ): Promise<void> {
    const { etcd, kube } = this.#options;
    const namespace = namespaceOf(snapshot.cluster);
    if (call !== undefined) await etcd.perform(call, etcdAccess(snapshot));
    for (const [resource, object] of [
      [RESOURCES.claims, deleteClaim],
      [RESOURCES.pods, deletePod],
    ] as const) {
      if (object === undefined) continue;
      const preconditions = { uid: object.uid };
      await kube.delete(resource, { namespace, name: object.name }, { preconditions });
    }
  }

  async #openStartGate(pod: { readonly namespace: string; readonly name: string }): Promise<void> {
    const body = { metadata: { annotations: { [MEMORY.etcdStartGate]: GATE_OPEN } } };
    await this.#options.kube.patch(RESOURCES.pods, pod, {
      patch: { kind: 'merge', body },
      options: { fieldManager: FIELD_MANAGERS.spec },
    });
  }

  async #applyObject(cluster: Cluster, action: Extract<Action, { kind: 'apply' }>): Promise<void> {
    const stored = await this.#applyTo(action.resource, withMemory(action.intent));
    this.#options.refused.noteStored(keyOfCluster(cluster.metadata), action, stored);
  }

  async #applyTo(resource: AppliedKind, intent: Intent): Promise<KubeObject> {
    const { caches } = this.#options;
    switch (resource) {
      case 'replicaSets':
        return this.#applyAs(RESOURCES.replicaSets, caches.replicaSets, intent);
      case 'statefulSets':
        return this.#applyAs(RESOURCES.statefulSets, caches.statefulSets, intent);
      case 'services':
        return this.#applyAs(RESOURCES.services, caches.services, intent);
      case 'disruptionBudgets':
        return this.#applyAs(RESOURCES.disruptionBudgets, caches.disruptionBudgets, intent);
      case 'networkPolicies':
        return this.#applyAs(RESOURCES.networkPolicies, undefined, intent);
      default:
        return resource satisfies never;
    }
  }

  async #applyAs<T extends KubeObject>(
    resource: Resource<T>,
    cache: ObjectCache<T> | undefined,
    intent: Intent,
  ): Promise<KubeObject> {
    const options = { fieldManager: FIELD_MANAGERS.spec, force: true };
    const stored = await this.#options.kube.apply(resource, intent, options);
    cache?.offer(stored);
    return stored;
  }

  /**
   * Creates the Secret with the cluster cookie, the shared secret of the instances. The PVCs outlive a deleted Cluster,
   * and the Secret must last as long as they do. It therefore has no owner, so Kubernetes does not delete it with the
   * Cluster.
   */
  async #createCookie(
    cluster: Cluster,
    { name, keys }: Extract<Action, { kind: 'create-cookie' }>,
  ): Promise<void> {
    const { kube, makeCookie } = this.#options;
    const labels = ownerlessLabels(cluster.metadata.name, 'cluster');
    await kube.create(RESOURCES.secrets, {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: withTrackedMetadata(cluster, { name, namespace: namespaceOf(cluster), labels }),
      type: 'Opaque',
      data: { cookie: encodeBase64(makeCookie()), 'operator-keys': encodeBase64(keys) },
    });
  }

  async #publishKey(
    namespace: string,
    { name, keys }: Extract<Action, { kind: 'publish-operator-key' }>,
  ): Promise<void> {
    const body = { data: { 'operator-keys': encodeBase64(keys) } };
    await this.#options.kube.patch(
      RESOURCES.secrets,
      { namespace, name },
      { patch: { kind: 'merge', body }, options: { fieldManager: FIELD_MANAGERS.spec } },
    );
  }

  async #sizeReplicaSet(
    namespace: string,
    { name, resourceVersion, replicas, annotations }: Extract<Action, { kind: 'size-replica-set' }>,
  ): Promise<void> {
    const { kube, caches } = this.#options;
    const body = { metadata: { resourceVersion, annotations }, spec: { replicas } };
    const patch = { kind: 'merge', body } as const;
    const options = { fieldManager: FIELD_MANAGERS.spec };
    caches.replicaSets.offer(
      await kube.patch(RESOURCES.replicaSets, { namespace, name }, { patch, options }),
    );
  }

  async #discard(
    namespace: string,
    { resource, name, uid, resourceVersion }: Extract<Action, { kind: 'discard' }>,
  ): Promise<void> {
    await this.#options.kube.delete(
      RESOURCES[resource],
      { namespace, name },
      {
        preconditions: { uid, resourceVersion },
        propagation: resource === 'statefulSets' ? 'Orphan' : 'Background',
      },
    );
  }

  async #retryPods(
    namespace: string,
    { name, at }: Extract<Action, { kind: 'retry-pods' }>,
  ): Promise<void> {
    const { kube, caches } = this.#options;
    const body = { metadata: { annotations: { [MEMORY.podRetry]: at } } };
    const patch = { kind: 'merge', body } as const;
    const options = { fieldManager: FIELD_MANAGERS.spec };
    caches.statefulSets.offer(
      await kube.patch(RESOURCES.statefulSets, { namespace, name }, { patch, options }),
    );
  }

  async #changeVolume(snapshot: ClusterSnapshot, action: VolumeAction): Promise<void> {
    const { cluster } = snapshot;
    await applyToVolume(this.#options, namespaceOf(cluster), action);
    if (action.kind === 'resize-claim' && action.note !== undefined)
      this.#record(repairEvent(cluster.metadata.name, 'GrowingVolume', action.note), snapshot);
  }

  async #removePod(
    namespace: string,
    action: Extract<Action, { kind: 'evict-pod' | 'delete-pod' }>,
  ): Promise<void> {
    const { kube } = this.#options;
    const { name, uid } = action;
    try {
      if (action.kind === 'evict-pod' && action.ignoresBudget === true) {
        await kube.delete(RESOURCES.pods, { namespace, name }, { preconditions: { uid } });
      } else if (action.kind === 'evict-pod') {
        await kube.evict({ namespace, name }, { preconditions: { uid } });
      } else {
        const preconditions = { uid, resourceVersion: action.resourceVersion };
        const grace = action.isForced === true ? { gracePeriodSeconds: 0 } : {};
        await kube.delete(RESOURCES.pods, { namespace, name }, { preconditions, ...grace });
      }
    } catch (error) {
      if (!(error instanceof KubeError) || !DECIDE_AGAIN.includes(error.status)) throw error;
    }
  }

  async #annotatePod(
    namespace: string,
    { name, resourceVersion, annotations }: Extract<Action, { kind: 'annotate-pod' }>,
  ): Promise<void> {
    const { kube, caches } = this.#options;
    const patch = { kind: 'merge', body: { metadata: { resourceVersion, annotations } } } as const;
    const options = { fieldManager: FIELD_MANAGERS.spec };
    try {
      caches.pods.offer(await kube.patch(RESOURCES.pods, { namespace, name }, { patch, options }));
    } catch (error) {
      // The pod is gone or has changed, and either causes another reconcile.
      if (!(error instanceof KubeError) || ![404, 409].includes(error.status)) throw error;
    }
  }

  async #addFinalizer(namespace: string, name: string): Promise<void> {
    const found = await this.#options.kube.get(RESOURCES.replicaSets, { namespace, name });
    if (found === undefined || found.metadata.deletionTimestamp !== undefined) return;
    const finalizers = [...(found.metadata.finalizers ?? []), FINALIZER];
    const { resourceVersion } = found.metadata;
    await this.#patchMetadata({ namespace, name }, { resourceVersion, finalizers });
  }

  /**
   * Patches a ReplicaSet's metadata. A merge patch replaces a list, such as `finalizers`, as a whole, which could undo
   * someone else's change to it. A caller that changes a list must therefore include the `resourceVersion` at which it
   * read the list, so that the patch fails if the object has changed since.
   */
  async #patchMetadata(
    target: { readonly namespace: string; readonly name: string },
    metadata: object,
  ): Promise<void> {
    await this.#options.kube.patch(RESOURCES.replicaSets, target, {
      patch: { kind: 'merge', body: { metadata } },
      options: { fieldManager: FIELD_MANAGERS.spec },
    });
  }

  #record(event: Extract<Action, { kind: 'event' }>, snapshot: ClusterSnapshot): void {
    const { regarding, type, reason, action, note } = event;
    const object: KubeObject | undefined =
      regarding.kind === 'Cluster'
        ? snapshot.cluster
        : snapshot.replicaSets.find(({ metadata }) => metadata.name === regarding.name);
    if (object === undefined) return;
    const { apiVersion, kind } = object;
    const { name, namespace, uid } = object.metadata;
    this.#options.recorder.record({
      regarding: { apiVersion, kind, name, namespace, uid },
      type,
      reason,
      action,
      note,
    });
  }
}
