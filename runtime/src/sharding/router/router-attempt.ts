/** Classifies the outcome of one attempt at a routed call, and decides whether it may be retried. */

import type { NameOf } from '../../config/core/topology/names.ts';
import type { KnownLeader } from '../../failover/leadership-engine.ts';
import { ClusterError, type ErrorCode } from '../../foundation/errors.ts';
import {
  destinationInRefusal,
  isNotExecuted,
  isOverloaded,
  leaderInRefusal,
  maySucceedSoon,
  outcomeUnknown,
  RolledBack,
} from '../../net/core/execution-proof.ts';
import { PeerError } from '../../net/peers.ts';
import { isLockRefusal } from '../../storage/core/buckets/lock-spaces.ts';
import { type BucketCall, DEFAULT_GROUP } from '../buckets/bucket-call.ts';
import { noTurn } from '../locks/core/lock-rules.ts';
import { adviceIn, type RetryAdvice } from './core/retry-advice.ts';
import type { ReplicaSetGate } from './replica-set-gate.ts';
import type { RouterRoutes } from './router-routes.ts';

interface Unanswered {
  /** Whether an instance may have started the read and never answered, so that the read may be what blocks it. */
  readonly isUnanswered?: boolean;
}

/** Why an attempt failed. The code and the field are those of its error, if it had one. */
interface Cause {
  readonly reason: string;
  readonly code?: ErrorCode;
  readonly field?: string | undefined;
  readonly isLocked?: boolean;
  readonly advice?: RetryAdvice | undefined;
}

export type Attempt =
  | { readonly kind: 'answered'; readonly value: unknown }
  /** Retry as soon as the replica set has a leader that accepts calls. */
  | ({ readonly kind: 'again'; readonly reason: string } & Unanswered)
  /** The bucket has moved. `to` is its new owner, if that is known. */
  | { readonly kind: 'moved'; readonly to: string | undefined; readonly reason: string }
  /** Retry after a delay, because the router is not notified when the cause of this failure goes away. */
  | ({ readonly kind: 'later' } & Cause & Unanswered)
  /** The call waited for a leader until its deadline. */
  | { readonly kind: 'late'; readonly reason: string }
  /** The call's sender wants it to be retried after a delay. If no time is left, it fails with this error. */
  | { readonly kind: 'repeat'; readonly error: Error }
  | { readonly kind: 'failed'; readonly error: Error; readonly isLocal?: true };

type CallTerms = Pick<BucketCall, 'mode' | 'requestTimeoutMs'>;

export function judge(
  error: unknown,
  call: CallTerms,
  { gate, leader }: { readonly gate: ReplicaSetGate; readonly leader: KnownLeader },
): Attempt {
  if (error instanceof PeerError) return judgeSilence(error, call, { gate, leader });
  if (!(error instanceof ClusterError)) return { kind: 'failed', error: error as Error };
  gate.heard();
  const isRepeatable = isNotExecuted(error) || (call.mode === 'read' && maySucceedSoon(error));
  if (!isRepeatable || isOverloaded(error)) return { kind: 'failed', error };
  const { code, field, message: reason } = error;
  if (!isNotExecuted(error)) return { kind: 'later', reason, code, field };
  if (code === 'WRONG_BUCKET') return { kind: 'moved', to: destinationInRefusal(error), reason };
  if (code !== 'NOT_LEADER' && code !== 'NO_LEADER')
    return { kind: 'later', reason, code, field, advice: adviceIn(error), ...lockedIn(error) };
  const successor = leaderInRefusal(error);
  if (successor !== undefined) gate.learn(successor);
  gate.refused(leader, reason);
  return { kind: 'again', reason };
}

function lockedIn(error: ClusterError): Pick<Cause, 'isLocked'> {
  return isLockRefusal(error) ? { isLocked: true } : {};
}

function judgeSilence(
  error: PeerError,
  { mode, requestTimeoutMs }: CallTerms,
  { gate, leader }: { readonly gate: ReplicaSetGate; readonly leader: KnownLeader },
): Attempt {
  const isSafe = error.kind === 'not-sent' || mode === 'read';
  if (!isSafe) return { kind: 'failed', error: outcomeUnknown(error) };
  // If the attempt hit the caller's own `requestTimeoutMs`, that timeout may simply be too short. The call is retried
  // without marking the leader as unavailable.
  if (error.kind === 'unknown' && requestTimeoutMs !== undefined)
    return { kind: 'later', reason: error.message, isUnanswered: true };
  gate.refused(leader, error.message);
  return { kind: 'again', reason: error.message, isUnanswered: error.kind === 'unknown' };
}

export function overtaken(
  call: CallTerms,
  leader: KnownLeader,
  by: KnownLeader,
  nameOf: NameOf,
): Attempt {
  const reason = `instance ${nameOf(leader.uuid)} did not answer, and ${nameOf(by.uuid)} leads in term ${by.term}`;
  if (call.mode === 'read') return { kind: 'again', reason, isUnanswered: true };
  return { kind: 'failed', error: outcomeUnknown(new Error(reason)) };
}

/**
 * When a call runs out of time for retries, it normally fails with NO_LEADER. If its last attempt failed with one of
 * these codes, it fails with that code instead.
 */
const OWN_CODES: ReadonlySet<ErrorCode> = new Set([
  'BUCKET_MOVING',
  'SCHEMA_STALE',
  'ROLE_UNKNOWN',
]);

export function notDone(
  { reason, code = 'NO_LEADER', field, isLocked }: Cause,
  timeoutMs: number,
  isUnanswered = false,
): ClusterError {
  const retry = isUnanswered
    ? ' The call itself may be what blocks the instance, so look at its log before you try again.'
    : ' It is safe to try again.';
  // A missing role may need an administrator's action first, so a retry is not suggested.
  const advice = code === 'ROLE_UNKNOWN' ? '' : retry;
  return new ClusterError(OWN_CODES.has(code) ? code : 'NO_LEADER', {
    message: `Nothing was written or read within ${Math.round(timeoutMs)} ms: ${reason.replace(/\.$/, '')}.${advice}`,
    ...(field === undefined || !OWN_CODES.has(code) ? {} : { field }),
    ...(isLocked === true && { details: { locked: true } }),
  });
}

/** A failure after which the storage has told the router what to wait for. */
export interface Advised {
  readonly advice: RetryAdvice;
  readonly reason: string;
}

export function advisedBy(attempt: Attempt): Advised | undefined {
  if (attempt.kind === 'later')
    return attempt.advice && { advice: attempt.advice, reason: attempt.reason };
  if (attempt.kind !== 'repeat') return undefined;
  const advice = adviceIn(attempt.error);
  return advice && { advice, reason: attempt.error.message };
}

/** Returns the error of a call whose time is over before what it was told to wait for. */
export function waitedInVain({ advice, reason }: Advised): ClusterError {
  if ('retryInMs' in advice) return noTurn(reason, advice.retryInMs);
  return new RolledBack('NOT_READY', reason);
}

export function wasUnanswered(attempt: Attempt): boolean {
  return 'isUnanswered' in attempt && attempt.isUnanswered;
}

export function lackingRole(replicaSet: string, role: string): Attempt {
  const message = `Replica set ${replicaSet} does not have the role "${role}".`;
  return { kind: 'failed', error: new ClusterError('ROLE_UNKNOWN', { message }) };
}

/**
 * Throws if any of the call's buckets is lost (no replica set has it). It is called when a call times out, so that the
 * error does not suggest a retry that cannot succeed.
 */
export function throwIfBucketsLost(
  routes: Pick<RouterRoutes, 'whyLost'>,
  { group = DEFAULT_GROUP, timeoutMs }: Pick<BucketCall, 'group' | 'timeoutMs'>,
  bucketIds?: readonly number[],
): void {
  const why = routes.whyLost(group, bucketIds);
  if (why === undefined) return;
  throw new ClusterError('NO_ROUTE_TO_BUCKET', {
    message: `Nothing was written or read within ${Math.round(timeoutMs)} ms: ${why}`,
  });
}
