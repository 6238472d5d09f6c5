/**
 * Requests peer leases, which are the other members' permission for the leader to keep writing while the state provider
 * does not respond.
 *
 * The leader needs grants only from the in-sync members, but it asks all instances of the replica set. A grant also
 * keeps an out-of-sync member from promising a higher term, which would force the leader to step down.
 * `failover/core/lease/peer-lease.ts` has the safety argument.
 */
import { addressOf, leaderOrder } from '../../config/core/topology/leader-order.ts';
import type { Topology } from '../../contract/cluster-config.ts';
import type { InstanceIdentity } from '../../contract/identity.ts';
import { type Seat } from '../../contract/provider-records.ts';
import { WakeUp } from '../../foundation/async/wake-up.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { PeerInput } from '../../net/peer-method.ts';
import { callPeer } from '../../net/peer-method.ts';
import type { Peers } from '../../net/peers.ts';
import type { Moment } from '../core/lease/local-lease.ts';
import {
  isOverdue,
  loneDeadline,
  overdueAfterMs,
  peerDeadline,
  type ReceivedGrant,
} from '../core/lease/peer-lease.ts';
import type { GrantAnswer } from '../peer-methods.ts';
import { leadershipMethods } from '../peer-methods.ts';
import type { LeaseStanding } from './lease-keeper.ts';

export interface PeerLeaseHolderOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly peers: Peers;
  readonly identity: InstanceIdentity;
  readonly replicaSetUuid: string;
  readonly ttlMs: number;
  /**
   * Returns the leader's view of its lease in the state provider, even if that lease has expired. Returns undefined if
   * the leader holds no lease, or has invalidated it for a switchover.
   */
  readonly standing: () => LeaseStanding | undefined;
  /**
   * Returns the members that must acknowledge writes in a term: those of the stored in-sync set, and those of any
   * change to that set that is not confirmed yet.
   */
  readonly seats: (term: number) => readonly Seat[] | undefined;
  readonly topology: () => Topology | undefined;
  /** Called whenever the result of `deadlineMs` changes for a reason other than the passing of time. */
  readonly onChange: () => void;
}

/**
 * For this fraction of the TTL after an outage of the state provider, the leader and the members that granted it peer
 * leases keep refusing to promise a new term. A coordinator may have read the expired lease record just before the
 * leader renewed it. Without the refusal, that coordinator would replace a healthy leader.
 */
const GRACE = 1 / 2;

interface Asking {
  isUnderWay: boolean;
  nextMs: number;
}

export class PeerLeaseHolder {
  readonly #options: PeerLeaseHolderOptions;
  readonly #wakeUp: WakeUp;
  readonly #grants = new Map<string, ReceivedGrant>();
  readonly #askings = new Map<string, Asking>();
  readonly #refusals = new Map<string, string>();
  #term: number | undefined;
  /**
   * Numbers the outages of the state provider, so that a delayed message about one outage is not applied to the next.
   * Between outages, it is the number of the next one. This process never reuses a number.
   */
  #round = 1;
  #hasAsked = false;
  #endedMs = Number.NEGATIVE_INFINITY;

  constructor(options: PeerLeaseHolderOptions) {
    this.#options = options;
    this.#wakeUp = new WakeUp(options.clock);
  }

  /** Makes `run` check again whether peer leases are needed. Call it when the lease changes or a renewal is sent. */
  wake(): void {
    this.#wakeUp.wake();
  }

  /** Returns until when peer leases let this instance lead the term, or -Infinity if they do not. */
  deadlineMs(term: number): number {
    const { standing, seats, ttlMs } = this.#options;
    const lease = standing();
    const union = seats(term);
    if (lease?.term !== term || union === undefined) return Number.NEGATIVE_INFINITY;
    const others = union.filter(({ uuid }) => uuid !== this.#options.identity.uuid);
    if (others.length === 0) return loneDeadline(lease.unanswered, ttlMs, this.#now());
    const grants = this.#term === term ? [...this.#grants.values()] : [];
    return peerDeadline(grants, others, ttlMs, this.#now());
  }

  /** Returns whether the lease record has expired, and this instance leads under peer leases alone. */
  isStanding(term: number): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    const lease = this.#options.standing();
    return lease?.term === term && lease.deadlineMs <= nowMs && this.deadlineMs(term) > nowMs;
  }

  /**
   * Returns until when this leader must refuse to promise a new term: while it relies on peer leases, and for a grace
   * period afterwards. A coordinator that asks in the grace period is acting on outdated information: it saw the lease
   * as expired, but the leader has since renewed it. The members that granted the peer leases refuse it too.
   */
  noPromiseUntilMs(term: number): number {
    const graceMs = this.#endedMs + GRACE * this.#options.ttlMs;
    return this.isStanding(term) ? Math.max(graceMs, this.deadlineMs(term)) : graceMs;
  }

  /** True if a renewal has been unanswered for so long that the provider may be unavailable. */
  get isInTrouble(): boolean {
    const lease = this.#options.standing();
    return lease !== undefined && this.#isInTrouble(lease);
  }

  /** Why each instance has not granted a lease, by UUID. */
  get refusals(): ReadonlyMap<string, string> {
    return this.#refusals;
  }

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const lease = this.#options.standing();
      if (lease?.term !== this.#term) this.#forget(lease?.term);
      if (lease !== undefined) this.#step(lease, signal);
      await this.#wakeUp.sleep(this.#restMs(lease), signal);
    }
  }

  #step(lease: LeaseStanding, signal: AbortSignal): void {
    if (this.#isInTrouble(lease)) {
      for (const uuid of this.#candidates(lease.term)) this.#askIfDue(uuid, lease.term, signal);
    } else if (this.#hasAsked && this.#isSafe(lease)) {
      this.#end(lease.term, signal);
    }
  }

  #isInTrouble({ unanswered: [oldest] }: LeaseStanding): boolean {
    const { clock, ttlMs } = this.#options;
    return oldest !== undefined && isOverdue(oldest.sent.monotonicMs, ttlMs, clock.monotonicMs());
  }

  /**
   * Returns whether the state provider outage is over: every renewal was answered, and the lease has more than half a
   * TTL left. With less time left, a slow state provider could let the lease expire before the next renewal.
   */
  #isSafe({ deadlineMs, unanswered }: LeaseStanding): boolean {
    const { clock, ttlMs } = this.#options;
    return unanswered.length === 0 && deadlineMs > clock.monotonicMs() + ttlMs / 2;
  }

  /**
   * Returns how long `run` may sleep before it must check again whether to request peer leases. A change of the
   * leader's lease ends the sleep early.
   */
  #restMs(lease: LeaseStanding | undefined): number {
    const { clock, ttlMs } = this.#options;
    const isIdle = lease === undefined || (lease.unanswered.length === 0 && !this.#hasAsked);
    if (isIdle) return Number.POSITIVE_INFINITY;
    const nowMs = clock.monotonicMs();
    const due = [...this.#askings.values()].flatMap(({ isUnderWay, nextMs }) =>
      isUnderWay ? [] : [nextMs],
    );
    const overdueMs = overdueAfterMs(ttlMs);
    const [oldest] = lease.unanswered;
    if (oldest !== undefined) due.push(oldest.sent.monotonicMs + overdueMs);
    const nextMs = Math.min(...due.filter((atMs) => atMs > nowMs), nowMs + overdueMs);
    return Math.max(nextMs - nowMs, 1);
  }

  /**
   * Returns the UUIDs of the instances to ask for a peer lease: every other member of the replica set, whether or not
   * it is in sync.
   */
  #candidates(term: number): ReadonlySet<string> {
    const { topology, replicaSetUuid, seats, identity } = this.#options;
    const known = topology();
    const members = known === undefined ? [] : leaderOrder(known, replicaSetUuid);
    const uuids = [...(seats(term) ?? []), ...members].map(({ uuid }) => uuid);
    return new Set(uuids.filter((uuid) => uuid !== identity.uuid));
  }

  #askIfDue(uuid: string, term: number, signal: AbortSignal): void {
    const { clock, topology } = this.#options;
    const known = topology();
    const address = known && addressOf(known, uuid);
    const asking = this.#askings.get(uuid) ?? { isUnderWay: false, nextMs: 0 };
    if (address === undefined || asking.isUnderWay || asking.nextMs > clock.monotonicMs()) return;
    this.#askings.set(uuid, asking);
    asking.isUnderWay = true;
    this.#hasAsked = true;
    void this.#ask({ uuid, address, term, round: this.#round }, signal).then((restMs) => {
      asking.isUnderWay = false;
      asking.nextMs = clock.monotonicMs() + restMs;
      this.#wakeUp.wake();
    });
  }

  /** Asks one instance for a peer lease, and resolves with the delay before that instance should be asked again. */
  async #ask(
    to: {
      readonly uuid: string;
      readonly address: string;
      readonly term: number;
      readonly round: number;
    },
    signal: AbortSignal,
  ): Promise<number> {
    const { peers, ttlMs, identity, replicaSetUuid, logger, onChange } = this.#options;
    const { uuid, address, term, round } = to;
    const body = { replicaSetUuid, term, holder: identity.uuid, round, ttlMs };
    // The time is taken before sending, so that the peer lease expires here before it expires on the grantor.
    const sent = this.#now();
    let answer: GrantAnswer;
    try {
      const options = { timeoutMs: ttlMs / 3, signal };
      answer = await callPeer(peers, address, leadershipMethods.grant, body, options);
    } catch (error) {
      logger.debug({ error, uuid }, 'a peer lease was not granted');
      answer = { kind: 'refused', reason: error instanceof Error ? error.message : '' };
    }
    // The response is ignored if the term or the state provider outage for which it was requested has ended meanwhile.
    // The responding instance may have cancelled its grant by then, and be free to promise a new term.
    if (this.#term !== term || this.#round !== round) return 0;
    if (answer.kind === 'refused') {
      this.#refusals.set(uuid, answer.reason);
      return ttlMs / 10;
    }
    this.#refusals.delete(uuid);
    if (this.#grants.size === 0) logger.warn({ term }, 'the state provider does not answer');
    this.#grants.set(uuid, { seat: answer.seat, sent });
    onChange();
    return Math.max(0, sent.monotonicMs + ttlMs / 3 - this.#now().monotonicMs);
  }

  /**
   * Stops relying on peer leases, because the state provider responds again. The instances that granted them are told
   * only after `GRACE`. Until then they keep refusing a new term to any coordinator that saw the leader's lease as
   * expired.
   */
  #end(term: number, signal: AbortSignal): void {
    const { ttlMs, identity, replicaSetUuid, logger, clock } = this.#options;
    const body = { replicaSetUuid, term, holder: identity.uuid, round: this.#round };
    const told = this.#candidates(term);
    this.#forget(term);
    this.#endedMs = clock.monotonicMs();
    logger.info({ term }, 'the state provider answers again');
    // Failed notifications are ignored. An instance that is not told that the outage has ended simply waits until the
    // peer lease that it granted expires.
    clock.sleep(GRACE * ttlMs, signal).then(
      () => Promise.allSettled([...told].map((uuid) => this.#tell(uuid, body, signal))),
      () => undefined,
    );
  }

  async #tell(
    uuid: string,
    body: PeerInput<typeof leadershipMethods.endGrant>,
    signal: AbortSignal,
  ): Promise<void> {
    const { peers, ttlMs, topology } = this.#options;
    const known = topology();
    const address = known && addressOf(known, uuid);
    if (address === undefined) return;
    await callPeer(peers, address, leadershipMethods.endGrant, body, {
      timeoutMs: ttlMs / 3,
      signal,
    });
  }

  #forget(term: number | undefined): void {
    this.#term = term;
    this.#endedMs = Number.NEGATIVE_INFINITY;
    this.#round++;
    this.#hasAsked = false;
    this.#grants.clear();
    this.#askings.clear();
    this.#refusals.clear();
  }

  #now(): Moment {
    const { clock } = this.#options;
    return { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() };
  }
}
