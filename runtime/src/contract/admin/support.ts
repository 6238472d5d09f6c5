/** The bodies behind `tonearm call` and `tonearm top`. */

import { z } from 'zod';
import { WAIT_FOR } from '../wait-for.ts';
import { withheldSchema } from './withheld.ts';

export const TOP_KEYS_MAX = 100;
export const SUPPORT_SECONDS_MAX = 120;

export const functionListSchema = z.object({
  functions: z.array(
    z.object({
      /** `<role>/<function>`. */
      name: z.string(),
      kind: z.string(),
      /** An outline of the input, such as `{id: string, note?: string}`. */
      input: z.string(),
      description: z.string().nullable(),
    }),
  ),
  withheld: withheldSchema,
});
export type FunctionList = z.infer<typeof functionListSchema>;

export const functionRunSchema = z.strictObject({
  input: z.string().optional().describe('JSON in a string, so that numbers keep all their digits.'),
  group: z.string().optional(),
  idempotencyKey: z.string().optional(),
  waitFor: z
    .enum(WAIT_FOR)
    .optional()
    .describe(
      "With mutationJobs, respond only when the mutation's jobs are done. With none, do not wait for the copies of reference spaces.",
    ),
  timeoutMs: z.number().positive().optional().describe('The time limit, which covers the wait.'),
});
export type FunctionRun = z.infer<typeof functionRunSchema>;

const busyKeySchema = z.object({
  /** The sharding key as JSON. */
  key: z.string(),
  /** An estimate from a sample. */
  calls: z.number(),
  /** Their run time, also from a sample. An instance of 0.6.0 reports none. */
  runMs: z.number().default(0),
  /** The functions, jobs and crud spaces through which the sampled calls came. */
  sources: z.array(z.string()),
});

export const instanceBusyKeysSchema = z.object({
  calls: z.number(),
  runMs: z.number().default(0),
  keys: z.array(busyKeySchema),
});
export type InstanceBusyKeys = z.infer<typeof instanceBusyKeysSchema>;

export const busiestKeysSchema = z.object({
  /** All calls of the last one to two minutes that named a key. */
  calls: z.number(),
  runMs: z.number().default(0),
  keys: z.array(busyKeySchema.extend({ replicaSet: z.string() })),
  /** The instances that did not respond, or whose version does not sample keys. */
  missing: z.array(z.string()),
  withheld: withheldSchema,
});
export type BusiestKeys = z.infer<typeof busiestKeysSchema>;

const largeKeySchema = z.object({
  key: z.string(),
  rows: z.number(),
  /** The size of the rows, without indexes. */
  bytes: z.number(),
  /** The spaces that have rows of the key, with the most bytes first. */
  spaces: z.array(z.string()),
});
export type LargeKey = z.infer<typeof largeKeySchema>;

export const setLargestKeysSchema = z.object({
  keys: z.array(largeKeySchema),
  isComplete: z.boolean(),
});
export type SetLargestKeys = z.infer<typeof setLargestKeysSchema>;

export const largestKeysSchema = z.object({
  keys: z.array(largeKeySchema.extend({ replicaSet: z.string() })),
  /** The replica sets that had no time to read every row. */
  partial: z.array(z.string()),
  missing: z.array(z.object({ name: z.string(), error: z.string() })),
  withheld: withheldSchema,
});
export type LargestKeys = z.infer<typeof largestKeysSchema>;
