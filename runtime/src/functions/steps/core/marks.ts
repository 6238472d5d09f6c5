/**
 * A *mark* describes a leader at one moment. A `queryAll` takes one from every replica set before it reads, and compares
 * them afterwards. `functions/router/consistent-read.ts` has the protocol.
 */
import { z } from 'zod';
import { bucketCoverSchema } from '../../../storage/core/buckets/bucket-cover.ts';

/** If two versions of a replica set are equal, it has kept its leader and its buckets in between, and written no decision. */
export const markVersionSchema = z.object({
  /** Identifies the leader's process and its term. */
  leader: z.string(),
  /** The version of its bucket table. */
  buckets: z.number(),
  /** The number of decisions that the process has written. */
  commits: z.number(),
});

export const markSchema = z.object({
  version: markVersionSchema,
  cover: bucketCoverSchema,
  /** The hold IDs in the stored decisions. Their intents are committed, and may not be applied yet. */
  holds: z.array(z.string()),
  /** Whether the leader has written a decision lately, so that a read would probably meet the next one. */
  isBusy: z.boolean(),
});

/** What the request of a `queryAll` may have besides its usual fields. Version 0.6.0 neither sends nor reads these. */
export const markedRequestSchema = z.object({
  /** A storage that has steps replies with `{ mark }` instead of its part. */
  wantsMark: z.boolean().optional(),
  /** The storage reads only once it has no intent with one of these hold IDs. */
  awaitedHolds: z.array(z.string()).optional(),
});

export type MarkVersion = z.infer<typeof markVersionSchema>;
export type Mark = z.infer<typeof markSchema>;
export type MarkedRequest = z.infer<typeof markedRequestSchema>;

/** Why the parts of a read may not fit together. */
export type Disturbance = 'leader' | 'move' | 'commit';

/** `after` has one entry for each of `before`, which is undefined if the replica set has not replied. */
export function disturbanceOf(
  before: readonly MarkVersion[],
  after: readonly (MarkVersion | undefined)[],
): Disturbance | undefined {
  const differ = (field: keyof MarkVersion): boolean =>
    before.some((version, at) => version[field] !== after[at]?.[field]);
  if (differ('leader')) return 'leader';
  if (differ('buckets')) return 'move';
  return differ('commits') ? 'commit' : undefined;
}

/** The longest pause of commits that a read can ask for. */
export const PAUSE_MS_MAX = 10_000;
const PAUSE_MS_MIN = 250;

/**
 * Returns how long commits may wait for a read that last took `readMs`. A read ends its pause itself, so this matters only
 * if its router or a replica set fails meanwhile.
 */
export function pauseMsFor(readMs: number): number {
  return Math.min(PAUSE_MS_MAX, Math.ceil(PAUSE_MS_MIN + 2 * readMs));
}
