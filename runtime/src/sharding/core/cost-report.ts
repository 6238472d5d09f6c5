/** What a leader tells the rebalancer about each of its buckets. */
import { z } from 'zod';
import { bucketsViewSchema } from '../../contract/sharding.ts';

const idsSchema = z.array(z.int());
const headingSchema = z.array(z.object({ to: z.string(), ids: idsSchema }));

export const costReportSchema = z.object({
  /** The bucket counts at the moment of this report. */
  view: bucketsViewSchema,
  /** The buckets that the replica set owns, in ascending order. The next three lists have an entry for each. */
  ids: idsSchema,
  memory: z.array(z.number()),
  disk: z.array(z.number()),
  load: z.array(z.number()),
  pinned: idsSchema,
  /** The buckets whose copies differ. They move only if no others will do. */
  disputed: idsSchema,
  /** The buckets that have arrived within the time that the request names. */
  arrived: idsSchema,
  /** The buckets whose transfer has failed recently. */
  failed: idsSchema,
  /** The buckets that the replica set has been told to send. */
  ordered: headingSchema,
  /** The buckets of the running transfers. */
  inFlight: headingSchema,
  /** The plan whose orders the replica set follows. An order is accepted only if its sender has seen this plan. */
  plan: z.string(),
});
export type CostReport = z.infer<typeof costReportSchema>;
