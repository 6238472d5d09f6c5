/** The instances' admin API for backup and restore. Every method reports any failure as an AdminApiError. */
import type {
  BackupJob,
  DestinationSurvey,
  DestinationSurveyRequest,
  RestorePlan,
  RestorePlanRequest,
  RestoreProgress,
  RestoreRequest,
  SetRestore,
  SetRestoreRequest,
} from '@tonearm/runtime/internal/contract';
import type { AdminTarget } from './admin-api.ts';

export interface BackupApi {
  startBackup(target: AdminTarget, id: string): Promise<BackupJob>;
  /**
   * Returns a backup's state. Fails with `NOT_FOUND` if no instance knows the backup, and the backup destination has no
   * complete backup with this ID either.
   */
  backup(target: AdminTarget, id: string): Promise<BackupJob>;
  surveyDestination(
    target: AdminTarget,
    request: DestinationSurveyRequest,
  ): Promise<DestinationSurvey>;
  planRestore(target: AdminTarget, request: RestorePlanRequest): Promise<RestorePlan>;
  startRestore(target: AdminTarget, request: RestoreRequest): Promise<void>;
  restoreProgress(target: AdminTarget): Promise<RestoreProgress>;
  /** Takes the next step of restoring lost replica sets. */
  restoreSets(target: AdminTarget, request: SetRestoreRequest): Promise<SetRestore>;
}
