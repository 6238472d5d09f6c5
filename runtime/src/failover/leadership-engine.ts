/**
 * The interface that each failover mode implements. An engine decides who leads this instance's replica set: through
 * the state provider (`stateful`), by election (`raft`), from gossip (`eventual`) or from the config (`disabled`).
 */

import type { Topology } from '../contract/cluster-config.ts';
import type { Position } from '../contract/instance-status.ts';
import type { RaisedIssue } from '../contract/issues/issue-codes.ts';
import type { Appointment, Seat } from '../contract/provider-records.ts';
import type { StopWindow } from '../foundation/guards/budget.ts';
import type { InternalHandlers } from '../net/peers.ts';
import type { InSyncOutcome, Leadership } from '../replication/leadership.ts';
import type { ProviderPlace } from '../state-provider/state-provider.ts';
import type { LeaderOrigin } from './core/leader-origin.ts';
import type { GivenGrant, GrantRequest } from './core/lease/peer-lease.ts';
import type { PreparedLease } from './lease/lease-keeper.ts';
import type { GrantAnswer } from './peer-methods.ts';

export interface KnownLeader {
  readonly uuid: string;
  /** It is 0 for an instance that is presumed to lead, until gossip brings its term. */
  readonly term: number;
}

/**
 * A peer's request that this instance become the leader. The sender (`from`) is usually the current leader, which has
 * frozen its writes at `position`. In mode `disabled` it can also be the configured leader, which lacks some rows.
 */
export interface TakeRequest {
  readonly from: string;
  readonly term: number;
  readonly position: Position;
  /** True if a majority has followed the requesting leader. */
  readonly isBacked: boolean;
  /** True if the requesting leader works, and hands over for another reason than a fault. */
  readonly isPlanned?: boolean | undefined;
}

/** A stored appointment, as the coordinator or the former leader announces it to the members. */
export interface AnnouncedAppointment {
  readonly appointment: Appointment;
  readonly place: ProviderPlace;
  readonly nonce: string;
}

export interface LeadershipEngine {
  current(): Leadership;
  leaderOf(replicaSetUuid: string): KnownLeader | undefined;
  /** Returns how a replica set's leader came to lead. Modes that announce this by gossip omit this method. */
  originOf?(replicaSetUuid: string): LeaderOrigin | undefined;
  /**
   * Returns why this instance became the leader of its current term. If an engine omits this method, the reason saved
   * in `in-sync.json` is used.
   */
  termReason?(): string | undefined;
  configure(topology: Topology): Promise<void>;
  proposeInSync(inSyncEntries: readonly Seat[], reason: string): Promise<InSyncOutcome>;
  /**
   * Called when a coordinator asks this instance to promise to reject the rows of terms below `term`. Throwing refuses
   * the request, which modes without a coordinator always do.
   *
   * In mode `stateful`, a leader of a lower term normally stops leading. It refuses instead while it relies on peer
   * leases (the other members' permission to keep writing during an outage of the state provider). A leader of `term`
   * or of a higher term refuses too.
   */
  promising(term: number): void;
  switchOver(target: string | undefined, reason: string): Promise<KnownLeader>;
  /** Switches over because this leader cannot do its job. Only a mode that rejects `switchOver` needs this method. */
  giveWay?(target: string): Promise<void>;
  /** Takes over leadership at a peer's request. Modes that require an appointment or an election omit this method. */
  take?(request: TakeRequest): Promise<KnownLeader>;
  /** Rejects if the state provider does not respond to this instance. */
  probe?(): Promise<void>;
  /** Prepares a lease for `term`, because the current leader is about to hand over to this instance. */
  prepare?(term: number): PreparedLease;
  /**
   * Called when the coordinator or the former leader tells this instance about a new appointment. The state provider
   * also reports the appointment, but later, and only to instances that can reach it.
   */
  appointed?(announced: AnnouncedAppointment): Promise<void>;
  /** Returns the peer methods that only this engine serves. */
  handlers?(): InternalHandlers;
  issues(): readonly RaisedIssue[];
  /** Returns the last term that this engine knows to have possibly begun without some acknowledged rows, or 0. */
  lossyTerm(): number;
  /** See `LeadershipPort`. Mode `eventual` omits this method. */
  intactSince?(term: number): number | undefined;
  /** In mode `disabled`, returns the last term in which this process replaced another leader without a switchover, or 0. */
  takeoverTerm?(): number;
  /** Returns when stopping a starved run saves the lease. Modes without a state provider omit this method. */
  stopWindow?(): StopWindow | undefined;
  run(signal: AbortSignal): Promise<void>;
  /** Called when this process has begun or ceased to stand aside, or to suspend its renewals (`FailoverService`). */
  wake?(): void;
  /**
   * Handles the leader's request for a peer lease, which lets it keep writing during an outage of the state provider.
   * Modes without a state provider omit this method.
   */
  grant?(request: GrantRequest): Promise<GrantAnswer>;
  /** Returns whether the leader that was granted this peer lease has provably given up its lease or died. */
  isGrantOver?(grant: GivenGrant): Promise<boolean>;
  /**
   * Gives up leadership, so that the next leader does not have to wait for this one's lease to expire. It is called
   * before `run` is aborted. With `switchesOver`, a leader first tries to pass leadership to another member.
   */
  release(signal: AbortSignal, switchesOver: boolean): Promise<void>;
}
