/** The events of backups. They also record the failed ones, which may have left nothing in the destination. */
import type { ClusterEvent } from '../../contract/admin/events.ts';
import type { BackupJob, FailedBackup, ListedBackup } from '../../contract/recovery/backup.ts';
import type { NewEvent } from '../../events/core/new-event.ts';

export const FAILURES_LISTED = 10;

const failurePrefix = (id: string): string => `Backup ${id} failed: `;

/** Describes a backup that has ended. */
export function backupEvent(job: BackupJob): NewEvent {
  const { id, state, error, rows, bytes, warning, retentionError } = job;
  if (state === 'failed') {
    const message = `${failurePrefix(id)}${error ?? ''}`;
    return { kind: 'backup.failed', level: 'warning', message, details: { backup: id } };
  }
  const notes = [warning, retentionError && `Old backups were not deleted: ${retentionError}`];
  return {
    kind: 'backup.finished',
    level: notes.some(Boolean) ? 'warning' : 'info',
    message: [`Backup ${id} is complete.`, ...notes].filter(Boolean).join(' '),
    details: { backup: id, rows, bytes },
  };
}

/**
 * Returns the latest failed backups, newest first. `events` have the kind `backup.failed`. The jobs add the failures whose
 * events have not arrived yet. An ID that was tried again counts only if that failed too.
 */
export function failedBackups(
  events: readonly ClusterEvent[],
  jobs: readonly BackupJob[],
  stored: readonly ListedBackup[],
): FailedBackup[] {
  const errors = new Map<string, string>();
  for (const { details, message } of events.toReversed()) {
    const id = String(details['backup']);
    errors.set(id, message.replace(failurePrefix(id), ''));
  }
  for (const { id, state, error } of jobs) if (state === 'failed') errors.set(id, error ?? '');
  for (const { id, state } of [...jobs, ...stored])
    if (state !== 'failed' && state !== 'incomplete') errors.delete(id);
  return [...errors]
    .toSorted(([a], [b]) => (a < b ? 1 : -1))
    .slice(0, FAILURES_LISTED)
    .map(([id, error]) => ({ id, error }));
}
