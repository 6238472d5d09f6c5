/** Operations on backups, and the calls with which the operator restores a new cluster. */
import { z } from 'zod';
import { withLeftOut } from '../admin/left-out.ts';
import {
  backupJobSchema,
  backupOverviewSchema,
  backupRequestSchema,
  destinationSurveyRequestSchema,
  destinationSurveySchema,
  restorePlanRequestSchema,
  restorePlanSchema,
  restoreProgressSchema,
  restoreRequestSchema,
} from '../recovery/backup.ts';
import { keyUsesSchema } from '../recovery/backup-keys.ts';
import { setRestoreRequestSchema, setRestoreSchema } from '../recovery/replica-set-restore.ts';
import { type Declarations, LARGE_BODY_BYTES } from './declaration.ts';
import { queryFlag } from './fields.ts';

export const backupOperations = {
  listBackups: {
    summary: 'List backups and the recoverable time ranges',
    route: 'GET /admin/backups',
    right: 'read',
    grants: 'ignored',
    input: z.object({
      allowPartial: queryFlag.describe(
        '`true` lists the failed backups even if the destination cannot be read.',
      ),
    }),
    output: backupOverviewSchema,
  },
  listBackupKeys: {
    summary: 'List the IDs of the keys that the backup destination still needs',
    route: 'GET /admin/_tonearm/backups/keys',
    right: 'read',
    grants: 'ignored',
    output: keyUsesSchema,
  },
  startBackup: {
    summary: 'Start a backup',
    route: 'POST /admin/backups',
    right: 'admin',
    grants: 'denied',
    input: backupRequestSchema.prefault({}),
    output: backupJobSchema,
    audit: [],
  },
  getBackup: {
    summary: 'Get the progress of a backup',
    route: 'GET /admin/backups/:id',
    right: 'read',
    grants: 'ignored',
    output: backupJobSchema,
  },
  restoreReplicaSets: {
    summary:
      'Take the next step of restoring lost replica sets; repeat it until the state is "complete"',
    route: 'POST /admin/restore/replica-sets',
    right: 'admin',
    grants: 'denied',
    input: setRestoreRequestSchema,
    output: withLeftOut(setRestoreSchema),
    audit: ['replicaSets'],
  },
  surveyDestination: {
    summary: 'List the earlier clusters of a name in a backup destination (used by the operator)',
    route: 'POST /admin/_tonearm/restore/survey',
    since: '0.7.0',
    right: 'cluster',
    grants: 'denied',
    input: destinationSurveyRequestSchema,
    output: destinationSurveySchema,
    audit: [],
  },
  planRestore: {
    summary: 'Plan a restore (used by the operator)',
    route: 'POST /admin/restore/plan',
    right: 'cluster',
    grants: 'denied',
    input: restorePlanRequestSchema,
    output: restorePlanSchema,
    audit: [],
  },
  startRestore: {
    summary: 'Download data into a blank instance (used by the operator)',
    route: 'POST /admin/restore',
    right: 'cluster',
    grants: 'denied',
    input: restoreRequestSchema,
    carriesStoredConfig: true,
    bodyBytesMax: LARGE_BODY_BYTES,
    output: restoreProgressSchema,
    audit: [],
  },
  getRestore: {
    summary: 'Get the progress of that download',
    route: 'GET /admin/restore',
    right: 'read',
    grants: 'checked',
    output: restoreProgressSchema,
  },
} as const satisfies Declarations;
