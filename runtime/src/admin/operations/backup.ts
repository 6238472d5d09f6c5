import { z } from 'zod';
import type { backupOperations } from '../../contract/operations/backup.ts';
import { parseBody } from '../../contract/parsing/parse-body.ts';
import { backupIdSchema } from '../../contract/recovery/backup.ts';
import type { Implementations } from './implementation.ts';

const idSchema = z.object({ id: backupIdSchema });

export const backupImplementations: Implementations<typeof backupOperations> = {
  // A listing outlives its caller, because it fills the cache that lets the next one finish in time.
  listBackups: ({ input }, { backups }) => backups.overview(input.allowPartial),
  listBackupKeys: ({ signal }, { backups }) => backups.keyUses(signal),
  startBackup: ({ input }, { backups }) => backups.start(input),
  getBackup: ({ params }, { backups }) => backups.job(parseBody(idSchema, params).id),
  restoreReplicaSets: async ({ input, skipAudit }, { lostSets }) => {
    const step = await lostSets.advance(input);
    // Callers repeat this request until the restore is done. Only a call that commits a config change is audited,
    // because auditing every call would flood the audit log.
    if (!step.hasCommitted) skipAudit();
    return step.restore;
  },
  surveyDestination: async ({ input, signal, skipAudit }, { restore }) => {
    const survey = await restore.survey(input, signal);
    // The operator repeats this request every few seconds until the cluster is bootstrapped.
    skipAudit();
    return survey;
  },
  planRestore: ({ input, signal }, { restore }) => restore.plan(input, signal),
  startRestore: ({ input }, { restore }) => restore.start(input),
  getRestore: (_, { restore }) => restore.progress,
};
