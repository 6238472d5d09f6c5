/**
 * Errors that an application defines.
 *
 * At run time an `AppError` is a `ClusterError`, so every layer passes it on unchanged. Tonearm never retries a call
 * that failed with an `AppError`: the constructor rejects the built-in error codes that trigger retries, and the retry
 * logic ignores the status and details of an application's error.
 */
import type { Effect } from './effect.ts';
import { beginError, endError } from './error-frames.ts';
import {
  ClusterError,
  type ClusterErrorOptions,
  type ErrorCode,
  errorCatalog,
  isErrorCode,
  isExpectedCode,
} from './errors.ts';

type Details = Readonly<Record<string, unknown>>;

export interface AppErrorOptions {
  /** The HTTP status, from 400 to 599. Default: 400, or the status that Tonearm uses for the same code. */
  readonly status?: number;
  /** Default: the code. */
  readonly message?: string;
  /** The input field that is wrong. */
  readonly field?: string;
  /** Data for the caller, who receives it as JSON. A bigint becomes a string. */
  readonly details?: Details;
  /** The underlying error. It is never sent to the caller. */
  readonly cause?: unknown;
}

const CODE = /^[A-Za-z][\w.:-]{0,127}$/;

/** The built-in error codes that an `AppError` may also use. They keep their usual meaning, and never cause a retry. */
const SHARED_CODES: ReadonlySet<ErrorCode> = new Set([
  'NOT_FOUND',
  'FORBIDDEN',
  'UNAUTHORIZED',
  'REQUEST_INVALID',
  'DUPLICATE_KEY',
  'LOGIN_FAILED',
  'TOO_MANY_ATTEMPTS',
]);

/**
 * Applications may use these codes too, so in an `AppError` they have no built-in meaning. Every new built-in code belongs
 * here, because an application may already throw it.
 */
const NEWER_CODES: ReadonlySet<string> = new Set<ErrorCode>([
  'BUDGET_EXCEEDED',
  'DISK_FULL',
  'OVERLOADED',
]);

function isBuiltIn(code: string): code is ErrorCode {
  return isErrorCode(code) && !NEWER_CODES.has(code);
}

/** Whether Tonearm itself raised this error, and not an application that uses the same code. */
export function isOwnError(error: unknown, code: ErrorCode): error is ClusterError {
  return error instanceof ClusterError && error.code === code && !(error instanceof AppError);
}

/**
 * `ClusterError`, with a type that omits the property `code`. An `AppError` may have any string as its code, but
 * TypeScript does not let a subclass widen a property's type. So `AppError` extends this and declares `code` itself.
 */
const WithAnyCode = ClusterError as unknown as new (
  code: ErrorCode,
  options: ClusterErrorOptions,
) => Error & {
  /** A caller gets `none` if a mutation or query has thrown the error. Other code may have written before it. */
  readonly effect: Effect;
  readonly field: string | undefined;
  readonly details: Details | undefined;
};

/**
 * An expected failure with the application's own error code. The caller receives the code, the status and the details,
 * whichever instance or protocol it used.
 */
export class AppError<Code extends string = string> extends WithAnyCode {
  override readonly name: string = 'AppError';
  readonly code: Code;
  readonly status: number;

  constructor(code: Code, options: AppErrorOptions = {}) {
    const status = options.status ?? (isBuiltIn(code) ? errorCatalog[code].status : 400);
    const problem = problemOf(code, status);
    if (problem !== undefined) throw new TypeError(`AppError ${JSON.stringify(code)}: ${problem}`);
    const { message = code, field, details, cause } = options;
    const given = {
      message,
      cause,
      ...(field === undefined ? {} : { field }),
      ...(details === undefined ? {} : { details: asJson(details) }),
    };
    // An error with status 500 is logged with its stack.
    const isFrameless = beginError(status !== 500);
    super('ROLE_FAILED', given);
    endError(this, isFrameless);
    this.code = code;
    this.status = status;
  }
}

/** Whether an error is a normal outcome of a call, and not a sign of a fault. */
export function isExpected(error: unknown): error is ClusterError {
  return error instanceof AppError || (error instanceof ClusterError && isExpectedCode(error.code));
}

/**
 * Rebuilds an `AppError` that another process has sent. Returns undefined if `code` and `status` do not describe one.
 */
export function receivedAppError(
  sent: Readonly<Partial<Record<'code' | 'status' | 'field' | 'details', unknown>>>,
  message: string,
): ClusterError | undefined {
  const { code, status, field, details } = sent;
  if (typeof code !== 'string' || typeof status !== 'number') return undefined;
  if (problemOf(code, status) !== undefined) return undefined;
  const error: Error = new AppError(code, {
    status,
    message,
    ...(typeof field === 'string' ? { field } : {}),
    ...(typeof details === 'object' && details !== null ? { details: details as Details } : {}),
  });
  return error as ClusterError;
}

function problemOf(code: unknown, status: number): string | undefined {
  if (typeof code !== 'string' || !CODE.test(code))
    return 'a code starts with a letter, and has at most 128 letters, digits, "_", "-", "." and ":".';
  if (isBuiltIn(code) && !SHARED_CODES.has(code))
    return 'Tonearm uses this code to report the state of the cluster. Choose another one.';
  if (!Number.isInteger(status) || status < 400 || status > 599)
    return `status must be an integer from 400 to 599, but is ${status}.`;
  return undefined;
}

/** Converts details to plain JSON up front, so that local callers, other instances and HTTP clients see the same. */
function asJson(details: Details): Details {
  const text = JSON.stringify(details, (_key, value: unknown) =>
    typeof value === 'bigint' ? String(value) : value,
  );
  return JSON.parse(text) as Details;
}
