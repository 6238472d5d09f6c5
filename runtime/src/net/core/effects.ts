/**
 * Keeps the `effect` of an error true as the error travels outwards.
 *
 * An error's effect describes the call that has raised it. Code that passes the error on as the failure of a larger call
 * must therefore restate it: as `none` if it knows that the whole call was rolled back or only reads, and with
 * `afterOtherWrites` if it cannot tell what came before. A wrong `none` makes a caller repeat a write, so every doubt
 * ends in `unknown`.
 */
import { AppError } from '../../foundation/app-error.ts';
import { type Effect, effectOfSequence, isEffect } from '../../foundation/effect.ts';
import { copyError } from '../../foundation/error-frames.ts';
import { ClusterError, errorCatalog, isErrorCode } from '../../foundation/errors.ts';
import { logReferenceOf, markLogged } from './log-references.ts';
import { copyOrigin } from './remote-stack.ts';

/** The errors that an instance of 0.6.0 has sent or recorded, which state no effect. */
const unstated = new WeakSet<Error>();

/**
 * Returns the error with this effect. Another effect needs a copy, because calls with different effects can share one
 * error, such as a constant of the application. Anything but a `ClusterError` is returned as it is.
 */
export function withEffect<Thrown>(error: Thrown, effect: Effect): Thrown {
  if (!(error instanceof ClusterError) || error.effect === effect) return error;
  const copy = Object.assign(copyError(error), { effect });
  const reference = logReferenceOf(error);
  if (reference !== undefined) markLogged(copy, reference);
  copyOrigin(error, copy);
  return copy;
}

/** Restates an error that has left code which may have written before, such as a role's `rpc` function or route. */
export function afterOtherWrites<Thrown>(error: Thrown): Thrown {
  return error instanceof ClusterError ? withEffect(error, effectOfSequence(error.effect)) : error;
}

/** Restates an error that has left a role's function. A function that was called for reading cannot write. */
export function thrownByFunction<Thrown>(error: Thrown, mode: 'read' | 'write'): Thrown {
  return mode === 'read' ? withEffect(error, 'none') : afterOtherWrites(error);
}

/** Returns the effect of one row of a batch. A row that was left out or taken back has the code of another's failure. */
export function effectOfRow({
  kind = 'failed',
  code,
}: {
  readonly kind?: string | undefined;
  readonly code: string;
}): Effect {
  if (kind !== 'failed') return 'none';
  return isErrorCode(code) ? errorCatalog[code].effect : 'unknown';
}

/** Gives an error that has just been decoded the effect that its sender has stated, if any. */
export function withSentEffect(decoded: ClusterError, sent: unknown): ClusterError {
  if (isEffect(sent)) return Object.assign(decoded, { effect: sent });
  unstated.add(decoded);
  return Object.assign(decoded, { effect: unstatedEffect(decoded, 'operation') });
}

/** What was called: a mutation, a role's `rpc` function for writing, or any other operation. */
type Callee = 'mutation' | 'rpc' | 'operation';

/** Judges an error that states no effect by what was called, which only the caller knows. Other errors are not changed. */
export function receivedFrom<Thrown>(callee: Callee, error: Thrown): Thrown {
  if (!(error instanceof ClusterError) || !unstated.has(error)) return error;
  return withEffect(error, unstatedEffect(error, callee));
}

/**
 * Judges the errors of 0.6.0, and of the receipts that it has stored. The first line that matches applies.
 *
 *   the error has                         mutation   rpc        operation
 *   a role's own code, or ROLE_FAILED     none       unknown    unknown
 *   details.applied                       as it says unknown    as it says
 *   details.executed: false               none       none       none
 *   any other code                        catalogue  not none   catalogue
 */
function unstatedEffect(error: ClusterError, callee: Callee): Effect {
  const { code, details } = error;
  if (error instanceof AppError || code === 'ROLE_FAILED')
    return callee === 'mutation' ? 'none' : 'unknown';
  const applied = details?.['applied'];
  if (typeof applied === 'boolean' && callee === 'rpc') return 'unknown';
  if (typeof applied === 'boolean') return applied ? 'applied' : 'none';
  if (details?.['executed'] === false) return 'none';
  const { effect } = errorCatalog[code];
  return callee === 'rpc' ? effectOfSequence(effect) : effect;
}
