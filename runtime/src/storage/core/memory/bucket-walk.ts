/** Goes through the rows of one bucket by the index `bucket_id`, whether they may be seen or not. */
import { MsgpackWriter } from '../../../net/core/msgpack/encode.ts';
import { walkDisk } from '../disk/disk-walk.ts';
import type { MemorySpace } from './memory-space.ts';
import { iterators, Selection } from './selection.ts';
import { BUCKET_INDEX } from './sharded-rows.ts';

export interface BucketWalk {
  readonly bucketId: number;
  /** Default: all. */
  readonly limit?: number;
  /** A copy of the last tuple of an earlier walk, which need not be there any more. */
  readonly after?: Uint8Array | undefined;
}

/** Until `visit` gives false. Handles are good for the time of the call. */
export function walkBucket(
  space: MemorySpace,
  { bucketId, limit = Number.POSITIVE_INFINITY, after }: BucketWalk,
  visit: (handle: number) => unknown,
): void {
  const index = space.indexByName(BUCKET_INDEX);
  const writer = new MsgpackWriter();
  writer.value([bucketId]);
  const afterAt = after === undefined ? -1 : writer.length;
  if (after !== undefined) writer.raw(after, 0, after.length);
  const range = { bytes: writer.bytes, iterator: iterators.EQ, keyAt: 0, keyParts: 1, afterAt };
  const selection = new Selection();
  if (space.overlay !== undefined) {
    walkDisk(selection, { space, index, range, offset: 0, limit, seen: 'all' }, visit);
    return;
  }
  selection.start(space, index, range);
  for (let left = limit; left > 0; left--) {
    const handle = selection.nextOfAll();
    if (handle === 0 || visit(handle) === false) return;
  }
}

/** How many rows of a space are not seen by who sees this bucket: there are some only while buckets move. */
export function countHidden(space: MemorySpace, seen: number): number {
  const { sharding } = space;
  if (sharding?.hidesSome !== true) return 0;
  let count = 0;
  for (const bucketId of sharding.buckets.hiddenIds()) {
    if (bucketId === seen) continue;
    walkBucket(space, { bucketId }, () => {
      count += 1;
    });
  }
  return count;
}
