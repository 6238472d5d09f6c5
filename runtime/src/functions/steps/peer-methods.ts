/**
 * The calls that end locks, and those with which a `queryAll` pauses commits. The former do not go through `bucket.call`,
 * which needs running roles, because a role can wait for a schema change that waits for the locks. Each carries a batch.
 */
import { z } from 'zod';
import { type PeerMethods, unchecked } from '../../net/peer-method.ts';
import { markSchema, markVersionSchema, PAUSE_MS_MAX } from './core/marks.ts';
import { type Cause, causeSchema } from './core/messages.ts';
import type { Verdict } from './core/verdicts.ts';

const bucketId = z.int().min(1);

const settleSchema = z.object({
  replicaSetUuid: z.string(),
  applies: z.array(z.tuple([bucketId, z.string(), causeSchema])),
  /** These name an attempt, because the home does not know the hold of a step whose reply was lost. */
  discards: z.array(z.tuple([bucketId, z.string()])),
});

const askSchema = z.object({
  replicaSetUuid: z.string(),
  holds: z.array(
    z.object({ bucketId, holdId: z.string(), attemptId: z.string(), homeBucket: bucketId }),
  ),
});

const resumeSchema = z.object({ replicaSetUuid: z.string(), readId: z.string() });

const pauseSchema = resumeSchema.extend({
  forMs: z.number().min(1).max(PAUSE_MS_MAX),
  /** How long the read may wait for its turn, or null if another replica set has given it one. */
  turnWaitMs: z.number().min(0).max(PAUSE_MS_MAX).nullable(),
  /** The reads of watches get fewer turns. */
  isWatched: z.boolean().optional(),
});

/** Whether a hold has ended. An orphaned one is gone, but may have been lost instead of applied (see `losses.ts`). */
export type Confirmation = boolean | 'orphaned';

export interface Settled {
  /** One for each apply. */
  readonly confirmed: readonly Confirmation[];
  readonly cause: Cause;
}

/** A home that cannot decide now says why. */
export type Answer =
  | { readonly verdict: Verdict; readonly cause: Cause }
  | { readonly verdict: 'orphaned' }
  | { readonly verdict: 'unknown'; readonly reason: string };

export const stepMethods = {
  settle: { name: 'steps.settle', input: z.compile(settleSchema), output: unchecked<Settled>() },
  ask: { name: 'steps.ask', input: askSchema, output: unchecked<readonly Answer[]>() },
  lossTerm: {
    name: 'steps.loss-term',
    input: z.object({ replicaSetUuid: z.string() }),
    output: z.number(),
  },
  /** The reply is null if the read's turn has not come in time. */
  pause: { name: 'steps.pause', input: pauseSchema, output: markSchema.nullable() },
  resume: { name: 'steps.resume', input: resumeSchema, output: markVersionSchema },
} satisfies PeerMethods;
