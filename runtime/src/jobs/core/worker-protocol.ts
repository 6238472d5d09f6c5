/**
 * How the TypeScript client enqueues jobs and works on them. It calls `tonearm.jobs.<job>.<verb>`, so that execute grants
 * can allow one verb of one job. The verbs are `enqueue`, `cancel`, `wait` and `work`.
 */
import { z } from 'zod';

export const JOB_CALLS = 'tonearm.jobs.';
export const WORKER_WAIT_MS = 10_000;

export const enqueueRequestSchema = z.object({ input: z.unknown(), options: z.looseObject({}) });

export const waitOptionsSchema = z.strictObject({
  timeoutMs: z.union([z.number().min(1), z.literal(Number.POSITIVE_INFINITY)]).optional(),
});
/** The client repeats this request for a longer wait. */
export const waitForEndSchema = z.object({
  id: z.string(),
  timeoutMs: z.number().min(1).max(WORKER_WAIT_MS),
});

const search = { group: z.string().nullish() };
/** A report applies only while this attempt of the job is running. */
const attempt = { id: z.string(), attempt: z.int().min(1) };

/**
 * The requests of `work`. `wait` responds when a job is ready but claims nothing, and `take` never waits. A worker that
 * stops or loses its connection while it waits is therefore given no job.
 */
export const workRequestSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('wait'), ...search }),
  z.object({ kind: z.literal('take'), ...search, count: z.int().min(1) }),
  z.object({ kind: z.enum(['finish', 'touch', 'release']), ...attempt }),
  z.object({
    kind: z.literal('fail'),
    ...attempt,
    error: z.string(),
    stack: z.string().nullish(),
    isFinal: z.boolean(),
  }),
]);
export type WorkRequest = z.infer<typeof workRequestSchema>;

export interface TakenJob {
  readonly id: string;
  readonly attempt: number;
  readonly enqueuedAt: number;
  readonly leaseMs: number;
  /** The input as the job's schema has parsed it. */
  readonly input: unknown;
}
