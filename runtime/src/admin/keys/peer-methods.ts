/** The calls to the leader that stores a key. */

import { z } from 'zod';
import { lockHolderSchema } from '../../contract/admin/intents.ts';
import {
  keyCopySchema,
  keyErasureRequestSchema,
  keyRestoreSchema,
} from '../../contract/admin/keys.ts';
import type { CrudSpace } from '../../crud/core/crud-space.ts';
import { EMPTY, type PeerMethods, unchecked } from '../../net/peer-method.ts';
import { bucketCoverSchema } from '../../storage/core/buckets/bucket-cover.ts';

const placeSchema = z.object({
  key: z.string(),
  bucketCount: z.int().min(1),
  bucketId: z.int().min(1),
  spaces: z.array(z.string()),
});
export type KeyPlace = z.infer<typeof placeSchema>;

const jobSearchSchema = z.object({
  group: z.string(),
  bucketId: z.int().min(1),
  /** The key's parts, in MessagePack. */
  values: z.instanceof(Uint8Array),
  /** The group of the replica set that is asked. */
  askedGroup: z.string(),
  /** The search ends after this time, when its caller has stopped waiting. */
  timeoutMs: z.number(),
});

const jobCountsSchema = z.array(
  z.object({ name: z.string(), isIncoming: z.boolean(), isDead: z.boolean(), count: z.int() }),
);

const searched = {
  /** Whether the replica set has the space for jobs. */
  hasJobs: z.boolean(),
  /** The buckets that were searched, or null if one has arrived or left meanwhile. */
  cover: bucketCoverSchema.nullable(),
};

const bytesSchema = z.custom<Uint8Array>((value) => value instanceof Uint8Array);

const cursorSchema = z.object({
  part: z.int().min(0),
  after: bytesSchema.nullish().transform((after) => after ?? undefined),
});

const erasure = {
  input: placeSchema.extend({
    isDryRun: z.boolean(),
    from: cursorSchema.nullable(),
    unrecorded: keyErasureRequestSchema.shape.unrecorded.nullable(),
    /** The bucket to erase from, in place of the key's own. */
    otherBucket: z.int().min(1).nullish(),
  }),
  output: z.object({
    counts: z.object({
      rows: z.array(z.int()),
      timers: z.int(),
      results: z.int(),
      spared: z.int(),
      sparedIn: z.array(z.string()),
      untagged: z.int(),
      untaggedUntil: z.number(),
    }),
    next: cursorSchema.nullable(),
  }),
};

export const keyMethods = {
  spaces: { name: 'keys.spaces', input: EMPTY, output: unchecked<readonly CrudSpace[]>() },
  measure: {
    name: 'keys.measure',
    input: placeSchema,
    output: z.object({
      sizes: z.array(
        z.object({ name: z.string(), rows: z.int(), bytes: z.int(), erasedMs: z.int().optional() }),
      ),
      /** The time of the last erasure that may have deleted rows of these spaces. */
      erasedMs: z.int().optional(),
      pendingJobs: z.array(z.object({ name: z.string(), count: z.int() })),
      lock: lockHolderSchema.optional(),
    }),
  },
  /** Every leader is asked, because a mutation job is stored with the key that has enqueued it. */
  jobs: {
    name: 'keys.jobs',
    /** Version 0.6.0 neither sends nor reads `wantsCover`, without which the reply has only the counts. */
    input: jobSearchSchema.extend({ wantsCover: z.boolean().optional() }),
    output: z.union([jobCountsSchema, z.object({ counts: jobCountsSchema, ...searched })]),
  },
  read: { name: 'keys.read', input: placeSchema, output: keyCopySchema },
  restore: {
    name: 'keys.restore',
    input: placeSchema.extend({
      copy: keyCopySchema,
      expected: z.int().nullable(),
      force: z.boolean().optional(),
    }),
    output: keyRestoreSchema,
  },
  /** Version 0.6.0 neither sends nor reads `spaces`, which are those that are erased. */
  blockingJobs: {
    name: 'keys.blocking-jobs',
    input: jobSearchSchema.extend({ spaces: z.array(z.string()).optional() }),
    output: z.object({
      count: z.int(),
      first: z.array(z.object({ name: z.string(), state: z.string(), id: z.string() })),
      ...searched,
    }),
  },
  /** It has a name of its own, because version 0.6.0 would also delete the key's jobs and results of other spaces. */
  erase: { name: 'keys.erase-by-space', ...erasure },
  /** Version 0.6.0 calls this. */
  formerErase: { name: 'keys.erase', ...erasure },
  /** Searches one page of a space. Version 0.6.0 lacks this. */
  otherBuckets: {
    name: 'keys.other-buckets',
    input: placeSchema
      .pick({ key: true, bucketCount: true })
      .extend({ space: z.string(), after: bytesSchema.nullable() }),
    output: z.object({
      found: z.array(z.object({ bucketId: z.int(), rows: z.int() })),
      next: bytesSchema.nullable(),
      /** The buckets that were searched, and a number that changes whenever one arrives or leaves. */
      cover: bucketCoverSchema,
      version: z.int(),
    }),
  },
} satisfies PeerMethods;
