/** The peer methods with which the leaders of a vshard group copy reference spaces. */
import { z } from 'zod';
import { uuidSchema } from '../contract/cluster-config.ts';
import { EMPTY, type PeerMethods } from '../net/peer-method.ts';
import { copySchema, summarySchema } from './core/messages.ts';

const pullSchema = summarySchema.extend({
  /** The replica set that asks. */
  from: uuidSchema,
  /** How long the owner holds the request while it has nothing newer. */
  waitMs: z.number().min(0),
});

export const referenceMethods = {
  locate: {
    name: 'reference.locate',
    input: EMPTY,
    output: z.object({ isOwner: z.boolean(), version: z.int() }),
  },
  pull: { name: 'reference.pull', input: pullSchema, output: copySchema },
  /** Responds when the replica set has every write that the owner had acknowledged before the request. */
  sync: { name: 'reference.sync', input: EMPTY, output: EMPTY },
} satisfies PeerMethods;
