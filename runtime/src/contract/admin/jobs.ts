/** What the admin API reports about jobs and change streams, and the config section that pauses them. */
import { z } from 'zod';
import { jsonSchema } from '../json.ts';

export const workNameSchema = z
  .string()
  .regex(/^\w[\w.:-]{0,127}$/, 'must have 1 to 128 letters, digits, "_", "-", "." and ":"');

export const jobKinds = ['handler', 'mutation', 'external'] as const;
export type JobKind = (typeof jobKinds)[number];

/** A `blocked` job waits for an earlier one in its order. */
export const jobStates = ['delayed', 'ready', 'blocked', 'running', 'dead'] as const;
export type JobState = (typeof jobStates)[number];

/** `restore` means that the cluster was restored from a backup, and has not been resumed since. */
const pausedSchema = z.enum(['restore', 'all', 'name', 'read-only']).nullable();
export type PausedBy = z.infer<typeof pausedSchema>;

/** An instance of 0.6.0 sends no such field, because it fails unless every replica set responds. */
const missingSchema = z
  .array(z.object({ name: z.string(), error: z.string() }))
  .default([])
  .describe('The replica sets that did not respond. Unless it is empty, the result is incomplete.');
export type MissingSets = z.infer<typeof missingSchema>;

/** How far a job with `forEach` has got. */
const walkProgressSchema = z.object({
  rows: z.number().describe('The number of rows that it has visited.'),
  percent: z.number().describe('The share of the buckets that it has finished.'),
});
export type WalkProgress = z.infer<typeof walkProgressSchema>;

export const jobsOverviewSchema = z.object({
  missing: missingSchema,
  /** Why all jobs are paused, or null if they are not. */
  pausedBy: pausedSchema,
  jobs: z.array(
    z.object({
      name: z.string(),
      /** Null if the code of the responding instance does not define the job. */
      kind: z.enum(jobKinds).nullable(),
      role: z.string().nullable(),
      cron: z.string().nullable(),
      /** The time zone of `cron`. */
      timeZone: z.string().optional(),
      pausedBy: pausedSchema,
      counts: z.record(z.enum(jobStates), z.number()),
      /** How long ago the oldest job in state `ready` first became due. */
      oldestReadyMs: z.number(),
      /** Of a job with `forEach`: the space, and up to ten of its jobs from each replica set, started ones first. */
      forEach: z.string().optional(),
      progress: z
        .array(walkProgressSchema.extend({ id: z.string(), state: z.enum(jobStates) }))
        .optional(),
      /** What the caller's grants let them do with these jobs. Absent for a caller without grants. */
      granted: z.object({ list: z.boolean(), retry: z.boolean(), cancel: z.boolean() }).optional(),
    }),
  ),
});
export type JobsOverview = z.infer<typeof jobsOverviewSchema>;

export const jobPageSchema = z.object({
  missing: missingSchema,
  jobs: z.array(
    z.object({
      id: z.string(),
      name: z.string(),
      state: z.enum(jobStates),
      key: jsonSchema,
      input: jsonSchema,
      user: z.string(),
      priority: z.number(),
      attempt: z.number(),
      failures: z.number(),
      error: z.string().nullable(),
      /** The stack of a dead job's error and of its causes. */
      stack: z.string().nullable(),
      enqueuedAt: z.string(),
      dueAt: z.string(),
      progress: walkProgressSchema.optional(),
      /** The ID of the job that compensates this one, which therefore cannot be retried. */
      compensatedBy: z.string().optional(),
    }),
  ),
  /** Pass it as `after` to get the next page. It is null on the last one. */
  next: z.string().nullable(),
});
export type JobPage = z.infer<typeof jobPageSchema>;

export const changedJobsSchema = z.object({
  changed: z.number(),
  /** The number of jobs that were left alone, because their state had changed or forbids it. */
  skipped: z.number(),
  /** Pass it as `after` to go on with more jobs of that name. It is null if there are none. */
  next: z.string().nullable(),
  /** The jobs that a dry run has found. */
  ids: z.array(z.string()).optional(),
});
export type ChangedJobs = z.infer<typeof changedJobsSchema>;

export const streamsOverviewSchema = z.object({
  missing: missingSchema,
  pausedBy: pausedSchema,
  streams: z.array(
    z.object({
      name: z.string(),
      /** Null if the code of the responding instance does not define the stream. */
      consumer: z.enum(['handler', 'external']).nullable(),
      role: z.string().nullable(),
      spaces: z.array(z.string()),
      pausedBy: pausedSchema,
      /** The number of replica sets with buckets that capture the stream. */
      replicaSets: z.number(),
      events: z.number(),
      bytes: z.number(),
      /** The backlog of the fullest replica set, as a share of its limit. */
      fullness: z.number(),
      oldestEventMs: z.number(),
      /** The number of buckets whose rows have yet to be copied. */
      copyingBuckets: z.number(),
      /** The last error of a handler that is failing. */
      error: z.string().nullable(),
    }),
  ),
});
export type StreamsOverview = z.infer<typeof streamsOverviewSchema>;

export const PAUSED_SECTION = 'tonearm.paused';

const pauseSchema = z.object({
  all: z.boolean().default(false),
  names: z.array(z.string()).default([]),
  /** The ID of the restore after which the work was resumed. */
  resumed_restore: z.string().optional(),
});
export const pausedSectionSchema = z.object({
  jobs: pauseSchema.prefault({}),
  streams: pauseSchema.prefault({}),
});
export type PausedSection = z.infer<typeof pausedSectionSchema>;
