/**
 * The rows of the space `_bucket`, of which there is one for each bucket that is or was here, and how they may change:
 *
 *     (none | gone) ──▶ receiving ──▶ received ──▶ active ◀──▶ pinned
 *                           │             │          │  ▲
 *                           └──────┬──────┘          ▼  │ given up
 *                                  ▼               sending ──▶ sent
 *                               garbage ◀────────────────────────┘
 *                                  └──▶ gone ──▶ active, where it was lost and is made anew
 *
 * A generation grows with each `sending` and never shrinks: `gone` keeps it, with the place where the bucket went.
 * Only where no replica set has a bucket any more is one that was sent taken back.
 */
import { type BucketStatus, bucketStatuses } from '../../../contract/sharding.ts';
import type { FieldOptions, IndexOptions } from '../spaces/space-definition.ts';

export const BUCKET_SPACE = '_bucket';

export interface BucketRow {
  readonly id: number;
  readonly status: BucketStatus;
  /** How often it was sent, from any replica set: 1 for a bucket that never moved. */
  readonly generation: number;
  /** The replica set that it goes to or came from; null for one that never moved. */
  readonly peer: string | null;
  /** The move that it is or was part of. */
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
  receiving: ['received', 'garbage'],
  received: ['active', 'garbage'],
  active: ['pinned', 'sending'],
  pinned: ['active'],
  sending: ['active', 'sent'],
  sent: ['garbage', 'active'],
  garbage: ['gone'],
  // Of a later generation, when this replica set has lost what it knew of the bucket since.
  gone: ['receiving', 'active', 'gone'],
};

/** Undefined: there is no row yet, or it was lost; then others may say that the bucket has gone. */
export function mayBecome(from: BucketStatus | undefined, to: BucketStatus): boolean {
  if (from === undefined) return to === 'receiving' || to === 'active' || to === 'gone';
  return changes[from].includes(to);
}

export function toBucketTuple(row: BucketRow): readonly unknown[] {
  return [row.id, row.status, row.generation, row.peer, row.transfer];
}

/** Undefined for what is no row of a bucket: whoever may write spaces may have put it there. */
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
