/**
 * How the TypeScript client watches queries. Watches belong to a connection and end with it, so a client that has lost
 * its connection opens them again on another.
 *
 *   tonearm.watch.open(fn, [[id, input, group], …])   returns the updates of the watches that it has rejected
 *   tonearm.watch.next(waitMs, acceptsChanges)        waits for updates
 *   tonearm.watch.close([id, …])
 *
 * A router of 0.6.0 rejects `acceptsChanges`, and the client then leaves it out on that connection.
 */
import { z } from 'zod';
import { decode } from '../../net/core/msgpack/decode.ts';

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
export const nextSchema = z.tuple([z.int().min(0).max(60_000), z.boolean().optional()]);
export const closeSchema = z.tuple([z.array(z.int()).max(BATCH_MAX)]);

/** The bytes are a result, the splices that make one of the watch's last result, or else an error as in the `Outcome` of a mutation. */
export const updatesSchema = z.array(
  z.tuple([z.int(), z.enum(['result', 'changes', 'stale', 'failed']), bytesSchema]),
);
export type SentUpdate = z.infer<typeof updatesSchema>[number];

/** The next bytes of a result: new ones, or a slice of the previous result. */
export type Splice = Uint8Array | readonly [start: number, end: number];

/** Returns the result that encoded splices make of the previous one. */
export function applySplices(previous: Uint8Array, splices: Uint8Array): Uint8Array {
  const parts = (decode(splices) as readonly Splice[]).map((splice) =>
    splice instanceof Uint8Array ? splice : previous.subarray(...splice),
  );
  const result = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let end = 0;
  for (const part of parts) {
    result.set(part, end);
    end += part.length;
  }
  return result;
}

export function isWatchCall(name: string): boolean {
  return name === WATCH_CALLS.open || name === WATCH_CALLS.next || name === WATCH_CALLS.close;
}
