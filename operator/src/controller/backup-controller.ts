/**
 * Reconciles Backup and ScheduledBackup objects. The operator only starts backups and reports their progress. The
 * instances copy the data, so a backup continues while the operator is down.
 */
import { sameJson } from '@tonearm/runtime/internal/config';
import { backupIdOf, dialsTls } from '@tonearm/runtime/internal/contract';
import type { Clock, Random } from '@tonearm/runtime/internal/foundation';
import type { KubeObject } from '../api/kube-object.ts';
import { API_GROUP_VERSION, FIELD_MANAGERS, LABELS } from '../api/names.ts';
import { RESOURCES, type Resource } from '../api/resources.ts';
import type { Backup, BackupStatus, ScheduledBackup } from '../api/v1alpha1/backup.ts';
import type { Cluster } from '../api/v1alpha1/cluster.ts';
import { delayed, isFinished, obstacleOf, statusOfJob } from '../core/backup/backup-status.ts';
import { chooseCoordinator } from '../core/backup/choose-coordinator.ts';
import { planSchedule } from '../core/backup/plan-schedule.ts';
import { toJson } from '../core/config-draft.ts';
import {
  isEmptyPatch,
  patchFor,
  withTrackedMetadata,
} from '../core/resources/inherited-metadata.ts';
import { ownerReference } from '../core/resources/owner.ts';
import { AdminApiError, type AdminTarget } from '../ports/admin-api.ts';
import type { BackupApi } from '../ports/backup-api.ts';
import type { EventRecorder } from '../ports/events.ts';
import { type Kube, KubeError } from '../ports/kube.ts';
import type { ObjectCache } from '../ports/object-cache.ts';
import { BY_CLUSTER, type ClusterCaches, keyOfCluster, parseKey } from './cluster-caches.ts';
import type { Reconciled } from './cluster-controller.ts';
import { addressOf, isInstance } from './observe-instances.ts';

export interface BackupCaches {
  readonly backups: ObjectCache<Backup>;
  readonly schedules: ObjectCache<ScheduledBackup>;
}

export interface BackupControllerOptions {
  readonly kube: Kube;
  readonly caches: Pick<ClusterCaches, 'clusters' | 'replicaSets' | 'pods'> & BackupCaches;
  readonly api: BackupApi;
  readonly recorder: EventRecorder;
  readonly clock: Clock;
  readonly random: Random;
}

const POLL_MS = 1000;
/**
 * The longest wait before a schedule is checked again. Schedules follow the wall clock, so if that clock were adjusted
 * during one long wait, the backup would start at the wrong time.
 */
const SLEEP_MS_MAX = 60_000;

export class BackupController {
  readonly #options: BackupControllerOptions;

  constructor(options: BackupControllerOptions) {
    this.#options = options;
  }

  /**
   * Advances the backups and schedules of the cluster with this `namespace/name` key. A cluster's backups run one at a
   * time, oldest first.
   */
  async reconcile(key: string): Promise<Reconciled> {
    const { caches } = this.#options;
    if (!caches.backups.hasSynced()) return { kind: 'requeue', afterMs: POLL_MS };
    const delays: number[] = [];
    for (const schedule of caches.schedules.byIndex(BY_CLUSTER, key)) {
      if (schedule.metadata.deletionTimestamp === undefined)
        delays.push(await this.#schedule(schedule, key));
    }
    const [first, ...waiting] = caches.backups
      .byIndex(BY_CLUSTER, key)
      .filter((backup) => !isFinished(backup))
      .toSorted((a, b) => (orderOf(a) < orderOf(b) ? -1 : 1));
    if (first !== undefined) {
      await this.#report(first, await this.#advance(first, key));
      const message = `Backup ${first.metadata.name} has not finished.`;
      for (const backup of waiting) await this.#report(backup, delayed(backup, message));
      delays.push(POLL_MS);
    }
    return delays.length === 0
      ? { kind: 'done' }
      : { kind: 'requeue', afterMs: Math.min(...delays) };
  }

  /**
   * Advances a backup by one step and returns its new status. The backup's ID is stored in the status before the backup
   * starts, so a restarted operator finds the same backup.
   */
  async #advance(backup: Backup, key: string): Promise<BackupStatus> {
    const { caches, clock, random } = this.#options;
    const cluster = caches.clusters.get(parseKey(key));
    const id = backup.status?.id;
    const pods = caches.pods.byIndex(BY_CLUSTER, key).filter(isInstance);
    if (id === undefined || cluster === undefined) {
      const obstacle = obstacleOf(backup, cluster, pods);
      if (obstacle !== undefined) return delayed(backup, obstacle);
      return { phase: 'Pending', id: backupIdOf(clock.wallMs(), random.uuid()) };
    }
    const pod = chooseCoordinator(pods, caches.replicaSets.byIndex(BY_CLUSTER, key));
    if (pod === undefined) return delayed(backup, 'No instance is ready.');
    try {
      return await this.#follow({ address: addressOf(pod), cluster: key, ...trustOf(cluster) }, id);
    } catch (error) {
      if (!(error instanceof AdminApiError)) throw error;
      if (error.code === 'BACKUP_FAILED') return { phase: 'Failed', id, message: error.message };
      return delayed(backup, error.message);
    }
  }

  /**
   * Returns the backup's current status. If the queried instance does not know the backup, this call starts it. That
   * happens when the backup has never started, or when the instance that coordinated it has stopped.
   */
  async #follow(target: AdminTarget, id: string): Promise<BackupStatus> {
    const { api } = this.#options;
    try {
      return statusOfJob(await api.backup(target, id));
    } catch (error) {
      if (!(error instanceof AdminApiError) || error.code !== 'NOT_FOUND') throw error;
      return statusOfJob(await api.startBackup(target, id));
    }
  }

  async #report(backup: Backup, status: BackupStatus): Promise<void> {
    const { caches, recorder } = this.#options;
    await this.#applyStatus(RESOURCES.backups, caches.backups, backup, status);
    if (!isFinished({ ...backup, status })) return;
    const { apiVersion, kind, metadata } = backup;
    const { name, namespace, uid } = metadata;
    recorder.record({
      regarding: { apiVersion, kind, name, namespace, uid },
      type: status.phase === 'Failed' || status.message !== undefined ? 'Warning' : 'Normal',
      reason: `Backup${status.phase}`,
      action: 'Backup',
      note: status.message ?? `Backup ${status.id ?? ''} is complete.`,
    });
  }

  /** Creates the schedule's next Backup if one is due, and returns the milliseconds until the next check. */
  async #schedule(schedule: ScheduledBackup, key: string): Promise<number> {
    const { kube, caches, clock } = this.#options;
    const own = caches.backups
      .byIndex(BY_CLUSTER, key)
      .filter(({ metadata }) =>
        metadata.ownerReferences?.some(({ uid }) => uid === schedule.metadata.uid),
      );
    const { create, remove, status, nextMs } = planSchedule(schedule, own, clock.wallMs());
    const cluster = caches.clusters.get(parseKey(key));
    if (create !== undefined) await this.#create(schedule, create, cluster);
    await this.#applyStatus(RESOURCES.scheduledBackups, caches.schedules, schedule, status);
    for (const { metadata } of remove) {
      await kube.delete(RESOURCES.backups, metadata, { preconditions: { uid: metadata.uid } });
    }
    for (const backup of own.filter((one) => !remove.includes(one)))
      await this.#label(backup, cluster);
    return Math.min(SLEEP_MS_MAX, (nextMs ?? Number.POSITIVE_INFINITY) - clock.wallMs());
  }

  async #label({ metadata }: Backup, cluster: Cluster | undefined): Promise<void> {
    const { kube, caches } = this.#options;
    const changes = patchFor(metadata, cluster?.spec.inheritedMetadata ?? {});
    if (cluster === undefined || isEmptyPatch(changes)) return;
    const patch = { kind: 'merge', body: { metadata: changes } } as const;
    const options = { fieldManager: FIELD_MANAGERS.spec };
    try {
      caches.backups.offer(await kube.patch(RESOURCES.backups, metadata, { patch, options }));
    } catch (error) {
      // A label must not hold up the backups. The next check of the schedule tries again.
      if (!(error instanceof KubeError)) throw error;
    }
  }

  async #create(
    schedule: ScheduledBackup,
    name: string,
    cluster: Cluster | undefined,
  ): Promise<void> {
    const { kube, caches } = this.#options;
    const { clusterName } = schedule.spec;
    const metadata = {
      name,
      namespace: schedule.metadata.namespace,
      labels: { [LABELS.cluster]: clusterName },
      ownerReferences: [{ ...ownerReference(schedule), blockOwnerDeletion: false }],
    };
    try {
      const intent = {
        apiVersion: API_GROUP_VERSION,
        kind: 'Backup',
        metadata: cluster === undefined ? metadata : withTrackedMetadata(cluster, metadata),
        spec: { clusterName },
      };
      caches.backups.offer(await kube.create(RESOURCES.backups, intent));
    } catch (error) {
      if (!(error instanceof KubeError) || error.reason !== 'AlreadyExists') throw error;
    }
  }

  async #applyStatus<T extends KubeObject & { readonly status?: object | undefined }>(
    resource: Resource<T>,
    cache: ObjectCache<T>,
    object: T,
    status: object,
  ): Promise<void> {
    if (sameJson(toJson(object.status ?? {}), toJson(status))) return;
    const { name, namespace, uid } = object.metadata;
    const intent = {
      apiVersion: API_GROUP_VERSION,
      kind: resource.kind,
      metadata: { name, namespace, uid },
      status,
    };
    const options = { fieldManager: FIELD_MANAGERS.status, force: true };
    cache.offer(await this.#options.kube.applyStatus(resource, intent, options));
  }
}

export function keysOfBackup({ metadata, spec }: Backup | ScheduledBackup): readonly string[] {
  return [keyOfCluster({ namespace: metadata.namespace, name: spec.clusterName })];
}

function trustOf({ status }: Cluster): Pick<AdminTarget, 'clusterUuid' | 'needsTls'> {
  return { clusterUuid: status?.uuid ?? '', needsTls: dialsTls(status?.tls?.mode) };
}

/** Returns a sort key that puts backups that have started first, and otherwise the oldest first. */
function orderOf({ metadata, status }: Backup): string {
  return `${status?.id === undefined ? 1 : 0} ${metadata.creationTimestamp ?? ''} ${metadata.name}`;
}
