/**
 * Computes the Cluster's status condition `WalArchived`. It is True only if both of these hold:
 * - Every storage replica set has a leader that uploads its WAL to the backup destination in the spec.
 * - The archive can be restored up to the present. One of the leaders checks this for the whole cluster.
 */

import { hasCode, hasTopic, type IssueTopic } from '@tonearm/runtime/internal';
import { hashJson, sameJson, topologyOf } from '@tonearm/runtime/internal/config';
import {
  ARCHIVE_FAILING,
  BACKUP_SECTION,
  backupSettingsSchema,
  type InstanceStatus,
  type Json,
} from '@tonearm/runtime/internal/contract';
import type { ReasonName } from '../alarms/reasons.ts';
import { toJson } from '../config-draft.ts';
import { isBootstrapped } from '../progress.ts';
import { isStandby } from '../site/following.ts';
import { type ClusterSnapshot, statusOf } from '../snapshot.ts';
import { storesBuckets } from '../spec/roles.ts';
import type { Fact } from '../status/conditions.ts';
import { whyEncryptionFails } from './encryption.ts';
import { explainPrivateDirectory } from './shared-directory.ts';

const type = 'WalArchived';
/** Maps the archive's state, as reported by the leader that checks the archive, to the reason of the condition. */
const REASONS: Readonly<Record<string, ReasonName>> = {
  'no-backup': 'NoBaseBackup',
  gap: 'ArchiveGap',
  behind: 'ArchiveBehind',
};

/** Returns no condition for a cluster that does not archive its WAL. */
export function archiveCondition(snapshot: ClusterSnapshot): readonly Fact[] {
  const { backup } = snapshot.cluster.spec;
  const isOff = backup === undefined || backup.archiveWal === false || isStandby(snapshot);
  return isOff ? [] : [judgeArchive(snapshot)];
}

function judgeArchive(snapshot: ClusterSnapshot): Fact {
  const { config, configSources, instances } = snapshot;
  if (config === undefined && isBootstrapped(snapshot)) {
    return unknown('ConfigUnknown', 'The operator cannot read the config of the cluster.');
  }
  const obstacle = explainPrivateDirectory(snapshot) ?? whyEncryptionFails(snapshot);
  if (obstacle !== undefined) return untrue(obstacle.reason, obstacle.message);
  const applied = config?.sections[BACKUP_SECTION];
  const wanted = configSources
    .flatMap((source) => (source.kind === 'read' ? (source.sections[BACKUP_SECTION] ?? []) : []))
    .at(-1);
  const settings = backupSettingsSchema.safeParse(applied).data;
  if (settings === undefined || !sameJson(withoutEncryption(applied), withoutEncryption(wanted))) {
    return untrue('NotConfigured', 'spec.backup has not been applied yet.');
  }
  const statuses = instances.flatMap((instance) => statusOf(instance) ?? []);
  const failing = issueOf(statuses, ARCHIVE_FAILING);
  const locked = statuses
    .flatMap(({ issues }) => issues)
    .find((issue) => hasCode(issue, 'wal-archive-key-missing'));
  if (locked !== undefined) return untrue('BackupKeyMissing', locked.message);
  if (failing !== undefined) return untrue('ArchiveFailing', failing);
  const leaders = statuses.filter(({ replicaSet }) => replicaSet?.writable === true);
  const leaderless = leaderlessStorage(snapshot, leaders);
  if (leaderless !== undefined) {
    return untrue(
      'NoLeader',
      `Replica set ${leaderless} has no leader, so the latest restorable time does not advance.`,
    );
  }
  return judgeLeaders(leaders, hashJson(toJson(settings.destination)));
}

/** The WAL is still archived while a change of key waits, which `BackupsEncrypted` reports. */
function withoutEncryption(section: Json | undefined): Json {
  return toJson({ ...(section as object | undefined), encryption: undefined });
}

function judgeLeaders(leaders: readonly InstanceStatus[], destination: string): Fact {
  const current = leaders.filter(({ archive }) => archive?.destination === destination);
  const verdict = current.flatMap(({ archive }) => archive?.verdict ?? [])[0];
  const reason = REASONS[verdict?.state ?? ''];
  if (verdict !== undefined && reason !== undefined) return untrue(reason, verdict.message);
  const starting = leaders.find((one) => !current.includes(one) || !one.archive?.isUploading);
  if (starting !== undefined) {
    return unknown('ArchiveStarting', `${starting.name} has not finished its first upload.`);
  }
  if (verdict?.state === 'restorable') {
    return { type, status: 'True', reason: 'Archiving', message: verdict.message };
  }
  return unknown('ArchiveStarting', verdict?.message ?? 'The archive has not been checked yet.');
}

function leaderlessStorage(
  { config, roles }: ClusterSnapshot,
  leaders: readonly InstanceStatus[],
): string | undefined {
  return Object.entries(topologyOf(config).replicasets).find(
    ([uuid, set]) =>
      storesBuckets(set.roles, roles ?? []) &&
      !leaders.some(({ replicaSet }) => replicaSet?.uuid === uuid),
  )?.[1].alias;
}

function issueOf(statuses: readonly InstanceStatus[], wanted: IssueTopic): string | undefined {
  return statuses.flatMap(({ name, issues }) =>
    issues.filter((issue) => hasTopic(issue, wanted)).map(({ message }) => `${name}: ${message}`),
  )[0];
}

function untrue(reason: ReasonName, message: string): Fact {
  return { type, status: 'False', reason, message };
}

function unknown(reason: ReasonName, message: string): Fact {
  return { type, status: 'Unknown', reason, message };
}
