/** The leader's response to a follower's pull. */

import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import { matchPosition } from '../storage/wal/core/log-matching.ts';
import type { LeaderTerm } from './acknowledgement/leader-term.ts';
import type { PullAnswer, PullRequest } from './core/messages.ts';
import type { LeadershipPort } from './leadership.ts';
import type { ReplicaStore } from './store/replica-store.ts';

export interface PullSources {
  readonly store: ReplicaStore;
  readonly leader: LeaderTerm | undefined;
  readonly leadership: LeadershipPort;
  readonly clock: Clock;
  readonly limits: {
    readonly pullBytes: number;
    /** An empty follower gets a snapshot instead of the WAL if the WAL is larger than this. */
    readonly joinLogBytes: number;
  };
}

/**
 * The longest time for which the leader holds a follower's request while there are no new rows. It is short so that an
 * idle follower still sends requests often. A follower that has sent none recently is considered unavailable.
 */
const LONGEST_WAIT_MS = 1000;

export async function answerPull(request: PullRequest, sources: PullSources): Promise<PullAnswer> {
  const { store, leadership, clock, limits } = sources;
  const leader = requireLeader(request.term, sources);
  const match = matchPosition(store.history, request.position);
  if (match.kind === 'shared' && request.isIncomplete !== true) {
    leader.pulled(request.seat, request.position.sequence, request.session ?? 0);
  }
  if (match.kind === 'shared' && store.end.sequence === request.position.sequence) {
    await store.rowSignal.wait(clock, Math.min(request.waitMs, LONGEST_WAIT_MS));
  }
  const current = leadership.current();
  const common = {
    term: leader.term,
    acknowledged: store.history.at(leader.acknowledged),
    inSync: current.kind === 'leader' && current.term === leader.term ? [...current.inSync] : [],
  };
  if (match.kind === 'conflict') return { kind: 'conflict', ...common, hint: match.hint };
  const join = (): PullAnswer => {
    store.joiners.add(request.seat.uuid);
    return { kind: 'join', ...common };
  };
  const { sequence } = request.position;
  if (sequence === 0 && isBetterJoined(leader, store, limits)) return join();
  const batches = await store.log.behind(sequence, limits.pullBytes);
  if (batches === undefined) return join();
  const digest = store.digests.fieldsFor(request.seat.uuid);
  return { kind: 'rows', ...common, batches: [...batches], ...digest };
}

/**
 * Returns whether an empty follower should get a snapshot instead of the WAL, because the WAL is too large.
 *
 * One exception avoids a deadlock. Suppose that there is no snapshot yet, and that too few instances are in sync to
 * acknowledge writes. A new snapshot is published only once its rows are acknowledged, which may need this follower to
 * catch up. But the follower would be waiting for that snapshot. So it gets the WAL in this case, however large.
 */
function isBetterJoined(
  leader: LeaderTerm,
  store: ReplicaStore,
  { joinLogBytes }: PullSources['limits'],
): boolean {
  if (store.log.bytes <= joinLogBytes && !store.prefersSnapshot) return false;
  return store.snapshots.newest !== undefined || !leader.lacksMajority;
}

/** Returns the leader's state for exactly this term, or throws if this instance does not lead in it. */
export function requireLeader(
  term: number,
  { store, leader }: Pick<PullSources, 'store' | 'leader'>,
): LeaderTerm {
  const { promisedTerm } = store.promise;
  if (term < promisedTerm) {
    throw new ClusterError('STALE_TERM', {
      message: `This instance has promised term ${promisedTerm}, so term ${term} is over.`,
      details: { promisedTerm },
    });
  }
  if (leader === undefined || leader.ended || leader.term !== term) {
    throw new ClusterError('NOT_LEADER', {
      message: `This instance does not lead in term ${term}.`,
    });
  }
  return leader;
}
