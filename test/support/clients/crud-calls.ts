/** Calls functions of a router, and names the errors that it returns while the storages are not ready. */
import { key, requestType } from '../../../runtime/src/net/core/iproto/protocol.ts';
import type { Value } from '../../../runtime/src/net/core/values/values.ts';
import { despite, waitUntil } from '../wait-until.ts';
import type { IprotoClient } from './iproto-client.ts';

/** A storage's leader is starting, is being replaced, or did not respond in time. */
export const LEADER_PENDING =
  /\b(NO_LEADER|NOT_LEADER|NOT_READY|PEER_UNREACHABLE|OUTCOME_UNKNOWN|OVERLOADED)\b/;
/** Some storages of a new cluster have not created the space or their buckets yet. */
export const SPACE_PENDING =
  /\b(SCHEMA_MISSING|SCHEMA_STALE|PARTLY_DONE|WRONG_BUCKET|NO_ROUTE_TO_BUCKET)\b/;

export function call(
  client: IprotoClient,
  name: string,
  ...args: Value[]
): Promise<readonly Value[]> {
  return client.request(requestType.CALL, [
    [key.FUNCTION_NAME, name],
    [key.TUPLE, args],
  ]);
}

/** Waits until every storage has the space. It finds that out by truncating the space. */
export async function untilSpaceExists(router: IprotoClient, space: string): Promise<void> {
  const isTruncated = async (): Promise<boolean> => {
    const [isDone, error = null] = await call(router, 'crud.truncate', space);
    if (error !== null) throw new Error(JSON.stringify(error));
    return isDone === true;
  };
  await waitUntil(
    `all storages have the space ${space}`,
    despite([SPACE_PENDING, LEADER_PENDING], isTruncated),
  );
}
