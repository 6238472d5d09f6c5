/** Tells from the error of a call to a key's leader whether the call may have been applied. */
import { ClusterError, obstacleOf } from '../../foundation/errors.ts';
import { PeerError } from '../../net/peers.ts';

/** Returns whether nothing was written, and the call may soon find its leader. */
export function isNotApplied(error: unknown): boolean {
  if (error instanceof PeerError) return error.kind === 'not-sent';
  return (
    error instanceof ClusterError && error.effect === 'none' && obstacleOf(error) === 'routing'
  );
}

export function isUnknown(error: unknown): boolean {
  if (error instanceof PeerError) return error.kind === 'unknown';
  return error instanceof ClusterError && error.code === 'OUTCOME_UNKNOWN';
}
