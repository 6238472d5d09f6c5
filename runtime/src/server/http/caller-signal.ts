import type { FastifyReply } from 'fastify';
import { ClusterError } from '../../foundation/errors.ts';

/**
 * Returns a signal that aborts when the response is closed, and so as soon as the caller disconnects. Its reason is not
 * a server error, so work that it ends is not logged as a failure.
 */
export function callerSignal({ raw }: FastifyReply): AbortSignal {
  const gone = new AbortController();
  const abort = (): void =>
    gone.abort(new ClusterError('REQUEST_INVALID', { message: 'The caller has disconnected.' }));
  // The caller may have left while its password was being checked.
  if (raw.destroyed) abort();
  else raw.once('close', abort);
  return gone.signal;
}
