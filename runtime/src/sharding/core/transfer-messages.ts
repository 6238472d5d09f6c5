/**
 * The messages between two leaders during a bucket transfer. The source drives the transfer: it sends `begin`, then the
 * rows in chunks, then `end`. After marking the buckets `sent`, it sends the `outcome` message until the destination
 * responds.
 *
 * If the buckets are copied while they are writable, the source sends `tail` once it has stopped their writes.
 */
import { z } from 'zod';
import { uuidSchema } from '../../contract/cluster-config.ts';
import { bucketStatuses } from '../../contract/sharding.ts';
import { crc32 } from '../../foundation/node/native-bytes.ts';
import type { RowsOfSpace } from '../../storage/core/memory/buckets/moving-rows.ts';

const bucketIdSchema = z.int().min(1);

/** Identifies a transfer and its two sides. */
const transferSchema = z.object({
  /** The destination replica set. */
  to: uuidSchema,
  from: uuidSchema,
  /** The term of the source's leader. A transfer cannot be continued in another term. */
  term: z.int().min(1),
  transfer: z.string().min(1),
});
export type Transfer = z.infer<typeof transferSchema>;

export const beginSchema = transferSchema.extend({
  buckets: z.array(z.object({ id: bucketIdSchema, generation: z.int().min(1) })).min(1),
  /** The recent load of each bucket, if the source knows it. */
  loads: z.array(z.number()).optional(),
});

const partsSchema = z.array(
  z.object({ space: z.string(), schema: z.int(), rows: z.instanceof(Uint8Array) }),
);

export const chunkSchema = transferSchema.extend({
  /** Chunks are numbered from 0, so that one that is delivered twice can be recognized. */
  number: z.int().min(0),
  /** The migrations that have been applied to these rows. */
  migrations: z.array(z.string()),
  parts: partsSchema,
  /** The primary keys of rows to delete, because the source has written them since they were sent. */
  removed: partsSchema.optional(),
  /** Whether the chunk is applied without a pause. Default: only after the transfer's first second. */
  isUrgent: z.boolean().optional(),
});

export interface ChunkContent {
  readonly migrations: readonly string[];
  readonly parts: readonly RowsOfSpace[];
  readonly removed?: readonly RowsOfSpace[] | undefined;
  readonly isUrgent?: boolean | undefined;
}

/** Adds a chunk to the checksum of a transfer. The order of the chunks does not matter. */
export function checksumOf({ parts, removed = [] }: ChunkContent, before: number): number {
  return [...parts, ...removed].reduce((sum, { rows }) => (sum + crc32(rows)) >>> 0, before);
}

export const endSchema = transferSchema.extend({
  chunks: z.int().min(0),
  rows: z.int().min(0),
  checksum: z.int().min(0),
  /** The row counts of the source's memory spaces. They replace `rows` if rows may have been sent more than once. */
  counts: z.array(z.object({ space: z.string(), rows: z.int().min(0) })).optional(),
  /** Set if the source has reference spaces. */
  hasReferenceSpaces: z.boolean().optional(),
});

/** Tells the destination whether the source has committed the transfer (`sent`) or aborted it (`kept`). */
export const outcomeSchema = transferSchema.extend({
  outcome: z.enum(['sent', 'kept']),
  ids: z.array(bucketIdSchema),
});

export const askSchema = z.object({
  replicaSetUuid: uuidSchema,
  ids: z.array(bucketIdSchema),
});

/** A leader's acknowledged `_bucket` row for each requested bucket, or null for one that its replica set never had. */
export const bucketRowsSchema = z.array(
  z
    .object({
      id: bucketIdSchema,
      status: z.enum(bucketStatuses),
      generation: z.int().min(1),
      peer: z.string().nullable(),
      transfer: z.string().nullable(),
    })
    .nullable(),
);
