/** Describes a file of rows that were truncated from a WAL. */
import { z } from 'zod';

const rangeSchema = z.object({ term: z.int(), first: z.int(), last: z.int() });

/** What the WAL looked like before the truncation. */
export const lostOriginSchema = z.object({
  /** The term history up to the file's term. */
  runs: z.array(rangeSchema).readonly(),
  /** The names of the spaces, by id. */
  spaces: z.record(z.string(), z.string()),
});
export type LostOrigin = z.infer<typeof lostOriginSchema>;

export const lostFileSchema = rangeSchema.extend({ origin: lostOriginSchema.nullable() });
export type LostFile = z.infer<typeof lostFileSchema>;
