/** The rollout settings of a Cluster, and the status of a rolling update. */
import { z } from 'zod';

const CONCURRENT_MAX = 500;

export const rolloutSpecSchema = z
  .object({
    paused: z
      .boolean()
      .optional()
      .describe(
        'Do not restart pods for changed pod settings. Scaling and config changes continue.',
      ),
    mode: z
      .enum(['Unsupervised', 'Supervised'])
      .optional()
      .describe(
        'Supervised updates the followers of a storage replica set, then waits for a manual switchover or an approval. Default: Unsupervised.',
      ),
    canary: z
      .string()
      .min(1)
      .max(63)
      .optional()
      .describe('A ReplicaSet that is updated first. The others wait for an approval.'),
    maxConcurrentReplicaSets: z
      .int()
      .min(1)
      .max(CONCURRENT_MAX)
      .optional()
      .describe(
        'How many ReplicaSets are updated at once, each still one pod at a time. Default: 1.',
      ),
    autoRollback: z
      .boolean()
      .optional()
      .describe('When an updated pod fails, return every pod to the last settings that worked.'),
    replaceVolumes: z
      .boolean()
      .optional()
      .describe(
        'Replace the volumes that an edit leaves in another storage class, too large, or out of reach of their pods. A temporary member joins first, and the old PersistentVolumes are retained. Default: false.',
      ),
    minLeaderSeconds: z
      .int()
      .min(0)
      .max(3600)
      .optional()
      .describe(
        'How long an updated pod must have led its storage replica set before the former leader restarts. Default: 3.',
      ),
    progressDeadlineSeconds: z
      .int()
      .min(1)
      .max(86_400)
      .optional()
      .describe(
        'How long an updated pod may take to be ready and in sync before it counts as failed. The time starts over whenever a recovery, join or index build in its ReplicaSet advances. Default: 600.',
      ),
  })
  .describe('Rolling updates, which follow any change to the pod settings.');

const revisionSchema = z.string().max(32);
const nameSchema = z.string().max(63);

const failureSchema = z.object({
  replicaSet: nameSchema.describe('The ReplicaSet of the pod that failed.'),
  revision: revisionSchema.describe('The revision of the pod that failed.'),
  message: z.string().max(1024).describe('How the pod failed.'),
});

export const rolloutStatusSchema = z
  .object({
    revision: revisionSchema.describe('Identifies the declared pod settings, for approvals.'),
    outdatedInstances: z
      .int()
      .min(0)
      .max(100_000)
      .describe('The number of pods that still have to be replaced.'),
    replicaSet: nameSchema.optional().describe('The ReplicaSet that is being updated.'),
    replicaSets: z
      .array(nameSchema)
      .max(1024)
      .optional()
      .describe('All the ReplicaSets that are being updated, if there are several.'),
    waitingFor: z
      .object({
        pod: nameSchema.describe('The name of the pod.'),
        since: z
          .string()
          .max(40)
          .meta({ format: 'date-time', description: 'When the wait began.' }),
      })
      .optional()
      .describe('The updated pod that must be ready and in sync before the next one restarts.'),
    failedLeader: failureSchema
      .optional()
      .describe(
        'The failure of an updated pod as the leader, after which it is not promoted again.',
      ),
    failedPods: z
      .array(failureSchema.extend({ pod: nameSchema.describe('The name of the pod.') }))
      .max(1024)
      .optional()
      .describe(
        'The updated pods that have failed. They stop the update even after their removal.',
      ),
    rolledBack: failureSchema.optional().describe('The failure that caused an automatic rollback.'),
  })
  .describe('The rolling update that is in progress, stopped or rolled back.');

export type RolloutStatus = z.output<typeof rolloutStatusSchema>;
