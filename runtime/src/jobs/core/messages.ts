/** What routers and runners send to the storage that has a job. */
import { z } from 'zod';
import { jobStates, workNameSchema } from '../../contract/admin/jobs.ts';
import { callKeySchema } from '../../functions/core/call-key.ts';
import { walkReportSchema } from '../for-each/core/walk-state.ts';
import { type Cause, causeSchema } from './causes.ts';
import type { Job } from './job-row.ts';

export const INPUT_BYTES_MAX = 256 * 1024;
/** A hundred years, which keeps a time in microseconds below 2^53. */
export const DURATION_MS_MAX = 100 * 365 * 86_400_000;

/** The role that serves the calls below, and their names. Clients cannot call a name that has a dot. */
export const STORAGE_ROLE = 'vshard-storage';
export const PUT = 'jobs.put';
export const ACT = 'jobs.act';
export const FORGET = 'jobs.forget';
export const COUNT = 'jobs.count';
export const LIST = 'jobs.list';
export const PROGRESS = 'jobs.progress';
/** The job's own role serves this one. */
export const DELIVER = 'jobs.deliver';

const bytes = z.custom<Uint8Array>((value) => value instanceof Uint8Array);
const key = callKeySchema.readonly();
const duration = z.int().min(0).max(DURATION_MS_MAX);
const bucketId = z.int().min(1);
const inputMark = z.tuple([z.int(), bytes.nullable()]).readonly();
const mark = inputMark.nullish();
const movedTerms = z.object({ priority: z.int(), ttlMs: duration.nullable(), leaseMs: duration });

const target = z.tuple([z.string(), bucketId, key]).readonly();
/** The IDs of the awaited jobs that a mutation job has enqueued. */
const enqueued = z.array(z.string()).readonly().nullish();

const compensationSchema = z
  .tuple([
    workNameSchema,
    target,
    inputMark.nullable(),
    z.int().min(1).nullable(),
    z.string().nullable(),
  ])
  .readonly();

/** It has no absolute times unless the caller gave one, so a repeat with an idempotency key is the same request. */
export const newJobSchema = z.object({
  name: workNameSchema,
  key,
  input: bytes.refine(({ length }) => length <= INPUT_BYTES_MAX, {
    error: `must take at most ${INPUT_BYTES_MAX} bytes`,
  }),
  priority: z.int(),
  delayMs: duration,
  at: z.int().min(0).nullable(),
  ttlMs: duration.nullable(),
  /** The name of the order that the job shares with others of its key. */
  order: z.string().nullable(),
  failuresMax: z.int().min(1).nullable(),
  whenExhausted: z.union([
    z.enum(['bury', 'delete']),
    z.object({ moveTo: workNameSchema, terms: movedTerms.optional() }),
  ]),
  leaseMs: duration,
  target: target.nullable(),
  mark,
  onDead: compensationSchema.optional(),
});
export type NewJob = z.infer<typeof newJobSchema>;

/** With `attempt`, an action applies only while that attempt is running. Without it, it applies to any attempt or none. */
const fenced = { attempt: z.int().nullish() };
const error = z.string().nullish();
/** What an attempt did to its storage: the process was `lost` during it, or it was `stopped` for exceeding its budget. */
const harm = z.enum(['lost', 'stopped']).nullish();

/** How far the attempt of a job with `forEach` has got. */
const walk = walkReportSchema.nullish();

const actionSchema = z.discriminatedUnion('kind', [
  /** `cause` is that of a mutation job's effect. */
  z.object({ kind: z.literal('finish'), ...fenced, cause: causeSchema.nullish(), enqueued, walk }),
  /** Counts a failure. Without `delayMs`, the backoff of the job's definition applies. */
  z.object({
    kind: z.literal('fail'),
    ...fenced,
    error,
    stack: z.string().nullish(),
    /** The code of an awaited job's `AppError`. */
    errorCode: z.string().max(128).nullish(),
    harm,
    walk,
    isFinal: z.boolean().nullish(),
    delayMs: duration.nullish(),
  }),
  /** Gives the job back without counting a failure. `isUnanswered` means that the target of a mutation job may have run it. */
  z.object({
    kind: z.literal('release'),
    ...fenced,
    error,
    delayMs: duration.nullish(),
    isUnanswered: z.boolean().nullish(),
    /** True if no handler has seen the attempt. */
    isUnstarted: z.boolean().nullish(),
    walk,
  }),
  /** Renews the lease. `extendMs` instead adds to the lease, its length and the time to live. */
  z.object({ kind: z.literal('touch'), ...fenced, extendMs: duration.nullish() }),
  z.object({ kind: z.literal('bury'), ...fenced, error }),
  z.object({ kind: z.literal('retry') }),
  z.object({ kind: z.literal('cancel'), force: z.boolean().nullish() }),
  z.object({ kind: z.literal('peek') }),
  /** Deletes a mutation job that is done. */
  z.object({ kind: z.literal('settle') }),
]);
export type JobAction = z.infer<typeof actionSchema>;

export const actRequestSchema = z.object({
  bucketId,
  number: z.int().min(0),
  tag: z.string().nullable(),
  name: z.string().nullable(),
  action: actionSchema,
});
export type ActRequest = z.infer<typeof actRequestSchema>;

export interface ActResult {
  /** `refused` means that the job's state or attempt number does not allow the action. */
  readonly outcome: 'changed' | 'removed' | 'refused' | 'missing';
  /** The job afterwards, or as it last was if it is removed. It is null if it is missing. */
  readonly job: Job | null;
}

export const deliverySchema = z.object({
  name: z.string(),
  id: z.string(),
  attempt: z.int(),
  enqueuedAt: z.number(),
  /** The end of the attempt's lease. It was fixed by the claim, so a frozen sender cannot make it later. */
  deadline: z.number(),
  bucketId,
  key,
  input: bytes,
  mark,
  user: z.string(),
  cause: causeSchema,
  /** It is set if an earlier attempt may have hung or ended its target. */
  suspect: z.object({ failedAttempt: z.int() }).nullish(),
  /** It is set if a caller may wait for the job. */
  awaitedUntil: z.number().nullish(),
});
export type Delivery = z.infer<typeof deliverySchema>;

/** A failure is returned only when no attempt up to that one can take effect any more. */
export interface DeliveryFailure {
  readonly error: string;
  readonly isFinal: boolean;
  readonly stack?: string | null;
  readonly errorCode?: string;
  readonly harm?: z.infer<typeof harm>;
}

export interface DeliverySuccess {
  readonly enqueued?: readonly string[] | undefined;
}

export type DeliveryOutcome = DeliveryFailure | (DeliverySuccess & { readonly cause: Cause });

export const progressRequestSchema = z.object({
  bucketId,
  /** Jobs of that bucket. */
  ids: z.array(z.string()).readonly(),
  waitMs: z.number().min(0).max(60_000).default(0),
});
export type ProgressRequest = z.infer<typeof progressRequestSchema>;

export const forgetRequestSchema = deliverySchema.pick({
  id: true,
  bucketId: true,
  deadline: true,
  cause: true,
});

export const listRequestSchema = z.object({
  name: z.string(),
  state: z.enum(jobStates),
  first: z.int().min(1),
  after: z
    .tuple([z.int(), z.int().min(0), z.int().min(0), z.int().min(0)])
    .readonly()
    .nullable(),
});
export type ListRequest = z.infer<typeof listRequestSchema>;
