/** Walks the rows of one bucket through the `bucket_id` index, even if a transfer hides them from ordinary reads. */
import { MsgpackWriter } from '../../../../net/core/msgpack/encode.ts';
import { walkDisk } from '../../disk/disk-walk.ts';
import type { MemorySpace } from '../memory-space.ts';
import { iterators, Selection } from '../selection.ts';
import { BUCKET_INDEX } from './sharded-rows.ts';

export interface BucketWalk {
  readonly bucketId: number;
  /** The maximum number of rows to visit. By default there is no limit. */
  readonly limit?: number;
  /** A copy of the last tuple that an earlier walk visited. The walk resumes after it, even if it was deleted. */
  readonly after?: Uint8Array | undefined;
}

/**
 * Calls `visit` with the handle of each row of a bucket, until `visit` returns false. A handle is valid only during
 * that call of `visit`.
 */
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
