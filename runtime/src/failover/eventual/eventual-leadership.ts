/**
 * Leadership in failover mode `eventual`. Each instance decides by itself who leads, from what it knows through gossip.
 *
 * Two instances of a replica set may lead at once while their views differ. This mode guarantees only that the
 * instances eventually agree, that no two use the same term for different rows, and that a switchover to a reachable
 * peer loses no row. A leader acknowledges writes without waiting for replicas. When two leaders discover each other,
 * one becomes a follower, and moves the rows that only it has to its `lost/` directory. If fencing is enabled, a leader
 * that cannot see a majority of its replica set stops accepting writes after `fencing_timeout`.
 */

import { nextTermOf } from '../../config/core/topology/eventual-term.ts';
import { addressOf } from '../../config/core/topology/leader-order.ts';
import { disableCommand, nameIn } from '../../config/core/topology/names.ts';
import type { Topology } from '../../contract/cluster-config.ts';
import type { InstanceIdentity } from '../../contract/identity.ts';
import type { Position } from '../../contract/instance-status.ts';
import { type RaisedIssue, raise } from '../../contract/issues/issue-codes.ts';
import type { Seat } from '../../contract/provider-records.ts';
import { Exclusive } from '../../foundation/async/exclusive.ts';
import { WakeUp } from '../../foundation/async/wake-up.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { Membership } from '../../membership/membership.ts';
import type { Peers } from '../../net/peers.ts';
import type { InSyncFile } from '../../replication/acknowledgement/in-sync-file.ts';
import { isReached, sameInSyncEntry } from '../../replication/core/in-sync-entries.ts';
import type { InSyncOutcome, Leadership } from '../../replication/leadership.ts';
import { BEFORE_ALL } from '../../storage/wal/core/term-history.ts';
import type { AutomaticChanges } from '../automatic-changes.ts';
import { eventualIssues } from '../core/eventual/eventual-issues.ts';
import {
  chooseEventualLeader,
  chooseHeir,
  chooseSuccessor,
  type EventualLeader,
  isFollowed,
  type LeadershipPayload,
  type LeaderView,
  mayLead,
  renderPosition,
  seesMajority,
} from '../core/eventual/eventual-leader.ts';
import { gossipedOrigin, PLANNED_KEY } from '../core/leader-origin.ts';
import type { KnownLeader, LeadershipEngine, TakeRequest } from '../leadership-engine.ts';
import { LocalTerm } from '../local-term.ts';
import type { ReplicaSetStorage } from '../replica-set-storage.ts';
import { EventualSwitchover } from './eventual-switchover.ts';
import { EventualView } from './eventual-view.ts';
import { FirstLeaderSearch } from './first-leader-search.ts';
import { FirstSync } from './first-sync.ts';

export interface EventualLeadershipOptions {
  readonly membership: Membership;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly peers: Peers;
  readonly identity: InstanceIdentity;
  readonly replicaSetUuid: string;
  readonly storage: ReplicaSetStorage;
  readonly file: InSyncFile;
  readonly changes: AutomaticChanges;
  /** True if this process ran another failover mode until now. */
  readonly isAfterModeChange?: boolean;
  /** Returns whether a config with another failover mode is prepared or committed. */
  readonly isModeChanging?: () => boolean;
  readonly onChange: () => void;
  readonly onLeadersChange: () => void;
}

const TICK_MS = 250;
const NOBODY: Leadership = {
  kind: 'none',
  term: 0,
  reason: 'no other instance has been heard from yet',
};

export class EventualLeadership implements LeadershipEngine {
  readonly #options: EventualLeadershipOptions;
  readonly #own: LocalTerm;
  readonly #view: EventualView;
  readonly #switchover: EventualSwitchover;
  readonly #firstSync: FirstSync;
  readonly #work = new Exclusive();
  readonly #wakeUp: WakeUp;
  readonly #stopListening: () => void;
  #topology: Topology | undefined;
  #announced: Leadership = NOBODY;
  /**
   * The fencing deadline: this leader stops accepting writes at that time, unless it sees a majority of its replica set
   * before then.
   */
  #fencedAtMs = Number.POSITIVE_INFINITY;
  #lookedAtMs = Number.NEGATIVE_INFINITY;
  /** True if a majority of the replica set has followed this instance at least once since it began to lead. */
  #isBacked = false;
  /**
   * The term of the leader for which `#tellPromise` last raised this instance's promised term. It keeps `#tellPromise`
   * from raising the promised term more than once per leader's term.
   */
  #raisedFor = 0;
  /** After a change to this mode, gossip decides nothing until this search has ended. */
  #search: FirstLeaderSearch | undefined;
  #lastFollowed: string | undefined;
  #isTaking = false;
  #isLeaving = false;
  #isEvaluating = false;

  constructor(options: EventualLeadershipOptions) {
    this.#options = options;
    const { clock, membership } = options;
    this.#own = new LocalTerm({ ...options, onChange: () => this.#tell() });
    this.#switchover = new EventualSwitchover(options);
    this.#firstSync = new FirstSync(options, this.#own.ownEntry);
    if (options.isAfterModeChange === true) this.#search = new FirstLeaderSearch(options);
    this.#wakeUp = new WakeUp(clock);
    this.#view = new EventualView({ ...options, ownUuid: options.identity.uuid });
    this.#stopListening = membership.onChange(() => this.#evaluate());
    this.#publish('no');
  }

  current(): Leadership {
    const { led } = this.#own;
    const deadlineMs = this.#fencedAtMs;
    if (led !== undefined && this.#options.clock.monotonicMs() < deadlineMs) {
      return { kind: 'leader', term: led.term, inSync: led.inSync, deadlineMs, ack: 'local' };
    }
    const { promisedTerm } = this.#options.storage.report();
    if (led !== undefined) {
      const reason = 'this instance sees no majority of its replica set';
      return { kind: 'none', term: promisedTerm, reason };
    }
    const followed = this.#view.followed;
    if (followed !== undefined) {
      return { kind: 'follower', term: followed.term, leader: followed.uuid };
    }
    return {
      kind: 'none',
      term: promisedTerm,
      reason: 'no instance reports that it is the leader',
    };
  }

  leaderOf(replicaSetUuid: string): KnownLeader | undefined {
    return this.#view.leaderOf(replicaSetUuid);
  }

  async configure(topology: Topology): Promise<void> {
    this.#topology = topology;
    this.#evaluate();
    if (this.#search !== undefined) this.#wakeUp.wake();
  }

  proposeInSync(inSyncEntries: readonly Seat[], reason: string): Promise<InSyncOutcome> {
    return this.#own.proposeInSync(inSyncEntries, reason);
  }

  promising(): void {
    throw new ClusterError('STATE_FORBIDS', {
      message:
        'Failover is eventual on this instance: instances choose the leader themselves, so it rejects requests from a coordinator.',
    });
  }

  switchOver(): Promise<KnownLeader> {
    throw new ClusterError('STATE_FORBIDS', {
      message:
        'Failover is eventual: put the desired leader first in the failover priority of its replica set, and it takes over when it has all rows.',
    });
  }

  async giveWay(target: string): Promise<void> {
    await this.#switchOver(target, { isPlanned: false });
    if (this.#own.led === undefined) return;
    throw new ClusterError('STATE_FORBIDS', { message: 'The successor did not take over.' });
  }

  /** Takes leadership from the current leader, which has frozen its writes. */
  async take({
    from,
    term,
    position,
    isBacked,
    isPlanned = false,
  }: TakeRequest): Promise<KnownLeader> {
    const own = this.#options.storage.report().position;
    const { uuid } = this.#options.identity;
    const followed = this.#view.followed;
    const isFollower = followed?.uuid === from && followed.term === term;
    const may = isFollower && !this.#isLeaving && this.#seesEnough();
    if (!may || !isReached(own, position)) {
      throw new ClusterError('STATE_FORBIDS', {
        message: `Instance ${nameIn(this.#topology)(uuid)} cannot take over from ${nameIn(this.#topology)(from)} in term ${term} now: it is not its follower, or lacks rows.`,
      });
    }
    await this.#lead(`handed over by ${from}`, {
      isBacked,
      isPlanned,
      isWanted: () => true,
    });
    return { uuid, term: this.#own.led?.term ?? 0 };
  }

  /** This mode cannot tell whether a leader has all the rows of the one before. */
  lossyTerm(): number {
    return this.current().term;
  }

  issues(): readonly RaisedIssue[] {
    if (this.#own.led === undefined) return this.#search?.issues ?? this.#waitingIssues();
    return eventualIssues({
      isFenced: this.current().kind !== 'leader',
      fences: this.#topology?.failover.fencing_enabled === true,
      members: this.#view.members,
    });
  }

  /**
   * Returns an issue that names the instances that must respond before a leader is chosen. No issue is reported while
   * this instance has no rows, because waiting is normal when a new replica set starts.
   */
  #waitingIssues(): readonly RaisedIssue[] {
    const { awaited } = this.#view;
    const hasRows = this.#options.storage.report().position.sequence > 0;
    if (this.#topology === undefined || awaited.length === 0 || !hasRows) return [];
    const names = awaited.map(({ uuid }) => uuid).map(nameIn(this.#topology));
    const message = `This instance has only a partial copy of its replica set's rows, so it waits for ${names.join(', ')}. Start that instance. To give up the missing rows, run ${disableCommand(names)}.`;
    return [raise('critical', 'leader-missing', message)];
  }

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      if (this.#search !== undefined) await this.#findFirstLeader(this.#search);
      this.#evaluate();
      await this.#wakeUp.sleep(TICK_MS, signal);
    }
  }

  async #findFirstLeader(search: FirstLeaderSearch): Promise<void> {
    if (this.#topology === undefined) return;
    const step = await search.poll(this.#topology, this.#position);
    if (this.#isLeaving || this.#search === undefined) return;
    if (step.kind === 'give-up') this.#search = undefined;
    if (step.kind === 'follow') {
      this.#view.follow(step);
      this.#lastFollowed = step.uuid;
      this.#evaluate();
      // The search ends only when gossip agrees, because this instance would otherwise replace the leader at once.
      const gossiped = chooseEventualLeader(this.#view.members);
      if ((gossiped?.term ?? 0) >= step.term) this.#search = undefined;
    }
    if (step.kind === 'lead') {
      // All members have chosen this leader, so it outranks every leader of the old mode that gossip still reports.
      const how = { above: step.above, isBacked: true, isWanted: () => this.#isComplete };
      await this.#lead('the failover mode changed', { ...how, isPlanned: true });
    }
  }

  async release(_signal: AbortSignal, switchesOver: boolean): Promise<void> {
    this.#isLeaving = true;
    const heir = switchesOver ? chooseHeir(this.#view.members, this.#asLeader) : undefined;
    if (heir !== undefined && this.current().kind === 'leader') await this.#switchOver(heir);
    await this.#work.run(async () => this.#own.end());
    this.#stopListening();
    this.#publish('no');
    this.#tell();
  }

  /**
   * Decides from the current gossip whether this instance should lead, follow or hand over, and acts on that. It runs
   * synchronously after every change in gossip, and also periodically.
   */
  #evaluate(): void {
    const topology = this.#topology;
    // This method updates the instance's gossip payload, which triggers the method again, so it guards against
    // re-entry.
    if (topology === undefined || this.#isLeaving || this.#isEvaluating) return;
    this.#isEvaluating = true;
    try {
      this.#view.read(topology, {
        // This instance's actual state is passed in, because its own gossip entry may be outdated.
        ...this.#knownLeader(),
        isBacked: this.#isBacked,
        isReady: this.#isReady,
        position: this.#position,
      });
      this.#look(topology);
      if (this.#search === undefined) this.#decide();
      this.#publish(this.#isReady ? 'yes' : 'no');
      this.#tell();
      const current = this.current();
      const own = { uuid: this.#options.identity.uuid, term: current.term };
      const isNew = this.#view.setLeaders(current.kind === 'leader' ? own : undefined);
      if (isNew) this.#options.onLeadersChange();
    } finally {
      this.#isEvaluating = false;
    }
  }

  #decide(): void {
    const { identity, storage } = this.#options;
    const { led } = this.#own;
    this.#isBacked =
      led !== undefined && (this.#isBacked || isFollowed(this.#view.members, identity.uuid));
    const patienceMs = (this.#topology?.failover.failover_timeout ?? 0) * 1000;
    this.#view.choose(patienceMs, this.#firstSync.isPartialCopy);
    const { chosen } = this.#view;
    this.#note(chosen);
    if (led === undefined) {
      this.#takeOrFollow();
      return;
    }
    if (chosen?.reason === 'leads' && chosen.uuid !== identity.uuid) {
      this.#giveWay(`${nameIn(this.#topology)(chosen.uuid)} leads in term ${chosen.term}`);
    } else if (!this.#view.members.some((one) => one.uuid === identity.uuid && mayLead(one))) {
      this.#giveBack({ isAskedFor: true });
      if (!this.#switchover.isUnderWay) this.#giveWay('the config does not allow it to lead');
    } else if (storage.seenTerm() > led.term) {
      // Some member has promised a higher term, and so rejects the rows of this leader's term. The leader therefore
      // begins a new term.
      this.#take('a higher term was promised');
    } else {
      this.#giveBack({ isAskedFor: false });
    }
  }

  #note(chosen: EventualLeader | undefined): void {
    const { changes, membership, replicaSetUuid } = this.#options;
    if (chosen?.reason !== 'leads' || this.#topology === undefined) return;
    const origin = gossipedOrigin(membership.entries(), chosen);
    if (origin !== undefined) changes.seen(replicaSetUuid, origin, this.#topology.failover);
  }

  #takeOrFollow(): void {
    const { chosen, followed } = this.#view;
    if (followed !== undefined && this.#isReady) this.#firstSync.note(followed.uuid);
    this.#lastFollowed = followed?.uuid ?? this.#lastFollowed;
    const isChosen = chosen?.uuid === this.#options.identity.uuid;
    if (isChosen && chosen.reason !== 'none-ready') {
      if (this.#mayMove && !this.#hasLeaderChangedMode) this.#take('the first that is healthy');
    } else this.#tellPromise();
  }

  /**
   * A healthy leader that steps down during a change of the failover mode has merely applied the change first. It may
   * have rows that this instance lacks, so the choice of its successor is left to the new mode.
   */
  get #hasLeaderChangedMode(): boolean {
    const leader = this.#view.members.find(({ uuid }) => uuid === this.#lastFollowed);
    return leader?.isHealthy === true && this.#options.isModeChanging?.() === true;
  }

  /**
   * Lets this instance follow a leader whose term is lower than its own promised term (below which it rejects rows).
   *
   * Normally the instance's next request for rows carries the promised term, and the leader reacts by beginning a
   * higher term. But an instance sends no such request while its promised term is one that it led itself. So this
   * method raises the promised term by one, to a term that the instance has not led.
   */
  #tellPromise(): void {
    const { storage, logger } = this.#options;
    const followed = this.#view.followed;
    const { promisedTerm } = storage.report();
    if (followed === undefined || promisedTerm <= followed.term) return;
    if (this.#raisedFor === followed.term) return;
    this.#raisedFor = followed.term;
    storage.promise(promisedTerm + 1).catch((error: unknown) => {
      logger.warn({ error }, 'the promised term could not be raised');
    });
  }

  /** The WAL position to advertise. It is empty while a snapshot is being copied, because the data is incomplete. */
  get #position(): Position {
    return this.#isComplete ? this.#options.storage.report().position : BEFORE_ALL;
  }

  get #isComplete(): boolean {
    return this.#options.storage.progress().isComplete;
  }

  get #isReady(): boolean {
    if (this.#isLeaving || !this.#isComplete) return false;
    if (this.#own.led !== undefined) return true;
    if (this.#search !== undefined) return false;
    const { followed, promisedTerm } = this.#options.storage.report();
    const term = this.#view.followed?.term ?? promisedTerm;
    // This instance counts as caught up only if it was in sync in the current term, because the leader of a later term
    // may have different rows.
    if (followed === undefined || followed.term !== term || promisedTerm !== term) return false;
    return followed.seats.some((entry) => sameInSyncEntry(entry, this.#own.ownEntry));
  }

  #take(reason: string): void {
    if (this.#isTaking || !this.#isComplete || !this.#seesEnough()) return;
    this.#isTaking = true;
    const isWanted = (): boolean => this.#view.chosen?.uuid === this.#options.identity.uuid;
    this.#lead(reason, { isBacked: this.#isBacked, isWanted })
      .catch((error: unknown) => this.#options.logger.warn({ error }, 'the term did not begin'))
      .finally(() => {
        this.#isTaking = false;
      });
  }

  #lead(
    reason: string,
    how: {
      readonly above?: number;
      readonly isBacked: boolean;
      readonly isPlanned?: boolean;
      readonly isWanted: () => boolean;
    },
  ): Promise<void> {
    return this.#work.run(async () => {
      const { identity, storage, file, logger } = this.#options;
      const { promisedTerm, position } = storage.report();
      const known = this.#view.members.map(({ term }) => term);
      const highest = [promisedTerm, position.term, storage.seenTerm(), file.last?.term ?? 0];
      const term = nextTermOf(identity.uuid, Math.max(how.above ?? 0, ...highest, ...known));
      const may = (): boolean => !this.#isLeaving && how.isWanted();
      if (!may()) return;
      logger.info({ term, reason }, 'this instance takes leadership');
      if (this.#own.led === undefined)
        this.#options.membership.setPayload(PLANNED_KEY, how.isPlanned === true ? 'yes' : 'no');
      this.#fencedAtMs = this.#nextFence();
      await this.#own.begin({ term, inSync: [this.#own.ownEntry] }, reason, may);
      this.#isBacked = how.isBacked;
      this.#search = undefined;
      this.#evaluate();
    });
  }

  #giveWay(reason: string): void {
    this.#options.logger.warn({ reason }, 'this instance steps down as leader');
    this.#own.end();
  }

  #giveBack({ isAskedFor }: { readonly isAskedFor: boolean }): void {
    if (!isAskedFor && !this.#mayMove) return;
    const successor = chooseSuccessor(this.#view.members, this.#asLeader);
    if (successor === undefined || !this.#switchover.isDue) return;
    void this.#switchOver(successor);
  }

  get #asLeader(): LeaderView {
    return { uuid: this.#options.identity.uuid, inSync: this.#own.led?.inSync ?? [] };
  }

  async #switchOver(uuid: string, { isPlanned } = { isPlanned: true }): Promise<void> {
    const { led } = this.#own;
    const address = this.#topology && addressOf(this.#topology, uuid);
    if (led === undefined || address === undefined) return;
    const given = { term: led.term, isBacked: this.#isBacked, isPlanned };
    const taken = await this.#switchover.run({ uuid, address }, given);
    if (taken === undefined) return;
    // This instance follows its successor at once, without waiting for gossip to report the new leader.
    this.#view.follow(taken);
    if (this.#own.led?.term === led.term) this.#own.end();
    // The switchover froze writes. They are unfrozen now, so that this instance can write if it leads again later.
    this.#options.storage.thaw();
    this.#evaluate();
  }

  get #mayMove(): boolean {
    const { changes, replicaSetUuid } = this.#options;
    return changes.allows(replicaSetUuid);
  }

  #seesEnough(): boolean {
    const fences = this.#topology?.failover.fencing_enabled === true;
    return !fences || seesMajority(this.#view.members, this.#options.identity.uuid);
  }

  /**
   * Checks every `fencing_pause` whether this instance can see a majority of its replica set. If it can, the deadline
   * until which it may accept writes is extended.
   */
  #look({ failover }: Topology): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (failover.fencing_enabled && nowMs < this.#lookedAtMs + failover.fencing_pause * 1000)
      return;
    this.#lookedAtMs = nowMs;
    const { led } = this.#own;
    const term = led?.term ?? 0;
    // The write deadline is not extended if a member has a higher term, because that member may follow another leader
    // that gossip has not reported yet.
    const isOvertaken = this.#view.members.some((one) => one.isSeen && one.term > term);
    if (this.#seesEnough() && !isOvertaken) this.#fencedAtMs = this.#nextFence();
  }

  #nextFence(): number {
    const failover = this.#topology?.failover;
    if (failover?.fencing_enabled !== true) return Number.POSITIVE_INFINITY;
    return this.#options.clock.monotonicMs() + failover.fencing_timeout * 1000;
  }

  #publish(ready: 'yes' | 'no'): void {
    const { membership } = this.#options;
    const { leader, term } = this.#knownLeader();
    const isLost = ready === 'no' && leader === '';
    const payload: LeadershipPayload = {
      position: isLost ? renderPosition(this.#position) : '',
      ready,
      backed: this.#isBacked ? 'yes' : 'no',
      raft_term: `${term}`,
      // `leader_uuid` is published last, so that no peer sees the new leader together with the previous leader's term.
      leader_uuid: leader,
    };
    for (const [key, value] of Object.entries(payload)) membership.setPayload(key, value as string);
  }

  #knownLeader(): { readonly leader: string; readonly term: number } {
    const current = this.current();
    const leader = current.kind === 'leader' ? this.#options.identity.uuid : '';
    return { leader: current.kind === 'follower' ? current.leader : leader, term: current.term };
  }

  #tell(): void {
    const now = this.current();
    if (JSON.stringify(now) === JSON.stringify(this.#announced)) return;
    this.#announced = now;
    this.#options.onChange();
  }
}
