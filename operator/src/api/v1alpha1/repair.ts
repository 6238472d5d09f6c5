/** The settings for automatic repairs, and the status of the volumes that the operator replaces. */
import { z } from 'zod';
import { withRules } from '../rules.ts';

export const NODE_GONE_SECONDS = 600;

const LABEL_KEY =
  /^([a-z0-9]([-a-z0-9.]*[a-z0-9])?\/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$/;

const localVolumeLabelsSchema = withRules(
  z
    .array(z.string().max(317).regex(LABEL_KEY))
    .max(16)
    .describe(
      "Further node labels that tie a volume to a single Node, such as a CSI driver's topology key.",
    ),
  [
    {
      rule: "self.all(key, !key.endsWith('/zone') && !key.endsWith('/region'))",
      message: 'a zone or a region does not name a single Node',
      holds: (keys) => keys.every((key) => !key.endsWith('/zone') && !key.endsWith('/region')),
    },
  ],
);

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
      .describe(
        'How long a Node must be gone, or fail to mount a node-local volume that is older than it, before the volume is replaced.',
      ),
    localVolumeLabels: localVolumeLabelsSchema.optional(),
    pruneAside: z
      .boolean()
      .optional()
      .describe(
        'Whether an instance that is short of room deletes old copies in aside/ that hold nothing unique. Default: false.',
      ),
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
  mismatch: z
    .string()
    .max(2048)
    .optional()
    .describe('How the volume differs from the spec, if that is why it is replaced.'),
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
