/** The calls between routers that serve the same browser API. A router that lacks them only causes a reconnection. */
import { z } from 'zod';
import type { BrowserWatch, WatchChange } from '../../../contract/browser-protocol.ts';
import type { PeerMethods } from '../../../net/peer-method.ts';

export const streamIdSchema = z.string().max(100);

export const watchSchema = z.object({
  name: z.string(),
  input: z.unknown().optional(),
  client: z.string().max(64).optional(),
}) satisfies z.ZodType<BrowserWatch>;

export const changeSchema = z.object({
  stream: streamIdSchema,
  start: z.array(watchSchema.extend({ at: z.int().min(0) })),
  stop: z.array(z.int().min(0)),
}) satisfies z.ZodType<WatchChange>;

export const browserMethods = {
  /** Starts and stops watches of a stream. `change` is JSON, so that inputs arrive as the browser sent them. */
  change: {
    name: 'browser.change',
    input: z.object({ endpoint: z.string(), change: z.string(), login: z.string() }),
    output: z.boolean(),
  },
  /** Ends a stream. The reply is true if the stream will send nothing more. */
  finish: {
    name: 'browser.finish',
    input: z.object({ endpoint: z.string(), stream: streamIdSchema }),
    output: z.boolean(),
  },
  build: {
    name: 'browser.build',
    input: z.object({ endpoint: z.string() }),
    output: z.string().nullable(),
  },
} as const satisfies PeerMethods;
