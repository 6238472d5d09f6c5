import { z } from 'zod';
import { EFFECTS } from '../../foundation/effect.ts';

/** The body of every HTTP error response from an instance. */
export const errorBodySchema = z.object({
  code: z.string(),
  /** What happened, why, and what to do. */
  message: z.string(),
  /** What the request has changed. A role's own route leaves it out, and so does an instance of 0.6.0. */
  effect: z.enum(EFFECTS).optional(),
  /** The path of the invalid field, if the error concerns one. */
  field: z.string().optional(),
  details: z.record(z.string(), z.unknown()).optional(),
});
export type ErrorBody = z.infer<typeof errorBodySchema>;
