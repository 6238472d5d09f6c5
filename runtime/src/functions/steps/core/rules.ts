/** The errors for the rules of `tx.call` that an application can break. Each says what to do instead. */
import { AppError } from '../../../foundation/app-error.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import { HELD_BYTES_MAX, STEPS_MAX } from './limits.ts';

/** How a run has differed from the one before it. A name is undefined if that run made no further call. */
export interface Divergence {
  readonly before: string | undefined;
  readonly now: string | undefined;
}

export function callsDiffer(fn: string, { before, now }: Divergence): ClusterError {
  const what =
    before === now
      ? `gave the step ${now} another input`
      : `called ${now ?? 'no further step'} instead of ${before ?? 'no further step'}`;
  return broken(
    `${fn} ${what} when it was run again. A mutation is run again after each step, and must repeat its calls of tx.call. ` +
      'A step is run again too, and must return the same result. ' +
      'In both, use context.now instead of Date.now(), and context.uuid() instead of a random value. ' +
      'Pass no ID of a new job to a step, and keep no state outside "run".',
  );
}

export function notAStep(fn: string): ClusterError {
  return broken(
    `${fn} passed a function to tx.call that no role lists in "steps". Define it once with mutation() or query(), outside "run", and add it to the "steps" of defineRole.`,
  );
}

export function callInStep(fn: string): ClusterError {
  return unsupported(
    `${fn} is a step, and cannot use tx.call. Return what the next step needs, and call that step from the mutation.`,
  );
}

export function callInQuery(fn: string): ClusterError {
  return unsupported(
    `${fn} is a query, and cannot use tx.call. To read several keys consistently, make it a mutation whose steps are queries.`,
  );
}

export function callInGuard(fn: string): ClusterError {
  return unsupported(
    `The guard of ${fn} cannot use tx.call. Check the other key in a step, which gets the caller as context.endUser.`,
  );
}

export function tooManySteps(fn: string): ClusterError {
  return broken(
    `${fn} called more than ${STEPS_MAX} steps. Combine the steps for one key into one, or enqueue mutation jobs for changes that need not be atomic.`,
  );
}

export function tooMuchHeld(fn: string, bytes: number): ClusterError {
  return new ClusterError('REQUEST_INVALID', {
    message: `The steps of one mutation may write ${HELD_BYTES_MAX} bytes, and those of ${fn} write ${bytes}. Write less, or leave the rest to a job that a step enqueues.`,
  });
}

export function otherGroup(fn: string, step: string, role: string, group: string): ClusterError {
  return unsupported(
    `${fn} cannot call the step ${step}, because no replica set of its vshard group "${group}" runs the role "${role}". Enable the role in that group, or reach another group with a mutation job.`,
  );
}

export function eventualMode(fn: string): ClusterError {
  return unsupported(
    `${fn} cannot use tx.call in failover mode "eventual", where a failover can lose half of the mutation. Switch to mode "stateful" or "raft".`,
  );
}

export function invalidInput(fn: string, step: string, cause: ClusterError): ClusterError {
  return new ClusterError('REQUEST_INVALID', {
    message: `${fn} gave the step ${step} an invalid input (${cause.message}). Pass what the step's "input" accepts, and check a caller's values in the mutation's own "input".`,
    ...(cause.field === undefined ? {} : { field: cause.field }),
  });
}

/** Returns the error of a step, with its code, for a mutation that has caught it and gone on. */
export function errorCaught(fn: string, step: string, error: ClusterError): ClusterError {
  const { code, field, details, status } = error;
  const options = {
    message: `${error.message} (${fn} caught this error of the step ${step}, but a step's error always fails the mutation. Let the step return a value instead of throwing.)`,
    ...(field === undefined ? {} : { field }),
    ...(details === undefined ? {} : { details }),
  };
  if (!(error instanceof AppError)) return new ClusterError(code, options);
  const own: Error = new AppError(code, { ...options, status });
  return own as ClusterError;
}

function broken(message: string): ClusterError {
  return new ClusterError('ROLE_FAILED', { message });
}

function unsupported(message: string): ClusterError {
  return new ClusterError('NOT_SUPPORTED', { message });
}
