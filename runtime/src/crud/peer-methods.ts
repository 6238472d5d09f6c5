/** The peer method with which a router's fast path learns a space's id on a storage. */
import { z } from 'zod';
import type { PeerMethods } from '../net/peer-method.ts';

const requestSchema = z.object({
  space: z.string(),
  hash: z.int().min(0),
  /** The index that the router wants to read, if any. Its definition is then included in `hash`. */
  index: z.string().optional(),
  /** Whether the router sends `WaitTerms` to a storage that has locks. It needs the capability `waiting-requests`. */
  canWait: z.boolean().optional(),
});

const answerSchema = z
  .object({
    id: z.int(),
    schemaVersion: z.int(),
    /** Whether buckets can be locked under this schema version. */
    hasLocks: z.boolean().optional(),
  })
  .nullable();

export const crudMethods = {
  space: { name: 'crud.space', input: requestSchema, output: answerSchema },
} satisfies PeerMethods;
