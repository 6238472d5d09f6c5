/**
 * The entry point of failover. The storage asks this service whether this instance may write, and the router asks it
 * who leads each replica set. The service also handles the failover requests of peers, such as switchovers.
 *
 * Each failover mode is a `LeadershipEngine`. The modes `stateful` and `raft` allow at most one writable leader per
 * replica set, and a new leader has every write that the in-sync set or a majority acknowledged. The exceptions are
 * described in `core/appointments.ts` and `core/raft/raft-election.ts`. Mode `eventual` guarantees neither, and mode
 * `disabled` never replaces a failed leader. Terms fence old leaders: an instance that has "promised" a term rejects
 * the rows of all lower terms. See `docs/internals/failover.md`.
 *
 * In modes `stateful` and `raft`, a process "stands aside" until it has proven that it is no copy of its instance
 * (`identity/address-proof.ts`). It then copies its leader's rows, but does not acknowledge them, lead or vote, and
 * rejects its peers' requests.
 *
 * The service replaces the whole engine when the mode, the state provider, the lease TTL or the replica set changes, or
 * when the replica set becomes too small for mode `raft`. Before the first config there is no engine, and nobody leads.
 * `core/mode-change.ts` explains why a change of the mode loses no write.
 */

import { isSameStore } from '../config/core/provider-change.ts';
import { failoverModeOf, stateProviderOf } from '../config/core/read-sections.ts';
import type { PromiseReport } from '../config/core/topology/candidate.ts';
import {
  effectiveMode,
  engineKey,
  type FailoverMode,
} from '../config/core/topology/effective-mode.ts';
import type { Naming } from '../config/core/topology/names.ts';
import {
  type ClusterConfig,
  type Server,
  type StateProviderConfig,
  type Topology,
} from '../contract/cluster-config.ts';
import type { InstanceIdentity } from '../contract/identity.ts';
import type { RaisedIssue } from '../contract/issues/issue-codes.ts';
import type { Appointment, Seat } from '../contract/provider-records.ts';
import { Exclusive } from '../foundation/async/exclusive.ts';
import { TaskRegistry } from '../foundation/async/task-registry.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { StopWindow } from '../foundation/guards/budget.ts';
import type { Logger } from '../foundation/logger.ts';
import type { Random } from '../foundation/random.ts';
import type { Membership } from '../membership/membership.ts';
import type { PeerRequest } from '../net/peer-method.ts';
import { serve } from '../net/peer-method.ts';
import type { InternalHandler, InternalHandlers, Peers } from '../net/peers.ts';
import { InSyncFile } from '../replication/acknowledgement/in-sync-file.ts';
import { comparePositions } from '../replication/core/in-sync-entries.ts';
import { ForcedPromotions } from '../replication/forced-promotions.ts';
import type {
  InSyncOutcome,
  LeaderInTerm,
  Leadership,
  LeadershipPort,
} from '../replication/leadership.ts';
import type { StateProvider } from '../state-provider/state-provider.ts';
import { isProviderTrouble } from '../state-provider/stored-records.ts';
import type { Disk } from '../storage/disk.ts';
import { BEFORE_ALL } from '../storage/wal/core/term-history.ts';
import { AutomaticChanges } from './automatic-changes.ts';
import { hasLedLast, type MemberReport } from './core/configured-leader.ts';
import { gossipedLeader } from './core/eventual/gossiped-leader.ts';
import { needsProof } from './core/identity/address-findings.ts';
import { gossipedOrigin, type LeaderOrigin } from './core/leader-origin.ts';
import { DisabledLeadership } from './disabled/disabled-leadership.ts';
import {
  EventualLeadership,
  type EventualLeadershipOptions,
} from './eventual/eventual-leadership.ts';
import { type Ownership, SOLE_OWNER } from './identity/ownership.ts';
import type { KnownLeader, LeadershipEngine } from './leadership-engine.ts';
import type { HeldLease } from './lease/held-report.ts';
import type { LeaseRenewals } from './lease/lease-renewals.ts';
import { PeerLeaseGrants } from './lease/peer-lease-grants.ts';
import { LossWarning } from './losses/loss-warning.ts';
import type { GrantAnswer, PositionReport, PrepareReport } from './peer-methods.ts';
import { leadershipMethods, raftMethods } from './peer-methods.ts';
import { RaftFile } from './raft/raft-file.ts';
import { RaftLeadership, type RaftLeadershipOptions } from './raft/raft-leadership.ts';
import type { ReplicaSetStorage } from './replica-set-storage.ts';
import { StatefulLeadership } from './stateful/stateful-leadership.ts';
import { TermStarts } from './term-starts.ts';

export interface FailoverServiceOptions extends Naming {
  readonly identity: InstanceIdentity;
  readonly ownership?: Ownership | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly disk: Disk;
  readonly peers: Peers;
  readonly storage: ReplicaSetStorage;
  /** Whether the replica set has writes to lose. Default: true. */
  readonly storesData?: (() => boolean) | undefined;
  /** Whether the instance could serve at once if it became leader. Default: true. */
  readonly isReady?: () => boolean;
  /** Rejects if a peer's request for a switchover must not be carried out. */
  readonly checkSuccessor?: ((to: string, reason: string) => Promise<void>) | undefined;
  /** Returns whether the leader may propose this in-sync set now. Default: true. */
  readonly mayPropose?: ((entries: readonly Seat[]) => Promise<boolean>) | undefined;
  /** Returns whether the leader must let its lease expire. Call `wake` when that changes. Default: false. */
  readonly isSuspended?: (() => boolean) | undefined;
  /** Tracks whether automatic failover is paused or suppressed. If omitted, failover cannot be paused from outside. */
  readonly changes?: AutomaticChanges;
  /**
   * The gossip membership service. Mode `eventual` requires it, and modes `raft` and `disabled` use it to find the
   * leaders of other replica sets.
   */
  readonly membership?: Membership | undefined;
  /** Whether a config newer than the applied one may exist. Default: false. */
  readonly isConfigOld?: ((applied: Topology) => boolean) | undefined;
  /** Returns the version of the active config. Default: 0. */
  readonly configVersion?: (() => number) | undefined;
  /** The configs that are active or prepared, which may be ahead of the one applied here. */
  readonly comingConfigs?:
    | (() => readonly (Pick<ClusterConfig, 'sections'> | undefined)[])
    | undefined;
  /**
   * Opens a state provider client whose keys are under the cluster's prefix. This service is the client's only user,
   * and closes it.
   */
  readonly openProvider: (config: StateProviderConfig) => StateProvider;
  /** Opens the worker that renews leases off the main loop. If omitted, the main loop renews them. */
  readonly openRenewals?: ((config: StateProviderConfig) => LeaseRenewals) | undefined;
  /** Reports the leases that the launcher (the parent process) must release if this process dies. */
  readonly onHeld: (held: readonly HeldLease[]) => void;
  /** Called when a task of this service fails because of a bug or a broken disk. The process must then exit. */
  readonly onFatal: (name: string, error: unknown) => void;
}

interface Running {
  readonly key: string;
  readonly engine: LeadershipEngine;
  readonly tasks: TaskRegistry;
  readonly provider: StateProvider | undefined;
  /** The current connection settings of `provider`, and the renewal worker that uses them. */
  readonly access: { config: StateProviderConfig | undefined; renewals: LeaseRenewals | undefined };
  readonly ttlMs: number;
}

type Request<Name extends keyof typeof leadershipMethods> = PeerRequest<
  (typeof leadershipMethods)[Name]
>;

const UNPROVEN = 'this process has not been found at the configured address of its instance';

export class FailoverService implements LeadershipPort {
  readonly #options: FailoverServiceOptions;
  readonly #configuring = new Exclusive();
  readonly #listeners = new Set<() => void>();
  readonly #leadersListeners = new Set<() => void>();
  readonly #grants: PeerLeaseGrants;
  readonly #losses: LossWarning;
  readonly #ownership: Ownership;
  #needsProof = false;
  #standsAside = false;
  /** The leader whose rows this process copies while it stands aside. */
  #observed: LeaderInTerm | undefined;
  #topology: Topology | undefined;
  #file: InSyncFile | undefined;
  #forced: ForcedPromotions | undefined;
  #raft: RaftFile | undefined;
  #termStarts: TermStarts | undefined;
  #replicaSetUuid: string | undefined;
  readonly #changes: AutomaticChanges;
  #running: Running | undefined;
  /** The mode of the latest engine. It changes only after the previous engine has stopped. */
  #mode: FailoverMode | undefined;
  /**
   * The engine that was stopped last. Requests use it to look up the leaders of replica sets during a shutdown, and
   * until the next engine starts.
   */
  #stopped: LeadershipEngine | undefined;

  constructor(options: FailoverServiceOptions) {
    this.#options = options;
    this.#changes = options.changes ?? new AutomaticChanges(options);
    this.#grants = new PeerLeaseGrants(options);
    this.#losses = new LossWarning(options);
    this.#ownership = options.ownership ?? SOLE_OWNER;
    this.#ownership.onChange(() => this.#checkProof(this.#needsProof));
  }

  async open(): Promise<void> {
    this.#file = await InSyncFile.open(this.#options.disk);
    this.#termStarts = new TermStarts(this.#options.identity.uuid, this.#file.last?.leader);
    this.#forced = await ForcedPromotions.open(this.#options.disk, this.#file.last);
    await this.#losses.open(this.#forced);
    this.#raft = await RaftFile.open(this.#options.disk);
    await this.#grants.open();
  }

  /** Applies a new topology, and resolves when the engine has adopted it. */
  configure(topology: Topology): Promise<void> {
    this.#forced?.configure(topology);
    this.#losses.configure(topology);
    return this.#configuring.run(async () => {
      const server = topology.servers[this.#options.identity.uuid];
      const own = server === undefined || server === 'expelled' ? undefined : server;
      const replicaSetUuid = own?.replicaset_uuid;
      const mode = effectiveMode(topology, replicaSetUuid);
      const key = engineKey(topology, mode, replicaSetUuid);
      const { state_provider: provider } = topology.failover;
      this.#topology = topology;
      this.#checkProof(this.#needsProof || needsProof(topology));
      if (key === this.#running?.key && !this.#isOtherStore(provider)) this.#changeAccess(provider);
      else {
        await this.#stopFor(mode, own);
        this.#replicaSetUuid = replicaSetUuid;
        // Outside mode `raft`, an acknowledged write need not be stored on a majority of the instances. So the saved
        // Raft state is reset to say that this WAL may lack acknowledged writes. If the mode changes back to `raft`,
        // the first election then needs the votes of all instances.
        if (mode !== 'raft') await this.#raft?.save({ soundIncarnation: 0 });
        if (own !== undefined) this.#start(topology, own.replicaset_uuid, key);
        this.#stopped = undefined;
      }
      this.#checkProof(needsProof(topology));
      await this.#running?.engine.configure(topology);
    });
  }

  current(): Leadership {
    const engine = this.#running?.engine;
    if (engine === undefined)
      return { kind: 'none', term: 0, reason: 'this instance belongs to no replica set yet' };
    const current = engine.current();
    if (!this.#standsAside) return current;
    const observed = this.#observed;
    return { kind: 'none', term: current.term, reason: UNPROVEN, ...(observed && { observed }) };
  }

  lastLed(): Appointment | undefined {
    return this.#file?.lastOf(this.#options.identity.uuid);
  }

  intactSince(term: number): number | undefined {
    return this.#running?.engine.intactSince?.(term);
  }

  leaderOf(replicaSetUuid: string): KnownLeader | undefined {
    return (this.#running?.engine ?? this.#stopped)?.leaderOf(replicaSetUuid);
  }

  /** Returns how a replica set's leader came to lead, or undefined until that is known. */
  originOf(replicaSetUuid: string): LeaderOrigin | undefined {
    const engine = this.#running?.engine;
    if (engine?.originOf !== undefined) return engine.originOf(replicaSetUuid);
    const leader = engine?.leaderOf(replicaSetUuid);
    return leader && gossipedOrigin(this.#options.membership?.entries() ?? [], leader);
  }

  /** Returns the last term that may have begun without some acknowledged rows, or 0 if none is known. */
  lossyTerm(): number {
    return Math.max(this.#forced?.lastTerm ?? 0, this.#running?.engine.lossyTerm() ?? 0);
  }

  /**
   * Returns the last term for which a person was warned of lost writes, by an issue or by having to disable a dead leader,
   * or 0. Unlike `lossyTerm`, it leaves out a leader that has restarted beside an intact member.
   */
  warnedTerm(): number {
    const takeover = this.#running?.engine.takeoverTerm?.() ?? 0;
    return Math.max(this.#forced?.lastTerm ?? 0, this.#losses.lossTerm, takeover);
  }

  wake(): void {
    this.#running?.engine.wake?.();
  }

  stopWindow(): StopWindow | undefined {
    return this.#running?.engine.stopWindow?.();
  }

  /** Returns the most recent term that this process has led, with the reason why that term began. */
  termStart(): TermStarts['latest'] {
    this.#observeTerm();
    return this.#termStarts?.latest;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Registers a listener for possible changes of any replica set's leader. Returns a function that removes it. */
  onLeadersChange(listener: () => void): () => void {
    this.#leadersListeners.add(listener);
    return () => this.#leadersListeners.delete(listener);
  }

  async proposeInSync(entries: readonly Seat[], reason: string): Promise<InSyncOutcome> {
    return (await this.#running?.engine.proposeInSync(entries, reason)) ?? 'lost';
  }

  /** Moves leadership away from this instance, without losing a write or leaving one in doubt. */
  async switchOver(target: string | undefined, reason: string): Promise<KnownLeader> {
    const engine = this.#running?.engine;
    if (engine === undefined) throw new ClusterError('CONFIG_MISSING');
    return engine.switchOver(target, reason);
  }

  async giveWay(target: string, reason: string): Promise<void> {
    await (this.#running?.engine.giveWay?.(target) ?? this.switchOver(target, reason));
  }

  issues(): readonly RaisedIssue[] {
    return [...(this.#running?.engine.issues() ?? []), ...this.#losses.issues()];
  }

  handlers(): InternalHandlers {
    return new Map<string, InternalHandler>([
      serve(leadershipMethods.promise, (body) => this.#promise(body)),
      serve(leadershipMethods.grant, (body) => this.#grant(body)),
      serve(leadershipMethods.endGrant, (body) => this.#endGrant(body)),
      serve(leadershipMethods.report, (body) => this.#report(body)),
      serve(leadershipMethods.prepare, (body) => this.#prepare(body)),
      serve(leadershipMethods.switchOver, (body) => this.#switchover(body)),
      serve(leadershipMethods.take, (body) => this.#take(body)),
      serve(leadershipMethods.appointed, (body) => this.#appointed(body)),
      serve(leadershipMethods.losses, async (body) => {
        this.#assertOwn(body.replicaSetUuid);
        return this.#losses.merge(body);
      }),
      ...Object.values(raftMethods).map(({ name }): [string, InternalHandler] => [
        name,
        (body) => this.#delegate(name, body),
      ]),
    ]);
  }

  /**
   * Gives up leadership and stops the engine. Call it while the internal server and the storage still run, because a
   * successor must be able to catch up.
   */
  async close(): Promise<void> {
    await this.#configuring.run(() => this.#stop());
  }

  #start(topology: Topology, replicaSetUuid: string, key: string): void {
    const { logger, openProvider, openRenewals, onFatal } = this.#options;
    const [file, forced, raft] = [this.#file, this.#forced, this.#raft];
    if (file === undefined || forced === undefined || raft === undefined) {
      throw new ClusterError('INTERNAL', { message: 'not opened' });
    }
    const { state_provider: config, fencing_ttl: ttl } = topology.failover;
    const mode = effectiveMode(topology, replicaSetUuid);
    const provider = mode === 'stateful' && config !== undefined ? openProvider(config) : undefined;
    const access = { config, renewals: config && openRenewals?.(config) };
    const first = access.renewals;
    const renewals: LeaseRenewals | undefined = first && {
      start: (target) => (access.renewals ?? first).start(target),
    };
    const tasks = new TaskRegistry(logger, onFatal);
    const ttlMs = ttl * 1000;
    const shared = {
      ...this.#options,
      replicaSetUuid,
      file,
      changes: this.#changes,
      forced,
      losses: this.#losses,
      grants: this.#grants,
      processMark: this.#ownership.mark,
      standsAside: () => this.#standsAside,
      isAfterModeChange: (this.#mode ?? mode) !== mode,
      isModeChanging: () => this.#isModeChanging(topology.failover.mode),
      onChange: () => {
        this.#observeTerm();
        this.#updateObserved();
        notify(this.#listeners);
      },
      onLeadersChange: () => {
        if (this.#updateObserved()) notify(this.#listeners);
        notify(this.#leadersListeners);
      },
    };
    const engine =
      provider === undefined
        ? this.#withoutProvider(mode, { ...shared, raft })
        : new StatefulLeadership({ ...shared, provider, renewals, ttlMs });
    this.#running = { key, engine, tasks, provider, access, ttlMs };
    this.#mode = mode;
    tasks.run('leadership', (signal) => engine.run(signal));
    tasks.run('warn of lost writes', (signal) => this.#losses.run(signal));
    tasks.run('granted peer leases', (signal) => this.#grants.run(signal));
  }

  #checkProof(isNeeded: boolean): void {
    this.#needsProof = isNeeded;
    const standsAside = isNeeded && !this.#ownership.isProven;
    if (standsAside === this.#standsAside) return;
    this.#standsAside = standsAside;
    this.wake();
    this.#updateObserved();
    notify(this.#listeners);
  }

  /** Returns whether the observed leader has changed. */
  #updateObserved(): boolean {
    const [before, now] = [this.#observed, this.#standsAside ? this.#otherLeader() : undefined];
    this.#observed = now;
    return before?.leader !== now?.leader || before?.term !== now?.term;
  }

  /** Heartbeats go to the configured address, so without a state provider only gossip names the leader. */
  #otherLeader(): LeaderInTerm | undefined {
    const { membership, identity } = this.#options;
    const [topology, set] = [this.#topology, this.#replicaSetUuid];
    if (topology === undefined || set === undefined) return undefined;
    const known =
      this.#mode === 'stateful'
        ? this.leaderOf(set)
        : gossipedLeader(membership?.entries() ?? [], topology, set);
    if (known === undefined || known.uuid === identity.uuid || known.term < 1) return undefined;
    return { leader: known.uuid, term: known.term };
  }

  #observeTerm(): void {
    const reason = this.#running?.engine.termReason?.() ?? this.#file?.last?.reason;
    this.#termStarts?.observe(this.current(), reason);
  }

  #isOtherStore(config: StateProviderConfig | undefined): boolean {
    const running = this.#running;
    return running?.provider !== undefined && !isSameStore(running.access.config, config);
  }

  /**
   * Makes the state provider client use new endpoints or credentials for the same store. The leader keeps its lease.
   */
  #changeAccess(config: StateProviderConfig | undefined): void {
    const running = this.#running;
    if (running?.provider === undefined || config === undefined) return;
    if (JSON.stringify(config) === JSON.stringify(running.access.config)) return;
    running.provider.reconfigure?.(config);
    running.access.config = config;
    running.access.renewals = this.#options.openRenewals?.(config);
  }

  /**
   * Refuses to promise a term while a config change is moving the cluster to another state provider store. Otherwise
   * one coordinator on the old store and one on the new store could each appoint a leader for the same term.
   *
   * The refusal prevents that as follows:
   * 1. Every instance prepares the config change before any instance commits it.
   * 2. From then on, an instance refuses to promise until it has switched to the new store.
   * 3. The first appointment in the new store needs a promise from every member, so it waits until all have switched.
   */
  #refuseWhileMoving(): void {
    const coming = this.#options.comingConfigs?.() ?? [];
    if (!coming.some((config) => config && this.#isOtherStore(stateProviderOf(config)))) return;
    throw new ClusterError('STATE_FORBIDS', { message: 'The state provider is being changed.' });
  }

  #isModeChanging(from: FailoverMode): boolean {
    const coming = this.#options.comingConfigs?.() ?? [];
    return coming.some((config) => (failoverModeOf(config) ?? from) !== from);
  }

  #withoutProvider(
    mode: FailoverMode,
    shared: Omit<EventualLeadershipOptions & RaftLeadershipOptions, 'membership'>,
  ): LeadershipEngine {
    const { membership } = this.#options;
    if (mode === 'raft') return new RaftLeadership({ ...shared, membership });
    if (mode !== 'eventual') return new DisabledLeadership({ ...shared, membership });
    if (membership !== undefined) return new EventualLeadership({ ...shared, membership });
    throw new ClusterError('INTERNAL', {
      message: 'failover mode eventual needs gossip, which is not running',
    });
  }

  /**
   * Stops the engine before one in `mode` starts. If the mode changes, a switchover is useless, because the successor
   * is leaving the old mode too. The WAL is drained instead, so that the new mode compares final positions.
   */
  async #stopFor(mode: FailoverMode, own: Server | undefined): Promise<void> {
    if ((this.#mode ?? mode) === mode || own?.disabled !== false) return this.#stop();
    const { storage } = this.#options;
    try {
      await storage.freeze();
      await this.#stop({ switchesOver: false });
      // A follower may have received more rows until its engine stopped.
      await storage.freeze();
    } finally {
      storage.thaw();
    }
  }

  async #stop({ switchesOver } = { switchesOver: true }): Promise<void> {
    const running = this.#running;
    if (running === undefined) return;
    const { clock } = this.#options;
    const ended = new AbortController();
    // Releasing the lease has a time limit, so that an unresponsive state provider cannot keep the process from
    // exiting. A lease that was not released simply expires.
    const patience = clock.sleep(3 * running.ttlMs, ended.signal).catch(() => undefined);
    await Promise.race([running.engine.release(running.tasks.signal, switchesOver), patience]);
    ended.abort();
    this.#running = undefined;
    this.#stopped = running.engine;
    await running.tasks.close();
    await running.provider?.close();
    notify(this.#listeners);
    notify(this.#leadersListeners);
  }

  async #promise(body: Request<'promise'>): Promise<PromiseReport> {
    const { replicaSetUuid, term } = body;
    this.#assertOwn(replicaSetUuid);
    const engine = this.#running?.engine;
    if (engine === undefined) throw new ClusterError('STATE_FORBIDS');
    this.#refuseWhileMoving();
    const { position, promisedTerm, logIncarnation } = await this.#grants.promise(
      async (grant) => (await engine.isGrantOver?.(grant)) ?? false,
      async () => {
        this.#refuseWhileMoving();
        engine.promising(term);
        return this.#options.storage.promise(term);
      },
    );
    const last = this.#file?.last;
    const keptFolder = this.#options.storage.keptFolder?.();
    return {
      // While a snapshot is being copied, the rows are not a consistent state. The instance then reports an empty
      // position, so that it is not preferred as leader.
      position: this.#options.storage.progress().isComplete ? position : BEFORE_ALL,
      promisedTerm,
      logIncarnation,
      ...(keptFolder !== undefined && { keptFolder }),
      ...(last === undefined
        ? {}
        : { lastInSync: { term: last.term, leader: last.leader, inSync: last.inSync } }),
    };
  }

  async #grant(body: Request<'grant'>): Promise<GrantAnswer> {
    const { replicaSetUuid, ...request } = body;
    this.#assertOwn(replicaSetUuid);
    const answer = await this.#running?.engine.grant?.(request);
    return answer ?? { kind: 'refused', reason: 'it has no state provider' };
  }

  async #endGrant(body: Request<'endGrant'>): Promise<Record<string, never>> {
    const { replicaSetUuid, ...end } = body;
    this.#assertOwn(replicaSetUuid);
    await this.#grants.end(end);
    return {};
  }

  async #report(body: Request<'report'>): Promise<MemberReport & PositionReport> {
    const { replicaSetUuid, probe } = body;
    this.#assertOwn(replicaSetUuid);
    if (probe) await this.#running?.engine.probe?.();
    const { identity, storage } = this.#options;
    const { position, promisedTerm, logIncarnation } = storage.report();
    const seat = { uuid: identity.uuid, incarnation: logIncarnation };
    const current = this.current();
    const { isComplete } = storage.progress();
    const ledLast = isComplete && hasLedLast(this.#file?.last, seat, promisedTerm);
    const leads = current.kind === 'leader' ? { leads: current.term } : {};
    const isReady = this.#options.isReady?.() ?? true;
    // An instance that is still copying a snapshot reports an empty position, so that it is not preferred as leader.
    const rows = isComplete ? position : BEFORE_ALL;
    const configVersion = this.#options.configVersion?.() ?? 0;
    return {
      seat,
      position: rows,
      promisedTerm,
      ledLast,
      isReady,
      configVersion,
      ...leads,
      mode: this.#mode,
    };
  }

  /**
   * Handles the leader's request to prepare for a switchover, and reports this instance's WAL position. If this
   * instance already has all of the leader's rows, the reply also has the values for its future lease record, which the
   * leader will store.
   */
  async #prepare(body: Request<'prepare'>): Promise<PrepareReport> {
    const { replicaSetUuid, term, position } = body;
    const report = await this.#report({ replicaSetUuid, probe: false });
    const isThere = comparePositions(report.position, position) >= 0 && report.promisedTerm < term;
    const lease = isThere ? this.#running?.engine.prepare?.(term) : undefined;
    return lease === undefined ? report : { ...report, lease };
  }

  async #switchover(body: Request<'switchOver'>): Promise<KnownLeader> {
    const { replicaSetUuid, to, reason } = body;
    this.#assertOwn(replicaSetUuid);
    if (to !== undefined) await this.#options.checkSuccessor?.(to, reason);
    try {
      return await this.switchOver(to, reason);
    } catch (error) {
      if (!isProviderTrouble(error) || error instanceof ClusterError) throw error;
      throw new ClusterError('PROVIDER_UNAVAILABLE', {
        message:
          'The state provider does not respond, so the leader is unchanged. Try again when it is available.',
        cause: error,
      });
    }
  }

  async #take(body: Request<'take'>): Promise<KnownLeader> {
    const { replicaSetUuid, ...request } = body;
    this.#assertOwn(replicaSetUuid);
    const taken = await this.#running?.engine.take?.(request);
    if (taken !== undefined) return taken;
    throw new ClusterError('STATE_FORBIDS', {
      message:
        'The failover mode of this instance does not accept leadership directly from a peer.',
    });
  }

  async #appointed(body: Request<'appointed'>): Promise<Record<string, never>> {
    const { replicaSetUuid, ...told } = body;
    this.#assertOwn(replicaSetUuid);
    await this.#running?.engine.appointed?.(told);
    return {};
  }

  async #delegate(method: string, body: unknown): Promise<unknown> {
    this.#assertProven();
    const handle = this.#running?.engine.handlers?.().get(method);
    if (handle !== undefined) return handle(body);
    throw new ClusterError('STATE_FORBIDS', {
      message:
        'This instance does not take part in elections, because its failover mode is not "raft".',
    });
  }

  /** A copy may run at the address of another member, whose promise or vote the caller would take its response for. */
  #assertProven(): void {
    if (!this.#standsAside) return;
    throw new ClusterError('STATE_FORBIDS', { message: `The request is rejected: ${UNPROVEN}.` });
  }

  #assertOwn(replicaSetUuid: string): void {
    this.#assertProven();
    if (replicaSetUuid === this.#replicaSetUuid) return;
    const { nameOf = String } = this.#options;
    throw new ClusterError('NOT_FOUND', {
      message: `This instance belongs to replica set ${nameOf(this.#replicaSetUuid ?? 'none')}, not to ${nameOf(replicaSetUuid)}.`,
      field: 'replicaSetUuid',
    });
  }
}

function notify(listeners: ReadonlySet<() => void>): void {
  for (const listener of listeners) listener();
}
