/** The calls between instances that concern functions, but name no bucket. */
import { z } from 'zod';
import { NO_RESULT, type PeerMethods } from '../net/peer-method.ts';

export const functionMethods = {
  /** Deletes the receipts of calls. The two lists have one item for each receipt. */
  release: {
    name: 'functions.release',
    input: z.object({ bucketIds: z.array(z.int().min(1)), ids: z.array(z.string()) }),
    output: NO_RESULT,
  },
} as const satisfies PeerMethods;
