/** What the leader of a walk sends to the storages, and what they reply. */
import { z } from 'zod';
import type { Cause } from '../../core/causes.ts';
import { type DeliveryFailure, deliverySchema } from '../../core/messages.ts';
import type { RowPlace } from './walk-state.ts';

/** The job's own role serves this call. */
export const VISIT = 'jobs.visit';

/** `bucketId` selects the replica set, which then works on all of `buckets` that it owns. */
export const visitRequestSchema = deliverySchema
  .omit({ key: true, suspect: true, awaitedUntil: true })
  .extend({
    space: z.string(),
    /** A `BucketSet`. */
    buckets: z.custom<Uint8Array>((value) => value instanceof Uint8Array),
    /** Whether an earlier attempt may have hung or ended its target. */
    isSuspect: z.boolean(),
  });
export type VisitRequest = z.infer<typeof visitRequestSchema>;

export interface VisitFailure extends DeliveryFailure {
  /** It is null if no single row is known to be to blame. */
  readonly place: RowPlace | null;
}

export interface VisitReply {
  /** The requested buckets that are finished, and those that other replica sets own, as `BucketSet`s. */
  readonly finished: Uint8Array;
  readonly elsewhere: Uint8Array;
  /** The rows that any attempt has visited in the finished buckets, and in the bucket in which the batch has ended. */
  readonly finishedRows: number;
  readonly unfinishedRows: number;
  /** Whether the batch has finished a bucket or moved a cursor. */
  readonly hasMoved: boolean;
  /** When the storage takes the next batch. */
  readonly restMs: number;
  readonly cause: Cause;
  readonly failure: VisitFailure | null;
}
