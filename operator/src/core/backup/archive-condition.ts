/** The condition `WalArchived`, from the issues that leaders report. */
import { ARCHIVE_FAILING, ARCHIVE_GAP, BACKUP_SECTION } from '@tonearm/runtime/contract';
import { type ClusterSnapshot, statusOf } from '../snapshot.ts';
import type { Fact } from '../status/conditions.ts';

const type = 'WalArchived';
const REASONS = [
  [ARCHIVE_FAILING, 'ArchiveFailing'],
  [ARCHIVE_GAP, 'ArchiveGap'],
] as const;

/** None for a cluster that does not archive. */
export function archiveCondition({ cluster, config, instances }: ClusterSnapshot): readonly Fact[] {
  const { backup } = cluster.spec;
  if (backup === undefined || backup.archiveWal === false) return [];
  if (config?.sections[BACKUP_SECTION] === undefined) {
    const message = 'spec.backup has not been applied yet.';
    return [{ type, status: 'False', reason: 'NotConfigured', message }];
  }
  for (const [wanted, reason] of REASONS) {
    for (const instance of instances) {
      const issue = statusOf(instance)?.issues.find(({ topic }) => topic === wanted);
      if (issue === undefined) continue;
      return [{ type, status: 'False', reason, message: `${instance.podName}: ${issue.message}` }];
    }
  }
  if (instances.some((one) => statusOf(one)?.capabilities?.includes('backup') === false)) {
    const message = 'Some instances run a release that does not archive the WAL.';
    return [{ type, status: 'False', reason: 'ArchiveUnsupported', message }];
  }
  return [
    { type, status: 'True', reason: 'Archiving', message: 'No leader reports a failure or a gap.' },
  ];
}
