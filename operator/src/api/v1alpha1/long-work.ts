/** The progress of recoveries, joins, restores and index builds. */
import { z } from 'zod';

export const STEP_LENGTH_MAX = 160;
export const STEPS_MAX = 64;

export const progressSchema = z
  .string()
  .max(300)
  .describe(
    'The running recovery, join, restore or index build that is least advanced, with its percentage.',
  );

const podWorkSchema = z.object({
  pod: z.string().max(63).describe('The name of the pod.'),
  attempt: z
    .string()
    .max(128)
    .describe(
      'The revision of the pod and the UID of its PVC. The record starts over if either changes.',
    ),
  lastProgressTime: z.string().max(40).meta({
    format: 'date-time',
    description: 'When a step last began, or exceeded its highest percentage.',
  }),
  reached: z
    .array(
      z.object({
        step: z.string().max(STEP_LENGTH_MAX).describe('The step, such as join (download).'),
        percent: z.int().min(0).max(100).describe('The highest percentage, across restarts.'),
      }),
    )
    .max(STEPS_MAX)
    .describe('How far each step has come.'),
});
export type PodWork = z.output<typeof podWorkSchema>;

export const workStatusSchema = z
  .array(podWorkSchema)
  .max(32_768)
  .describe(
    'The progress from which deadlines count. A pod is listed until its replica set is ready and in sync.',
  );
