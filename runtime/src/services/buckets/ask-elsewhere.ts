/**
 * What the other replica sets of a group know of buckets that have no row here, although this replica set is to make them.
 *
 * Either they were never made, or the rows of this replica set were lost: then buckets that have moved since are with others.
 */
import { ClusterError } from '../../core/errors.ts';
import type { BucketRow } from '../../core/sharding/bucket-row.ts';
import { bucketRowsSchema } from '../../core/sharding/transfer-messages.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { BucketStorage, CallLeader } from './bucket-storage.ts';

export interface AskElsewhereOptions {
  readonly storage: Pick<BucketStorage, 'isWritable'>;
  readonly clock: Clock;
  readonly callLeader: CallLeader;
  readonly otherReplicaSets: () => readonly string[];
  readonly isConfigNewest: () => Promise<boolean>;
}

/** When a group begins, its leaders are appointed within moments of each other. */
const PATIENCE_MS = 3000;
const FIRST_RETRY_MS = 50;
const LAST_RETRY_MS = 400;

/** As rows of buckets that have gone there. Rejects when not all replica sets answer in time. */
export async function askElsewhere(
  options: AskElsewhereOptions,
  ids: readonly number[],
): Promise<ReadonlyMap<number, BucketRow>> {
  const { clock, callLeader, otherReplicaSets, isConfigNewest } = options;
  const endMs = clock.monotonicMs() + PATIENCE_MS;
  await untilAnswered(options, endMs, async () => {
    if (!(await isConfigNewest()))
      throw new Error('this instance may not know all replica sets yet');
  });
  const gone = new Map<number, BucketRow>();
  await Promise.all(
    otherReplicaSets().map(async (peer) => {
      const ask = (): Promise<unknown> =>
        callLeader(peer, 'bucket.rows', { replicaSetUuid: peer, ids });
      // Each by itself: all ask all at once, so one late leader must not make them do so again.
      const answer = await untilAnswered(options, endMs, ask).catch((cause: unknown) => {
        const message = `Replica set ${peer} does not say which buckets it has.`;
        throw new ClusterError('NO_LEADER', { message, cause });
      });
      for (const row of bucketRowsSchema.parse(answer)) {
        if (row === null || row.generation <= (gone.get(row.id)?.generation ?? 0)) continue;
        gone.set(row.id, { ...row, status: 'gone', peer });
      }
    }),
  );
  return gone;
}

async function untilAnswered<T>(
  { clock, storage }: AskElsewhereOptions,
  endMs: number,
  ask: () => Promise<T>,
): Promise<T> {
  for (let delayMs = FIRST_RETRY_MS; ; delayMs = Math.min(2 * delayMs, LAST_RETRY_MS)) {
    try {
      return await ask();
    } catch (error) {
      if (!storage.isWritable || clock.monotonicMs() >= endMs) throw error;
    }
    await clock.sleep(delayMs);
  }
}
