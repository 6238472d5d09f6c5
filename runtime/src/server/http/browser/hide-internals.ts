/** Removes the names of instances, addresses and spaces from an error that a browser gets. */
import { AppError } from '../../../foundation/app-error.ts';
import {
  ClusterError,
  type ErrorCode,
  errorCatalog,
  MISTAKES,
} from '../../../foundation/errors.ts';
import { isOfCallee } from '../../../net/core/remote-stack.ts';
import { referenceMessage } from '../../../roles/core/describe-failure.ts';

/** If the router raises one of these, it describes the request, and the page's author needs its message. */
const OF_THE_REQUEST: ReadonlySet<ErrorCode> = new Set([
  'FORBIDDEN',
  'REQUEST_INVALID',
  'ROLE_FUNCTION_UNKNOWN',
  'TOO_MANY_ATTEMPTS',
  'UNAUTHORIZED',
]);
/** A hook, `authenticate` or `allow` can use crud, which rejects some requests on the router. */
const NAMES_A_SPACE = /\b(space|index) ["']/i;
const STALE = 'The call waits for matching code or a schema change on the server. Try again.';
const PUBLIC_DETAILS = [
  'applied',
  'result',
  'jobId',
  'jobName',
  'jobErrorCode',
  'isCompensated',
  'retryAfter',
  'reference',
];

/** `log` records the error, and returns the reference to its entry. */
export function hideInternals(error: ClusterError, log: () => string): ClusterError {
  const { code, effect, field } = error;
  const isOfRequest =
    OF_THE_REQUEST.has(code) && !isOfCallee(error) && !NAMES_A_SPACE.test(error.message);
  if (isOfRequest || error instanceof AppError) return error;
  const kept = Object.entries(error.details ?? {}).filter(([key]) => PUBLIC_DETAILS.includes(key));
  // The application's author must be able to find the hidden message.
  if (MISTAKES.has(code)) kept.push(['reference', log()]);
  const details = Object.fromEntries(kept);
  const { reference } = details;
  const message = code === 'SCHEMA_STALE' ? STALE : errorCatalog[code].message;
  return new ClusterError(code, {
    message: typeof reference === 'string' ? referenceMessage(message, reference) : message,
    effect,
    ...(code === 'TUPLE_INVALID' && field !== undefined && { field }),
    ...(kept.length > 0 && { details }),
  });
}
