/** The peer methods that routers, storages and the rebalancer call on a storage. */
import { z } from 'zod';
import { bucketVersionSchema } from '../contract/admin/repair.ts';
import { uuidSchema } from '../contract/cluster-config.ts';
import { bucketsViewSchema, rebalancerViewSchema } from '../contract/sharding.ts';
import type { PeerMethods, PeerRequest, PeerResult } from '../net/peer-method.ts';
import { EMPTY, NO_RESULT, unchecked } from '../net/peer-method.ts';
import { bucketCoverSchema } from '../storage/core/buckets/bucket-cover.ts';
import { costReportSchema } from './core/cost-report.ts';
import { intakeSchema } from './core/intake.ts';
import {
  askSchema,
  beginSchema,
  bucketRowsSchema,
  chunkSchema,
  endSchema,
  outcomeSchema,
} from './core/transfer-messages.ts';

/** Whether a transfer's destination can take large chunks. */
const LOAD = unchecked<{ readonly isIdle?: boolean }>();

/** The fields from which a storage derives a call's deadline. See `QueuedCall`. */
const timing = {
  timeoutMs: z.number(),
  sender: z.number().optional(),
  sentMs: z.number().optional(),
};

const callSchema = z.object({
  replicaSetUuid: z.string(),
  /** The bucket that the function is called for, or 0 for a call on all buckets of the replica set. */
  bucketId: z.int().min(0),
  mode: z.enum(['read', 'write']),
  role: z.string(),
  fn: z.string(),
  args: z.array(z.unknown()),
  /** The id of a bucket reservation that `bucket.hold` returned. The reservation is released when this call ends. */
  hold: z.string().optional(),
  /** Whether a running `callrw` of the same bucket has made this call. Version 0.6.0 neither sends nor reads it. */
  isNested: z.boolean().optional(),
  order: z
    .object({
      keyHash: z
        .number()
        .nullish()
        .transform((hash) => hash ?? undefined),
      isDiverted: z.boolean().optional(),
    })
    .optional(),
  ...timing,
  /** A call with a bucket reservation sends none, because it does not pass the queue. */
  timeoutMs: z.number().default(Number.POSITIVE_INFINITY),
});

const readSchema = z.object({
  replicaSetUuid: z.string(),
  /** The bucket that the function is called for, or 0 for a call on all buckets of the replica set. */
  bucketId: z.int().min(0),
  role: z.string(),
  fn: z.string(),
  args: z.array(z.unknown()),
  ...timing,
});

/** The longest time for which a bucket reservation waits for its call. */
export const RESERVATION_TIMEOUT_MS_MAX = 3_600_000;

const reservationSchema = z.object({
  replicaSetUuid: z.string(),
  /** The buckets to reserve, or null to reserve every bucket that is writable on the replica set. */
  bucketIds: z.array(z.int().min(1)).nullable(),
  timeoutMs: z.number().min(1).max(RESERVATION_TIMEOUT_MS_MAX),
});

const releaseSchema = z.object({
  hold: z.string(),
  /** True if the write for which the buckets were reserved did not run, because some of its buckets were moving. */
  wasInVain: z.boolean().default(false),
});

const heldSchema = z.object({ hold: z.string(), cover: bucketCoverSchema });

const sendSchema = z.object({
  to: uuidSchema,
  count: z.int().min(0),
  /** The buckets to send, the plan that has chosen them, and the `plan` of the report on which that one is based. */
  chosen: z.object({ ids: z.array(z.int()), plan: z.string(), seenPlan: z.string() }).optional(),
});

const pinSchema = z.object({
  /** The buckets to pin or unpin. Default: all pinned buckets. */
  ids: z.array(z.int().min(1)).optional(),
  isPinned: z.boolean(),
});

const routesSchema = z.object({ version: z.string().nullable() });

const exportSchema = z.object({ replicaSetUuid: uuidSchema, id: z.int().min(1) });

const keepSchema = exportSchema.extend({ above: z.int().min(1) });

const dropSchema = exportSchema.extend({ keeper: uuidSchema, version: bucketVersionSchema });

const statSchema = z.object({
  replicaSetUuid: z.string(),
  view: bucketsViewSchema,
  isLocked: z.boolean(),
});

const exportedSchema = z.object({
  version: bucketVersionSchema,
  parts: z.array(z.object({ space: z.string(), rows: z.instanceof(Uint8Array) })),
});

const pinnedSchema = z.object({ ids: z.array(z.int()) });

const hasRowsSchema = z.object({ space: z.string(), rows: z.array(z.instanceof(Uint8Array)) });

const writeSchema = z.object({
  space: z.string(),
  change: z.enum(['insert', 'replace', 'update', 'delete', 'truncate']),
  args: z.array(z.unknown()),
});

const sizeCursorSchema = z.object({
  bucketId: z.int().min(1),
  within: z.object({ space: z.int(), after: z.instanceof(Uint8Array) }).optional(),
});

const measureSchema = z.object({ from: sizeCursorSchema, lastId: z.int().min(1) });

const sizesSchema = z.object({
  sizes: z.array(z.object({ id: z.int(), rows: z.int(), bytes: z.int() })),
  next: sizeCursorSchema.nullable(),
});

interface BucketRoutes {
  readonly version: string;
  /** The readable buckets, or null if the caller sent the current `version` and so already has them. */
  readonly ranges: readonly { readonly first: number; readonly last: number }[] | null;
  readonly isReceiving: boolean;
}

export const bucketMethods = {
  call: { name: 'bucket.call', input: z.compile(callSchema), output: unchecked<unknown>() },
  read: { name: 'bucket.read', input: readSchema, output: unchecked<unknown>() },
  hold: { name: 'bucket.hold', input: reservationSchema, output: heldSchema },
  release: { name: 'bucket.release', input: releaseSchema, output: NO_RESULT },
  stat: { name: 'bucket.stat', input: EMPTY, output: statSchema },
  intake: { name: 'bucket.intake', input: EMPTY, output: intakeSchema },
  /** This method's response has no schema, because each caller validates the fields that it reads. */
  routes: { name: 'bucket.routes', input: routesSchema, output: unchecked<BucketRoutes>() },
  send: { name: 'bucket.send', input: sendSchema, output: EMPTY },
  /** The response is null while the leader measures its buckets. */
  costs: {
    name: 'bucket.costs',
    input: z.object({ isFresh: z.boolean(), recentMs: z.number().default(0) }),
    output: costReportSchema.nullable(),
  },
  /** Starts to send one bucket and pin it at its destination, or reports how far that has come. */
  move: {
    name: 'bucket.move',
    input: z.object({ id: z.int().min(1), to: uuidSchema }),
    output: z.object({ bytes: z.number() }),
  },
  pin: { name: 'bucket.pin', input: pinSchema, output: pinnedSchema },
  begin: { name: 'bucket.begin', input: beginSchema, output: LOAD },
  chunk: { name: 'bucket.chunk', input: chunkSchema, output: LOAD },
  tail: { name: 'bucket.tail', input: beginSchema, output: EMPTY },
  end: { name: 'bucket.end', input: endSchema, output: EMPTY },
  outcome: { name: 'bucket.outcome', input: outcomeSchema, output: bucketRowsSchema },
  rows: { name: 'bucket.rows', input: askSchema, output: bucketRowsSchema },
  export: { name: 'bucket.export', input: exportSchema, output: exportedSchema },
  keep: { name: 'bucket.keep', input: keepSchema, output: EMPTY },
  drop: { name: 'bucket.drop', input: dropSchema, output: EMPTY },
} satisfies PeerMethods;

export const rebalancerMethods = {
  view: { name: 'rebalancer.view', input: EMPTY, output: z.array(rebalancerViewSchema) },
  bytes: { name: 'rebalancer.bytes', input: EMPTY, output: z.number() },
  sizes: { name: 'rebalancer.sizes', input: measureSchema, output: sizesSchema },
} satisfies PeerMethods;

export const spaceMethods = {
  write: { name: 'space.write', input: writeSchema, output: unchecked<unknown>() },
  hasRows: { name: 'spaces.has-rows', input: hasRowsSchema, output: z.array(z.boolean()) },
  /** Compares a drained storage with the others now. The reply is that of `strandedSpaces` in its status. */
  stranded: {
    name: 'spaces.stranded',
    input: z.object({}),
    output: z.object({ spaces: z.array(z.string()).nullable() }),
  },
} satisfies PeerMethods;

type BucketMethods = typeof bucketMethods;
export type BucketRequest<Name extends keyof BucketMethods> = PeerRequest<BucketMethods[Name]>;
export type BucketResult<Name extends keyof BucketMethods> = PeerResult<BucketMethods[Name]>;
