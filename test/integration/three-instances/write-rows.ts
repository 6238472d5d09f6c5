import { key, requestType } from '../../../runtime/src/net/core/iproto/protocol.ts';
import type { Value } from '../../../runtime/src/net/core/values/values.ts';
import type { ReplicaSet } from '../../support/clusters/replica-set.ts';

const IN_FLIGHT = 100;

/** Replaces the rows at the leader, and resolves when all are acknowledged. */
export async function writeRows(
  set: ReplicaSet,
  space: string,
  rows: readonly (readonly Value[])[],
): Promise<void> {
  const client = await set.connect(await set.leader());
  const replace = (row: readonly Value[]): Promise<unknown> =>
    client.request(requestType.REPLACE, [
      [key.SPACE_NAME, space],
      [key.TUPLE, row],
    ]);
  try {
    for (let at = 0; at < rows.length; at += IN_FLIGHT)
      await Promise.all(rows.slice(at, at + IN_FLIGHT).map(replace));
  } finally {
    client.close();
  }
}
