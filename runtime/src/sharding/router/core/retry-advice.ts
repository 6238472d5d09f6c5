/**
 * What a mutation's home tells its router when it has released everything, because the mutation has to wait. The router then
 * does the waiting, during which the call holds no lock and no reservation. A router of 0.6.0 retries at its usual rate.
 */
import { ClusterError } from '../../../foundation/errors.ts';
import { isNotExecuted } from '../../../net/core/execution-proof.ts';

export type RetryAdvice =
  /** The call's turn at a busy bucket comes after this time. */
  | { readonly retryInMs: number }
  /** The replica set of this bucket is unavailable. */
  | { readonly awaitedBucket: number };

export function adviceIn(error: unknown): RetryAdvice | undefined {
  if (!(error instanceof ClusterError) || !isNotExecuted(error)) return undefined;
  const { retryInMs, awaitedBucket } = error.details ?? {};
  if (typeof retryInMs === 'number') return { retryInMs };
  return typeof awaitedBucket === 'number' ? { awaitedBucket } : undefined;
}
