/** Classifies the error of a call, and builds what the log and a caller get to see of it. */
import { AppError } from '../../foundation/app-error.ts';
import { ClusterError, errorCatalog } from '../../foundation/errors.ts';
import { logReferenceOf } from '../../net/core/log-references.ts';

const CAUSES_MAX = 4;

/**
 * Returns whether an error has status 500, or quotes such an error. An `OUTCOME_UNKNOWN` quotes the error of the call's
 * last attempt, and a `PARTLY_DONE` those of its failed parts.
 */
export function isServerError(error: ClusterError): boolean {
  if (error.status === 500) return true;
  const { code, cause } = error;
  if (code !== 'OUTCOME_UNKNOWN' && code !== 'PARTLY_DONE') return false;
  // An error from another instance has lost its cause, but has a reference if that instance has logged it.
  if (logReferenceOf(error) !== undefined) return true;
  return cause instanceof ClusterError && isServerError(cause);
}

/** Replaces the message with a reference to the log. An `AppError` is meant for the caller, and stays as it is. */
export function withReference(error: ClusterError, reference: string): ClusterError {
  if (error instanceof AppError) return error;
  const { code, effect, protocolNumber } = error;
  // The error of a dead job is a part of the message.
  const { jobError: _hidden, ...details } = error.details ?? {};
  return new ClusterError(code, {
    message: referenceMessage(errorCatalog[code].message, reference),
    effect,
    details: { ...details, reference },
    ...(protocolNumber !== undefined && { protocolNumber }),
  });
}

export function referenceMessage(summary: string, reference: string): string {
  return `${summary} The log has the details under the reference ${reference}.`;
}

/** Returns the error's code, or the name of its class. Unlike the message, neither quotes the input or a row. */
export function codeOf(error: unknown): string {
  if (error instanceof ClusterError) return error.code;
  return error instanceof Error ? messageOf(error.name).slice(0, 64) : 'Error';
}

export function messageOf(error: unknown): string {
  try {
    return String(error instanceof Error ? error.message : error);
  } catch {
    // An object without a prototype has no string form.
    return 'The thrown value is not an Error.';
  }
}

/** Returns the stack of an error and those of its causes. `shorten` is applied to each message, and to each list of frames. */
export function stackOf(error: unknown, shorten: (text: string) => string): string {
  const stacks: string[] = [];
  for (let at = error; at instanceof Error && stacks.length < CAUSES_MAX; at = at.cause) {
    const stack = messageOf(at.stack ?? '');
    const first = stack.indexOf('\n    at ');
    const frames = first === -1 ? '' : shorten(stack.slice(first));
    stacks.push(`${codeOf(at)}: ${shorten(messageOf(at))}${frames}`);
  }
  return stacks.join('\ncaused by: ');
}
