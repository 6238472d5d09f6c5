/** What instances tell of the buckets of their replica set, and of their moves: read by rebalancer, operator and people. */
import { z } from 'zod';
import { uuidSchema } from './cluster-config.ts';

/**
 * The life of a bucket in one replica set (`docs/internals/sharding.md` draws it). Where it is `active`, `pinned` or `sending` its
 * rows are read; where it is `active` or `pinned` they are written.
 *
 * `gone` keeps the generation and the new place of a bucket that was here.
 */
export const bucketStatuses = [
  ...(['active', 'pinned', 'sending', 'sent', 'garbage', 'gone'] as const),
  ...(['receiving', 'received'] as const),
] as const;
export type BucketStatus = (typeof bucketStatuses)[number];

/** Buckets that this leader gives to one other replica set, at the request of the rebalancer or of a person. */
export const bucketMoveSchema = z.object({
  to: uuidSchema,
  moved: z.int().min(0),
  left: z.int().min(0),
  bytes: z.number().min(0),
  /** Why it last did not go on; null while it does. */
  error: z.string().nullable(),
});
export type BucketMove = z.infer<typeof bucketMoveSchema>;

/** The buckets of a replica set, as its leader counts them. */
export const bucketsViewSchema = z.object({
  /** By status; `gone` is left out. */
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

/** What the one rebalancer of a group of replica sets does now. */
export const rebalancerViewSchema = z.object({
  group: z.string(),
  /** `waiting`: there is something to move, and `reason` says what keeps it from going on. */
  state: z.enum(['balanced', 'moving', 'waiting', 'paused', 'off']),
  reason: z.string(),
  /** Since it was balanced last. */
  moved: z.int().min(0),
  left: z.int().min(0),
  bytes: z.number().min(0),
  /** At the speed of the last seconds; null when nothing moves. */
  secondsLeft: z.number().min(0).nullable(),
  lastError: z.string().nullable(),
  plan: z.array(plannedMoveSchema),
  /** Version of the cluster config that all this is by; 0 before the first look at the buckets. */
  configVersion: z.int().min(0),
});
export type RebalancerView = z.infer<typeof rebalancerViewSchema>;
