/** What a home sends to the storage of a step, and the reply. Both travel in `bucket.call`. */
import { z } from 'zod';
import type { Admission } from '../../../sharding/locks/core/line-load.ts';
import { callKeySchema } from '../../core/call-key.ts';
import { type Outcome, queryAllRequestSchema, storageName } from '../../core/messages.ts';

/** An acknowledged WAL position that a write depends on. `jobs/core/causes.ts` explains how a restore uses it. */
export const causeSchema = z.tuple([z.string(), z.int(), z.int()]).readonly();
export type Cause = z.infer<typeof causeSchema>;

/** Returns the name under which a storage serves a step. Like that of a mutation, no client can call it. */
export function stepName(name: string): string {
  return storageName('step', name);
}

export const stepRequestSchema = z.compile(
  queryAllRequestSchema.omit({ slice: true, isWatched: true }).extend({
    key: callKeySchema,
    bucketId: z.int().min(1),
    /** The full name of the mutation. */
    fn: z.string(),
    attemptId: z.string(),
    homeBucket: z.int().min(1),
    /** The attempt's priority in conflicts. */
    deadline: z.number(),
    /** The hold that an earlier step of the attempt has in this bucket. */
    holdId: z.string().nullable(),
    /** Whether the attempt has locked any bucket. */
    hasLocks: z.boolean(),
    /** The mutation's `context.now`. */
    now: z.number(),
    /** How long the home waits for the reply, and how long the mutation's caller waits. */
    waitMs: z.number(),
    callerWaitsMs: z.number().nullable(),
    /** Until when a caller can wait for the mutation jobs that the step enqueues. */
    awaitedUntil: z.number().nullable(),
    /** Whether the home must know which objects in the result are rows. Version 0.6.0 neither sends nor reads it. */
    wantsRowNote: z.boolean().optional(),
    /**
     * How long the mutation's caller can still wait, and whether a line has booked the call before. Version 0.6.0 sends
     * neither, so its steps wait in the line however long that is.
     */
    leftMs: z.number().optional(),
    isBooked: z.boolean().optional(),
  }),
);

export type StepRequest = z.infer<typeof stepRequestSchema>;

export interface StepResult {
  /** The step's encoded result and its awaited jobs, or its own error. */
  readonly outcome: Outcome;
  readonly heldBytes: number;
  /** The `StepNote` that the request has asked for (see `core/versions/row-notes.ts`). */
  readonly rowNote?: Uint8Array | null;
  /** In a unit test, the result of the step's rehearsal, which the mutation's rehearsals get. */
  readonly rehearsed?: Uint8Array | null;
}

/** Another attempt has the bucket. */
export interface BusyReply {
  readonly kind: 'busy';
  readonly holder: string;
  /** What the bucket's line has decided. Without it, the home may try again at once. */
  readonly admission?: Exclude<Admission, { readonly kind: 'wait' }>;
}

export type StepReply =
  | ({ readonly kind: 'held'; readonly holdId: string; readonly cause: Cause } & StepResult)
  /** The step has thrown an error of its own, and holds nothing new. */
  | ({ readonly kind: 'failed' } & StepResult)
  | BusyReply
  /** The storage could not run or hold the step. `error` is encoded like that of an outcome. */
  | { readonly kind: 'refused'; readonly error: Uint8Array };
