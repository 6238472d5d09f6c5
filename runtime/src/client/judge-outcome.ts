/**
 * Decides whether a failed call is retried.
 *
 * A call that may have run is retried only if it is a read. A call that certainly did not run is retried until the
 * caller's deadline: on another instance if this one cannot serve it, or later if the cluster is not ready for it.
 */
import { ClusterError, type ErrorCode } from '../foundation/errors.ts';
import { receivedFrom } from '../net/core/effects.ts';
import { maySucceedSoon, outcomeUnknown } from '../net/core/execution-proof.ts';
import type { Value } from '../net/core/values/values.ts';
import { crudErrorIn } from './crud-results.ts';
import type { Outcome } from './question.ts';

/** The properties of a call that determine how it is retried. */
export interface CallKind {
  /** Whether the call is safe to run twice. */
  readonly isRead: boolean;
  /**
   * Whether the call is one operation of the runtime, and not a role's `rpc` function. A write is retried only if this is
   * true.
   */
  readonly isWhole: boolean;
  /**
   * Whether this is a `crud.*` function. Such a function returns a result and an error as two values, and exists on
   * every instance that serves clients.
   */
  readonly isCrud: boolean;
}

export type Verdict =
  | { readonly kind: 'returned'; readonly values: readonly Value[] }
  | { readonly kind: 'failed'; readonly error: ClusterError }
  | { readonly kind: 'later'; readonly error: ClusterError }
  /**
   * The call is retried on another connection. With `isUseless`, this instance cannot serve it, so the client
   * disconnects.
   */
  | { readonly kind: 'elsewhere'; readonly error: ClusterError; readonly isUseless: boolean };

/** These errors mean that the instance does not have the function yet, or no longer has it. */
const UNSERVED: ReadonlySet<ErrorCode> = new Set(['ROLE_FUNCTION_UNKNOWN', 'ROLE_UNKNOWN']);

export function judgeOutcome(outcome: Outcome, call: CallKind): Verdict {
  switch (outcome.kind) {
    case 'returned': {
      const error = call.isCrud ? crudErrorIn(outcome.values) : undefined;
      return error === undefined ? outcome : judgeRefusal(error, call);
    }
    case 'refused': {
      const { error } = outcome;
      const isUseless = call.isCrud && UNSERVED.has(error.code);
      return isUseless ? { kind: 'elsewhere', error, isUseless } : judgeRefusal(error, call);
    }
    default:
      return judgeLoss(outcome, call);
  }
}

function judgeRefusal(received: ClusterError, { isRead, isWhole }: CallKind): Verdict {
  const error = isWhole ? received : receivedFrom('rpc', received);
  const mayRepeat = maySucceedSoon(error) && (isRead || (isWhole && error.effect === 'none'));
  return { kind: mayRepeat ? 'later' : 'failed', error };
}

function judgeLoss(
  { loss, why }: Extract<Outcome, { readonly kind: 'lost' }>,
  { isRead }: CallKind,
): Verdict {
  if (loss === 'unknown' && !isRead)
    return { kind: 'failed', error: outcomeUnknown(new Error(why)) };
  const advice =
    loss === 'unknown'
      ? 'Nothing was written, but the call may still be running. For a slow call, raise "timeoutMs" or read in pages.'
      : 'It is safe to try again.';
  const message = `No instance has answered (${why}). ${advice}`;
  const error = new ClusterError('PEER_UNREACHABLE', {
    message,
    effect: loss === 'unknown' ? 'unknown' : 'none',
  });
  return { kind: 'elsewhere', error, isUseless: false };
}
