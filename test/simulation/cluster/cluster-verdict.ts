import { ClusterError } from '../../../runtime/src/foundation/errors.ts';

/** Classifies a storage error as `refused` (nothing was written) or `unknown`, or describes an unexpected error. */
export function verdict(error: unknown): string {
  if (!(error instanceof ClusterError)) return `failed with ${String(error)}`;
  if (error.code === 'NO_LEADER' || error.code === 'REQUEST_INVALID') return 'refused';
  return error.code === 'OUTCOME_UNKNOWN' ? 'unknown' : `failed with ${error.code}`;
}
