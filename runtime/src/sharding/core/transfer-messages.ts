/**
 * What the leaders of two replica sets tell each other about buckets that move. The source drives: it begins a transfer,
 * sends chunks of rows, ends it, and when it has given the buckets away it says so until the destination has answered.
 */
import { z } from 'zod';
import { uuidSchema } from '../../contract/cluster-config.ts';
import { bucketStatuses } from '../../contract/sharding.ts';

const bucketIdSchema = z.int().min(1);

/** Who speaks, and of which move. */
const transferSchema = z.object({
  /** The replica set that must answer. */
  to: uuidSchema,
  from: uuidSchema,
  /** In which the source's leader leads: one of a lower term has nothing to give any more. */
  term: z.int().min(1),
  transfer: z.string().min(1),
});
export type Transfer = z.infer<typeof transferSchema>;

export const beginSchema = transferSchema.extend({
  buckets: z.array(z.object({ id: bucketIdSchema, generation: z.int().min(1) })).min(1),
});

export const chunkSchema = transferSchema.extend({
  /** From 0. A network may deliver a chunk twice. */
  number: z.int().min(0),
  /** That the rows have behind them. */
  migrations: z.array(z.string()),
  parts: z.array(z.object({ space: z.string(), schema: z.int(), rows: z.instanceof(Uint8Array) })),
});

export const endSchema = transferSchema.extend({
  chunks: z.int().min(0),
  rows: z.int().min(0),
  checksum: z.int().min(0),
});

/** The source has given the buckets away, or keeps them. */
export const outcomeSchema = transferSchema.extend({
  outcome: z.enum(['sent', 'kept']),
  ids: z.array(bucketIdSchema),
});

export const askSchema = z.object({
  replicaSetUuid: uuidSchema,
  ids: z.array(bucketIdSchema),
});

/** What a leader has of each bucket that it was asked for, acknowledged; null where it never had one. */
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
