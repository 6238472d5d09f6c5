/** What a walk (`walk.ts`) stores of its progress, and what its attempts report. */
import { z } from 'zod';
import { causeSchema } from '../../core/causes.ts';

/** A row as its bucket and the number of rows that were visited there before it. Unlike a key, that is nobody's data. */
const rowPlaceSchema = z.tuple([z.int(), z.int()]).readonly();
export type RowPlace = z.infer<typeof rowPlaceSchema>;

const walkStateSchema = z.object({
  space: z.string(),
  bucketCount: z.int(),
  /** The buckets that are not known to be finished, as a `BucketSet`. */
  left: z.custom<Uint8Array>((value) => value instanceof Uint8Array),
  /** The rows that were visited in the finished buckets, and in all buckets. */
  finishedRows: z.int(),
  rows: z.int(),
  /** The row whose failures the job counts. */
  failedAt: rowPlaceSchema.nullable(),
});
export type WalkState = z.infer<typeof walkStateSchema>;

/** What an attempt of a walk adds to its report. */
export const walkReportSchema = z.object({
  state: walkStateSchema,
  /** Whether the walk has got past what its earlier attempts have failed at. */
  isPastFailures: z.boolean(),
  /** The causes of the visits, one for each replica set. */
  causes: z.array(causeSchema).readonly(),
});
export type WalkReport = z.infer<typeof walkReportSchema>;
