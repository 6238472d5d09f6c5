/** What replica sets tell each other about their reference spaces. */
import { z } from 'zod';
import { spaceShapeSchema } from '../../schema/spaces/core/space-shape.ts';

export const summarySchema = z.object({
  version: z.int().min(0),
  /** The SHA-256 hash of each space's rows. */
  digests: z.array(z.object({ name: z.string(), digest: z.string() })).readonly(),
});
export type Summary = z.infer<typeof summarySchema>;

const migrationSchema = z.object({
  name: z.string(),
  isDone: z.boolean(),
  /** The spaces whose rows the migration has changed, or which it has renamed or dropped. */
  spaces: z.array(z.string()).readonly(),
});
export type MigrationMark = z.infer<typeof migrationSchema>;

export const copySchema = z.object({
  isOwner: z.boolean(),
  version: z.int().min(0),
  migrations: z.array(migrationSchema).readonly(),
  /** The names of all reference spaces of the sender. */
  names: z.array(z.string()).readonly(),
  /** The spaces that differ from those in the request, with all their tuples. It is empty unless `version` is higher. */
  changed: z
    .array(
      z.object({
        shape: spaceShapeSchema,
        rows: z.custom<Uint8Array>((rows) => rows instanceof Uint8Array),
      }),
    )
    .readonly(),
});
export type Copy = z.infer<typeof copySchema>;
