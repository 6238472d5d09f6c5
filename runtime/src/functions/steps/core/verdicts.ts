/** Decides what becomes of an intent, and of an attempt whose step got no result. */
import { ClusterError, obstacleOf } from '../../../foundation/errors.ts';
import { isOverloaded, RolledBack } from '../../../net/core/execution-proof.ts';
import type { Decision, Hold } from '../../../storage/core/buckets/lock-spaces.ts';
import { waitForCode } from '../../core/versions/other-version.ts';

export type Verdict = 'apply' | 'wait' | 'discard';

/** Returns a home's answer about a hold. It may send `discard` only after an acknowledged write of its own. */
export function verdictOn(
  { bucketId, holdId }: Pick<Hold, 'bucketId' | 'holdId'>,
  decision: Decision | undefined,
  isRunning: boolean,
): Verdict {
  if (decision?.holds.some(([at, id]) => at === bucketId && id === holdId) === true) return 'apply';
  return isRunning ? 'wait' : 'discard';
}

/** Returns whether a transaction whose work has returned is certainly rolled back, if it then fails with this error. */
export function precedesCommit(error: unknown): boolean {
  return (
    error instanceof ClusterError && error.effect === 'none' && obstacleOf(error) === 'lasting'
  );
}

/**
 * Returns the error for a mutation whose step got no result. Whatever has happened to the step, the mutation has had no
 * effect, so the error must not say that its outcome is unknown. Nor may it say that the home has no leader.
 */
export function errorWithoutStep(fn: string, step: string, thrown: unknown): ClusterError {
  const unavailable = (why: string): ClusterError =>
    new RolledBack(
      'NOT_READY',
      `${fn} was rolled back, because its step ${step} could not run. ${why}`,
    );
  if (!(thrown instanceof ClusterError)) return unavailable(String(thrown));
  const { code, message, details } = thrown;
  if (code === 'ROLE_FUNCTION_UNKNOWN' || code === 'ROLE_UNKNOWN')
    return new RolledBack('SCHEMA_STALE', waitForCode(fn, `lacks the step ${step}`).message);
  if (isOverloaded(thrown) && details?.['isLate'] !== true)
    return new RolledBack(code, message, details);
  if (code === 'SCHEMA_STALE' || code === 'BUCKET_MOVING') return new RolledBack(code, message);
  // The mutation fails as it would in its own bucket, and its router does not repeat it. A lost bucket is not its own.
  if (obstacleOf(thrown) === 'lasting' && code !== 'NO_ROUTE_TO_BUCKET') return thrown;
  return unavailable(code === 'OUTCOME_UNKNOWN' ? 'Its storage did not confirm it.' : message);
}
