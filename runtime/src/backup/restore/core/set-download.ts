/** Describes what an empty instance must download when its replica set is restored into the running cluster. */
import { z } from 'zod';
import { uuidSchema } from '../../../contract/cluster-config.ts';
import { restoreRequestSchema } from '../../../contract/recovery/backup.ts';
import { RESTORE_TERM_STEP } from '../../../contract/recovery/restore-term.ts';
import { bucketStatuses } from '../../../contract/sharding.ts';
import type { BucketRow } from '../../../storage/core/buckets/bucket-row.ts';

/** A range of equal `_bucket` rows, as [first bucket, last bucket, status, generation, peer, transfer]. */
const bucketRangeSchema = z.tuple([
  z.int().min(1),
  z.int().min(1),
  z.enum(bucketStatuses),
  z.int().min(1),
  z.string().nullable(),
  z.string().nullable(),
]);
type BucketRange = z.infer<typeof bucketRangeSchema>;

/** The rows to append after the archived WAL in a restore into the same cluster: a new term, and bucket changes. */
const continuationSchema = z.object({
  replicaSetUuid: uuidSchema,
  term: z.int().min(1),
  buckets: z.array(bucketRangeSchema),
});
export type Continuation = z.infer<typeof continuationSchema>;

export const setDownloadSchema = restoreRequestSchema.extend({
  continuation: continuationSchema.optional(),
});
export type SetDownload = z.infer<typeof setDownloadSchema>;

/**
 * Returns the term in which a restored replica set continues. Routers and the state provider remember the terms of the
 * lost instances, so the new term is chosen far above any of those. It is computed only from the archive and the
 * config, so that every instance plans the same restore.
 */
export function continuationTerm(archivedTerm: number, lastRestoreTerm = 0): number {
  return Math.max(archivedTerm, lastRestoreTerm) + RESTORE_TERM_STEP;
}

export function toBucketRanges(rows: readonly BucketRow[]): BucketRange[] {
  const ranges: BucketRange[] = [];
  for (const { id, status, generation, peer, transfer } of rows) {
    const next: BucketRange = [id, id, status, generation, peer, transfer];
    const last = ranges.at(-1);
    const isAlike = next.every((field, at) => at < 2 || field === last?.[at]);
    if (isAlike && last?.[1] === id - 1) last[1] = id;
    else ranges.push(next);
  }
  return ranges;
}

export function toIdRanges(ids: readonly number[]): [number, number][] {
  const ranges: [number, number][] = [];
  for (const id of ids) {
    const last = ranges.at(-1);
    if (last?.[1] === id - 1) last[1] = id;
    else ranges.push([id, id]);
  }
  return ranges;
}
