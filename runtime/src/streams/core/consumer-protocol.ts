/** The requests with which a program outside the cluster consumes a stream. The binary protocol and HTTP share them. */
import { z } from 'zod';

/** The names of the binary protocol's functions. Each takes the name of the stream and a map of options. */
export const STREAM_CALLS = {
  read: 'tonearm.read_stream',
  acknowledge: 'tonearm.acknowledge_stream',
  release: 'tonearm.release_stream',
} as const;

export function isStreamCall(name: string): boolean {
  const { read, acknowledge, release } = STREAM_CALLS;
  return name === read || name === acknowledge || name === release;
}

/** The longest time for which one read waits for events. */
export const WAIT_MS_MAX = 30_000;

export const readOptionsSchema = z.strictObject({
  batchSize: z.int().min(1).max(10_000).default(500),
  leaseMs: z.int().min(1).max(3_600_000).default(30_000),
  waitMs: z.int().min(0).max(WAIT_MS_MAX).default(0),
  group: z.string().optional(),
});
export type ReadOptions = z.output<typeof readOptionsSchema>;

export const handleOptionsSchema = z.strictObject({ handle: z.string() });

/** The reply to a read. The handle identifies the batch in later requests, and is null if there are no events. */
export interface ReadReply<Event> {
  readonly events: readonly Event[];
  readonly handle: string | null;
}
