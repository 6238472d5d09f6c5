/** The calls between instances that concern functions, but name no bucket. */
import { z } from 'zod';
import { NO_RESULT, type PeerMethods } from '../net/peer-method.ts';
import { callKeySchema } from './core/call-key.ts';

const bytesSchema = z.instanceof(Uint8Array) as z.ZodType<Uint8Array, Uint8Array>;

export const functionMethods = {
  /** Deletes the receipts of calls. The two lists have one item for each receipt. */
  release: {
    name: 'functions.release',
    input: z.compile(z.object({ bucketIds: z.array(z.int().min(1)), ids: z.array(z.string()) })),
    output: NO_RESULT,
  },
  /**
   * Records `error` as the outcome of a mutation, so that none of its attempts can commit any more, and returns null. If the
   * mutation has an outcome already, it returns that instead.
   */
  cancel: {
    name: 'functions.cancel',
    input: z.object({
      bucketId: z.int().min(1),
      key: callKeySchema,
      id: z.string(),
      deadline: z.number(),
      error: bytesSchema,
      waitMs: z.number(),
    }),
    output: z
      .tuple([z.boolean(), bytesSchema, z.array(z.string()).readonly().nullable()])
      .nullable(),
  },
  /** Returns the name and the fingerprint of each function of a role. */
  fingerprints: {
    name: 'functions.fingerprints',
    input: z.object({ role: z.string() }),
    output: z.array(z.tuple([z.string(), z.string()])),
  },
  /** Returns whether this instance's version of a function accepts an input. It does not run the function. */
  accepts: {
    name: 'functions.accepts',
    input: z.object({
      role: z.string(),
      name: z.string(),
      input: bytesSchema,
    }),
    output: z.boolean(),
  },
} as const satisfies PeerMethods;
