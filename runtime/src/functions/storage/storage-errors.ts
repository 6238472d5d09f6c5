/** Tells the errors of a storage from those of the function that it runs. */
import { AppError } from '../../foundation/app-error.ts';
import { ClusterError, type ErrorCode, mayPassOnRetry } from '../../foundation/errors.ts';

/**
 * These errors mean that the storage could not run or commit the mutation now. They are not the mutation's own outcome,
 * so they are not recorded as such.
 */
const OF_THE_STORAGE: ReadonlySet<ErrorCode> = new Set([
  'DISK_FULL',
  'MEMORY_FULL',
  'OUTCOME_UNKNOWN',
  'OUT_OF_ORDER',
  'READ_ONLY',
  'REQUEST_EXPIRED',
  'STATE_FORBIDS',
  'STORAGE_FAILED',
  'STREAM_FULL',
]);

export function isOfTheStorage(error: unknown): boolean {
  if (error instanceof AppError) return false;
  return error instanceof ClusterError && (OF_THE_STORAGE.has(error.code) || mayPassOnRetry(error));
}

export function asRoleError(error: unknown): ClusterError {
  if (error instanceof ClusterError) return error;
  const message = error instanceof Error ? error.message : String(error);
  return new ClusterError('ROLE_FAILED', { message, cause: error });
}
