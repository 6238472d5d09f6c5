/** Requests and responses of `/admin/repair`, which `tonearm repair` calls. */
import { z } from 'zod';
import { configVersionSchema } from '../cluster-config.ts';

export const repairInstancesRequestSchema = z.strictObject({
  /** The names or UUIDs of the instances. */
  instances: z.array(z.string().min(1)).min(1).max(1000),
});

export const repairedInstancesSchema = z.object({
  instances: z.array(z.string()),
  /** What happened to the unfinished config change that was blocking other changes, or null if there was none. */
  lockedChange: z.enum(['committed', 'aborted']).nullable(),
  config: configVersionSchema,
});
export type RepairedInstances = z.infer<typeof repairedInstancesSchema>;

export const doubledBucketsSchema = z.object({
  group: z.string(),
  doubled: z.array(z.object({ bucketId: z.int(), replicaSets: z.array(z.string()) })),
});
export type DoubledBuckets = z.infer<typeof doubledBucketsSchema>;

/** One replica set's copy of a bucket. */
export const bucketCopyRequestSchema = z.strictObject({
  group: z.string().default('default'),
  bucketId: z.int().min(1),
  /** The name or UUID of the replica set. */
  replicaSet: z.string().min(1),
});
export type BucketCopyRequest = z.infer<typeof bucketCopyRequestSchema>;

/**
 * Identifies the contents of one replica set's copy of a bucket. An administrator first exports the copy, and then
 * passes the exported version in the request to delete it. If the copy has changed since the export, the versions
 * differ and nothing is deleted.
 */
export const bucketVersionSchema = z.object({
  generation: z.int().min(1),
  rowCount: z.int().min(0),
  checksum: z.int().min(0),
});
export type BucketVersion = z.infer<typeof bucketVersionSchema>;

export const dropBucketRequestSchema = bucketCopyRequestSchema.extend({
  /** The replica set whose copy stays. */
  keep: z.string().min(1),
  version: bucketVersionSchema,
});
export type DropBucketRequest = z.infer<typeof dropBucketRequestSchema>;
