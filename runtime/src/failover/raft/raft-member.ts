/**
 * One instance as a Raft voter: it responds to vote requests and heartbeats, and votes for itself as a candidate.
 *
 * The voter grants a vote in these steps:
 * 1. It raises its term in memory, so that it acknowledges no further heartbeat of a lower term.
 * 2. It saves on disk its promise to reject the rows of lower terms.
 * 3. It compares its WAL with the candidate's again, because the old leader's rows can arrive until step 2 is done.
 * 4. It saves the vote on disk.
 */
import type { InstanceIdentity } from '../../contract/identity.ts';
import type { Seat } from '../../contract/provider-records.ts';
import { Exclusive } from '../../foundation/async/exclusive.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { Random } from '../../foundation/random.ts';
import {
  comparePositions,
  isReached,
  sameInSyncEntry,
} from '../../replication/core/in-sync-entries.ts';
import { BEFORE_ALL } from '../../storage/wal/core/term-history.ts';
import { isBehind } from '../core/intact-members.ts';
import type { Moment } from '../core/lease/local-lease.ts';
import type { Ballot, RaftElection, VoteRequest } from '../core/raft/raft-election.ts';
import type { HeartbeatAnswer, HeartbeatRequest, VoteAnswer } from '../core/raft/raft-messages.ts';
import type { ReplicaSetStorage } from '../replica-set-storage.ts';
import type { RaftFile } from './raft-file.ts';

export interface RaftMemberOptions {
  readonly identity: InstanceIdentity;
  readonly clock: Clock;
  readonly random: Random;
  readonly storage: ReplicaSetStorage;
  readonly raft: RaftFile;
  readonly election: RaftElection;
  /** Called when the term, the leader or this instance's leadership may have changed. */
  readonly onChange: () => void;
}

export class RaftMember {
  readonly #options: RaftMemberOptions;
  readonly #votes = new Exclusive();
  /** The highest acknowledged position that a heartbeat has carried. */
  #acknowledged = BEFORE_ALL;

  constructor(options: RaftMemberOptions) {
    this.#options = options;
  }

  get seat(): Seat {
    const { uuid, logIncarnation } = this.#options.identity;
    return { uuid, incarnation: logIncarnation };
  }

  /**
   * Returns this instance's vote for a candidate. A candidate that is behind an acknowledged position could find a
   * majority only if a voter's volume had gone back, so the vote then counts only if all instances vote.
   */
  ballot({ position }: VoteRequest): Ballot {
    const { soundIncarnation } = this.#options.raft.record;
    const isSound =
      soundIncarnation === this.seat.incarnation && !isBehind(position, this.#acknowledged);
    const hasLostEnd = !isSound && soundIncarnation > 0;
    return { isGranted: true, isSound, hasLostEnd, seat: this.seat };
  }

  now(): Moment {
    const { clock } = this.#options;
    return { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() };
  }

  vote(request: VoteRequest): Promise<VoteAnswer> {
    if (request.kind === 'pre-vote')
      return Promise.resolve(this.#answer(request, this.#isFit(request)));
    return this.#votes.run(async () => this.#answer(request, await this.#grant(request)));
  }

  async heartbeat(request: HeartbeatRequest): Promise<HeartbeatAnswer> {
    const { election, clock, random, raft, storage, onChange } = this.#options;
    const { term, quietMs } = request;
    if (!election.heard(request, clock.monotonicMs(), random.fraction())) {
      return { term: election.term, isHeard: false, seat: this.seat };
    }
    if (isBehind(this.#acknowledged, request.acknowledged))
      this.#acknowledged = request.acknowledged;
    onChange();
    if (storage.report().promisedTerm < term) await storage.promise(term);
    if (raft.record.quietMs !== quietMs) await raft.save({ quietMs });
    if (this.#isCaughtUp(request)) await this.becomeSound();
    return { term: election.term, isHeard: election.term === term, seat: this.seat };
  }

  /**
   * Stands for election in a new term: saves this instance's vote for itself, and returns the vote request for the
   * other voters. Returns undefined if a higher term or another leader appears meanwhile.
   */
  stand(releasedTerm: number): Promise<VoteRequest | undefined> {
    const { election, storage, raft, random, clock, onChange } = this.#options;
    const { uuid } = this.seat;
    return this.#votes.run(async () => {
      const term = this.nextTerm();
      election.observe(term);
      onChange();
      const { promisedTerm, position } = await storage.promise(term);
      if (promisedTerm > term || election.term > term) return undefined;
      await raft.save({ term, votedFor: uuid });
      if (election.term > term || election.leader !== undefined) return undefined;
      election.begin({ kind: 'vote', term }, clock.monotonicMs(), random.fraction());
      return { kind: 'vote', term, candidate: uuid, position, releasedTerm };
    });
  }

  /** Starts a pre-vote, and returns the vote request to send to the other voters. */
  preVote(releasedTerm: number): VoteRequest {
    const { election, storage, random, clock } = this.#options;
    const term = this.nextTerm();
    election.begin({ kind: 'pre-vote', term }, clock.monotonicMs(), random.fraction());
    const { position } = storage.report();
    return { kind: 'pre-vote', term, candidate: this.seat.uuid, position, releasedTerm };
  }

  nextTerm(): number {
    const { election, storage } = this.#options;
    const { promisedTerm, position } = storage.report();
    return Math.max(election.term, promisedTerm, storage.seenTerm(), position.term) + 1;
  }

  async becomeSound(): Promise<void> {
    await this.#options.raft.save({ soundIncarnation: this.seat.incarnation });
  }

  async #grant(request: VoteRequest): Promise<boolean> {
    const { election, storage, raft, onChange } = this.#options;
    const { term, candidate } = request;
    if (!this.#isFit(request)) return false;
    election.observe(term);
    onChange();
    const { promisedTerm, position } = await storage.promise(term);
    if (promisedTerm > term || election.term > term) return false;
    if (comparePositions(request.position, position) < 0) return false;
    await raft.save({ term, votedFor: candidate });
    return true;
  }

  #isFit(request: VoteRequest): boolean {
    const { election, storage, raft } = this.#options;
    const { term, votedFor } = raft.record;
    const voter = {
      position: storage.report().position,
      votedFor: term === request.term ? (votedFor ?? undefined) : undefined,
    };
    const isOver = request.term < storage.report().promisedTerm || request.term < term;
    return !isOver && election.judge(request, voter, this.now()).isGranted;
  }

  #answer(request: VoteRequest, isGranted: boolean): VoteAnswer {
    return { ...this.ballot(request), isGranted, term: this.#options.election.term };
  }

  /**
   * Returns whether this instance's WAL has reached the position that the leader reports as acknowledged. If so, this
   * instance has every acknowledged row, including any that it lost in an earlier crash and has now copied again.
   */
  #isCaughtUp({ term, seat, acknowledged }: HeartbeatRequest): boolean {
    const { position } = this.#options.storage.report();
    const knowsThisLog = seat !== undefined && sameInSyncEntry(seat, this.seat);
    return (
      knowsThisLog &&
      this.#options.storage.progress().isComplete &&
      isReached(position, { term, sequence: acknowledged.sequence }) &&
      acknowledged.term === term
    );
  }
}
