/**
 * The conditions of Clusters and ReplicaSets. `Ready` says whether the object is serving, and `UpToDate` says whether
 * its current generation is fully applied. `Reconciling` and `Stalled` are for deployment tools that follow kstatus.
 */
import { z } from 'zod';

export const CONDITION_TYPES = [
  'Ready',
  'UpToDate',
  'Progressing',
  'Degraded',
  'SpecValid',
  'Bootstrapped',
  'ConfigApplied',
  'StateProviderReachable',
  'LeaderElected',
  'Draining',
  'Paused',
  'SinglePointOfFailure',
  'WalArchived',
  'BackupsEncrypted',
  'Encrypted',
  'ReadOnly',
  'Sealed',
  'Following',
  'JobsPaused',
  'Hibernated',
  'ReferenceMissing',
  'Reconciling',
  'Stalled',
] as const;

export const conditionSchema = z
  .object({
    type: z.string().min(1).max(64).describe('The type of the condition, in CamelCase.'),
    status: z.enum(['True', 'False', 'Unknown']).describe('Whether the condition is true.'),
    reason: z
      .string()
      .min(1)
      .max(128)
      .regex(/^[A-Z][A-Za-z0-9]*$/)
      .describe('A machine-readable reason, in CamelCase.'),
    message: z
      .string()
      .max(4096)
      .describe('A human-readable explanation, often with a command to run next.'),
    lastTransitionTime: z
      .string()
      .max(40)
      .meta({ format: 'date-time', description: 'When the status last changed.' }),
    observedGeneration: z
      .int()
      .min(0)
      .max(Number.MAX_SAFE_INTEGER)
      .describe('The generation of the spec that this condition describes.'),
  })
  .describe('One aspect of the state of the object.');

export type Condition = z.output<typeof conditionSchema>;
export type ConditionType = (typeof CONDITION_TYPES)[number];

export const conditionsSchema = z
  .array(conditionSchema)
  .max(32)
  .meta({
    description: 'The conditions of the object, one for each type.',
    'x-kubernetes-list-type': 'map',
    'x-kubernetes-list-map-keys': ['type'],
  });
