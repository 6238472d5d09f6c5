/** Serves the consumers outside the cluster. The binary protocol and the HTTP routes check grants before they call it. */
import { z } from 'zod';
import { parseBody } from '../contract/parse-body.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { Waiter } from '../jobs/leader-search.ts';
import { base64, fromBase64 } from '../net/core/iproto/greeting.ts';
import type { AnyChange } from './change-events.ts';
import { receiptSchema } from './core/batch.ts';
import { handleOptionsSchema, type ReadOptions, type ReadReply } from './core/consumer-protocol.ts';
import type { BatchHandle, StreamRouter } from './stream-router.ts';

const handleSchema = receiptSchema.extend({ replicaSetUuid: z.string() });

/** `signal` aborts when the consumer has disconnected. A batch that arrives after that is released at once. */
export async function readStream(
  router: StreamRouter,
  name: string,
  { batchSize, ...options }: ReadOptions,
  { signal, check }: Waiter,
): Promise<ReadReply<AnyChange>> {
  const batch = await router.read({ ...options, name, count: batchSize, signal, check });
  if (batch === undefined) return { events: [], handle: null };
  if (signal.aborted) await router.release(batch.handle);
  signal.throwIfAborted();
  const handle = base64(new TextEncoder().encode(JSON.stringify(batch.handle)));
  return { events: batch.events, handle };
}

/**
 * Parses the options of a request that acknowledges or releases a batch. The handle must belong to the stream `name`,
 * because the caller's grant was checked only for that stream.
 */
export function readHandle(name: string, options: unknown): BatchHandle {
  const handle = decodeHandle(parseBody(handleOptionsSchema, options).handle);
  if (handle?.name === name) return handle;
  const message = `handle: must be the value that a read of stream "${name}" returned`;
  throw new ClusterError('REQUEST_INVALID', { field: 'handle', message });
}

function decodeHandle(text: string): BatchHandle | undefined {
  try {
    return handleSchema.parse(JSON.parse(new TextDecoder().decode(fromBase64(text))));
  } catch {
    return undefined;
  }
}
