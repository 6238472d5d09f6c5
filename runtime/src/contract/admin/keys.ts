/** The requests and responses of `tonearm key`, which works on the rows that share one sharding key. */

import { z } from 'zod';
import { zonedTimeSchema } from '../parsing/zoned-time.ts';
import { lockHolderSchema } from './intents.ts';
import { withheldSchema } from './withheld.ts';

export const keyRequestSchema = z.strictObject({
  /** The key as a person types it: `7`, `acme`, `"7"` for only the string, or `["eu", 7]`. */
  key: z.string().min(1).max(4096),
  spaces: z.array(z.string()).min(1).optional(),
  group: z.string().optional(),
});
export type KeyRequest = z.infer<typeof keyRequestSchema>;

const jobCountsSchema = z.array(z.object({ name: z.string(), count: z.int() }));

const otherJobsSchema = z.object({
  /** The dead jobs that the key has enqueued. */
  deadJobs: jobCountsSchema,
  /** The pending mutation jobs that other keys have enqueued for this one. */
  incomingJobs: jobCountsSchema,
  deadIncomingJobs: jobCountsSchema,
  /** The replica sets whose jobs may be missing from these three lists, or be counted twice. */
  unsearched: z.array(z.string()),
});
export type OtherJobs = z.infer<typeof otherJobsSchema>;

export const keyOverviewSchema = z.object({
  withheld: withheldSchema,
  /** One entry for each thing that the key can mean, such as customer 7 and order 7. */
  matches: z.array(
    z.object({
      /** The key in JSON. */
      key: z.string(),
      group: z.string(),
      bucketId: z.int(),
      replicaSet: z.string(),
      /** The pending jobs that the key has enqueued. */
      pendingJobs: jobCountsSchema,
      ...otherJobsSchema.shape,
      /** Present while a mutation with steps has locked the bucket. */
      lock: lockHolderSchema.optional(),
      /** The sharding key of the first space. */
      shardingKey: z.array(z.string()),
      spaces: z.array(
        z.object({
          name: z.string(),
          shardingKey: z.array(z.string()),
          rows: z.int(),
          bytes: z.int(),
          /** When the key was last erased from this space, in ISO 8601. Its present rows are from after that. */
          erasedAt: z.string().optional(),
        }),
      ),
    }),
  ),
});
export type KeyOverview = z.infer<typeof keyOverviewSchema>;

const fieldSchema = z.object({
  name: z.string(),
  type: z.string(),
  isNullable: z.boolean(),
  collation: z.string().exactOptional(),
  missingValue: z.string().exactOptional(),
});

/** The rows of a key at one time. The undo file of a restore holds this as JSON, so later releases must read it. */
export const keyCopySchema = z.object({
  version: z.literal(1),
  /** The migrations that these rows have been through. */
  migrations: z.array(z.string()),
  spaces: z.array(
    z.object({
      name: z.string(),
      /** The format, or null if the space did not exist. */
      fields: z.array(fieldSchema).nullable(),
      rows: z.int().min(0),
      /** The tuples in MessagePack, one after another, in Base64. */
      tuples: z.string(),
    }),
  ),
  /** The CRC-32 of the names and tuples of the spaces. */
  checksum: z.int(),
  /** The time of the key's last erasure before these rows were read, in milliseconds since the epoch. */
  lastErasure: z.int().optional(),
});
export type KeyCopy = z.infer<typeof keyCopySchema>;

export const savedKeySchema = z.object({
  key: keyRequestSchema.shape.key,
  group: z.string(),
  time: z.string(),
  copy: keyCopySchema,
});
export type SavedKey = z.infer<typeof savedKeySchema>;

export const exportedKeySchema = savedKeySchema.extend({ warnings: z.array(z.string()) });
export type ExportedKey = z.infer<typeof exportedKeySchema>;

/** Allows rows from before the key's erasure. */
const forceSchema = z.boolean().optional();

export const archivedKeyRequestSchema = keyRequestSchema.extend({
  time: zonedTimeSchema,
  force: forceSchema,
  /** Lets an instance with backup keys use a backup or WAL that is not encrypted. */
  allowUnencrypted: z.boolean().optional(),
});
export type ArchivedKeyRequest = z.infer<typeof archivedKeyRequestSchema>;

export const keyRestoreRequestSchema = savedKeySchema.extend({
  force: forceSchema,
  /** The checksum of the present rows, which a dry run has returned. Without it, the request is a dry run. */
  expected: z.int().optional(),
});
export type KeyRestoreRequest = z.infer<typeof keyRestoreRequestSchema>;

export const keyRestoreSchema = z.object({
  spaces: z.array(
    z.object({ name: z.string(), inserted: z.int(), changed: z.int(), deleted: z.int() }),
  ),
  warnings: z.array(z.string()),
  /** The present rows, which only a dry run returns. */
  present: keyCopySchema.nullable(),
});
export type KeyRestore = z.infer<typeof keyRestoreSchema>;

export function changesNothing({ spaces }: KeyRestore): boolean {
  return spaces.every(({ inserted, changed, deleted }) => inserted + changed + deleted === 0);
}

export const keyErasureRequestSchema = keyRequestSchema.extend({
  /** Counts what would be erased, and changes nothing. */
  dryRun: z.boolean().optional(),
  /** Decides about jobs and results whose spaces are unknown, if the key has rows in other spaces. Default: the erasure fails. */
  unrecorded: z.enum(['erase', 'keep']).optional(),
});
export type KeyErasureRequest = z.infer<typeof keyErasureRequestSchema>;

export const keyErasureSchema = z.object({
  key: z.string(),
  group: z.string(),
  spaces: z.array(z.object({ name: z.string(), rows: z.int() })),
  /** How many of those rows are in buckets that the application has chosen. Version 0.6.0 does not look for them. */
  rowsInOtherBuckets: z.int().optional(),
  /** The number of timers and other plain jobs. */
  timers: z.int(),
  /** The number of receipts whose result or error is removed. */
  results: z.int(),
  /** It is more than 1 for a key that is too large for one transaction. */
  transactions: z.int(),
  warnings: z.array(z.string()),
});
export type KeyErasure = z.infer<typeof keyErasureSchema>;
