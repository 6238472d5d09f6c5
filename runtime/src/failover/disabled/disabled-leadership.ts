/**
 * Leadership in failover mode `disabled`. The cluster config determines a replica set's leader: it is the first enabled
 * and electable instance in the failover priority, whether or not that instance is alive. There is no state provider.
 *
 * The members of a replica set poll each other to learn who leads, and in which term. When the config names a new
 * leader, the old leader keeps leading until the new one is in sync, and then freezes writes and switches over. A
 * leader saves its term on disk before using it, and no two instances use the same term. The in-sync set is stored only
 * on the leader's disk.
 */
import { nextTermOf } from '../../config/core/topology/eventual-term.ts';
import { addressOf, configuredLeader } from '../../config/core/topology/leader-order.ts';
import { nameIn } from '../../config/core/topology/names.ts';
import type { Topology } from '../../contract/cluster-config.ts';
import type { InstanceIdentity } from '../../contract/identity.ts';
import { type RaisedIssue, raise } from '../../contract/issues/issue-codes.ts';
import type { Seat } from '../../contract/provider-records.ts';
import { Exclusive } from '../../foundation/async/exclusive.ts';
import { WakeUp } from '../../foundation/async/wake-up.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { Membership } from '../../membership/membership.ts';
import { callPeer } from '../../net/peer-method.ts';
import type { Peers } from '../../net/peers.ts';
import type { InSyncFile } from '../../replication/acknowledgement/in-sync-file.ts';
import {
  comparePositions,
  isReached,
  sameInSyncEntry,
  unionOfInSyncSets,
} from '../../replication/core/in-sync-entries.ts';
import { intactSinceAfter } from '../../replication/core/unacknowledged-rows.ts';
import type { InSyncOutcome, Leadership } from '../../replication/leadership.ts';
import { BEFORE_ALL } from '../../storage/wal/core/term-history.ts';
import {
  type ConfiguredStep,
  hasAcknowledgedRows,
  hasLedLast,
  type OtherMember,
  type OwnView,
  planConfigured,
  whyNotLeading,
} from '../core/configured-leader.ts';
import { gossipedLeader } from '../core/eventual/gossiped-leader.ts';
import { PLANNED_KEY } from '../core/leader-origin.ts';
import { EventualSwitchover } from '../eventual/eventual-switchover.ts';
import type { KnownLeader, LeadershipEngine, TakeRequest } from '../leadership-engine.ts';
import { LocalTerm } from '../local-term.ts';
import type { LossWarning } from '../losses/loss-warning.ts';
import { type AskedMember, MemberReports, otherMembers } from '../member-reports.ts';
import { leadershipMethods } from '../peer-methods.ts';
import type { ReplicaSetStorage } from '../replica-set-storage.ts';

export interface DisabledLeadershipOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly peers: Peers;
  readonly identity: InstanceIdentity;
  /** It can return true only in mode `raft`, whose small replica sets use this engine. Default: false. */
  readonly standsAside?: () => boolean;
  readonly replicaSetUuid: string;
  readonly storage: ReplicaSetStorage;
  readonly file: InSyncFile;
  readonly losses: LossWarning;
  /**
   * The gossip service, through which this instance tells other replica sets who leads its own. If omitted, other
   * replica sets rely on the config alone to find the leader.
   */
  readonly membership?: Membership | undefined;
  /**
   * Returns whether a newer config than the applied one may exist. Such a config could name another leader, so this
   * instance then does not begin to lead until every other member has responded.
   */
  readonly isConfigOld?: ((applied: Topology) => boolean) | undefined;
  readonly configVersion?: (() => number) | undefined;
  readonly onChange: () => void;
  readonly onLeadersChange: () => void;
}

const LOOK_MS = 250;
/** The interval between polls of the other members once the leader that the config names is in fact leading. */
const SETTLED_MS = 1000;
const CALL_MS = 1000;

export class DisabledLeadership implements LeadershipEngine {
  readonly #options: DisabledLeadershipOptions;
  readonly #own: LocalTerm;
  readonly #switchover: EventualSwitchover;
  readonly #reports: MemberReports;
  readonly #work = new Exclusive();
  readonly #wakeUp: WakeUp;
  #topology: Topology | undefined;
  #followed: KnownLeader | undefined;
  #ledMs: number;
  /** The step that `planConfigured` chose after the last poll of the other members. */
  #step: ConfiguredStep = { kind: 'wait', missing: [] };
  #announced = '';
  #isLeaving = false;
  #lossyTerm = 0;
  #takeoverTerm = 0;

  constructor(options: DisabledLeadershipOptions) {
    this.#options = options;
    this.#own = new LocalTerm({ ...options, onChange: () => this.#tell() });
    this.#switchover = new EventualSwitchover({ ...options, inDoubt: 'give-up' });
    this.#reports = new MemberReports(options);
    this.#wakeUp = new WakeUp(options.clock);
    this.#ledMs = options.clock.monotonicMs();
  }

  current(): Leadership {
    const { led } = this.#own;
    if (led !== undefined) {
      const { term, inSync } = led;
      return { kind: 'leader', term, inSync, deadlineMs: Number.POSITIVE_INFINITY };
    }
    const followed = this.#followed;
    if (followed !== undefined) {
      return { kind: 'follower', term: followed.term, leader: followed.uuid };
    }
    const term = this.#options.storage.report().promisedTerm;
    const isNobody = this.#wanted === undefined;
    const reason = isNobody ? 'no instance of the replica set may lead' : 'there is no leader yet';
    return { kind: 'none', term, reason };
  }

  leaderOf(replicaSetUuid: string): KnownLeader | undefined {
    const topology = this.#topology;
    if (topology === undefined) return undefined;
    const current = this.current();
    if (replicaSetUuid === this.#options.replicaSetUuid && current.kind !== 'none') {
      const { uuid } = this.#options.identity;
      return { uuid: current.kind === 'leader' ? uuid : current.leader, term: current.term };
    }
    const entries = this.#options.membership?.entries() ?? [];
    const uuid = configuredLeader(topology, replicaSetUuid);
    const configured = uuid === undefined ? undefined : { uuid, term: 0 };
    return gossipedLeader(entries, topology, replicaSetUuid) ?? configured;
  }

  async configure(topology: Topology): Promise<void> {
    const before = this.#topology;
    this.#topology = topology;
    if (this.#wanted === undefined) this.#own.end();
    await this.#forgetLeading();
    // If this is the only instance of its replica set, there are no members to wait for, so it decides at once whether
    // to lead.
    if (otherMembers(topology, this.#options).length === 0) await this.#look();
    if (before !== topology) {
      this.#options.onChange();
      this.#options.onLeadersChange();
    }
    this.#wakeUp.wake();
  }

  proposeInSync(inSyncEntries: readonly Seat[], reason: string): Promise<InSyncOutcome> {
    return this.#own.proposeInSync(inSyncEntries, reason);
  }

  promising(): void {
    throw new ClusterError('STATE_FORBIDS', {
      message:
        'Failover is disabled on this instance: the config determines the leader, so it rejects requests from a coordinator.',
    });
  }

  switchOver(): Promise<KnownLeader> {
    throw new ClusterError('STATE_FORBIDS', {
      message:
        'Failover is disabled: change the failover priority of the replica set to move leadership.',
    });
  }

  /**
   * Takes leadership at a peer's request. The peer is either the current leader, which has frozen its writes, or the
   * configured leader, which lacks some of this instance's rows and needs to copy them.
   */
  take({ from, term, position }: TakeRequest): Promise<KnownLeader> {
    return this.#work.run(async () => {
      const { identity, storage } = this.#options;
      const own = storage.report();
      const isGiven = this.#wanted === identity.uuid && isReached(own.position, position);
      const isAsked = this.#wanted === from && comparePositions(own.position, position) > 0;
      const isFree = this.#own.led === undefined && own.promisedTerm <= term && !this.#isLeaving;
      if (!isFree || !(isGiven || isAsked) || !storage.progress().isComplete) {
        throw new ClusterError('STATE_FORBIDS', {
          message: `Instance ${nameIn(this.#topology)(identity.uuid)} cannot take over from ${nameIn(this.#topology)(from)} in term ${term} now.`,
        });
      }
      return {
        uuid: identity.uuid,
        term: await this.#begin(term, `asked by ${from}`),
      };
    });
  }

  intactSince(term: number): number | undefined {
    const { led } = this.#own;
    return led?.term === term ? led.intactSince : undefined;
  }

  lossyTerm(): number {
    return this.#lossyTerm;
  }

  takeoverTerm(): number {
    return this.#takeoverTerm;
  }

  issues(): readonly RaisedIssue[] {
    const wanted = this.#wanted;
    if (wanted === undefined || this.#options.standsAside?.()) return [];
    const isWanted = wanted === this.#options.identity.uuid;
    if (this.#own.led !== undefined) {
      if (isWanted) return [];
      const message = `This instance leads until ${nameIn(this.#topology)(wanted)}, the first of the failover priority, has all rows.`;
      return [raise('warning', 'leader-interim', message)];
    }
    const nameOf = nameIn(this.#topology);
    const message = isWanted ? whyNotLeading(this.#step, this.#isPatient, nameOf) : undefined;
    return message === undefined ? [] : [raise('critical', 'leader-missing', message)];
  }

  wake(): void {
    this.#wakeUp.wake();
  }

  async run(signal: AbortSignal): Promise<void> {
    const { membership, onLeadersChange } = this.#options;
    const stopListening = membership?.onChange(onLeadersChange);
    while (!signal.aborted) {
      const isSettled = await this.#look();
      await this.#wakeUp.sleep(isSettled ? SETTLED_MS : LOOK_MS, signal);
    }
    stopListening?.();
  }

  async release(): Promise<void> {
    this.#isLeaving = true;
    await this.#work.run(async () => this.#own.end());
  }

  /**
   * Stops this instance from counting as the most recent leader, if it no longer leads and the config names another
   * leader. That other instance may start to lead without this one ever hearing of it.
   */
  async #forgetLeading(): Promise<void> {
    if (this.#wanted === undefined || this.#wanted === this.#options.identity.uuid) return;
    await this.#stopCountingAsLast();
  }

  /**
   * An instance counts as the most recent leader only while its promised term (below which it rejects rows) is no
   * higher than the term that it led. So this method saves a higher promised term on disk.
   */
  async #stopCountingAsLast(): Promise<void> {
    const { storage, file } = this.#options;
    const { leads, ledLast } = this.#view;
    if (ledLast && leads === undefined) await storage.promise((file.last?.term ?? 0) + 1);
  }

  /**
   * Polls the other members and acts on their reports. Returns true if the instance that the config names as leader is
   * in fact leading.
   */
  async #look(): Promise<boolean> {
    if (this.#options.standsAside?.()) {
      this.#own.end();
      this.#tell();
      return true;
    }
    return this.#poll();
  }

  async #poll(): Promise<boolean> {
    const topology = this.#topology;
    if (topology === undefined) return true;
    const others = await this.#reports.collect(topology);
    if (topology !== this.#topology || this.#isLeaving || others === undefined) return false;
    const wanted = this.#wanted;
    const isPatient = this.#isPatient || this.#options.isConfigOld?.(topology) === true;
    const step = planConfigured({ own: this.#view, others, wanted, isPatient });
    this.#step = step;
    if (step.kind === 'stay' || step.kind === 'lead' || step.kind === 'follow') {
      this.#ledMs = this.#options.clock.monotonicMs();
    }
    await this.#do(step, others);
    this.#tell();
    if (step.kind === 'follow') return step.uuid === wanted;
    return step.kind === 'stay' && wanted === this.#options.identity.uuid;
  }

  /** Warns if this instance led last, and every member of its in-sync set may have lost the end of its WAL. */
  async #warnOfLoss(above: number, others: readonly AskedMember[]): Promise<void> {
    const present = [this.#own.ownEntry, ...others.flatMap(({ report }) => report?.seat ?? [])];
    const { inSync = [] } = this.#options.file.last ?? {};
    const isPresent = (entry: Seat): boolean => present.some((one) => sameInSyncEntry(one, entry));
    if (this.#view.wasLast && !inSync.some(isPresent)) await this.#options.losses.raise(above + 1);
  }

  async #do(step: ConfiguredStep, others: readonly AskedMember[]): Promise<void> {
    switch (step.kind) {
      case 'stay':
        return this.#switchOver(others);
      case 'lead':
        await this.#warnOfLoss(step.above, others);
        return this.#lead(step.above, others);
      case 'follow':
        return this.#follow(step);
      case 'ask':
        await this.#warnOfLoss(step.above, others);
        return this.#askToLead(step);
      case 'dispute':
        this.#followed = undefined;
        return;
      case 'other-mode':
      case 'wait': {
        const followed = others.find(({ uuid }) => uuid === this.#followed?.uuid);
        // This instance stops following its leader only if that leader responded and no longer leads. A leader that did
        // not respond may still be leading.
        if (followed?.report !== undefined) this.#followed = undefined;
      }
    }
  }

  #lead(above: number, others: readonly AskedMember[]): Promise<void> {
    // A member may believe that it was the most recent leader, and so has every acknowledged write. It keeps that belief
    // until it follows this leader. Such members therefore start in the in-sync set: no write is then acknowledged
    // without them, so they cannot miss one.
    const { position } = this.#view;
    const equal = others.flatMap(({ isEnabled, report }) =>
      isEnabled && report !== undefined && hasAcknowledgedRows(report, position)
        ? [report.seat]
        : [],
    );
    return this.#work.run(async () => {
      const isOver = this.#isLeaving || (this.#own.led?.term ?? 0) > above;
      if (!isOver) await this.#begin(above, 'configured', equal);
    });
  }

  async #begin(above: number, reason: string, equal: readonly Seat[] = []): Promise<number> {
    const { identity, storage, file, logger } = this.#options;
    const { promisedTerm, position } = storage.report();
    const { last } = file;
    const highest = [above, promisedTerm, position.term, storage.seenTerm(), last?.term ?? 0];
    const term = nextTermOf(identity.uuid, Math.max(...highest));
    const { ownEntry } = this.#own;
    // If this instance was the last leader, its previous in-sync members stay in the set, because they have every write
    // that it acknowledged.
    const resumed = this.#view.ledLast ? last : undefined;
    const kept = unionOfInSyncSets(resumed?.inSync ?? [], equal);
    const others = kept.filter(({ uuid }) => uuid !== identity.uuid);
    const inSync = [ownEntry, ...others];
    // Without a switchover, only the last leader knows that it has every acknowledged row, and only with its WAL intact.
    if (reason === 'configured' && !this.#view.ledLast) this.#lossyTerm = term;
    if (reason === 'configured' && !this.#view.wasLast) this.#takeoverTerm = term;
    logger.info({ term, reason }, 'this instance takes leadership');
    const origin = resumed && { intactSince: intactSinceAfter(resumed) };
    await this.#own.begin({ term, inSync, ...origin }, reason, () => !this.#isLeaving);
    this.#followed = undefined;
    this.#tell();
    return term;
  }

  async #follow({ uuid, term }: KnownLeader): Promise<void> {
    const { storage } = this.#options;
    this.#own.end();
    // The leader's term is saved on disk as the promised term, so that after a restart this instance does not assume
    // that it was the most recent leader.
    if (storage.report().promisedTerm < term) await storage.promise(term);
    this.#followed = { uuid, term };
  }

  async #askToLead({ uuid, above }: { uuid: string; above: number }): Promise<void> {
    const { peers, logger, identity, replicaSetUuid } = this.#options;
    const address = this.#topology && addressOf(this.#topology, uuid);
    if (address === undefined) return;
    // The other instance may acknowledge writes before this one hears of its term.
    await this.#stopCountingAsLast();
    const { position } = this.#view;
    const body = { replicaSetUuid, from: identity.uuid, term: above, position, isBacked: true };
    try {
      await callPeer(peers, address, leadershipMethods.take, body, { timeoutMs: CALL_MS });
      this.#wakeUp.wake();
    } catch (error) {
      logger.warn({ error, uuid }, 'an instance with more rows could not take leadership');
    }
  }

  async #switchOver(others: readonly OtherMember[]): Promise<void> {
    const { led } = this.#own;
    const wanted = others.find(({ uuid }) => uuid === this.#wanted);
    const address = this.#topology && wanted && addressOf(this.#topology, wanted.uuid);
    if (led === undefined || wanted?.report === undefined || address === undefined) return;
    const isInSync = led.inSync.some(({ uuid }) => uuid === wanted.uuid);
    if (!isInSync || !this.#switchover.isDue) return;
    const taken = await this.#switchover.run(
      { uuid: wanted.uuid, address },
      { term: led.term, isBacked: true },
    );
    if (taken === undefined) return;
    this.#own.end();
    // The switchover froze writes. They are unfrozen now, so that this instance can write if it leads again later.
    this.#options.storage.thaw();
    // An instance counts as the most recent leader until it promises (saves on disk) a term above the one that it led.
    // It does so now, because it may never hear from its successor again.
    await this.#options.storage.promise(Math.max(taken.term, led.term + 1));
    this.#wakeUp.wake();
  }

  get #view(): OwnView {
    const { identity, storage, file } = this.#options;
    const { position, promisedTerm } = storage.report();
    const { isComplete } = storage.progress();
    const { ownEntry, led } = this.#own;
    return {
      uuid: identity.uuid,
      // An instance that is still copying a snapshot has incomplete data, so it reports an empty position.
      position: isComplete ? position : BEFORE_ALL,
      promisedTerm: Math.max(promisedTerm, storage.seenTerm()),
      leads: led?.term,
      ledLast: isComplete && hasLedLast(file.last, ownEntry, promisedTerm),
      wasLast: file.last?.leader === identity.uuid && file.last.term >= promisedTerm,
      configVersion: this.#options.configVersion?.() ?? 0,
    };
  }

  get #wanted(): string | undefined {
    return this.#topology && configuredLeader(this.#topology, this.#options.replicaSetUuid);
  }

  /**
   * True while this instance should still wait for unresponsive members, which may only be starting. The wait lasts for
   * one `failover_timeout`.
   */
  get #isPatient(): boolean {
    const patienceMs = (this.#topology?.failover.failover_timeout ?? 0) * 1000;
    return this.#options.clock.monotonicMs() < this.#ledMs + patienceMs;
  }

  #tell(): void {
    const now = this.current();
    const text = JSON.stringify(now);
    if (text === this.#announced) return;
    this.#announced = text;
    const { membership, identity, onChange, onLeadersChange } = this.#options;
    if (now.kind !== 'none') {
      const leader = now.kind === 'leader' ? identity.uuid : now.leader;
      // This mode has no failovers, but the instances of other replica sets may run another one.
      if (now.kind === 'leader') membership?.setPayload(PLANNED_KEY, 'yes');
      membership?.setPayload('leader_uuid', leader);
      membership?.setPayload('raft_term', String(now.term));
    }
    onChange();
    onLeadersChange();
  }
}
