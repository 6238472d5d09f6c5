/** Tells the errors of a storage from those of the function that it runs. */
import { ClusterError, obstacleOf } from '../../foundation/errors.ts';
import { withEffect } from '../../net/core/effects.ts';

/**
 * Returns whether the storage could not run or commit the function now. Such an error is not the function's own outcome,
 * so it is not recorded as such.
 */
export function isOfTheStorage(error: unknown): boolean {
  return obstacleOf(error) !== undefined;
}

export function asRoleError(error: unknown): ClusterError {
  if (error instanceof ClusterError) return error;
  const message = error instanceof Error ? error.message : String(error);
  return new ClusterError('ROLE_FAILED', { message, cause: error });
}

/** Returns the error of a transaction that was certainly rolled back. It keeps the stack of what was thrown. */
export function asRolledBack(thrown: unknown): ClusterError {
  const error = asRoleError(thrown);
  if (error !== thrown && thrown instanceof Error) Object.assign(error, { stack: thrown.stack });
  return error.code === 'OUTCOME_UNKNOWN' ? error : withEffect(error, 'none');
}
