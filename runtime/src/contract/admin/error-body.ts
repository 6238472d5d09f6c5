import { z } from 'zod';

/** The body of every HTTP error response from an instance. */
export const errorBodySchema = z.object({
  code: z.string(),
  /** What happened, why, and what to do. */
  message: z.string(),
  /** The path of the invalid field, if the error concerns one. */
  field: z.string().optional(),
  details: z.record(z.string(), z.unknown()).optional(),
});
export type ErrorBody = z.infer<typeof errorBodySchema>;
