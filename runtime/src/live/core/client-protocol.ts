/**
 * How the TypeScript client watches queries. Watches belong to a connection and end with it, so a client that has lost
 * its connection opens them again on another.
 *
 *   tonearm.watch.open(fn, [[id, input, group], …])   returns the updates of the watches that it has rejected
 *   tonearm.watch.next(waitMs)                        waits for updates
 *   tonearm.watch.close([id, …])
 */
import { z } from 'zod';

export const WATCH_CALLS = {
  open: 'tonearm.watch.open',
  next: 'tonearm.watch.next',
  close: 'tonearm.watch.close',
} as const;

/** The most watches that one call opens or closes. */
export const BATCH_MAX = 256;

const bytesSchema = z.custom<Uint8Array>((value) => value instanceof Uint8Array);

export const openSchema = z.tuple([
  z.string(),
  z.array(z.tuple([z.int(), z.unknown(), z.string().nullable()])).max(BATCH_MAX),
]);
export const nextSchema = z.tuple([z.int().min(0).max(60_000)]);
export const closeSchema = z.tuple([z.array(z.int()).max(BATCH_MAX)]);

/** The bytes are a result, or else an error as in the `Outcome` of a mutation. */
export const updatesSchema = z.array(
  z.tuple([z.int(), z.enum(['result', 'stale', 'failed']), bytesSchema]),
);
export type SentUpdate = z.infer<typeof updatesSchema>[number];

export function isWatchCall(name: string): boolean {
  return name === WATCH_CALLS.open || name === WATCH_CALLS.next || name === WATCH_CALLS.close;
}
