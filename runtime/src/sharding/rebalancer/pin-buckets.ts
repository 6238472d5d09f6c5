/**
 * Pins or unpins buckets, by asking every leader to update the ones that it owns. A pinned bucket is never moved. A
 * bucket in transit cannot be pinned, but the others are still updated, and the request can safely be repeated.
 */
import type { VshardGroup } from '../../contract/cluster-config.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { PeerError } from '../../net/peers.ts';
import type { BucketSurvey } from '../buckets/bucket-survey.ts';
import { bucketMethods } from '../peer-methods.ts';

export interface PinRequest {
  readonly group: string;
  /** The ids of the buckets to pin or unpin. Omit them to unpin every pinned bucket. */
  readonly buckets?: readonly number[] | undefined;
}

export function requireBucket(
  id: number,
  { group, bucketCount, field }: { group: string; bucketCount: number; field: string },
): void {
  if (id <= bucketCount) return;
  const message = `There is no bucket ${id}: group "${group}" has ${bucketCount}.`;
  throw new ClusterError('REQUEST_INVALID', { field, message });
}

/** Returns the buckets that now have the requested status. Rejects with PARTLY_DONE unless all of them do. */
export async function pinBuckets(
  survey: Pick<BucketSurvey, 'ask' | 'call'>,
  { bucket_count: bucketCount }: VshardGroup,
  { group, buckets: ids, isPinned }: PinRequest & { readonly isPinned: boolean },
): Promise<readonly number[]> {
  for (const id of ids ?? []) requireBucket(id, { group, bucketCount, field: 'buckets' });
  const silent: string[] = [];
  const storages = await survey.ask(group);
  const answers = await Promise.all(
    storages.map(async ({ uuid, name }) => {
      try {
        return (await survey.call(uuid, bucketMethods.pin, { ids, isPinned })).ids;
      } catch (error) {
        if (!(error instanceof PeerError || error instanceof ClusterError)) throw error;
        silent.push(name);
        return [];
      }
    }),
  );
  const done = new Set(answers.flat());
  const left = ids?.filter((id) => !done.has(id)) ?? [];
  if (left.length === 0 && (ids !== undefined || silent.length === 0)) return ids ?? [...done];
  const why =
    ids === undefined
      ? `the leader of ${silent.join(', ')} does not answer`
      : `not ${left.join(', ')}: they are moving, or the leader that has them does not respond`;
  throw new ClusterError('PARTLY_DONE', {
    message: `${done.size} buckets are ${isPinned ? 'pinned' : 'free to move'}, and ${why}. Try again in a moment.`,
    details: { done: [...done], left },
  });
}
