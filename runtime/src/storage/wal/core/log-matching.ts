/**
 * Finds the point at which a follower's WAL diverges from its leader's.
 *
 * The follower proposes a position (a term and a sequence number). If the leader's WAL contains that position, the
 * leader sends the rows after it. Otherwise the leader replies with a hint: its own last position whose term and
 * sequence number are both no higher than those proposed. The follower then proposes its own last position whose term
 * and sequence number are both no higher than the hint's. Each proposal is lower than the previous one, so the search
 * ends at the last common row. The follower truncates nothing until the leader has confirmed a position.
 */
import type { Position } from '../../../contract/instance-status.ts';
import type { TermHistory } from './term-history.ts';

/** Runs on a leader that lacks the position that a follower proposes. Returns its last one that the two WALs might share. */
export function hintFor(leader: TermHistory, position: Position): Position {
  return leader.lastNotAbove(position);
}

/**
 * Runs on the follower after the leader has rejected a proposed WAL position, and returns the next one to propose.
 * `hint` is the leader's last position that the two WALs might still share.
 */
export function nextProbe(follower: TermHistory, hint: Position): Position {
  return follower.lastNotAbove(hint);
}

/** A batch that was received from a leader. */
interface ReceivedRows {
  readonly term: number;
  readonly firstSequence: number;
  readonly rowCount: number;
}

/**
 * Whether received batches can be appended at `position`. Their sequence numbers must continue without a gap, and their
 * terms must never decrease or exceed `term`, the term of the leader that sent them.
 */
export function continuesLog(
  position: Position,
  term: number,
  batches: readonly ReceivedRows[],
): boolean {
  let { sequence, term: lastTerm } = position;
  for (const batch of batches) {
    if (batch.firstSequence !== sequence + 1 || batch.term < lastTerm || batch.term > term) {
      return false;
    }
    sequence += batch.rowCount;
    lastTerm = batch.term;
  }
  return true;
}
