/**
 * An error can invite the router to send its call again, with `executed: false` in its details. That is a stronger
 * statement than the effect `none` (see `effects.ts`): the call has also met an obstacle that a retry may overcome.
 *
 * The mark is added when a call is rejected before its function starts, and is stripped from any error that leaves a
 * function. A role's function that calls another instance can receive a marked error after it has written.
 */
import { AppError, isOwnError } from '../../foundation/app-error.ts';
import { ClusterError, type ErrorCode, obstacleOf } from '../../foundation/errors.ts';
import { thrownByFunction, withEffect } from './effects.ts';

const PROOF = 'executed';
const LEADER = 'leader';

/** Returns whether the error's obstacle normally ends by itself. A write may be repeated only if it also had no effect. */
export function maySucceedSoon(error: ClusterError): boolean {
  const obstacle = obstacleOf(error);
  return obstacle === 'routing' || obstacle === 'rollout';
}

export function isNotExecuted(error: ClusterError): boolean {
  return (
    error.effect === 'none' && error.details?.[PROOF] === false && !(error instanceof AppError)
  );
}

/** The error of a mutation that has started, but was certainly rolled back as a whole. It keeps its proof. */
export class RolledBack extends ClusterError {
  constructor(code: ErrorCode, message: string, details?: ClusterError['details']) {
    super(code, { message, effect: 'none', details: { ...details, [PROOF]: false } });
  }
}

/** Returns whether a storage has shed the call. Sending it again at once would only add to the load. */
export function isOverloaded(error: ClusterError): boolean {
  return isOwnError(error, 'OVERLOADED');
}

/** Returns the current leader as named in a peer's rejection. The caller may not have learned of that leader yet. */
export function leaderInRefusal(
  error: ClusterError,
): { readonly uuid: string; readonly term: number } | undefined {
  const named = error.details?.[LEADER];
  if (typeof named !== 'object' || named === null) return undefined;
  const { uuid, term } = named as Readonly<Record<string, unknown>>;
  return typeof uuid === 'string' && typeof term === 'number' ? { uuid, term } : undefined;
}

/** Returns the bucket's new owner, as named in a rejection by its previous owner. */
export function destinationInRefusal(error: ClusterError): string | undefined {
  const destination = error.details?.['destination'];
  return typeof destination === 'string' ? destination : undefined;
}

/** Restates an error that was thrown before the called function started, and marks it if a retry may succeed. */
export function thrownBefore(error: unknown): unknown {
  if (!(error instanceof ClusterError)) return error;
  const obstacle = obstacleOf(error);
  const mayPass = obstacle === 'routing' || (obstacle === 'instance' && error.effect === 'none');
  if (!mayPass) return withEffect(error, 'none');
  return rebuilt(error, { ...error.details, [PROOF]: false });
}

/**
 * Restates an error that has left a role's function which was called by bucket. Connectors see only the code of an error,
 * and repeat a write after one that says that it has not reached a leader. Such a code therefore becomes OUTCOME_UNKNOWN.
 */
export function thrownWithin(error: unknown, mode: 'read' | 'write'): unknown {
  if (mode === 'write' && error instanceof ClusterError) {
    if (error.code === 'NO_LEADER') return stoppedHalfWay(error);
    const isUnrouted = obstacleOf(error) === 'routing' || error.code === 'NO_ROUTE_TO_BUCKET';
    if (isUnrouted || isOverloaded(error)) return outcomeUnknown(error);
  }
  return thrownByFunction(withoutMark(error), mode);
}

/** Removes the mark, which holds only for the call that was rejected, and not for a function that has made that call. */
export function withoutMark(error: unknown): unknown {
  if (!(error instanceof ClusterError) || !isNotExecuted(error)) return error;
  const { [PROOF]: _proof, ...details } = error.details ?? {};
  return rebuilt(error, Object.keys(details).length === 0 ? undefined : details);
}

export function outcomeUnknown(error: Error): ClusterError {
  const reason = error.message.replace(/\.$/, '');
  return new ClusterError('OUTCOME_UNKNOWN', {
    message: `The write may or may not have happened: ${reason}. Read before you write again.`,
    cause: error,
  });
}

/**
 * Converts a function's error to OUTCOME_UNKNOWN. The original error would tell the caller that nothing was written,
 * but only the function's last step was rejected. Its earlier steps may have written.
 */
function stoppedHalfWay(error: ClusterError): ClusterError {
  return new ClusterError('OUTCOME_UNKNOWN', {
    message:
      'The function had already started when the leader became unavailable, and may have written. Read before you write again.',
    cause: error,
  });
}

/** Returns the error of a call that had no effect, with other details. */
function rebuilt(
  { code, message, field, cause }: ClusterError,
  details: Readonly<Record<string, unknown>> | undefined,
): ClusterError {
  return new ClusterError(code, {
    message,
    effect: 'none',
    cause,
    ...(field === undefined ? {} : { field }),
    ...(details === undefined ? {} : { details }),
  });
}
