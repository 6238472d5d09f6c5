import type { MapResponse } from '../../storage/core/buckets/bucket-cover.ts';
import type { BucketTable } from '../../storage/core/memory/buckets/bucket-table.ts';

/**
 * Runs `work`, and returns its result together with `cover`: a count and checksum of the buckets that this instance
 * had. The router combines these to check that a map call saw every bucket once. `cover` is null if buckets arrived or
 * left while `work` ran.
 */
export async function covered(
  storage: { readonly buckets: BucketTable },
  work: () => Promise<unknown>,
): Promise<MapResponse> {
  const { buckets } = storage;
  const { cover, version } = buckets;
  const value = await work();
  const isSame = storage.buckets === buckets && buckets.version === version;
  return { value, cover: isSame ? cover : null };
}
