/**
 * An error can carry proof that its call was not executed, as `executed: false` in its details. A write may be resent
 * only with that proof.
 *
 * An error code alone proves nothing, because a role's function that calls another instance can throw the same codes
 * after it has written. The proof is therefore added when a call is rejected before its function starts, and is
 * stripped from any error that leaves a function.
 */
import { AppError, isOwnError } from '../../foundation/app-error.ts';
import { ClusterError, type ErrorCode } from '../../foundation/errors.ts';

const PROOF = 'executed';
const LEADER = 'leader';

/** Rejections that a retry may overcome, because their cause is temporary or specific to this instance. */
const PASSING: ReadonlySet<ErrorCode> = new Set([
  'NOT_LEADER',
  'NO_LEADER',
  'WRONG_BUCKET',
  'BUCKET_MOVING',
  'ROLE_UNKNOWN',
  'STATE_FORBIDS',
]);

/**
 * When a role's function throws one of these codes, it means that a call which the function made to another instance
 * was rejected and did nothing. The function itself may still have written before making that call.
 */
const OF_OTHERS: ReadonlySet<ErrorCode> = new Set([
  'NOT_LEADER',
  'WRONG_BUCKET',
  'NO_ROUTE_TO_BUCKET',
  'BUCKET_MOVING',
  'NOT_READY',
  'PEER_UNREACHABLE',
]);

/** These codes describe cluster states that normally end by themselves. */
const SOON: ReadonlySet<ErrorCode> = new Set([
  'NO_LEADER',
  'NOT_LEADER',
  'WRONG_BUCKET',
  'BUCKET_MOVING',
  'SCHEMA_STALE',
  'NOT_READY',
  'PEER_UNREACHABLE',
]);

/** Returns whether an idempotent call that failed with this error may succeed if it is retried soon. */
export function maySucceedSoon({ code }: ClusterError): boolean {
  return SOON.has(code);
}

export function isNotExecuted(error: ClusterError): boolean {
  return error.details?.[PROOF] === false && !(error instanceof AppError);
}

/** The error of a mutation that has started, but was certainly rolled back as a whole. It keeps its proof. */
export class RolledBack extends ClusterError {
  constructor(code: ErrorCode, message: string, details?: ClusterError['details']) {
    super(code, { message, details: { ...details, [PROOF]: false } });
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

/** Marks a retryable error with `executed: false`. Use it only for errors thrown before the called function started. */
export function thrownBefore(error: unknown): unknown {
  if (!(error instanceof ClusterError) || !PASSING.has(error.code)) return error;
  return rebuilt(error, { ...error.details, [PROOF]: false });
}

/**
 * Converts an error that a function threw, so that it no longer claims that nothing was executed. That claim holds only
 * for the nested call that failed, and the function may have written before it.
 */
export function thrownWithin(error: unknown, mode: 'read' | 'write'): unknown {
  if (!(error instanceof ClusterError)) return error;
  if (mode === 'write' && error.code === 'NO_LEADER') return stoppedHalfWay(error);
  if (mode === 'write' && OF_OTHERS.has(error.code)) return outcomeUnknown(error);
  if (mode === 'write' && isOverloaded(error)) return outcomeUnknown(error);
  if (!isNotExecuted(error)) return error;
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

function rebuilt(
  { code, message, field, cause }: ClusterError,
  details: Readonly<Record<string, unknown>> | undefined,
): ClusterError {
  return new ClusterError(code, {
    message,
    cause,
    ...(field === undefined ? {} : { field }),
    ...(details === undefined ? {} : { details }),
  });
}
