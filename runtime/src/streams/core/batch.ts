/** A batch of events as a storage hands it out, with rows still in MessagePack. */
import { z } from 'zod';
import type { Sections } from '../../contract/cluster-config.ts';
import { setRestoreRecordsOf } from '../../contract/recovery/replica-set-restore.ts';
import { crc32 } from '../../foundation/node/native-bytes.ts';
import { restoreOf } from '../../jobs/core/paused.ts';
import type { EventTuple, Layout } from '../../storage/core/capture/stream-spaces.ts';

/** The last event of a bucket in a batch. */
const positionSchema = z.tuple([z.int().min(1), z.int(), z.int()]).readonly();
export type Position = readonly [bucketId: number, epoch: number, number: number];

export const receiptSchema = z.object({
  name: z.string(),
  /** Identifies the lease on the batch's buckets. */
  lease: z.string(),
  positions: z.array(positionSchema).readonly(),
});
export type BatchReceipt = z.infer<typeof receiptSchema>;

export interface EventList {
  readonly group: string;
  /** `layout` is a position in `layouts`. */
  readonly events: readonly (readonly [epoch: number, layout: number, event: EventTuple])[];
  readonly layouts: readonly Layout[];
}

export interface StoredBatch extends EventList {
  readonly receipt: BatchReceipt;
}

/** What a leader has for a watcher of a stream since that watcher's last poll. */
export interface Watched {
  readonly lists: readonly EventList[];
  /** The number of events that the leader did not keep, because the watcher polled too slowly. */
  readonly missed: number;
}

const origins = new WeakMap<Sections, number>();

/** Changes with each restore of the cluster or of a replica set, after which consumers may have seen changes that are gone. */
export function originOf(sections: Sections): number {
  let origin = origins.get(sections);
  if (origin === undefined) {
    const ofSets = setRestoreRecordsOf(sections).map(({ id, restoredAt }) => id + restoredAt);
    const restores = JSON.stringify([restoreOf(sections) ?? '', ...ofSets.toSorted()]);
    origin = crc32(new TextEncoder().encode(restores)) >>> 0;
    origins.set(sections, origin);
  }
  return origin;
}
