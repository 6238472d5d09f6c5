/** What replica sets tell each other about their reference spaces. */
import { z } from 'zod';
import { spaceShapeSchema } from '../../schema/spaces/core/space-shape.ts';

const bytesSchema = z.custom<Uint8Array>((bytes) => bytes instanceof Uint8Array);

export const summarySchema = z.object({
  version: z.int().min(0),
  digests: z.array(z.object({ name: z.string(), digest: z.string() })).readonly(),
  /** Whether each digest is a checksum (see `space-history.ts`). Otherwise it is the SHA-256 hash of all rows, as in 0.6.0. */
  hasChecksums: z.boolean().default(false),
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
  /** The spaces that differ from those in the request. It is empty unless `version` is higher. */
  changed: z
    .array(
      z.object({
        shape: spaceShapeSchema,
        /** All tuples, or with `difference` only the added ones. */
        rows: bytesSchema,
        /** The checksum that the copy must have, and the tuples to remove from it. */
        difference: z.object({ base: z.string(), removed: bytesSchema }).optional(),
      }),
    )
    .readonly(),
});
export type Copy = z.infer<typeof copySchema>;
