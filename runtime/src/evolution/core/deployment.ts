/** A version of an application, and what a replica set stores for it, as JSON. */
import { z } from 'zod';
import type { FunctionDescription } from '../../functions/core/versions/describe-function.ts';
import type { JobDescription, StoredJobs } from '../../jobs/core/compare-jobs.ts';
import { memoryFiguresSchema } from '../../schema/migrations/core/memory-fit.ts';
import { schemaStateSchema } from '../../schema/spaces/core/schema-state.ts';
import { spaceShapeSchema } from '../../schema/spaces/core/space-shape.ts';

const declarationSchema = z.object({
  name: z.string(),
  shape: spaceShapeSchema,
  /** The name that the code uses for each stored field, or null if the field is retired. */
  names: z.record(z.string(), z.string().nullable()),
});
export type DeclarationDescription = z.infer<typeof declarationSchema>;

const streamSchema = z.object({
  name: z.string(),
  /** The names of its spaces, sorted. */
  spaces: z.array(z.string()).readonly(),
  /** Whether its handler has no `upgrade`, and so waits at an event whose row does not fit. */
  isStrict: z.boolean(),
  whenFull: z.string(),
});
export type StreamDescription = z.infer<typeof streamSchema>;

const exposedSchema = z.object({
  /** For each browser API that exposes the function, the fingerprint of its guard. */
  guards: z.record(z.string(), z.string().nullable()),
  /** Nothing reads this field, but version 0.6.0 rejects a description without it. */
  mayReturnRows: z.boolean(),
});
export type ExposedDescription = z.infer<typeof exposedSchema>;

const roleSchema = z.object({
  name: z.string(),
  dependencies: z.array(z.string()).readonly(),
  isPermanent: z.boolean(),
  spaces: z.array(declarationSchema).readonly(),
  functions: z.record(z.string(), z.custom<FunctionDescription>()),
  steps: z.record(z.string(), z.custom<FunctionDescription>()),
  /** The functions that browsers may call. */
  exposed: z.record(z.string(), exposedSchema),
  jobs: z.array(z.custom<JobDescription>()).readonly(),
  streams: z.array(streamSchema).readonly(),
});
export type RoleDescription = z.infer<typeof roleSchema>;

/** What the leader of a replica set runs and stores. */
export const deploymentSchema = z.object({
  /** All of the leader's roles, including the built-in ones and those that are not enabled. */
  roles: z.array(roleSchema).readonly(),
  /** The names of the built-in roles, which every version of the application has. */
  builtIn: z.array(z.string()).readonly(),
  /** The roles that the topology lists for the replica set. */
  asked: z.array(z.string()).readonly(),
  /** Nothing reads this field, but version 0.6.0 rejects a description without it. */
  hasOlderRuntime: z.boolean(),
  /** Whether the failover mode is `eventual`. */
  isEventual: z.boolean(),
  schema: schemaStateSchema.omit({ sequences: true }),
  memory: memoryFiguresSchema,
  /** What limits new indexes of disk spaces. */
  disk: z.object({
    rows: z.record(z.string(), z.number()),
    roomBytes: z.number(),
    /** Nothing reads this field, but version 0.6.0 rejects a description without it. */
    hasRowLimit: z.boolean(),
    /** False if an instance lacks the capability `extended-disk-keys`. Version 0.6.0 leaves it out. */
    hasExtendedKeys: z.boolean().optional(),
  }),
  /** False if an instance lacks the capability `totals`. Version 0.6.0 leaves it out. */
  hasTotals: z.boolean().optional(),
  jobs: z.array(z.custom<StoredJobs>()).readonly(),
});
export type Deployment = z.infer<typeof deploymentSchema>;
