/** The request that a router sends to a storage to run a mutation or query, and the storage's reply. */
import { z } from 'zod';
import type { Turn } from '../../contract/browser-protocol.ts';
import type { ClusterError } from '../../foundation/errors.ts';
import { receivedFrom } from '../../net/core/effects.ts';
import { decodeInternal, encodeInternal } from '../../net/core/internal-codec.ts';
import { errorReceived, type InternalError } from '../../net/core/received-errors.ts';
import { callKeySchema } from './call-key.ts';
import { originSchema } from './versions/part-origins.ts';

const requestSchema = z.object({
  /** The caller's input in MessagePack, before parsing. The storage validates it itself. */
  input: z.custom<Uint8Array>((value) => value instanceof Uint8Array),
  user: z.string(),
  /** Identifies the router's version of the function. */
  fingerprint: z.string().optional(),
  /** The router's `CallerTerms`, once a storage has asked for them. */
  terms: z.string().optional(),
  /** The router's `RowTerms`, if a storage has asked for the terms of this very call. */
  rows: z.string().optional(),
});

/** Without `buckets`, the storage tries to read all its buckets. */
const sliceRequestSchema = z.object({ buckets: z.array(z.int().min(1)).optional() });

export const queryAllRequestSchema = requestSchema.extend({
  /** A storage on which the function is not sliced ignores this, and replies with its whole part. */
  slice: sliceRequestSchema.optional(),
  /** Asks for the `spaces` and `isShareable` of the part. It needs the capability `watched-query-all`. */
  isWatched: z.boolean().optional(),
});

/** One replica set's part of a `queryAll`. */
export const partSchema = z.object({
  part: z.custom<Uint8Array>((value) => value instanceof Uint8Array),
  origin: originSchema,
  /** The part of a watch has these two, as a `StampedResult` does. */
  spaces: z.array(z.string()).optional(),
  isShareable: z.boolean().optional(),
});

/** The reply to a request for a slice. It is null if the storage found the slice too long. */
export const sliceReplySchema = partSchema
  .extend({
    /** Those of the listed buckets that the storage has read. */
    buckets: z.array(z.int()),
    ms: z.number(),
    rows: z.number(),
  })
  .nullable();

const keyedRequestSchema = requestSchema.extend({
  key: callKeySchema,
  bucketId: z.int().min(1),
});

export const queryRequestSchema = z.compile(
  keyedRequestSchema.extend({
    /** How long the router waits for the result. */
    waitMs: z.number().optional(),
  }),
);

export const mutationRequestSchema = z.compile(
  keyedRequestSchema.extend({
    /** The caller's idempotency key, or a random id that all attempts of one call share. */
    id: z.string(),
    isIdempotencyKey: z.boolean(),
    /** True if an earlier attempt of this call may have run, or may still arrive. */
    isRepeat: z.boolean(),
    /** When the caller stops retrying, on the router's wall clock. */
    deadline: z.number(),
    /** How long the router waits for this attempt. */
    waitMs: z.number(),
  }),
);

/** The browser API through which a call came, and the fingerprint of its guard (see `../access-guards.ts`). */
export const callRuleSchema = z.object({ api: z.string(), guard: z.string().optional() });

export type CallRule = z.infer<typeof callRuleSchema>;
export const turnSchema = z.object({
  client: z.string().regex(/^[0-9a-f]{32}$/),
  number: z.int().min(1),
  after: z.int().min(0),
}) satisfies z.ZodType<Turn>;

export const storageTurnSchema = turnSchema.extend({
  /** True if the call that must run first has this call's user. */
  followsOwnUser: z.boolean().optional(),
});

export type StorageTurn = z.infer<typeof storageTurnSchema>;

const listedClientsSchema = z.union([z.array(z.string()).readonly(), z.literal('all')]);

/**
 * A query with the field `clients` runs for watchers, and is answered with a `StampedResult`. With `users`, which needs the
 * capability `shared-runs`, it runs for all of those in place of its `user`.
 */
export const watchingClientsSchema = z.union([
  listedClientsSchema,
  z.object({ clients: listedClientsSchema, users: z.array(z.string()).readonly() }),
]);

export type ListedClients = z.infer<typeof listedClientsSchema>;
export type WatchingClients = z.infer<typeof watchingClientsSchema>;
export type LastTurns = readonly (readonly [client: string, number: number])[];

/** A storage of 0.6.0 sends only the first two fields. */
export interface StampedResult {
  readonly result: Uint8Array;
  readonly turns?: LastTurns;
  /** The spaces that the query and the guards have read. */
  readonly spaces?: readonly string[];
  /** Whether the run would have returned the same for any other user. */
  readonly isShareable?: boolean;
  /** Whether each of `users` may have the result. It is shorter than `users` if there was no time for all guards. */
  readonly admitted?: readonly boolean[];
}

export function asStamped(reply: unknown): StampedResult {
  return reply instanceof Uint8Array ? { result: reply } : (reply as StampedResult);
}

export type QueryAllRequest = z.infer<typeof queryAllRequestSchema>;
export type Part = z.infer<typeof partSchema>;
export type SliceRequest = z.infer<typeof sliceRequestSchema>;
export type SliceReply = z.infer<typeof sliceReplySchema>;
export type QueryRequest = z.infer<typeof queryRequestSchema>;
export type MutationRequest = z.infer<typeof mutationRequestSchema> & {
  /**
   * True if the outcome must list the mutation's jobs. It is not in the schema, because one more field there
   * makes every parsed request larger.
   */
  awaitsJobs?: boolean;
  /** Set for a browser's call. */
  turn?: StorageTurn;
};

/**
 * A mutation's encoded result or error. Once the storage has recorded it, no other attempt of the call can change it.
 * `jobs` has the IDs of the jobs to wait for, if the attempt that ran was asked for them.
 * `needsNoCopies` is set if a mutation with the reference key has just run and written no reference space. No receipt
 * records it, so the router waits for the copies after a repeat.
 */
export type Outcome = readonly [
  isSuccess: boolean,
  bytes: Uint8Array,
  jobs?: readonly string[] | undefined,
  needsNoCopies?: boolean,
];

export function failure(error: InternalError): Outcome {
  return [false, Uint8Array.from(encodeInternal(error))];
}

/** Returns the error that `failure` has encoded. */
export function errorOfOutcome(bytes: Uint8Array): ClusterError {
  return receivedFrom('mutation', errorReceived(decodeInternal(bytes) as InternalError));
}

/** Returns the encoded result, or throws the recorded error. */
export function openOutcome([isSuccess, bytes]: Outcome): Uint8Array {
  if (!isSuccess) throw errorOfOutcome(bytes);
  return bytes;
}

/**
 * Returns the name under which a storage serves a function to routers, such as `mutation.pay`.
 *
 * Clients cannot call that name directly. They call `<role>.<function>`, which is split at the last dot, so the
 * function name that they reach never contains a dot.
 *
 * The name includes the kind, because two versions of the application may disagree about it. A call that a router sends
 * as a query then cannot run a function that the storage defines as a mutation.
 */
export function storageName(kind: string, name: string): string {
  return `${kind}.${name}`;
}

/** Returns the name of the keyed query that runs only the guard of a `queryAll`. */
export function guardName(name: string): string {
  return storageName('query', `${name}.guard`);
}

/** Returns the name for a call that has a guard. */
export function guardedName(onStorage: string): string {
  return `guarded.${onStorage}`;
}
