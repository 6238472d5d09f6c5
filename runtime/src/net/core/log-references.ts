/**
 * Remembers the reference of the log entry that a function's error has got. The reference travels with the error to the
 * instances that pass it on, which then do not log it again.
 */
import { ClusterError } from '../../foundation/errors.ts';

const CAUSES_MAX = 4;
const references = new WeakMap<Error, string>();

export function markLogged(error: unknown, reference: string): void {
  if (error instanceof Error) references.set(error, reference);
}

/**
 * Returns the reference of an error, or of one that Tonearm has wrapped in it. An error that application code has wrapped
 * in its own is a new failure.
 */
export function logReferenceOf(error: unknown): string | undefined {
  let at = error;
  for (let depth = 0; at instanceof Error && depth < CAUSES_MAX; depth++) {
    const reference = references.get(at);
    if (reference !== undefined || !isWrapper(at)) return reference;
    at = at.cause;
  }
  return undefined;
}

function isWrapper(error: Error): boolean {
  return error instanceof ClusterError && ['ROLE_FAILED', 'INTERNAL'].includes(error.code);
}
