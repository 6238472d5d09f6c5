/** Repeats an HTTP request while the cluster rejects it for a reason that the test expects. */
import { type Answer, bodyOf } from '../../../runtime/src/testing/admin-request.ts';
import { despite, waitUntil } from '../wait-until.ts';

/** A replica set is between two leaders, or its leader still waits for a follower that has died. */
export const FAILING_OVER =
  /\b(NO_LEADER|NOT_LEADER|NOT_READY|PEER_UNREACHABLE|OUTCOME_UNKNOWN|OVERLOADED)\b/;
/** The router has not yet learned where a bucket is. */
export const UNROUTED = /\b(NO_LEADER|WRONG_BUCKET|NO_ROUTE_TO_BUCKET|BUCKET_MOVING)\b/;
/** A new leader has not yet begun its term and created its spaces, or a follower has not yet received them. */
export const NO_SPACE_YET = /\b(NOT_READY|NO_LEADER|SCHEMA_MISSING|SCHEMA_STALE)\b/;
/** The previous config change has not yet been committed on every instance. */
export const CONFIG_BUSY = /\b(CONFIG_LOCKED|CONFIG_STALE_BASE)\b/;

/** Resolves with the first successful response. An error that matches none of `expected` fails the wait. */
export function untilAccepted(
  what: string,
  expected: readonly RegExp[],
  send: () => Promise<Answer>,
): Promise<Answer> {
  const accepted = async (): Promise<Answer> => {
    const answer = await send();
    return { status: answer.status, body: bodyOf(answer) };
  };
  return waitUntil(what, despite(expected, accepted));
}
