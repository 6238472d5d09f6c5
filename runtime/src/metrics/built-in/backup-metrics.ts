/** Metrics of backups and the WAL archive. Leaders report them while the cluster has a backup destination. */
import { type BuiltInMetric, counter, gauge, group } from './definition.ts';

export const backupMetrics: readonly BuiltInMetric[] = group('replicas', [
  gauge(
    'tonearm_backup_last_success_timestamp_seconds',
    'When the newest complete backup ended, or 0 if there is none. Leaders check the destination every minute.',
    ({ backup }) => (backup?.lastBackupMs ?? Number.NaN) / 1000,
  ),
  gauge(
    'tonearm_wal_archive_lag_seconds',
    'How long the next upload of the WAL is overdue.',
    ({ backup }) => (backup?.archive?.lagMs ?? Number.NaN) / 1000,
  ),
  gauge(
    'tonearm_wal_archive_gap',
    '1 if the present cannot be restored from the archive. One leader checks this for the whole cluster.',
    ({ backup }) => backup?.archive?.hasGap,
  ),
  counter(
    'tonearm_backup_destination_failures_total',
    'Failed attempts to archive the WAL or to check the destination.',
    ({ backup }) => backup?.failures,
  ),
  gauge(
    'tonearm_standby_lag_seconds',
    'On the leaders of a standby: the age of the oldest write of the source that may be missing here.',
    ({ standby }) => (standby?.lagMs ?? Number.NaN) / 1000,
  ),
  gauge(
    'tonearm_standby_failing',
    '1 if a standby cannot follow its source. One leader reports this for the whole cluster.',
    ({ standby }) => standby?.hasFailed,
  ),
]);
