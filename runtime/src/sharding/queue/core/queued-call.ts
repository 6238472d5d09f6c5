/** What a storage's queue needs to know about a call, and the error with which it rejects one. */

import { nameOf, rulesOf } from '../../../contract/call-kinds.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import type { Value } from '../../../net/core/values/values.ts';
import { bucketIdStrCrc32, KEY_HASHES } from '../../core/bucket-id.ts';
import { shardKeyPart } from '../../core/key-part.ts';
import type { Ordered } from './key-order.ts';

/** What a router says about a call of crud, so that it keeps its order. */
export interface CallOrder {
  /** The hash of the sharding key, if the call has one. */
  readonly keyHash?: number | undefined;
  /**
   * Whether the call has left the fast path only to stay behind earlier calls. It must start right after those, because
   * the router returns to the fast path as soon as they are answered.
   */
  readonly isDiverted?: boolean | undefined;
}

export interface QueuedCall {
  readonly bucketId: number;
  readonly role: string;
  readonly fn: string;
  readonly args: readonly unknown[];
  /** How long the caller still waited when it sent the call. */
  readonly timeoutMs: number;
  /** Identifies the router, and the clock on which `sentMs` was read. */
  readonly sender?: number | undefined;
  readonly sentMs?: number | undefined;
  readonly order?: CallOrder | undefined;
}

const REASONS = {
  deadline: 'the call could not end before its deadline',
  full: 'its queue of calls is full',
  overload: 'it keeps receiving more calls than it can run',
};

export type Rejection = keyof typeof REASONS;

/** Lines that coincide only make a call wait for one more. */
const LINES_OF_SENDER = 2 ** 22;
const RETRY_AFTER_MAX = 10;

/** Each router has a lane of its own for its diverted calls. */
export function laneOf(call: QueuedCall): string {
  const { role, fn, order, sender } = call;
  if (order?.isDiverted === true) return `${role} ${sender}`;
  return rulesOf(call).lane === 'role' ? role : laneOfFunction(role, fn);
}

let lastLane = { role: '', fn: '', lane: '.' };

/** Calls of one function tend to follow each other, and a new string would have to be hashed for each. */
function laneOfFunction(role: string, fn: string): string {
  if (fn !== lastLane.fn || role !== lastLane.role) lastLane = { role, fn, lane: `${role}.${fn}` };
  return lastLane.lane;
}

/** Map calls and the runtime's own calls for jobs keep their order only within their lanes. */
export function orderOf(call: QueuedCall): Ordered {
  const { bucketId, args, sender } = call;
  const { order } = rulesOf(call);
  if (bucketId === 0 || order === 'none') return { line: undefined, keyHash: undefined };
  return {
    line: (sender ?? -1) * LINES_OF_SENDER + bucketId,
    keyHash: order === 'request' ? keyHashIn(args[0]) : call.order?.keyHash,
  };
}

function keyHashIn(request: unknown): number | undefined {
  const key = (request as { readonly key?: unknown } | null | undefined)?.key;
  return Array.isArray(key) ? keyHashOf(key as Value[]) : undefined;
}

export function keyHashOf(key: readonly Value[]): number {
  return bucketIdStrCrc32(
    key.map((part) => shardKeyPart(part, 'key')),
    KEY_HASHES,
  );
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
  const late = why === 'deadline' && rulesOf(call).isRetriedWhenLate ? { isLate: true } : {};
  return new ClusterError('OVERLOADED', {
    message,
    details: { executed: false, retryAfter, ...late },
  });
}
