/** Computes the status of a Backup resource, from the state of its Cluster and the progress that instances report. */

import { BACKUP_SECTION, type BackupJob } from '@tonearm/runtime/internal/contract';
import type { Pod } from '../../api/kube-object.ts';
import type { Backup, BackupStatus } from '../../api/v1alpha1/backup.ts';
import type { Cluster } from '../../api/v1alpha1/cluster.ts';
import { BUCKETS_LOCKED } from '../status/locked-buckets.ts';
import { wantsEncryption } from './encryption.ts';
import { explainPrivateDirectory } from './shared-directory.ts';

const MESSAGE_LENGTH_MAX = 1024;

export function isFinished({ status }: Backup): boolean {
  return status?.phase === 'Completed' || status?.phase === 'Failed';
}

/** Returns the reason why the backup cannot start yet, if there is one. */
export function obstacleOf(
  { spec }: Backup,
  cluster: Cluster | undefined,
  pods: readonly Pod[],
): string | undefined {
  const name = `Cluster ${spec.clusterName}`;
  if (cluster === undefined) return `${name} does not exist.`;
  if (cluster.spec.backup === undefined) return `${name} has no spec.backup.`;
  const { conditions = [], managedSections = [] } = cluster.status ?? {};
  // A lock may wait long for a person, and does not hinder a backup.
  const isReady = conditions.some(
    ({ type, status, reason }) =>
      type === 'Ready' && (status === 'True' || reason === BUCKETS_LOCKED),
  );
  if (!isReady) return `${name} is not ready.`;
  if (conditions.some(({ type }) => type === 'Following')) return `${name} is a standby.`;
  const unshared = explainPrivateDirectory({ cluster, pods });
  if (unshared !== undefined) return unshared.message;
  const { claimName } = cluster.spec.backup.destination;
  if (claimName !== undefined && !pods.every((pod) => mounts(pod, claimName))) {
    return `Not every pod has mounted the PVC ${claimName} yet.`;
  }
  return managedSections.includes(BACKUP_SECTION)
    ? whyNotEncrypted(cluster)
    : `${name} has not applied spec.backup.`;
}

function whyNotEncrypted(cluster: Cluster): string | undefined {
  const found = cluster.status?.conditions?.find(({ type }) => type === 'BackupsEncrypted');
  if (!wantsEncryption(cluster) || found?.status === 'True') return undefined;
  return `Cluster ${cluster.metadata.name} cannot encrypt backups yet. ${found?.message ?? ''}`.trim();
}

function mounts({ spec }: Pod, claimName: string): boolean {
  const volumes = (spec.volumes ?? []) as readonly {
    persistentVolumeClaim?: { claimName: string };
  }[];
  return volumes.some((volume) => volume.persistentVolumeClaim?.claimName === claimName);
}

/** Returns a status with a message about the delay. The phase is unchanged, so the next reconcile tries again. */
export function delayed({ status }: Backup, message: string): BackupStatus {
  return { phase: 'Pending', ...status, message: message.slice(0, MESSAGE_LENGTH_MAX) };
}

export function statusOfJob(job: BackupJob): BackupStatus {
  const { id, rows, bytes, finishedAt, error, warning } = job;
  if (job.state === 'complete') {
    return {
      phase: 'Completed',
      id,
      percent: 100,
      rows,
      bytes,
      finishedAt: finishedAt ?? undefined,
      ...(warning !== undefined && { message: warning.slice(0, MESSAGE_LENGTH_MAX) }),
    };
  }
  if (job.state === 'failed') {
    return { phase: 'Failed', id, message: error?.slice(0, MESSAGE_LENGTH_MAX) };
  }
  const percent = Math.floor((100 * job.copiedBytes) / Math.max(job.totalBytes, 1));
  return { phase: 'Running', id, percent: Math.min(percent, 99) };
}
