/**
 * Leadership in failover mode `raft`: the instances of a replica set elect their leader, without a state provider.
 *
 * The election rules are in `raft-election.ts`, and this class connects them to the clock, the disk and the peers. The
 * leader sends several heartbeats per election timeout, each asking the voters not to vote for anyone else for a while.
 * An instance that receives no heartbeats first runs a pre-vote (a trial election that raises nobody's term), and
 * stands for election only if it wins that. If the leader learns that a member rejects its rows because that member has
 * moved on to a higher term, the leader steps down and soon stands for election again.
 */

import { addressOf, leaderOrder } from '../../config/core/topology/leader-order.ts';
import { nameIn } from '../../config/core/topology/names.ts';
import type { Topology } from '../../contract/cluster-config.ts';
import type { InstanceIdentity } from '../../contract/identity.ts';
import type { RaisedIssue } from '../../contract/issues/issue-codes.ts';
import { WakeUp } from '../../foundation/async/wake-up.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { Random } from '../../foundation/random.ts';
import type { Membership } from '../../membership/membership.ts';
import type { PeerRequest, PeerResult } from '../../net/peer-method.ts';
import { callPeer, serve } from '../../net/peer-method.ts';
import type { InternalHandlers, Peers } from '../../net/peers.ts';
import type { InSyncOutcome, Leadership } from '../../replication/leadership.ts';
import { gossipedLeader } from '../core/eventual/gossiped-leader.ts';
import { isPlannedSwitchover, PLANNED_KEY } from '../core/leader-origin.ts';
import {
  type Ballot,
  type Election,
  RaftElection,
  type RaftTiming,
  raftTiming,
  type VoteRequest,
} from '../core/raft/raft-election.ts';
import { raftIssues } from '../core/raft/raft-issues.ts';
import type { KnownLeader, LeadershipEngine } from '../leadership-engine.ts';
import type { LossWarning } from '../losses/loss-warning.ts';
import { raftMethods } from '../peer-methods.ts';
import type { ReplicaSetStorage } from '../replica-set-storage.ts';
import type { RaftFile } from './raft-file.ts';
import { RaftMember } from './raft-member.ts';
import { RaftSwitchover } from './raft-switchover.ts';

export interface RaftLeadershipOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly peers: Peers;
  readonly identity: InstanceIdentity;
  /** Returns whether this process may be a copy of its instance, and so must not lead. Default: false. */
  readonly standsAside?: () => boolean;
  /** Returns whether nobody seems to reach this instance, so that it must not lead (`give-way/lone-leader.ts`). */
  readonly isSuspended?: (() => boolean) | undefined;
  readonly replicaSetUuid: string;
  readonly storage: ReplicaSetStorage;
  readonly raft: RaftFile;
  readonly losses: LossWarning;
  /**
   * The gossip service, through which this instance learns the leaders of other replica sets and advertises its own
   * leader. If omitted, it does neither.
   */
  readonly membership?: Membership | undefined;
  /**
   * Returns whether a newer config than the applied one may exist. If so, this instance does not stand for election,
   * because the newer config may disable it.
   */
  readonly isConfigOld?: ((applied: Topology) => boolean) | undefined;
  /** True if this process ran another failover mode until now. */
  readonly isAfterModeChange?: boolean;
  readonly onChange: () => void;
  readonly onLeadersChange: () => void;
}

export class RaftLeadership implements LeadershipEngine {
  readonly #options: RaftLeadershipOptions;
  readonly #election: RaftElection;
  readonly #member: RaftMember;
  readonly #switchover: RaftSwitchover;
  readonly #closing = new AbortController();
  readonly #wakeUp: WakeUp;
  #topology: Topology | undefined;
  #timing: RaftTiming = raftTiming(0);
  /** The leadership that was last reported through `onChange`, as JSON. */
  #announced = '';
  #lastLeader: KnownLeader | undefined;
  #leaderlessSinceMs: number;
  /** The last term that this instance led, and whose lease it has given up. */
  #releasedTerm = 0;
  /** The term that this instance stood for at the old leader's request, in the last switchover to it. */
  #offeredTerm: number | undefined;
  #isOfferPlanned = false;
  /**
   * The last term that this instance won, if that election may have lost acknowledged rows, and otherwise undefined.
   * Rows may be lost if all instances had to vote, and some voter's WAL may have lost its tail.
   */
  #termAfterLoss: number | undefined;
  /** The last term that this instance won by a majority of intact WALs, and the term in which its own WAL then ended. */
  #intact: { readonly term: number; readonly since: number } | undefined;
  #leaving = false;

  constructor(options: RaftLeadershipOptions) {
    this.#options = options;
    const { clock, random, identity, storage, raft } = options;
    this.#wakeUp = new WakeUp(clock);
    this.#leaderlessSinceMs = clock.monotonicMs();
    this.#election = new RaftElection(identity.uuid, this.#timing, {
      term: Math.max(storage.report().promisedTerm, raft.record.term),
      quietMs: raft.record.quietMs,
      nowMs: clock.monotonicMs(),
      fraction: random.fraction(),
    });
    const onChange = (): void => this.#changed();
    this.#member = new RaftMember({ ...options, election: this.#election, onChange });
    this.#switchover = new RaftSwitchover({
      ...options,
      patienceMs: () => this.#timing.longestMs,
      entryOf: (uuid) => this.#election.entryOf(uuid),
      layDown: () => this.#layDown(this.#timing.longestMs),
      leader: () => this.#knownLeader(),
    });
  }

  current(): Leadership {
    const { role, term, leader } = this.#election;
    const promisedTerm = Math.max(term, this.#options.storage.report().promisedTerm);
    if (leader === undefined || promisedTerm > term) {
      return { kind: 'none', term: promisedTerm, reason: 'no leader is elected' };
    }
    if (role === 'follower') return { kind: 'follower', term, leader };
    return {
      kind: 'leader',
      term,
      ack: 'majority',
      deadlineMs: this.#election.deadlineMs(this.#member.now()),
      inSync: this.#election.seats(this.#member.seat),
    };
  }

  leaderOf(replicaSetUuid: string): KnownLeader | undefined {
    // For its own replica set, this instance keeps routing calls to the last known leader until another one is elected.
    if (replicaSetUuid === this.#options.replicaSetUuid) return this.#lastLeader;
    const { membership } = this.#options;
    if (membership === undefined || this.#topology === undefined) return undefined;
    return gossipedLeader(membership.entries(), this.#topology, replicaSetUuid);
  }

  termReason(): string {
    return this.#election.term === this.#offeredTerm ? 'handed over' : 'elected';
  }

  async configure(topology: Topology): Promise<void> {
    this.#topology = topology;
    this.#timing = raftTiming(topology.failover.failover_timeout);
    const voters = this.#members().flatMap(({ uuid, disabled }) => (disabled ? [] : [uuid]));
    this.#election.configure(voters, this.#timing);
    this.#changed();
    this.#wakeUp.wake();
  }

  /** Mode `raft` has no in-sync set to change, because any majority can acknowledge a write. */
  proposeInSync(): Promise<InSyncOutcome> {
    return Promise.resolve('lost');
  }

  promising(): void {
    throw new ClusterError('STATE_FORBIDS', {
      message:
        'In failover mode "raft" the instances elect a leader, so this instance rejects requests from a coordinator.',
    });
  }

  async switchOver(target: string | undefined, reason: string): Promise<KnownLeader> {
    if (this.#topology === undefined) throw new ClusterError('CONFIG_MISSING');
    const { role } = this.#election;
    const now = this.#member.now();
    if (role !== 'leader' || this.#election.deadlineMs(now) <= now.monotonicMs) {
      throw new ClusterError('NOT_LEADER');
    }
    this.#options.logger.info({ target, reason }, 'starting a switchover');
    const request = { target, isPlanned: isPlannedSwitchover(reason) };
    return this.#switchover.run(this.#topology, request, this.#closing.signal);
  }

  /** It goes back only to this WAL's last term, because an earlier election may have had to give up rows. */
  intactSince(term: number): number | undefined {
    return this.#intact?.term === term ? this.#intact.since : undefined;
  }

  lossyTerm(): number {
    return this.#termAfterLoss ?? 0;
  }

  issues(): readonly RaisedIssue[] {
    const { voters } = this.#election;
    const leaderlessMs = this.#options.clock.monotonicMs() - this.#leaderlessSinceMs;
    const isLeaderless = leaderlessMs > 2 * this.#timing.longestMs;
    const silent = isLeaderless ? this.#election.silent().map(nameIn(this.#topology)) : undefined;
    return raftIssues({ voters, silent });
  }

  handlers(): InternalHandlers {
    return new Map([
      serve(raftMethods.vote, (request) => this.#onVote(request)),
      serve(raftMethods.heartbeat, (request) => this.#onHeartbeat(request)),
      serve(raftMethods.stand, (request) => this.#onStand(request)),
    ]);
  }

  wake(): void {
    this.#wakeUp.wake();
  }

  async run(signal: AbortSignal): Promise<void> {
    const { membership, onLeadersChange } = this.#options;
    const stopListening = membership?.onChange(onLeadersChange);
    signal.addEventListener('abort', () => this.#closing.abort(stopListening?.()), { once: true });
    while (!signal.aborted) {
      const { monotonicMs } = this.#member.now();
      await (this.#election.role === 'leader' ? this.#leadOn() : this.#follow());
      const { heartbeatMs } = this.#timing;
      const untilMs = this.#election.role === 'leader' ? Infinity : this.#election.standAtMs;
      const restMs = Math.min(monotonicMs + heartbeatMs, untilMs) - this.#member.now().monotonicMs;
      await this.#wakeUp.sleep(Math.max(restMs, heartbeatMs / 20), signal);
    }
  }

  async release(_signal?: AbortSignal, switchesOver = true): Promise<void> {
    this.#leaving = true;
    if (this.#election.role !== 'leader') return;
    if (switchesOver) {
      await this.switchOver(undefined, 'the leader stops').catch((error: unknown) => {
        this.#options.logger.warn({ error }, 'the switchover failed');
      });
    }
    this.#layDown(this.#timing.longestMs);
  }

  async #leadOn(): Promise<void> {
    const { storage, identity } = this.#options;
    const { term, voters } = this.#election;
    const seenTerm = storage.seenTerm();
    if (this.#options.standsAside?.() || this.#options.isSuspended?.()) {
      this.#layDown();
      return;
    }
    if (seenTerm > term) {
      this.#giveWay(seenTerm);
      return;
    }
    if (this.#election.due(this.#member.now(), false) === 'step-down') {
      this.#options.logger.warn({ term }, 'lost contact with the majority; leadership has ended');
      this.#layDown();
      return;
    }
    this.#beat();
    // The warning is stored before this WAL counts as sound, after which no election would raise it again.
    if (this.#termAfterLoss !== undefined) await this.#options.losses.raise(this.#termAfterLoss);
    if (storage.progress().acknowledged.term === term) await this.#member.becomeSound();
    if (voters.includes(identity.uuid) || this.#leaving) return;
    await this.release();
    this.#leaving = false;
  }

  async #follow(): Promise<void> {
    const mayStand = this.#mayStand();
    if (this.#election.due(this.#member.now(), mayStand) !== 'stand') return;
    this.#ask(this.#member.preVote(this.#releasedTerm));
  }

  #mayStand(): boolean {
    const { identity, storage, isConfigOld } = this.#options;
    const own = this.#members().find(({ uuid }) => uuid === identity.uuid);
    if (this.#topology === undefined || isConfigOld?.(this.#topology) === true) return false;
    if (this.#options.isSuspended?.()) return false;
    const isEligible = own?.electable === true && !own.disabled;
    return isEligible && !this.#leaving && storage.progress().isComplete;
  }

  async #stand(releasedTerm: number): Promise<void> {
    // A pre-vote changes nothing, but a copy's vote for itself would be a second vote of its instance.
    if (!this.#mayStand() || this.#options.standsAside?.()) return;
    const request = await this.#member.stand(releasedTerm);
    if (request !== undefined) this.#ask(request);
  }

  #ask(request: VoteRequest): void {
    const { identity, replicaSetUuid, peers } = this.#options;
    this.#count(request, identity.uuid, this.#member.ballot(request));
    const options = { timeoutMs: this.#timing.shortestMs, signal: this.#closing.signal };
    for (const { uuid, address } of this.#peers()) {
      if (!this.#election.voters.includes(uuid)) continue;
      callPeer(peers, address, raftMethods.vote, { ...request, replicaSetUuid }, options)
        .then(({ term, ...ballot }) => {
          this.#observe(term);
          // Another member may respond at this address, and its vote must not count twice.
          if (ballot.seat.uuid === uuid) this.#count(request, uuid, ballot);
        })
        // The peer is unreachable or not in this mode yet, so it does not vote.
        .catch((error: unknown) => this.#options.logger.debug({ error, uuid }, 'it did not vote'));
    }
  }

  #count(request: VoteRequest, uuid: string, ballot: Ballot): void {
    const election = this.#election.ballot(request, uuid, ballot);
    if (election.kind === 'open') return;
    if (request.kind === 'vote') this.#lead(request.term, election);
    else void this.#stand(request.releasedTerm).catch((error: unknown) => this.#failed(error));
  }

  #lead(term: number, election: Election & { readonly kind: 'won' }): void {
    this.#election.lead(this.#options.clock.monotonicMs());
    const hasLostEnd = election.by === 'all' && election.hasLostEnd;
    this.#termAfterLoss = hasLostEnd ? term : undefined;
    const since = Math.max(1, this.#options.storage.report().position.term);
    this.#intact = election.by === 'majority' ? { term, since } : undefined;
    this.#options.logger.info({ term, by: election.by }, 'this instance was elected');
    this.#changed();
    this.#wakeUp.wake();
  }

  #beat(): void {
    const { identity, replicaSetUuid, peers, storage } = this.#options;
    const { term } = this.#election;
    const sent = this.#member.now();
    const { acknowledged } = storage.progress();
    const options = { timeoutMs: this.#timing.shortestMs, signal: this.#closing.signal };
    const quietMs = this.#timing.shortestMs;
    for (const { uuid, address } of this.#peers()) {
      const seat = this.#election.entryOf(uuid);
      const body = { replicaSetUuid, term, leader: identity.uuid, quietMs, acknowledged, seat };
      callPeer(peers, address, raftMethods.heartbeat, body, options)
        .then((heard) => {
          this.#observe(heard.term);
          if (!heard.isHeard || this.#election.role !== 'leader') return;
          if (this.#election.term !== term) return;
          this.#election.answered(heard.seat, sent, quietMs);
          this.#changed();
        })
        .catch((error: unknown) =>
          this.#options.logger.debug({ error, uuid }, 'a follower did not answer'),
        );
    }
  }

  #observe(term: number): void {
    if (term <= this.#election.term) return;
    if (this.#election.role === 'leader') {
      this.#giveWay(term);
    } else {
      this.#election.observe(term);
      this.#changed();
    }
  }

  /**
   * Steps down because a member has promised the higher term `seenTerm`, and so no longer follows this leader. This
   * instance soon stands for election in a still higher term.
   */
  #giveWay(seenTerm: number): void {
    const { random, logger } = this.#options;
    logger.warn({ term: this.#election.term, seenTerm }, 'a higher term was promised elsewhere');
    this.#layDown(random.fraction() * this.#timing.heartbeatMs, seenTerm);
  }

  /**
   * Steps down, and stands for election again after `standAgainMs`. Returns the term that this instance led, or
   * undefined if it was not the leader.
   */
  #layDown(standAgainMs?: number, seenTerm = 0): number | undefined {
    const { clock, random } = this.#options;
    const { role, term } = this.#election;
    if (role !== 'leader') return undefined;
    this.#election.stepDown(clock.monotonicMs(), random.fraction(), standAgainMs);
    this.#election.observe(seenTerm);
    this.#releasedTerm = term;
    this.#changed();
    this.#wakeUp.wake();
    return term;
  }

  async #onVote({
    replicaSetUuid,
    ...request
  }: PeerRequest<typeof raftMethods.vote>): Promise<PeerResult<typeof raftMethods.vote>> {
    this.#requireOwn(replicaSetUuid);
    const { identity } = this.#options;
    if (!this.#election.voters.includes(identity.uuid)) {
      throw new ClusterError('STATE_FORBIDS', {
        message: 'This instance is disabled: it has no vote.',
      });
    }
    return this.#member.vote(request);
  }

  async #onHeartbeat(
    request: PeerRequest<typeof raftMethods.heartbeat>,
  ): Promise<PeerResult<typeof raftMethods.heartbeat>> {
    this.#requireOwn(request.replicaSetUuid);
    return this.#member.heartbeat(request);
  }

  async #onStand({
    replicaSetUuid,
    term,
    isPlanned = false,
  }: PeerRequest<typeof raftMethods.stand>): Promise<PeerResult<typeof raftMethods.stand>> {
    this.#requireOwn(replicaSetUuid);
    this.#offeredTerm = term + 1;
    this.#isOfferPlanned = isPlanned;
    await this.#stand(term);
    return {};
  }

  #requireOwn(replicaSetUuid: string): void {
    if (replicaSetUuid === this.#options.replicaSetUuid) return;
    throw new ClusterError('REQUEST_INVALID', {
      field: 'replicaSetUuid',
      message: `This instance belongs to replica set ${nameIn(this.#topology)(this.#options.replicaSetUuid)}.`,
    });
  }

  #members(): ReturnType<typeof leaderOrder> {
    const { replicaSetUuid } = this.#options;
    return this.#topology === undefined ? [] : leaderOrder(this.#topology, replicaSetUuid);
  }

  #peers(): readonly { readonly uuid: string; readonly address: string }[] {
    const topology = this.#topology;
    if (topology === undefined) return [];
    return this.#members().flatMap(({ uuid }) => {
      const address = addressOf(topology, uuid);
      return uuid === this.#options.identity.uuid || address === undefined
        ? []
        : [{ uuid, address }];
    });
  }

  #knownLeader(): KnownLeader | undefined {
    const { leader, term } = this.#election;
    return leader === undefined ? undefined : { uuid: leader, term };
  }

  /** Notifies the listeners if leadership has changed. A change of the deadline alone does not count. */
  #changed(): void {
    const { onChange, onLeadersChange, membership, clock } = this.#options;
    const current = this.current();
    const announced = JSON.stringify({ ...current, deadlineMs: null });
    const isLeaderless = current.kind === 'none';
    if (!isLeaderless) this.#leaderlessSinceMs = clock.monotonicMs();
    if (announced === this.#announced) return;
    this.#announced = announced;
    onChange();
    const known = this.#knownLeader();
    if (known === undefined || known.term === this.#lastLeader?.term) return;
    if (known.uuid === this.#options.identity.uuid)
      membership?.setPayload(PLANNED_KEY, this.#isPlanned(known.term) ? 'yes' : 'no');
    this.#lastLeader = known;
    membership?.setPayload('leader_uuid', known.uuid);
    membership?.setPayload('raft_term', String(known.term));
    onLeadersChange();
  }

  #isPlanned(term: number): boolean {
    if (term === this.#offeredTerm) return this.#isOfferPlanned;
    return this.#lastLeader === undefined && this.#options.isAfterModeChange === true;
  }

  #failed(error: unknown): void {
    // The error is only logged. If it came from storing a term or a vote, the storage has already stopped, and any
    // other error is a bug.
    this.#options.logger.error({ error }, 'the election attempt failed');
  }
}
