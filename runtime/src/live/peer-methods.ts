/** The call with which a router learns which buckets of a replica set have changed. */
import { z } from 'zod';
import type { PeerMethods, PeerReply } from '../net/peer-method.ts';

/** Names a place in one list of changed buckets. A leader starts a new list whenever it cannot continue the old one. */
const cursorSchema = z.object({ list: z.string(), position: z.int().min(0) });

export const liveMethods = {
  /** Waits for changes after the cursor. Without a cursor that it can continue, the leader names all its buckets. */
  changes: {
    name: 'live.changes',
    input: z.object({
      after: cursorSchema.nullable(),
      waitMs: z.int().min(0).max(60_000),
      /** Asks for `causes` in place of `buckets`. A leader of 0.6.0 ignores it. */
      wantsCauses: z.boolean().optional(),
    }),
    output: z.object({
      next: cursorSchema,
      buckets: z.array(z.int()),
      causes: z.array(z.tuple([z.string(), z.array(z.int())])).optional(),
      ranges: z.array(z.object({ first: z.int(), last: z.int() })),
    }),
  },
} as const satisfies PeerMethods;

export type Changes = PeerReply<typeof liveMethods.changes>;
