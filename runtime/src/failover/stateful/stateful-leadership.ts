/**
 * Leadership in mode `stateful`: a coordinator appoints the leader in the state provider, and the leader holds a lease
 * there.
 *
 * This instance leads from its first confirmed lease renewal until the lease expires, unless a higher term is promised
 * or appointed. If the state provider becomes unreachable, this instance keeps leading until that expiry, and beyond it
 * for as long as all other in-sync members allow it (peer leases). It stops leading at once if it finds that someone
 * else has changed the lease record.
 */

import { leaderOrder } from '../../config/core/topology/leader-order.ts';
import { nameIn } from '../../config/core/topology/names.ts';
import type { Topology } from '../../contract/cluster-config.ts';
import type { InstanceIdentity } from '../../contract/identity.ts';
import { type RaisedIssue, raise } from '../../contract/issues/issue-codes.ts';
import {
  providerKeys,
  type Seat,
  type StoredAppointment,
} from '../../contract/provider-records.ts';
import { WakeUp } from '../../foundation/async/wake-up.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { StopWindow } from '../../foundation/guards/budget.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { Random } from '../../foundation/random.ts';
import type { Peers } from '../../net/peers.ts';
import type { InSyncFile } from '../../replication/acknowledgement/in-sync-file.ts';
import { InSyncKeeper } from '../../replication/acknowledgement/in-sync-keeper.ts';
import { sameInSyncEntry } from '../../replication/core/in-sync-entries.ts';
import type { ForcedPromotions } from '../../replication/forced-promotions.ts';
import type { InSyncOutcome, Leadership } from '../../replication/leadership.ts';
import type { StateProvider } from '../../state-provider/state-provider.ts';
import { isProviderTrouble } from '../../state-provider/stored-records.ts';
import { appointedOrigin, type LeaderOrigin } from '../core/leader-origin.ts';
import { renewalPeriodMs } from '../core/lease/local-lease.ts';
import { type GivenGrant, type GrantRequest, writeDeadline } from '../core/lease/peer-lease.ts';
import type { AnnouncedAppointment, KnownLeader, LeadershipEngine } from '../leadership-engine.ts';
import { AcknowledgedMark } from '../lease/acknowledged-mark.ts';
import type { HeldLease } from '../lease/held-report.ts';
import { LeaseKeeper, type PreparedLease } from '../lease/lease-keeper.ts';
import type { LeaseRenewals } from '../lease/lease-renewals.ts';
import { PeerLeaseGrantor } from '../lease/peer-lease-grantor.ts';
import type { PeerLeaseGrants } from '../lease/peer-lease-grants.ts';
import { PeerLeaseHolder } from '../lease/peer-lease-holder.ts';
import type { LossWarning } from '../losses/loss-warning.ts';
import type { GrantAnswer } from '../peer-methods.ts';
import type { ReplicaSetStorage } from '../replica-set-storage.ts';
import { AskedLeaders } from './asked-leaders.ts';
import { LeaderMap } from './leader-map.ts';
import { SwitchoverProtocol } from './switchover-protocol.ts';

export interface StatefulLeadershipOptions {
  readonly provider: StateProvider;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly peers: Peers;
  readonly identity: InstanceIdentity;
  readonly processMark?: string;
  /** Returns whether this process may be a copy of its instance, and so must not lead. Default: false. */
  readonly standsAside?: () => boolean;
  /** These two come from `give-way/lone-leader.ts`. */
  readonly mayPropose?: ((entries: readonly Seat[]) => Promise<boolean>) | undefined;
  readonly isSuspended?: (() => boolean) | undefined;
  readonly replicaSetUuid: string;
  readonly ttlMs: number;
  readonly storage: ReplicaSetStorage;
  readonly file: InSyncFile;
  readonly forced: ForcedPromotions;
  readonly losses: LossWarning;
  readonly grants: PeerLeaseGrants;
  /** Renews the lease off the main loop. If omitted, the main loop renews it. */
  readonly renewals?: LeaseRenewals | undefined;
  readonly onChange: () => void;
  readonly onLeadersChange: () => void;
  readonly onHeld: (held: readonly HeldLease[]) => void;
}

const REFUSED_MS = 500;

export class StatefulLeadership implements LeadershipEngine {
  readonly #options: StatefulLeadershipOptions;
  readonly #leaders: LeaderMap;
  readonly #asked: AskedLeaders;
  readonly #lease: LeaseKeeper;
  readonly #inSync: InSyncKeeper;
  readonly #peerLeases: PeerLeaseHolder;
  readonly #grantor: PeerLeaseGrantor;
  readonly #switchover: SwitchoverProtocol;
  readonly #closing = new AbortController();
  readonly #wakeUp: WakeUp;
  #topology: Topology | undefined;
  /**
   * The highest term that this process has promised (it rejects all lower terms). Terms that were promised before a
   * restart are kept by the storage instead.
   */
  #promised = 0;
  #leaving = false;

  constructor(options: StatefulLeadershipOptions) {
    this.#options = options;
    const { provider, clock, logger, replicaSetUuid, ttlMs, onChange } = options;
    this.#wakeUp = new WakeUp(clock);
    this.#leaders = new LeaderMap({
      provider,
      clock,
      logger,
      timeoutMs: Math.max(ttlMs / 3, 500),
      onChange: (uuids) => this.#leadersChanged(uuids),
    });
    this.#asked = new AskedLeaders({
      ...options,
      topology: () => this.#topology,
      hasReadAppointments: () => this.#leaders.wasRead,
    });
    const mark = new AcknowledgedMark(options);
    this.#lease = new LeaseKeeper({
      ...options,
      mark,
      onChange: () => this.#leaseChanged(),
      onAttempt: () => this.#peerLeases.wake(),
      onRenewalsFailed: () => this.#wakeUp.wake(),
    });
    this.#inSync = new InSyncKeeper({
      provider,
      clock,
      replicaSetUuid,
      onChange,
      timeoutMs: ttlMs / 3,
      selfUuid: options.identity.uuid,
      signal: this.#closing.signal,
      persist: (appointment) => options.file.store(appointment),
      persisted: () => options.file.last,
      heldTerm: () => this.#lease.term,
      onLost: (stored) => this.#lost(stored),
      onStored: (stored) => this.#leaders.set(replicaSetUuid, stored),
    });
    this.#peerLeases = new PeerLeaseHolder({
      ...options,
      standing: () => this.#lease.standing,
      seats: (term) => this.#inSync.seats(term),
      topology: () => this.#topology,
    });
    this.#grantor = new PeerLeaseGrantor({
      ...options,
      appointment: () => this.#known(),
      promisedTerm: () => this.#promisedTerm(),
    });
    this.#switchover = new SwitchoverProtocol({
      ...options,
      leaders: this.#leaders,
      lease: this.#lease,
      mark,
      inSync: this.#inSync,
    });
  }

  current(): Leadership {
    const known = this.#known();
    if (known === undefined) {
      const reason = this.#leaders.trouble ?? 'no leader was appointed yet';
      return { kind: 'none', term: this.#promisedTerm(), reason };
    }
    const { term, leader } = known;
    // This instance follows the appointed leader even if it has itself promised a higher term. Its replication requests
    // carry the higher term, and so make that leader step down.
    if (leader !== this.#options.identity.uuid) return { kind: 'follower', term, leader };
    if (this.#promisedTerm() > term) {
      return { kind: 'none', term: this.#promisedTerm(), reason: 'a higher term was promised' };
    }
    const inSync = this.#inSync.seats(term);
    const { deadlineMs, byPeerLeases } = writeDeadline(
      this.#lease.deadlineMs(),
      () => this.#peerLeases.deadlineMs(term),
      this.#options.clock.monotonicMs(),
    );
    if (this.#lease.term !== term || inSync === undefined || !Number.isFinite(deadlineMs)) {
      return { kind: 'none', term, reason: 'the lease is not held' };
    }
    const storedInSync = this.#inSync.stored?.appointment.inSync;
    return { kind: 'leader', term, deadlineMs, inSync, storedInSync, byPeerLeases };
  }

  leaderOf(replicaSetUuid: string): KnownLeader | undefined {
    const stored = this.#leaders.get(replicaSetUuid);
    if (stored === undefined) return this.#asked.get(replicaSetUuid);
    return { uuid: stored.appointment.leader, term: stored.appointment.term };
  }

  originOf(replicaSetUuid: string): LeaderOrigin | undefined {
    const stored = this.#leaders.get(replicaSetUuid);
    return stored && appointedOrigin(stored.appointment);
  }

  termReason(): string | undefined {
    return this.#inSync.stored?.appointment.reason;
  }

  async configure(topology: Topology): Promise<void> {
    const before = this.#topology?.failover.state_provider;
    this.#topology = topology;
    // The thread that renews the lease has its own state provider client, so it is stopped when the connection settings
    // change. Its replacement uses the new settings.
    if (before && JSON.stringify(before) !== JSON.stringify(topology.failover.state_provider)) {
      await this.#lease.recall();
    }
    this.#wakeUp.wake();
  }

  async proposeInSync(inSyncEntries: readonly Seat[], reason: string): Promise<InSyncOutcome> {
    // While the state provider is down and this instance leads under peer leases, the in-sync set is left unchanged.
    // A change could not be stored, and its outcome would stay unknown. Until the outcome is known, the leader would
    // need a peer lease from each newly proposed member too, and writes would stop if one of them granted none.
    if (this.#standsOnPeers()) {
      const { clock, ttlMs } = this.#options;
      await clock.sleep(ttlMs / 3, this.#closing.signal).catch(() => undefined);
      if (this.#standsOnPeers()) return 'unknown';
    }
    if ((await this.#options.mayPropose?.(inSyncEntries)) === false) {
      // Calls to the routers may fail at once, and the leader repeats its proposal at every tick.
      await this.#options.clock.sleep(REFUSED_MS, this.#closing.signal).catch(() => undefined);
      return 'unknown';
    }
    return this.#inSync.propose(inSyncEntries, reason);
  }

  async grant(request: GrantRequest): Promise<GrantAnswer> {
    return this.#grantor.answer(request, this.#closing.signal);
  }

  async isGrantOver(grant: GivenGrant): Promise<boolean> {
    return this.#grantor.isOver(grant, this.#closing.signal);
  }

  promising(term: number): void {
    const held = this.#lease.term;
    if (held !== undefined && held >= term) {
      throw new ClusterError('STALE_TERM', {
        message: `This instance leads term ${held}, so it cannot promise term ${term}.`,
        details: { promisedTerm: held },
      });
    }
    if (held !== undefined) this.#refuseOnPeerLeases(held);
    if (term <= this.#promised) return;
    this.#promised = term;
    this.#lease.abandon(`term ${term} was promised`);
    this.#options.onChange();
  }

  async switchOver(target: string | undefined, reason: string): Promise<KnownLeader> {
    if (this.#topology === undefined) throw new ClusterError('CONFIG_MISSING');
    if (this.#peerLeases.isInTrouble) {
      throw new ClusterError('STATE_FORBIDS', {
        message:
          'The state provider does not respond, so leadership cannot be moved. The leader is unchanged.',
      });
    }
    return this.#switchover.run(this.#topology, { target, reason, signal: this.#closing.signal });
  }

  async probe(): Promise<void> {
    const { provider, replicaSetUuid, ttlMs } = this.#options;
    const options = { timeoutMs: ttlMs / 6, signal: this.#closing.signal };
    await provider.get(providerKeys.lease(replicaSetUuid), options);
  }

  prepare(term: number): PreparedLease {
    if (this.#leaving || this.#lease.term !== undefined) {
      throw new ClusterError('STATE_FORBIDS', {
        message: 'This instance cannot take leadership now.',
      });
    }
    return this.#lease.prepare(term);
  }

  async appointed({ appointment, place, nonce }: AnnouncedAppointment): Promise<void> {
    const { provider, replicaSetUuid } = this.#options;
    const revision = await provider.revisionAt(place);
    this.#leaders.set(replicaSetUuid, { appointment, revision });
    if (this.#ownAppointment()?.appointment.term !== appointment.term) return;
    this.#lease.takePrepared(appointment.term, nonce, revision);
  }

  stopWindow(): StopWindow | undefined {
    return this.#lease.stopWindow();
  }

  intactSince(term: number): number | undefined {
    const appointment = this.#leaders.get(this.#options.replicaSetUuid)?.appointment;
    return appointment?.term === term ? appointment.intactSince : undefined;
  }

  lossyTerm(): number {
    const { reason, term = 0 } = this.#leaders.get(this.#options.replicaSetUuid)?.appointment ?? {};
    return reason === 'all-seats-lost' ? term : 0;
  }

  issues(): readonly RaisedIssue[] {
    const issues: RaisedIssue[] = [];
    const { trouble } = this.#leaders;
    if (trouble !== undefined) {
      const message = `The appointments cannot be read: ${trouble}`;
      issues.push(raise('warning', 'provider-unreadable', message, { cause: trouble }));
    }
    if (this.#standsOnPeers()) {
      const message = `The state provider does not answer; writes of replica set ${nameIn(this.#topology)(this.#options.replicaSetUuid)} continue under peer leases. Until it is available again, writes stop if an in-sync member fails.`;
      issues.push(raise('warning', 'peer-leases', message));
    }
    return issues;
  }

  wake(): void {
    this.#wakeUp.wake();
  }

  async run(signal: AbortSignal): Promise<void> {
    signal.addEventListener('abort', () => this.#closing.abort(), { once: true });
    await Promise.all([
      this.#leaders.run(signal),
      this.#asked.run(signal),
      this.#keepLease(signal),
      this.#peerLeases.run(signal),
    ]);
    await this.#lease.recall();
  }

  async release(signal: AbortSignal, switchesOver = true): Promise<void> {
    this.#leaving = true;
    if (switchesOver && this.current().kind === 'leader') {
      await this.switchOver(undefined, 'the leader stops').catch((error: unknown) => {
        this.#options.logger.warn({ error }, 'the switchover failed');
      });
    }
    await this.#lease.release(signal);
  }

  async #keepLease(signal: AbortSignal): Promise<void> {
    const { clock, ttlMs, logger } = this.#options;
    while (!signal.aborted) {
      const startedMs = clock.monotonicMs();
      try {
        if (this.#options.standsAside?.()) await this.#lease.release(signal);
        await this.#leaveWhenForbidden(signal);
        await this.#giveWay(signal);
        await this.#takeOrRenew(signal);
        await this.#lease.releaseAbandoned(signal);
        this.#lease.forgetPrepared();
      } catch (error) {
        if (!isProviderTrouble(error)) throw error;
        logger.warn({ error }, 'the lease could not be renewed; trying again');
      }
      const nextMs = Math.min(startedMs + renewalPeriodMs(ttlMs), this.#lease.lateAtMs);
      const restMs = nextMs - clock.monotonicMs();
      // The minimum delay keeps this loop from flooding a state provider whose requests fail immediately.
      await this.#wakeUp.sleep(Math.max(restMs, ttlMs / 30), signal);
    }
  }

  async #takeOrRenew(signal: AbortSignal): Promise<void> {
    const stored = this.#ownAppointment();
    // The warning must be durable before this instance leads, because a change of the in-sync set replaces the reason.
    if (this.lossyTerm() > 0) await this.#options.losses.raise(this.lossyTerm());
    if (stored === undefined || this.#options.isSuspended?.()) return this.#lease.recall();
    const { term } = stored.appointment;
    // An instance that is giving up leadership acquires no new lease, but keeps renewing the one that it holds.
    const may = (): boolean =>
      (!this.#leaving || this.#lease.term === term) &&
      this.#ownAppointment()?.appointment.term === term;
    await this.#inSync.follow(stored);
    if (may() && this.#lease.permit(term)) return;
    await this.#lease.exclusive(async () => {
      if (may()) await this.#lease.takeOrRenew(term, may, signal);
      if (may()) await this.#lease.delegate();
    });
  }

  /**
   * Returns the stored appointment if this instance may lead under it, and otherwise undefined. The appointment must
   * name this instance, no higher term may be known, and the WAL must not have lost rows since the appointment.
   */
  #ownAppointment(): StoredAppointment | undefined {
    const { identity, replicaSetUuid, standsAside } = this.#options;
    const stored = this.#leaders.get(replicaSetUuid);
    if (stored?.appointment.leader !== identity.uuid || standsAside?.()) return undefined;
    const { term, inSync } = stored.appointment;
    const own = { uuid: identity.uuid, incarnation: identity.logIncarnation };
    // This instance must be in the in-sync set with its current WAL incarnation. A different incarnation means that the
    // WAL may have lost its tail since the appointment.
    const isInSync = inSync.some((entry) => sameInSyncEntry(entry, own));
    const highest = Math.max(this.#promisedTerm(), this.#options.storage.seenTerm());
    return isInSync && highest <= term ? stored : undefined;
  }

  /**
   * Steps down if a member has promised a higher term than this leader's. That member rejects this leader's rows, and
   * follows again only after a leader is appointed in a term at least that high.
   */
  async #giveWay(signal: AbortSignal): Promise<void> {
    const { storage, logger } = this.#options;
    const term = this.#lease.term;
    const seenTerm = storage.seenTerm();
    if (term === undefined || seenTerm <= term) return;
    logger.warn({ term, seenTerm }, 'a higher term was promised elsewhere; stepping down');
    await this.#lease.release(signal);
    // This instance promises the higher term too, so that the coordinator learns of that term even if it cannot reach
    // the member that promised it first.
    await storage.promise(seenTerm);
  }

  /** If the config has disabled or removed this leader, attempts a switchover, and releases the lease in any case. */
  async #leaveWhenForbidden(signal: AbortSignal): Promise<void> {
    const { replicaSetUuid, identity } = this.#options;
    if (this.#topology === undefined || this.#lease.term === undefined) return;
    const own = leaderOrder(this.#topology, replicaSetUuid).find(
      ({ uuid }) => uuid === identity.uuid,
    );
    if (own !== undefined && !own.disabled) return;
    await this.release(signal);
    this.#leaving = false;
  }

  #leadersChanged(uuids: readonly string[]): void {
    const { replicaSetUuid, onLeadersChange, onChange, file, forced, logger } = this.#options;
    if (uuids.includes(replicaSetUuid)) {
      const stored = this.#leaders.get(replicaSetUuid);
      const held = this.#lease.term;
      // This instance drops its lease if the stored appointment is now for another term, or is gone. If it were kept,
      // the lease would be neither renewed nor ended, and would keep this instance from ever promising a new term.
      if (held !== undefined && stored?.appointment.term !== held) {
        this.#lease.drop(
          `the stored appointment is for term ${stored?.appointment.term ?? 'none'}`,
        );
      }
      if (stored !== undefined && stored.appointment.leader !== this.#options.identity.uuid) {
        file.store(stored.appointment).catch((error: unknown) => {
          logger.error({ error }, 'the in-sync members could not be stored');
        });
      }
      if (stored !== undefined) {
        forced.learn(stored.appointment).catch((error: unknown) => {
          logger.error({ error }, 'a forced promotion could not be recorded');
        });
      }
      onChange();
      this.#wakeUp.wake();
    }
    onLeadersChange();
  }

  /**
   * Returns the last known appointment for this replica set. If the state provider has been unreachable since startup,
   * the appointment saved on disk is used instead, so that this instance can still follow its leader. A saved
   * appointment that names this instance is ignored, because leading requires a lease from the state provider.
   */
  #known(): { readonly term: number; readonly leader: string } | undefined {
    const { replicaSetUuid, file, identity } = this.#options;
    const stored = this.#leaders.get(replicaSetUuid)?.appointment;
    if (stored !== undefined || this.#leaders.trouble === undefined) return stored;
    return file.last?.leader === identity.uuid ? undefined : file.last;
  }

  #leaseChanged(): void {
    this.#peerLeases.wake();
    this.#options.onChange();
  }

  #standsOnPeers(): boolean {
    const { term } = this.#lease;
    return term !== undefined && this.#peerLeases.isStanding(term);
  }

  /**
   * Refuses to promise a new term while this leader relies on peer leases. Peer leases are safe only if neither the
   * leader nor the instances that granted them help to appoint another leader.
   */
  #refuseOnPeerLeases(term: number): void {
    const { clock } = this.#options;
    const remainingMs = Math.ceil(this.#peerLeases.noPromiseUntilMs(term) - clock.monotonicMs());
    if (remainingMs <= 0) return;
    throw new ClusterError('PEER_LEASE_HELD', {
      message: `This instance leads term ${term} by peer leases, for ${remainingMs} ms more.`,
      details: { remainingMs },
    });
  }

  #lost(stored: StoredAppointment | undefined): void {
    this.#lease.drop('another appointment was found');
    if (stored !== undefined) this.#leaders.set(this.#options.replicaSetUuid, stored);
  }

  #promisedTerm(): number {
    return Math.max(this.#promised, this.#options.storage.report().promisedTerm);
  }
}
