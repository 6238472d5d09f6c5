/**
 * What becomes of a bucket in whose move nobody is at work: its leader has changed, or the other side did not answer.
 *
 * One moment decides about a move: the source's `sent`, acknowledged. Before it the bucket is the source's, behind it the
 * destination's. So a destination never becomes active by what it knows itself, and a source that has not said `sent`
 * takes its bucket back. The other side is only believed as a leader whose answer is acknowledged. Pure.
 */
import type { BucketStatus } from '../../contract/sharding.ts';
import type { BucketRow } from '../../storage/core/buckets/bucket-row.ts';

export interface Recovery {
  /** `wait`: it is asked again. `search`: only the answers of all replica sets can tell. */
  readonly next: BucketStatus | 'wait' | 'search';
  readonly reason: string;
}

/** `other` is the row of the other side, undefined if it never had one. */
export function recoverBucket(own: BucketRow, other: BucketRow | undefined): Recovery {
  switch (own.status) {
    case 'receiving':
      return { next: 'garbage', reason: 'its rows did not come to an end' };
    case 'received':
      return recoverReceived(own, other);
    case 'sending':
      return hasTaken(own, other)
        ? { next: 'sent', reason: 'the destination owns it already' }
        : { next: 'active', reason: 'it was not given away' };
    case 'sent':
      return recoverSent(own, other);
    default:
      return { next: 'wait', reason: 'it does not move' };
  }
}

function recoverReceived(own: BucketRow, source: BucketRow | undefined): Recovery {
  if (source === undefined) return { next: 'search', reason: 'the source does not know it' };
  if (source.transfer !== own.transfer) return { next: 'garbage', reason: 'the source kept it' };
  if (source.status === 'sending') return { next: 'wait', reason: 'the source has not decided' };
  return { next: 'active', reason: 'the source gave it away' };
}

function recoverSent(own: BucketRow, destination: BucketRow | undefined): Recovery {
  if (hasTaken(own, destination)) return { next: 'garbage', reason: 'the destination owns it' };
  const isComing = destination?.transfer === own.transfer && destination.status === 'received';
  if (isComing) return { next: 'wait', reason: 'the destination has not taken it yet' };
  return { next: 'search', reason: 'the destination has lost it' };
}

/** Has it been active there, in this generation or, if it has gone on from there, in a later one? */
function hasTaken(own: BucketRow, destination: BucketRow | undefined): boolean {
  if (destination === undefined) return false;
  if (destination.generation > own.generation) return true;
  const isOwner = destination.status === 'active' || destination.status === 'pinned';
  return isOwner && destination.generation === own.generation;
}

/**
 * The answers of all other replica sets for a bucket that one side has lost. Only rows that were acknowledged and are gone
 * all the same lead here: leadership was forced on an instance that lacked them.
 */
export function recoverLost(own: BucketRow, others: readonly (BucketRow | undefined)[]): Recovery {
  const owns = (row: BucketRow | undefined): boolean =>
    row !== undefined &&
    ['active', 'pinned', 'sending', 'sent', 'received'].includes(row.status) &&
    row.generation >= own.generation;
  return others.some(owns)
    ? { next: 'garbage', reason: 'another replica set has it' }
    : { next: 'active', reason: 'no other replica set has it' };
}
