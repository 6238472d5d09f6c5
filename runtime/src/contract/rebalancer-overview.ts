/** `GET /admin/rebalancer` and `POST /admin/rebalancer/plan`: where buckets are, and where they would go. */
import { z } from 'zod';
import { uuidSchema } from './cluster-config.ts';
import { bucketMoveSchema, plannedMoveSchema, rebalancerViewSchema } from './sharding.ts';

const storageSchema = z.object({
  uuid: uuidSchema,
  name: z.string(),
  weight: z.number().min(0),
  isLocked: z.boolean(),
  /** That belong to it; null when its leader did not answer. */
  buckets: z.int().min(0).nullable(),
  pinned: z.int().min(0),
  /** By its weight; null as long as not all have answered. */
  share: z.int().min(0).nullable(),
  moves: z.array(bucketMoveSchema),
});

export const balancedGroupSchema = z.object({
  group: z.string(),
  bucketCount: z.int().min(1),
  isBootstrapped: z.boolean(),
  /** The replica set whose leader balances the group; null: none does. */
  rebalancer: z.object({ uuid: uuidSchema, name: z.string() }).nullable(),
  /** Null when there is no rebalancer, or it did not answer. */
  view: rebalancerViewSchema.nullable(),
  replicaSets: z.array(storageSchema),
});
export type BalancedGroup = z.infer<typeof balancedGroupSchema>;

export const rebalancerOverviewSchema = z.object({ groups: z.array(balancedGroupSchema) });
export type RebalancerOverview = z.infer<typeof rebalancerOverviewSchema>;

/** `GET /admin/rebalancer/map`. A replica set whose leader did not respond is left out. */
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
  /** By name or UUID of the replica set; those left out keep theirs. */
  weights: z.record(z.string(), z.number().min(0)).default({}),
});
export type PreviewRequest = z.infer<typeof previewRequestSchema>;

/** What would happen. Nothing does. */
export const rebalancePreviewSchema = z.object({
  group: z.string(),
  /** Why nothing would move, or not all; `buckets move` when all would. */
  reason: z.string(),
  moves: z.array(
    plannedMoveSchema.extend({
      /** About so much; null when the source does not know. */
      bytes: z.number().min(0).nullable(),
    }),
  ),
  replicaSets: z.array(
    z.object({
      uuid: uuidSchema,
      name: z.string(),
      weight: z.number().min(0),
      buckets: z.int().min(0),
      /** When all has moved. */
      then: z.int().min(0),
    }),
  ),
});
export type RebalancePreview = z.infer<typeof rebalancePreviewSchema>;
