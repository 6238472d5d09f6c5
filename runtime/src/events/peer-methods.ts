/** The peer methods that spread events through the cluster. */
import { z } from 'zod';
import { clusterEventSchema } from '../contract/admin/events.ts';
import type { PeerMethods } from '../net/peer-method.ts';
import { NO_RESULT } from '../net/peer-method.ts';

const eventsSchema = z.object({ events: z.array(clusterEventSchema) });

/**
 * The position up to which a peer's events have been pulled. `run` identifies the peer's process, because sequence
 * numbers start over when the peer restarts.
 */
const cursorSchema = z.object({ run: z.string(), sequence: z.int() });

const pulledSchema = eventsSchema.extend({ cursor: cursorSchema });

export const eventMethods = {
  push: { name: 'events.push', input: eventsSchema, output: NO_RESULT },
  pull: { name: 'events.pull', input: cursorSchema, output: pulledSchema },
} satisfies PeerMethods;
