/**
 * Tracks the promotions that were requested from the active coordinator, until they succeed or time out.
 *
 * If the replica set's leader holds its lease, that leader is asked to switch over. Otherwise the coordinator's next
 * rounds appoint the requested instance, provided that the rules in `appointments.ts` allow it.
 */
import { addressOf } from '../../config/core/topology/leader-order.ts';
import type { Naming } from '../../config/core/topology/names.ts';
import { nameAndUuidIn } from '../../config/core/topology/names.ts';
import type { Topology } from '../../contract/cluster-config.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Logger } from '../../foundation/logger.ts';
import { callPeer } from '../../net/peer-method.ts';
import type { Peers } from '../../net/peers.ts';
import type { Decision, ReplicaSetSnapshot } from '../core/appointments.ts';
import { explainPromotion } from '../core/explain-promotion.ts';
import type { DesiredPromotion } from '../core/forced-appointment.ts';
import type { KnownLeader } from '../leadership-engine.ts';
import { leadershipMethods } from '../peer-methods.ts';
import { callTimeoutMs } from './coordinator-promises.ts';
import { switchoverTimeoutMs } from './voluntary-switchovers.ts';

export interface ManualPromotionsOptions extends Naming {
  readonly peers: Peers;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly ttlMs: number;
}

export interface PromotionRequest extends DesiredPromotion {
  readonly replicaSetUuid: string;
  readonly reason: string;
}

interface Pending {
  readonly request: PromotionRequest;
  readonly untilMs: number;
  readonly resolve: (leader: KnownLeader) => void;
  readonly reject: (error: Error) => void;
  isAsking: boolean;
}

/** What a round has decided for one replica set. */
export interface RoundOutcome {
  readonly topology: Topology;
  readonly set: ReplicaSetSnapshot;
  readonly decision: Decision;
  /** True if an appointment was stored. */
  readonly isApplied: boolean;
}

export class ManualPromotions {
  readonly #options: ManualPromotionsOptions;
  readonly #pending = new Map<string, Pending>();

  constructor(options: ManualPromotionsOptions) {
    this.#options = options;
  }

  /** Queues a promotion. Rejects if the replica set already has one pending. */
  ask(request: PromotionRequest): Promise<KnownLeader> {
    const { replicaSetUuid } = request;
    if (this.#pending.has(replicaSetUuid)) {
      const { nameOf = String } = this.#options;
      const message = `A promotion in replica set ${nameOf(replicaSetUuid)} is already in progress. Try again when it has finished.`;
      return Promise.reject(new ClusterError('STATE_FORBIDS', { message }));
    }
    const { clock, ttlMs } = this.#options;
    const untilMs = clock.monotonicMs() + promotionLimitMs(ttlMs);
    return new Promise((resolve, reject) => {
      this.#pending.set(replicaSetUuid, { request, untilMs, resolve, reject, isAsking: false });
    });
  }

  /**
   * Returns the replica set's pending promotion, if there is one. A promotion that is more than one TTL past its time
   * limit is rejected instead. A round would normally have ended it sooner, so the state provider must have been
   * unavailable. After such a delay, the requester might not want the promotion any more.
   */
  requestedFor(replicaSetUuid: string): DesiredPromotion | undefined {
    const pending = this.#pending.get(replicaSetUuid);
    if (pending === undefined) return undefined;
    const lateMs = this.#options.clock.monotonicMs() - pending.untilMs;
    if (pending.isAsking || lateMs < this.#options.ttlMs) return pending.request;
    const message = 'The state provider did not answer in time; nothing was done.';
    this.#end(pending).reject(new ClusterError('PROVIDER_UNAVAILABLE', { message }));
    return undefined;
  }

  decided(outcome: RoundOutcome, signal: AbortSignal): void {
    const { set, decision } = outcome;
    const pending = this.#pending.get(set.uuid);
    if (pending === undefined || pending.isAsking) return;
    if (decision.kind === 'appoint') {
      if (outcome.isApplied) this.#appointed(pending, set, decision);
      return;
    }
    const reason = decision.kind === 'keep' ? decision.reason : undefined;
    if (reason === 'current-leader-healthy') this.#switchOver(pending, outcome, signal);
    const isFinal =
      reason === 'force-not-needed' ||
      reason === 'force-needs-stopped' ||
      reason === 'only-as-asked';
    if (isFinal || this.#isLate(pending)) {
      const refusal = explainPromotion(set, reason, nameAndUuidIn(outcome.topology));
      this.#end(pending).reject(new ClusterError(refusal.code, { message: refusal.message }));
    }
  }

  /** Rejects all pending promotions, because this coordinator is no longer active. */
  close(error: Error): void {
    for (const pending of [...this.#pending.values()]) this.#end(pending).reject(error);
  }

  #appointed(
    pending: Pending,
    set: ReplicaSetSnapshot,
    decision: Extract<Decision, { kind: 'appoint' }>,
  ): void {
    const { leader, term } = decision.appointment;
    const { to, replicaSetUuid } = pending.request;
    const isMet = to === undefined || to === leader;
    // If the coordinator appointed someone other than the requested instance, the request normally fails below. The
    // exception is a request that arrived after the coordinator had begun to choose that leader. Such a request was not
    // considered yet, so it stays pending for the next round.
    if (!isMet && set.wish !== pending.request) return;
    const { resolve, reject } = this.#end(pending);
    if (isMet) {
      resolve({ uuid: leader, term });
      return;
    }
    const { nameOf = String } = this.#options;
    const message = `Replica set ${nameOf(replicaSetUuid)} had no leader, and instance ${nameOf(to)} did not respond or was not in sync, so ${nameOf(leader)} was appointed. Try again once ${nameOf(to)} is in sync.`;
    reject(new ClusterError('NOT_IN_SYNC', { message, details: { leader, term } }));
  }

  #switchOver(pending: Pending, outcome: RoundOutcome, signal: AbortSignal): void {
    const { request } = pending;
    const { appointment } = outcome.set;
    if (appointment === undefined) return;
    const address = addressOf(outcome.topology, appointment.leader) ?? '';
    const present = { uuid: appointment.leader, term: appointment.term };
    pending.isAsking = true;
    this.#askLeader(request, { address, present }, signal)
      .then((leader) => this.#end(pending).resolve(leader))
      .catch((error: unknown) => {
        pending.isAsking = false;
        // An unreachable leader may be about to lose its lease, so the promotion stays pending for the next rounds.
        if (!isRefusal(error) && !this.#isLate(pending)) return;
        this.#end(pending).reject(
          error instanceof ClusterError ? error : this.#unreached(present, error),
        );
      });
  }

  /** Asks the leader to switch over, and resolves with the resulting leader. */
  async #askLeader(
    { replicaSetUuid, to, reason }: PromotionRequest,
    { address, present }: { readonly address: string; readonly present: KnownLeader },
    signal: AbortSignal,
  ): Promise<KnownLeader> {
    const { peers, ttlMs } = this.#options;
    if (present.uuid === to) {
      // The instance to promote already holds the lease. But a lease stays valid for a while after its holder dies, so
      // success is reported only if that instance responds.
      await callPeer(
        peers,
        address,
        leadershipMethods.writable,
        {},
        { timeoutMs: callTimeoutMs(ttlMs), signal },
      );
      return present;
    }
    const body = { replicaSetUuid, reason, ...(to === undefined ? {} : { to }) };
    const options = { timeoutMs: switchoverTimeoutMs(ttlMs), signal };
    return callPeer(peers, address, leadershipMethods.switchOver, body, options);
  }

  #unreached({ uuid }: KnownLeader, cause: unknown): ClusterError {
    const { nameOf = String } = this.#options;
    const message = `The leader ${nameOf(uuid)} holds its lease, but does not respond to the coordinator. Check the network between them, or stop that instance.`;
    return new ClusterError('STATE_FORBIDS', { message, cause });
  }

  #isLate({ untilMs }: Pending): boolean {
    return this.#options.clock.monotonicMs() >= untilMs;
  }

  #end(pending: Pending): Pending {
    const { replicaSetUuid } = pending.request;
    // The pending entry is deleted only if it is still this promotion. A late response to a finished promotion must not
    // remove a newer promotion for the same replica set.
    if (this.#pending.get(replicaSetUuid) === pending) this.#pending.delete(replicaSetUuid);
    return pending;
  }
}

/**
 * Returns the time limit of a promotion. It is long enough for a freshly renewed lease to expire, and for the members
 * to promise a new term.
 */
export function promotionLimitMs(ttlMs: number): number {
  return 1.1 * ttlMs + 2000;
}

/**
 * Returns whether an error from the leader's switchover call makes the promotion fail. NOT_LEADER does not, because a
 * leader that responds with that code is about to be replaced, and the promotion can still succeed then.
 */
function isRefusal(error: unknown): boolean {
  return error instanceof ClusterError && error.code !== 'NOT_LEADER';
}
