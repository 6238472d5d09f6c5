/** Describes a version of an application, and what a replica set stores for it, as JSON. */
import { z } from 'zod';
import {
  describeFunction,
  type FunctionDescription,
} from '../../functions/core/versions/describe-function.ts';
import { describeJob, type JobDescription, type StoredJobs } from '../../jobs/core/compare-jobs.ts';
import type { RoleDefinition } from '../../roles/api/define-role.ts';
import type { DeclaredSpace } from '../../roles/api/define-space.ts';
import type { AnyStream } from '../../roles/api/define-stream.ts';
import { RowView } from '../../roles/api/row-view.ts';
import { dependenciesOf } from '../../roles/role-functions.ts';
import { memoryFiguresSchema } from '../../schema/migrations/core/memory-fit.ts';
import { schemaStateSchema } from '../../schema/spaces/core/schema-state.ts';
import { spaceShapeSchema, wantedShape } from '../../schema/spaces/core/space-shape.ts';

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

const roleSchema = z.object({
  name: z.string(),
  dependencies: z.array(z.string()).readonly(),
  isPermanent: z.boolean(),
  spaces: z.array(declarationSchema).readonly(),
  functions: z.record(z.string(), z.custom<FunctionDescription>()),
  jobs: z.array(z.custom<JobDescription>()).readonly(),
  streams: z.array(streamSchema).readonly().default([]),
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
  /** Whether an instance of the cluster is known to run 0.3.0 or earlier. */
  hasOlderRuntime: z.boolean(),
  schema: schemaStateSchema.omit({ sequences: true }),
  memory: memoryFiguresSchema,
  jobs: z.array(z.custom<StoredJobs>()).readonly(),
});
export type Deployment = z.infer<typeof deploymentSchema>;

export function describeRole(role: RoleDefinition): RoleDescription {
  const { name, permanent = false, spaces = [], functions = {}, jobs = [], streams = [] } = role;
  return {
    name,
    dependencies: dependenciesOf(role),
    isPermanent: permanent,
    spaces: spaces.map(describeDeclaration),
    functions: Object.fromEntries(
      Object.entries(functions).map(([each, fn]) => [each, describeFunction(fn)]),
    ),
    jobs: jobs.map(describeJob),
    streams: streams.map(describeStream),
  };
}

function describeStream({ name, spaces, run, upgrade, whenFull }: AnyStream): StreamDescription {
  return {
    name,
    spaces: spaces.map((space) => space.name).sort(),
    isStrict: run !== undefined && upgrade === undefined,
    whenFull: whenFull ?? 'reject',
  };
}

function describeDeclaration(space: DeclaredSpace): DeclarationDescription {
  const { fields, retired } = RowView.of(space);
  const names = Object.fromEntries<string | null>([
    ...fields.map(({ stored, name }) => [stored, name] as const),
    ...retired.map(({ stored }) => [stored, null] as const),
  ]);
  return { name: space.name, shape: wantedShape(space), names };
}
