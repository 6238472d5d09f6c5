/**
 * One instance's part in the Raft election of its replica set's leader. The caller supplies the time, the randomness
 * and the network.
 *
 * The voting rules keep every acknowledged write. An instance votes once per term, and only for a candidate whose WAL
 * is not behind the voter's own by (term, sequence). A vote is a promise to reject rows of lower terms. A leader needs
 * the votes of a majority, and a vote counts only if the voter's WAL is *sound*: the voter has caught up with a leader
 * in mode `raft`, and cannot have lost the tail of its WAL since. So every write that a majority acknowledged is on at
 * least one counted voter. If too few WALs are sound, all instances must vote. The instance with the longest WAL then
 * wins, so no row that survives anywhere is lost.
 *
 * At most one instance is writable at any moment, provided that all clocks run at nearly the same rate. A follower that
 * receives a heartbeat votes for nobody else during the *quiet time* that the heartbeat requests. The leader's lease is
 * nine tenths of that time, counted from when the leader *sent* the latest heartbeat that a majority answered. After a
 * restart, an instance does not vote for the length of the last requested quiet time. Only a leader that has given up
 * its lease can allow an earlier vote, by naming its term as released.
 *
 * When one voter is added or removed, every old majority overlaps every new one, so the change is safe even while some
 * instances do not know of it. Adding or removing several at once is safe only after all instances have applied the new
 * config. A partition or a crash before then may lose the writes that were acknowledged during the change.
 */
import type { Position } from '../../../contract/instance-status.ts';
import type { Seat } from '../../../contract/provider-records.ts';
import { comparePositions } from '../../../replication/core/in-sync-entries.ts';
import { LowerIncarnations } from '../../../replication/core/lower-incarnations.ts';
import { type Moment, validUntilMs } from '../lease/local-lease.ts';

export interface RaftTiming {
  readonly heartbeatMs: number;
  /**
   * A follower stands for election after hearing from no leader for a random time between `shortestMs` and `longestMs`.
   */
  readonly shortestMs: number;
  readonly longestMs: number;
}

/**
 * A voter that hears a heartbeat votes for nobody else during a "quiet time". The leader relies on only this share of
 * that time, to allow for clocks that run at different rates.
 */
export const LEASE_SHARE = 0.9;
const LEAST_TIMEOUT_MS = 200;

export function raftTiming(failoverTimeoutSeconds: number): RaftTiming {
  const longestMs = Math.max(failoverTimeoutSeconds * 1000, LEAST_TIMEOUT_MS);
  return { heartbeatMs: longestMs / 10, shortestMs: longestMs / 2, longestMs };
}

export type RoundKind = 'pre-vote' | 'vote';

export interface VoteRequest {
  readonly kind: RoundKind;
  readonly term: number;
  readonly candidate: string;
  readonly position: Position;
  /**
   * A term whose leader has given up its lease, so that voters may vote even if they have just heard from that leader.
   * It is 0 if there is no such term.
   */
  readonly releasedTerm: number;
}

export interface Ballot {
  readonly isGranted: boolean;
  /** True if the voter's WAL has everything that it ever acknowledged. Only such ballots count towards a majority. */
  readonly isSound: boolean;
  /** True if the voter's WAL once had everything that it acknowledged, but may have lost its tail since. */
  readonly hasLostEnd: boolean;
  readonly seat: Seat;
}

export interface Voter {
  readonly position: Position;
  /** The candidate that the voter has already voted for in the request's term, if any. */
  readonly votedFor: string | undefined;
}

export type Verdict =
  | { readonly isGranted: true }
  | {
      readonly isGranted: false;
      readonly reason: 'term-is-over' | 'leader-heard' | 'has-voted' | 'log-is-behind';
    };

export type Election =
  | { readonly kind: 'open' }
  /**
   * An election is won by a majority of voters whose WALs are intact (`Ballot.isSound`) or, if there are too few of
   * them, by the votes of all instances.
   */
  | { readonly kind: 'won'; readonly by: 'majority' }
  | { readonly kind: 'won'; readonly by: 'all'; readonly hasLostEnd: boolean };

export type Due = 'nothing' | 'stand' | 'step-down';

interface Follower {
  readonly seat: Seat;
  /** When the last heartbeat that the follower answered was sent. Undefined before the first. */
  readonly sent: Moment | undefined;
  /** How long that heartbeat asked the follower not to vote for anyone else. */
  readonly quietMs: number;
}

export class RaftElection {
  readonly #own: string;
  #timing: RaftTiming;
  #voters: readonly string[] = [];
  #role: 'follower' | 'leader' = 'follower';
  #term: number;
  #leader: string | undefined;
  #ledSinceMs = 0;
  #quietMs: number;
  #quietUntilMs: number;
  /**
   * The term of the last heartbeat that this instance accepted. After a restart that term is unknown, so this starts as
   * the highest known term, which cannot be lower.
   */
  #heardTerm: number;
  #standAtMs: number;
  #round: { kind: RoundKind; term: number; ballots: Map<string, Ballot> } | undefined;
  readonly #followers = new Map<string, Follower>();
  #lower = new LowerIncarnations();

  /**
   * Here and in the methods, `fraction` is a random number from 0 (inclusive) to 1, which randomizes the election
   * timeout.
   */
  constructor(
    own: string,
    timing: RaftTiming,
    start: {
      readonly term: number;
      readonly quietMs: number;
      readonly nowMs: number;
      readonly fraction: number;
    },
  ) {
    this.#own = own;
    this.#timing = timing;
    this.#term = start.term;
    this.#heardTerm = start.term;
    this.#quietMs = start.quietMs;
    this.#quietUntilMs = start.nowMs + start.quietMs;
    this.#standAtMs = this.#quietUntilMs + this.#spread(start.fraction);
  }

  get role(): 'follower' | 'leader' {
    return this.#role;
  }

  /**
   * The highest term that this instance knows. It has promised, or is about to promise, to reject rows of lower terms.
   */
  get term(): number {
    return this.#term;
  }

  /**
   * The leader of the current term, or undefined until this instance has received its heartbeat or has won the
   * election.
   */
  get leader(): string | undefined {
    return this.#leader;
  }

  /** How long after each heartbeat this instance must not vote for anyone else, as the last leader requested. */
  get quietMs(): number {
    return this.#quietMs;
  }

  get standAtMs(): number {
    return this.#standAtMs;
  }

  get voters(): readonly string[] {
    return this.#voters;
  }

  configure(voters: readonly string[], timing: RaftTiming): void {
    this.#voters = voters;
    this.#timing = timing;
  }

  /** Advances to a higher term, in which no leader is known yet. */
  observe(term: number): void {
    if (term <= this.#term) return;
    this.#term = term;
    this.#leader = undefined;
    this.#role = 'follower';
    this.#round = undefined;
  }

  /** Handles a leader's heartbeat. Returns false if its term is outdated, or this instance leads that term. */
  heard(
    from: { readonly term: number; readonly leader: string; readonly quietMs: number },
    nowMs: number,
    fraction: number,
  ): boolean {
    if (from.term < this.#term) return false;
    this.observe(from.term);
    if (this.#role === 'leader') return false;
    this.#leader = from.leader;
    this.#heardTerm = from.term;
    this.#round = undefined;
    this.#quietMs = from.quietMs;
    this.#quietUntilMs = Math.max(this.#quietUntilMs, nowMs + from.quietMs);
    this.#standAtMs = nowMs + Math.max(from.quietMs, this.#timing.shortestMs);
    this.#standAtMs += this.#spread(fraction);
    return true;
  }

  judge(request: VoteRequest, voter: Voter, now: Moment): Verdict {
    const { kind, term, candidate, position, releasedTerm } = request;
    if (term < this.#term || (kind === 'pre-vote' && term === this.#term)) {
      return { isGranted: false, reason: 'term-is-over' };
    }
    // For a while after a heartbeat, a voter refuses to vote, to protect the lease of the leader that sent it. Once
    // that leader has released its lease, there is nothing left to protect, so the voter may vote at once. No earlier
    // leader can hold a lease either, because all earlier leases had ended before that leader was elected.
    const isReleased = releasedTerm > 0 && releasedTerm >= this.#heardTerm;
    if (!isReleased && this.isQuiet(now)) return { isGranted: false, reason: 'leader-heard' };
    if (voter.votedFor !== undefined && voter.votedFor !== candidate) {
      return { isGranted: false, reason: 'has-voted' };
    }
    if (comparePositions(position, voter.position) < 0) {
      return { isGranted: false, reason: 'log-is-behind' };
    }
    return { isGranted: true };
  }

  /**
   * Returns whether this instance must not vote now. A leader's lease, which may be this instance's own, depends on the
   * voters not electing anyone else for a while after each heartbeat.
   */
  isQuiet(now: Moment): boolean {
    if (this.#role === 'leader' && now.monotonicMs < this.deadlineMs(now)) return true;
    return now.monotonicMs < this.#quietUntilMs;
  }

  due(now: Moment, mayStand: boolean): Due {
    if (this.#role === 'leader') {
      const sinceMs = Math.max(this.#ledSinceMs, this.#majoritySentMs() ?? this.#ledSinceMs);
      return now.monotonicMs - sinceMs > this.#timing.longestMs ? 'step-down' : 'nothing';
    }
    return mayStand && now.monotonicMs >= this.#standAtMs ? 'stand' : 'nothing';
  }

  /** Starts a round of voting, which ends any earlier one, and schedules the next attempt after a random delay. */
  begin(
    round: { readonly kind: RoundKind; readonly term: number },
    nowMs: number,
    fraction: number,
  ): void {
    this.#round = { ...round, ballots: new Map() };
    this.#standAtMs = nowMs + this.#timing.shortestMs / 2 + this.#spread(fraction);
  }

  ballot(
    round: { readonly kind: RoundKind; readonly term: number },
    uuid: string,
    ballot: Ballot,
  ): Election {
    const current = this.#round;
    if (current?.kind !== round.kind || current.term !== round.term) return { kind: 'open' };
    if (!this.#voters.includes(uuid)) return { kind: 'open' };
    current.ballots.set(uuid, ballot);
    const granted = [...current.ballots.values()].filter(({ isGranted }) => isGranted);
    const sound = granted.filter(({ isSound }) => isSound);
    const isByMajority = sound.length >= this.#majority;
    if (!isByMajority && granted.length < this.#voters.length) return { kind: 'open' };
    // A won pre-vote is closed, so that further ballots do not win it again.
    if (round.kind === 'pre-vote') this.#round = undefined;
    if (isByMajority) return { kind: 'won', by: 'majority' };
    return { kind: 'won', by: 'all', hasLostEnd: granted.some(({ hasLostEnd }) => hasLostEnd) };
  }

  /** Returns the voters that have not responded in the current round. */
  silent(): readonly string[] {
    return this.#voters.filter((uuid) => this.#round?.ballots.has(uuid) === false);
  }

  /** Becomes the leader of the term that was just won. */
  lead(nowMs: number): void {
    this.#followers.clear();
    this.#lower = new LowerIncarnations();
    for (const [uuid, { seat }] of this.#round?.ballots ?? []) {
      if (uuid !== this.#own) this.#followers.set(uuid, { seat, sent: undefined, quietMs: 0 });
    }
    this.#round = undefined;
    this.#role = 'leader';
    this.#leader = this.#own;
    this.#heardTerm = this.#term;
    this.#ledSinceMs = nowMs;
  }

  /** Records that a voter has acknowledged a heartbeat of this term, and so votes for nobody else for `quietMs`. */
  answered(seat: Seat, sent: Moment, quietMs: number): void {
    const known = this.#followers.get(seat.uuid);
    // A voter's WAL incarnation is a counter that rises whenever its WAL may have lost rows. Responses can arrive out
    // of order, so one with a lower incarnation than the known one is usually outdated.
    if (this.#lower.isOutdated(seat, known?.seat.incarnation ?? 0, sent.monotonicMs)) return;
    const isEarlier = known?.sent !== undefined && known.sent.monotonicMs >= sent.monotonicMs;
    this.#followers.set(seat.uuid, isEarlier ? { ...known, seat } : { seat, sent, quietMs });
  }

  /**
   * Returns the UUID and WAL incarnation of this instance, and of each voter that has responded to it in this term.
   * Only these instances count when the leader decides whether a row is acknowledged.
   */
  seats(own: Seat): readonly Seat[] {
    const others = [...this.#followers.values()].map(({ seat }) => seat);
    return [own, ...others.filter(({ uuid }) => this.#voters.includes(uuid))];
  }

  entryOf(uuid: string): Seat | undefined {
    return this.#followers.get(uuid)?.seat;
  }

  /** Returns until when this leader can rely on a majority not to vote for anyone else. */
  deadlineMs(now: Moment): number {
    if (this.#role !== 'leader') return Number.NEGATIVE_INFINITY;
    const deadlines = this.#others()
      .flatMap(({ sent, quietMs }) => (sent ? validUntilMs(sent, quietMs * LEASE_SHARE, now) : []))
      .toSorted((a, b) => b - a);
    if (this.#othersNeeded === 0) return now.monotonicMs + this.#timing.shortestMs;
    return deadlines[this.#othersNeeded - 1] ?? Number.NEGATIVE_INFINITY;
  }

  /**
   * Gives up leadership. If `soonMs` is given, the instance stands for election again after that delay, instead of
   * after a random election timeout.
   */
  stepDown(nowMs: number, fraction: number, soonMs?: number): void {
    if (this.#role !== 'leader') return;
    this.#role = 'follower';
    this.#leader = undefined;
    this.#standAtMs = nowMs + (soonMs ?? this.#timing.shortestMs + this.#spread(fraction));
  }

  get #majority(): number {
    return Math.floor(this.#voters.length / 2) + 1;
  }

  /** The number of other voters that are needed for a majority. */
  get #othersNeeded(): number {
    return this.#majority - (this.#voters.includes(this.#own) ? 1 : 0);
  }

  #majoritySentMs(): number | undefined {
    if (this.#othersNeeded === 0) return Number.POSITIVE_INFINITY;
    const sent = this.#others().flatMap((follower) => follower.sent?.monotonicMs ?? []);
    return sent.toSorted((a, b) => b - a)[this.#othersNeeded - 1];
  }

  #others(): readonly Follower[] {
    return [...this.#followers]
      .filter(([uuid]) => uuid !== this.#own && this.#voters.includes(uuid))
      .map(([, follower]) => follower);
  }

  #spread(fraction: number): number {
    return fraction * (this.#timing.longestMs - this.#timing.shortestMs);
  }
}
