/**
 * The `_bucket` space has one row for each bucket that is or was on this replica set. These are its transitions:
 *
 *     (none | gone) ──▶ receiving ──▶ received ──▶ active ◀──▶ pinned
 *                           │             │          │  ▲
 *                           └──────┬──────┘          ▼  │ aborted
 *                                  ▼               sending ──▶ sent
 *                               garbage ◀────────────────────────┘
 *                                  └──▶ gone ──▶ active, if the bucket was lost and is recreated
 *
 * The diagram omits one transition: a `sent` bucket becomes `active` again if it turns out that no replica set has it.
 *
 * A bucket's generation increases with each `sending`, and never decreases. If a bucket is copied while it is writable,
 * the generation also increases in the statuses `active` and `receiving`. A `gone` row remains after the bucket's
 * data is deleted. It records the generation, and the replica set to which the bucket went.
 */

import { type BucketStatus, bucketStatuses } from '../../../contract/sharding.ts';
import type { OwnSpace } from '../spaces/own-spaces.ts';
import type { FieldOptions, IndexOptions } from '../spaces/space-definition.ts';

export const BUCKET_SPACE = '_bucket' satisfies OwnSpace;

export interface BucketRow {
  readonly id: number;
  readonly status: BucketStatus;
  /** Starts at 1, and increases each time that any replica set sends the bucket. */
  readonly generation: number;
  /** The replica set that the bucket was last sent to or received from, or null if the bucket has never moved. */
  readonly peer: string | null;
  /** The id of the bucket's current or latest transfer, or null if there has been none. */
  readonly transfer: string | null;
}

export const bucketFormat: readonly FieldOptions[] = [
  { name: 'id', type: 'unsigned' },
  { name: 'status', type: 'string' },
  { name: 'generation', type: 'unsigned' },
  { name: 'peer', type: 'string', isNullable: true },
  { name: 'transfer', type: 'string', isNullable: true },
];
export const bucketIndexes: readonly IndexOptions[] = [{ name: 'pk', parts: ['id'] }];

const changes: Readonly<Record<BucketStatus, readonly BucketStatus[]>> = {
  receiving: ['receiving', 'received', 'garbage'],
  received: ['active', 'garbage'],
  active: ['active', 'pinned', 'sending'],
  pinned: ['active'],
  sending: ['active', 'sent'],
  sent: ['garbage', 'active'],
  garbage: ['gone'],
  // A `gone` row can be rewritten as `gone` with a later generation. This happens when the replica set has lost recent
  // writes, and learns of the bucket's later move from another replica set.
  gone: ['receiving', 'active', 'gone'],
};

/**
 * Whether a bucket's status may change from `from` to `to`. `from` is undefined if this replica set has no `_bucket`
 * row for the bucket. Such a bucket may go straight to `gone`, to record that another replica set has it.
 */
export function mayBecome(from: BucketStatus | undefined, to: BucketStatus): boolean {
  if (from === undefined) return to === 'receiving' || to === 'active' || to === 'gone';
  return changes[from].includes(to);
}

export function toBucketTuple(row: BucketRow): readonly unknown[] {
  return [row.id, row.status, row.generation, row.peer, row.transfer];
}

/**
 * Parses a `_bucket` tuple, or returns undefined if it is malformed. A malformed tuple is possible because any code
 * with write access to spaces could have stored it.
 */
export function fromBucketTuple(tuple: readonly unknown[]): BucketRow | undefined {
  const [id, status, generation, peer = null, transfer = null] = tuple;
  if (typeof id !== 'number' || !isStatus(status) || typeof generation !== 'number') {
    return undefined;
  }
  return {
    id,
    status,
    generation,
    peer: typeof peer === 'string' ? peer : null,
    transfer: typeof transfer === 'string' ? transfer : null,
  };
}

function isStatus(value: unknown): value is BucketStatus {
  return (bucketStatuses as readonly unknown[]).includes(value);
}
