/** The functions with which the TypeScript client and connectors consume a change stream. `call-access.ts` checks the grant. */
import { parseBody } from '../../contract/parsing/parse-body.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { asClusterError } from '../../net/internal-calls.ts';
import { PeerError } from '../../net/peers.ts';
import {
  isStreamCall,
  readOptionsSchema,
  STREAM_CALLS,
} from '../../streams/core/consumer-protocol.ts';
import { readHandle, readStream } from '../../streams/stream-consumers.ts';
import type { StreamRouter } from '../../streams/stream-router.ts';
import type { Caller, CallFunction } from './procedures.ts';

/** Returns a call handler that serves the stream functions, and delegates all other calls to `next`. */
export function withStreams(router: StreamRouter, next: CallFunction): CallFunction {
  return (procedure, args, caller) =>
    isStreamCall(procedure)
      ? call(router, procedure, args, caller).catch(withCode)
      : next(procedure, args, caller);
}

/** A failed call to a leader gets the error code that it has over HTTP, so that the client can retry it. */
function withCode(error: unknown): never {
  throw error instanceof PeerError ? asClusterError(error) : error;
}

async function call(
  router: StreamRouter,
  procedure: string,
  [name, given, ...more]: readonly unknown[],
  { signal, requireGrant: check }: Caller,
): Promise<unknown> {
  if (typeof name !== 'string' || more.length > 0) {
    const message = `${procedure} takes the name of a stream, and a map of options.`;
    throw new ClusterError('REQUEST_INVALID', { message });
  }
  // An empty array counts as no options, because Lua encodes an empty table as an array.
  const options = given == null || (Array.isArray(given) && given.length === 0) ? {} : given;
  if (procedure === STREAM_CALLS.read)
    return readStream(router, name, parseBody(readOptionsSchema, options), { signal, check });
  const handle = readHandle(name, options);
  await (procedure === STREAM_CALLS.release ? router.release(handle) : router.acknowledge(handle));
  return true;
}
