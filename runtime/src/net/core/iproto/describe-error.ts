/**
 * Converts an error to the form that binary protocol clients expect: Tarantool's error number, with Tonearm's message.
 *
 * Client libraries act on the number, so numbers that mean "nothing was done, try another instance" are used only when
 * that is true. A write whose outcome is unknown is reported as a timeout.
 */

import { AppError } from '../../../foundation/app-error.ts';
import type { Effect } from '../../../foundation/effect.ts';
import { type ErrorNumber, errorNumber } from '../../../foundation/error-numbers.ts';
import { ClusterError, type ErrorCode } from '../../../foundation/errors.ts';

export interface ProtocolError {
  readonly number: ErrorNumber;
  readonly message: string;
  /** Tonearm's error code, for clients that read more than the number. */
  readonly code: ErrorCode | undefined;
  readonly effect?: Effect;
  /** The field of the request that is invalid. */
  readonly field?: string | undefined;
  /** The extra fields of an `AppError`, whose own code is then in `code`, or of an error that follows an applied mutation. */
  readonly application?: { readonly status?: number; readonly details?: object };
}

/** Codes that are not listed here are reported as PROC_LUA, the generic failure of a stored procedure. */
const numbers: Partial<Record<ErrorCode, ErrorNumber>> = {
  REQUEST_INVALID: errorNumber.ILLEGAL_PARAMS,
  MEMORY_FULL: errorNumber.MEMORY_ISSUE,
  DUPLICATE_KEY: errorNumber.TUPLE_FOUND,
  NOT_SUPPORTED: errorNumber.UNSUPPORTED,
  NO_LEADER: errorNumber.READONLY,
  NOT_LEADER: errorNumber.READONLY,
  STALE_TERM: errorNumber.READONLY,
  SCHEMA_CONFLICT: errorNumber.ALTER_SPACE,
  TUPLE_INVALID: errorNumber.FIELD_TYPE,
  SCHEMA_MISSING: errorNumber.NO_SUCH_SPACE,
  ROLE_UNKNOWN: errorNumber.NO_SUCH_PROC,
  ROLE_FUNCTION_UNKNOWN: errorNumber.NO_SUCH_PROC,
  STORAGE_FAILED: errorNumber.WAL_IO,
  UNAUTHORIZED: errorNumber.ACCESS_DENIED,
  PEER_UNREACHABLE: errorNumber.NO_CONNECTION,
  OUTCOME_UNKNOWN: errorNumber.TIMEOUT,
  TRANSACTION_CONFLICT: errorNumber.TRANSACTION_CONFLICT,
  STATE_FORBIDS: errorNumber.LOADING,
  NOT_READY: errorNumber.LOADING,
};

/**
 * Converts an error for a client. Anything other than a `ClusterError` is unexpected, and the client gets only a
 * generic message for it. The caller must therefore log the original error.
 */
export function describeError(error: unknown): ProtocolError {
  if (!(error instanceof ClusterError)) {
    return {
      number: errorNumber.UNKNOWN,
      message: 'An unexpected error occurred; see the log of the instance.',
      code: 'INTERNAL',
      effect: 'unknown',
    };
  }
  if (error instanceof AppError) {
    const { message, code, effect, field, status, details } = error;
    const application = { status, ...(details && { details }) };
    return { number: errorNumber.PROC_LUA, message, code, effect, field, application };
  }
  const number = error.protocolNumber ?? numbers[error.code] ?? errorNumber.PROC_LUA;
  const { message, code, effect, field, details } = error;
  return {
    number,
    message,
    code,
    effect,
    field,
    ...(details?.['applied'] === true && { application: { details } }),
  };
}

/**
 * Like `describeError`, for an error from a function that the client has called. The client gets the original message
 * even if the error is not a `ClusterError`.
 */
export function describeCallError(error: unknown): ProtocolError {
  if (error instanceof ClusterError) return describeError(error);
  const message = error instanceof Error ? error.message : String(error);
  return { number: errorNumber.PROC_LUA, message, code: undefined, effect: 'unknown' };
}
