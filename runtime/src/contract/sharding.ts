/**
 * The reports on a replica set's buckets and their moves. The rebalancer, the operator and administrators read them.
 */
import { z } from 'zod';
import { uuidSchema } from './cluster-config.ts';

/**
 * The statuses of a bucket in one replica set (`docs/internals/sharding.md` has the diagram). A bucket is readable
 * while it is `active`, `pinned` or `sending`, and writable while it is `active` or `pinned`.
 *
 * `gone` means that the bucket has moved away. The replica set then remembers only where the bucket went, and its
 * generation (the number that tells a newer copy of a bucket from an older one).
 */
export const bucketStatuses = [
  ...(['active', 'pinned', 'sending', 'sent', 'garbage', 'gone'] as const),
  ...(['receiving', 'received'] as const),
] as const;
export type BucketStatus = (typeof bucketStatuses)[number];

/** The progress of sending buckets to one other replica set, at the request of the rebalancer or an administrator. */
export const bucketMoveSchema = z.object({
  to: uuidSchema,
  moved: z.int().min(0),
  left: z.int().min(0),
  bytes: z.number().min(0),
  /** Why the move last stalled, or null while it makes progress. */
  error: z.string().nullable(),
});
export type BucketMove = z.infer<typeof bucketMoveSchema>;

/** The buckets of a replica set, as its leader counts them. */
export const bucketsViewSchema = z.object({
  /** The number of buckets in each status, except `gone`. */
  counts: z.partialRecord(z.enum(bucketStatuses), z.int().min(0)),
  moves: z.array(bucketMoveSchema),
});
export type BucketsView = z.infer<typeof bucketsViewSchema>;

export const plannedMoveSchema = z.object({
  from: uuidSchema,
  to: uuidSchema,
  buckets: z.int().min(1),
});
export type PlannedMove = z.infer<typeof plannedMoveSchema>;

export const MEASURES = ['memory', 'disk', 'load'] as const;
export type Measure = (typeof MEASURES)[number];
/** The bytes of the application's rows in memory and on disk, and the run time of calls in microseconds per second. */
export type Amounts = Readonly<Record<Measure, number>>;

/** Why buckets move: for even `counts`, for a new or drained replica set (`scale`), or for even `size` or `load`. */
const causeSchema = z.enum(['counts', 'scale', 'size', 'load']);
export type RebalanceCause = z.infer<typeof causeSchema>;

/** A replica set that stays more than a fifth over its share. */
const skewSchema = z.object({
  uuid: uuidSchema,
  measure: z.enum(MEASURES),
  /** The bucket that is too large or too busy for any replica set, or null if there is another cause. */
  bucketId: z.int().nullable(),
  message: z.string(),
});
export type Skew = z.infer<typeof skewSchema>;

/** The current state of a vshard group's rebalancer. */
export const rebalancerViewSchema = z.object({
  group: z.string(),
  /** `waiting` means that buckets need to move but cannot, and `reason` says why. */
  state: z.enum(['balanced', 'moving', 'waiting', 'paused', 'off']),
  reason: z.string(),
  /** The number of buckets moved since the group was last balanced. */
  moved: z.int().min(0),
  left: z.int().min(0),
  bytes: z.number().min(0),
  /**
   * The estimated time until rebalancing finishes, from the speed of the last few seconds. Null if nothing is moving.
   */
  secondsLeft: z.number().min(0).nullable(),
  lastError: z.string().nullable(),
  plan: z.array(plannedMoveSchema),
  /** The version of the cluster config that this state is based on. It is 0 until the buckets are first counted. */
  configVersion: z.int().min(0),
  /** It is absent while no buckets need to move, or only their counts matter. */
  cause: causeSchema.optional(),
  /** It is absent while only the bucket counts matter. */
  byCosts: z
    .object({
      /** The number of buckets that each replica set will have, by UUID. */
      shares: z.record(z.string(), z.int()),
      blockers: z.array(z.string()),
      skews: z.array(skewSchema),
    })
    .optional(),
});
export type RebalancerView = z.infer<typeof rebalancerViewSchema>;
