/** The settings for automatic repairs, and the status of the volumes that the operator replaces. */
import { z } from 'zod';

export const NODE_GONE_SECONDS = 600;

export const repairSpecSchema = z
  .object({
    enabled: z
      .boolean()
      .default(true)
      .describe(
        'Whether damaged copies are rebuilt and lost volumes replaced automatically. If false, a condition prints the command instead.',
      ),
    nodeGoneSeconds: z
      .int()
      .min(0)
      .max(30 * 86_400)
      .default(NODE_GONE_SECONDS)
      .describe('How long a Node object must be gone before its node-local volumes are replaced.'),
  })
  .describe('Automatic repairs of damaged copies and lost volumes.');

const repairSchema = z.object({
  pod: z.string().max(63).describe('The pod whose volume is to be replaced.'),
  pvcUid: z.string().max(36).describe('The UID of its old PVC.'),
  volume: z.string().max(253).optional().describe('The name of its old PersistentVolume.'),
  phase: z
    .enum(['Waiting', 'Blocked', 'AwaitingRetain', 'Starting', 'Replacing'])
    .describe(
      'Blocked needs a person. AwaitingRetain means that the operator may not set the reclaim policy. From Replacing on, the old PVC is deleted.',
    ),
  message: z.string().max(4096).describe('What the repair does or waits for.'),
  requested: z.boolean().describe('Whether a person asked for the replacement.'),
  since: z.string().max(40).meta({
    format: 'date-time',
    description: 'When the need was first seen or, in phase Replacing, when the PVC was deleted.',
  }),
  attempts: z
    .int()
    .min(0)
    .max(1_000_000)
    .describe('How many volumes of this pod were replaced since it was last in sync.'),
});

export const repairsStatusSchema = z
  .array(repairSchema)
  .max(16_384)
  .meta({
    description: 'The volumes that are lost or are being replaced.',
    'x-kubernetes-list-type': 'map',
    'x-kubernetes-list-map-keys': ['pod'],
  });

export type RepairStatus = z.output<typeof repairSchema>;
