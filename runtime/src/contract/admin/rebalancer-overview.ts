/** `GET /admin/rebalancer` and `POST /admin/rebalancer/plan`: where the buckets are, and where they would move. */
import { z } from 'zod';
import { uuidSchema } from '../cluster-config.ts';
import { bucketMoveSchema, plannedMoveSchema, rebalancerViewSchema } from '../sharding.ts';
import { BALANCES } from '../vshard-options.ts';

const storageSchema = z.object({
  uuid: uuidSchema,
  name: z.string(),
  weight: z.number().min(0),
  isLocked: z.boolean(),
  /** The number of buckets that the replica set owns, or null if its leader did not respond. */
  buckets: z.int().min(0).nullable(),
  pinned: z.int().min(0),
  /**
   * The number of buckets that the replica set should own according to its weight and the size or load of its buckets.
   * It is null until the leaders of all replica sets have responded.
   */
  share: z.int().min(0).nullable(),
  /** The size of the application's rows in memory, with their indexes. Like the next two, it is null if unknown. */
  memoryBytes: z.number().nullable().default(null),
  diskBytes: z.number().nullable().default(null),
  /** How long the leader has recently run the calls of its buckets in each second. */
  runMsPerSecond: z.number().nullable().default(null),
  moves: z.array(bucketMoveSchema),
});

/** Describes each replica set that lacks the in-sync members or the memory to receive its share. */
const blockersSchema = z.array(z.string());

export const balancedGroupSchema = z.object({
  group: z.string(),
  bucketCount: z.int().min(1),
  isBootstrapped: z.boolean(),
  /** What the rebalancer evens out. */
  balance: z.enum(BALANCES).default('buckets'),
  /** The replica set whose leader runs the group's rebalancer, or null if there is none. */
  rebalancer: z.object({ uuid: uuidSchema, name: z.string() }).nullable(),
  /** The rebalancer's state, or null if there is no rebalancer or it did not respond. */
  view: rebalancerViewSchema.nullable(),
  replicaSets: z.array(storageSchema),
  blockers: blockersSchema,
});
export type BalancedGroup = z.infer<typeof balancedGroupSchema>;

export const rebalancerOverviewSchema = z.object({ groups: z.array(balancedGroupSchema) });
export type RebalancerOverview = z.infer<typeof rebalancerOverviewSchema>;

/**
 * The response of `GET /admin/rebalancer/map`: the ranges of buckets that each replica set owns. A replica set whose
 * leader did not respond is left out.
 */
export const bucketMapSchema = z.object({
  group: z.string(),
  replicaSets: z.array(
    z.object({
      uuid: uuidSchema,
      name: z.string(),
      ranges: z.array(z.object({ first: z.int(), last: z.int() })),
    }),
  ),
});
export type BucketMap = z.infer<typeof bucketMapSchema>;

export const previewRequestSchema = z.strictObject({
  group: z.string().default('default'),
  /** The proposed weights, by replica set name or UUID. Replica sets that are not listed keep their weight. */
  weights: z.record(z.string(), z.number().min(0)).default({}),
});
export type PreviewRequest = z.infer<typeof previewRequestSchema>;

export const moveRequestSchema = z.strictObject({
  group: z.string().default('default'),
  bucket: z.int().min(1),
  to: z.string().describe('The name or the UUID of a replica set.'),
});
export type MoveRequest = z.infer<typeof moveRequestSchema>;

export const bucketPlacingSchema = z.object({
  group: z.string(),
  bucket: z.int(),
  to: z.string(),
  state: z.enum(['measuring', 'moving', 'pinned']),
  sentBytes: z.number().describe('How much of the bucket its running transfer has copied.'),
});
export type BucketPlacing = z.infer<typeof bucketPlacingSchema>;

/** The moves that the rebalancer would make. A preview moves nothing. */
export const rebalancePreviewSchema = z.object({
  group: z.string(),
  /** Why some or all of the buckets would not move. If nothing holds them back, this is the string `buckets move`. */
  reason: z.string(),
  blockers: blockersSchema,
  moves: z.array(
    plannedMoveSchema.extend({
      /**
       * The estimated size of the buckets to move, or null if the replica set that would send them does not know it.
       */
      bytes: z.number().min(0).nullable(),
    }),
  ),
  replicaSets: z.array(
    z.object({
      uuid: uuidSchema,
      name: z.string(),
      weight: z.number().min(0),
      buckets: z.int().min(0),
      /** The number of buckets after all moves. */
      then: z.int().min(0),
    }),
  ),
});
export type RebalancePreview = z.infer<typeof rebalancePreviewSchema>;
