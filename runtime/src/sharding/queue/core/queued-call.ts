/** What a storage's queue needs to know about a call, and the error with which it rejects one. */
import { AppError } from '../../../foundation/app-error.ts';
import { ClusterError } from '../../../foundation/errors.ts';

export interface QueuedCall {
  readonly bucketId: number;
  readonly role: string;
  readonly fn: string;
  readonly args: readonly unknown[];
  /** How long the caller still waited when it sent the call. Routers up to version 0.3.0 do not send it. */
  readonly timeoutMs?: number | undefined;
  /** Identifies the clock on which `sentMs` was read. */
  readonly sender?: number | undefined;
  readonly sentMs?: number | undefined;
}

const REASONS = {
  deadline: 'the call could not end before its deadline',
  full: 'its queue of calls is full',
  overload: 'it keeps receiving more calls than it can run',
};

export type Rejection = keyof typeof REASONS;

const CRUD_STORAGE = 'crud-storage';
const RETRY_AFTER_MAX = 10;

/** All of crud's functions share a lane, so that the operations on one row keep their order. */
export function laneOf({ role, fn }: QueuedCall): string {
  return role === CRUD_STORAGE ? role : `${role}.${fn}`;
}

/**
 * Returns whether a call may do its work after an `await`, as a role's `rpc` function can. The names under which a
 * storage serves mutations and queries contain a dot.
 */
export function isOpenEnded({ role, fn }: QueuedCall): boolean {
  return !fn.includes('.') && role !== CRUD_STORAGE;
}

/** Returns the function's name as its callers know it. */
export function nameOf({ role, fn }: QueuedCall): string {
  return `${role}.${fn.replace(/^(mutation|query\w*)\./, '')}`;
}

export function overloaded(
  call: QueuedCall,
  {
    why,
    waitMs,
    replicaSet,
  }: { readonly why: Rejection; readonly waitMs: number; readonly replicaSet: string },
): Error {
  const retryAfter = Math.min(Math.max(1, Math.ceil(waitMs / 1000)), RETRY_AFTER_MAX);
  const message = `Replica set ${replicaSet} is overloaded: ${REASONS[why]}. It did not run ${nameOf(call)}. Try again in ${retryAfter} s.`;
  // A router up to version 0.3.0 would report the unknown code as INTERNAL, and would keep resending a call that is
  // marked as not executed. It passes an application's error on unchanged.
  if (call.timeoutMs === undefined)
    return new AppError('OVERLOADED', { status: 503, message, details: { retryAfter } });
  return new ClusterError('OVERLOADED', { message, details: { executed: false, retryAfter } });
}
