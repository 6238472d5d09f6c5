/**
 * Decides whether the rows that a member gives up can have been acknowledged to a client. When a fact is missing, they can.
 *
 * A write that waits for the replica set is acknowledged only once its leader and the required members have it. So if
 * each later leader was sure to have such rows, a row that the present leader lacks was never acknowledged.
 *
 * Only the leader that wrote a row knows whether its request had `ack: 'local'`. A follower leaves that to the leader,
 * which has synced such a row, and so gives it up too.
 */
import type { Position } from '../../contract/instance-status.ts';
import type { Appointment } from '../../contract/provider-records.ts';

export interface LossFacts {
  /** The first row of its term that is given up. */
  readonly first: Position;
  /** The last term in which this instance may have acknowledged a request with `ack: 'local'`. */
  readonly relaxedTerm: number;
  /** This instance's own copy of its last appointment, which it saves before it relies on a new in-sync set. */
  readonly led: Pick<Appointment, 'term' | 'inSync'> | undefined;
  /** The last row that this instance knows to have been acknowledged. */
  readonly acknowledged: number;
  /** The leader that lacks the rows, and what it says of itself. */
  readonly successor: Pick<Appointment, 'term' | 'leader' | 'intactSince'> | undefined;
  /** Whether a row changes a space that has `ack: 'local'`, or whose definition is unknown. */
  readonly hasLocalRows: boolean;
}

export function wasNeverAcknowledged(facts: LossFacts): boolean {
  const { first, led, successor } = facts;
  if (facts.relaxedTerm >= first.term || facts.hasLocalRows) return false;
  if (successor === undefined || successor.term <= first.term) return false;
  if (successor.intactSince === undefined || successor.intactSince > first.term) return false;
  // The leader cannot see that the state provider or its volume went back a little, but this instance may.
  if (facts.acknowledged >= first.sequence) return false;
  return led?.term !== first.term || led.inSync.some(({ uuid }) => uuid === successor.leader);
}

/** Returns `intactSince` for the appointment of an intact member of the in-sync set of `previous`. */
export function intactSinceAfter(previous: Pick<Appointment, 'term' | 'intactSince'>): number {
  return previous.intactSince ?? previous.term;
}
