/**
 * Carries out an administrator's request to promote instances to leader. The service can run on any instance. If a
 * replica set has a writable leader, that leader is asked to switch over. Otherwise the active failover coordinator is
 * asked to appoint the new leader. The service then waits until the new leader accepts writes.
 *
 * A request can cover several replica sets, and all of it is checked against the config before anything is changed.
 */

import { addressOf } from '../config/core/topology/leader-order.ts';
import { nameIn } from '../config/core/topology/names.ts';
import type { Topology } from '../contract/cluster-config.ts';
import { type InstanceStatus, instanceStatusSchema } from '../contract/instance-status.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import { instanceMethods } from '../membership/peer-methods.ts';
import type { PeerInput, PeerMethod, PeerReply } from '../net/peer-method.ts';
import { callPeer } from '../net/peer-method.ts';
import { PeerError, type Peers } from '../net/peers.ts';
import { CoordinatorSearch } from './coordinator/coordinator-search.ts';
import { checkPromotion, type WantedLeader } from './core/check-promotion.ts';
import { findRelay } from './give-way/relay.ts';
import type { KnownLeader } from './leadership-engine.ts';
import type { WritableAnswer } from './peer-methods.ts';
import { leadershipMethods, writableAnswerSchema } from './peer-methods.ts';

export interface Force {
  /** The command that forced the promotion, which is recorded in the appointment. */
  readonly command: string;
  readonly stopped: readonly string[];
}

export interface PromoteRequest {
  readonly leaders: readonly WantedLeader[];
  /**
   * If set, an instance that was not in sync may be promoted, which can discard acknowledged writes
   * (`forced-appointment.ts`).
   */
  readonly force?: Force | undefined;
}

export interface Promotion {
  readonly replicaSetUuid: string;
  readonly uuid: string;
  readonly term: number;
  /**
   * How long the replica set had no writable leader. The time counts from when the old leader stopped accepting writes
   * or, if there was no old leader, from the promotion request.
   */
  readonly withoutWritesMs: number;
}

export interface PromotionServiceOptions {
  readonly name: string;
  readonly clock: Clock;
  readonly peers: Peers;
  readonly topology: () => Topology;
  readonly leaderOf: (replicaSetUuid: string) => { readonly uuid: string } | undefined;
}

/** An instance, and the transport that reaches it. */
interface Route {
  readonly uuid: string;
  readonly peers: Peers;
}

interface LivingLeader extends Route {
  readonly status: InstanceStatus;
}

const STATUS_TIMEOUT_MS = 1000;
/** The timeout of the switchover call to the leader, which is longer than a switchover can take. */
const SWITCHOVER_TIMEOUT_MS = 15_000;
const WRITABLE_LIMIT_MS = 4000;
/**
 * The interval at which the new leader is asked whether it is writable. Faster polling would slow the new leader down
 * just when all writes are waiting for it. The interval does not affect the reported downtime, because the response
 * says how long the leader has been writable.
 */
const POLL_MS = 50;

export class PromotionService {
  readonly #options: PromotionServiceOptions;
  readonly #coordinators: CoordinatorSearch;

  constructor(options: PromotionServiceOptions) {
    this.#options = options;
    this.#coordinators = new CoordinatorSearch(options);
  }

  /**
   * Promotes the requested leaders, and returns the results in request order. If any promotion fails, it rejects with
   * the first failure after all have finished.
   */
  async promote({ leaders, force }: PromoteRequest): Promise<readonly Promotion[]> {
    const topology = this.#options.topology();
    refuseMode(topology, force);
    for (const wanted of leaders) checkPromotion(topology, wanted);
    const outcomes = await Promise.allSettled(
      leaders.map((wanted) => this.#promote(topology, wanted, force)),
    );
    const failed = outcomes.find((outcome) => outcome.status === 'rejected');
    if (failed !== undefined) throw describePartly(failed.reason, leaders, outcomes);
    return outcomes.flatMap((outcome) => (outcome.status === 'fulfilled' ? [outcome.value] : []));
  }

  async #promote(
    topology: Topology,
    wanted: WantedLeader,
    force: Force | undefined,
  ): Promise<Promotion> {
    const { clock } = this.#options;
    const { replicaSetUuid, to } = wanted;
    const askedMs = clock.monotonicMs();
    const old = await this.#livingLeader(topology, replicaSetUuid);
    if (old !== undefined && old.uuid === to) {
      const term = old.status.replicaSet?.term ?? 0;
      return { replicaSetUuid, uuid: old.uuid, term, withoutWritesMs: 0 };
    }
    const leader =
      old === undefined
        ? await this.#appoint(topology, wanted, force)
        : await this.#switchOver(topology, old, to, replicaSetUuid);
    const sinceMs = await this.#writableSince(topology, leader);
    const beforeMs = old === undefined ? askedMs : await this.#refusedSince(topology, old);
    const withoutWritesMs = Math.max(0, Math.round(sinceMs - (beforeMs ?? askedMs)));
    return { replicaSetUuid, uuid: leader.uuid, term: leader.term, withoutWritesMs };
  }

  get #reason(): string {
    return `asked through ${this.#options.name}`;
  }

  /**
   * Returns the leader if it responds that it is writable, to this instance or to one of its followers. Otherwise returns
   * undefined, since it may be dead.
   */
  async #livingLeader(
    topology: Topology,
    replicaSetUuid: string,
  ): Promise<LivingLeader | undefined> {
    const { peers, leaderOf } = this.#options;
    const leader = leaderOf(replicaSetUuid)?.uuid;
    if (leader === undefined) return undefined;
    const askThrough = async (through: Peers | undefined): Promise<LivingLeader | undefined> => {
      if (through === undefined) return undefined;
      const route = { uuid: leader, peers: through };
      const answer = await this.#ask(topology, route, instanceMethods.status, {
        membership: false,
      });
      const status = instanceStatusSchema.safeParse(answer).data;
      return status && { ...route, status };
    };
    // The relay is sought at once, so that a frozen leader costs one timeout rather than two.
    const relay = findRelay(peers, topology, { replicaSetUuid, leader });
    const found = (await askThrough(peers)) ?? (await askThrough(await relay));
    return found?.status.replicaSet?.writable === true ? found : undefined;
  }

  #appoint(
    topology: Topology,
    wanted: WantedLeader,
    force: Force | undefined,
  ): Promise<KnownLeader> {
    const { mode } = topology.failover;
    if (mode !== 'stateful') {
      throw new ClusterError('NO_LEADER', {
        message: `Replica set ${nameIn(topology)(wanted.replicaSetUuid)} has no leader to switch over from. In failover mode "${mode}" its instances choose a leader themselves, so none can be appointed.`,
      });
    }
    const forced = force === undefined ? {} : { force };
    return this.#coordinators.promote(topology, { ...wanted, ...forced, reason: this.#reason });
  }

  async #switchOver(
    topology: Topology,
    old: LivingLeader,
    to: string | undefined,
    replicaSetUuid: string,
  ): Promise<KnownLeader> {
    if (to !== undefined) requireInSync(topology, old.status, to);
    const body = { replicaSetUuid, reason: this.#reason, ...(to === undefined ? {} : { to }) };
    const timeoutMs = SWITCHOVER_TIMEOUT_MS;
    const address = addressOf(topology, old.uuid) ?? '';
    return callPeer(old.peers, address, leadershipMethods.switchOver, body, { timeoutMs });
  }

  /** Waits until the new leader accepts writes, and returns when it began to, on the local clock. */
  async #writableSince(topology: Topology, leader: KnownLeader): Promise<number> {
    const { clock, peers } = this.#options;
    const endMs = clock.monotonicMs() + WRITABLE_LIMIT_MS;
    let said: WritableAnswer | undefined;
    while (clock.monotonicMs() < endMs) {
      await clock.sleep(POLL_MS);
      said = await this.#writable(topology, { uuid: leader.uuid, peers });
      if (said?.writable === true && said.term >= leader.term) {
        return clock.monotonicMs() - said.forMs;
      }
    }
    const why = said === undefined ? 'it does not answer' : 'it does not accept writes yet';
    throw new ClusterError('PROMOTION_PENDING', {
      message: `Instance ${nameIn(topology)(leader.uuid)} was appointed in term ${leader.term}, but after ${WRITABLE_LIMIT_MS / 1000} s ${why}. Check its status and issues.`,
      details: { ...leader },
    });
  }

  async #refusedSince(topology: Topology, route: Route): Promise<number | undefined> {
    const said = await this.#writable(topology, route);
    if (said === undefined || said.writable) return undefined;
    return this.#options.clock.monotonicMs() - said.forMs;
  }

  async #writable(topology: Topology, route: Route): Promise<WritableAnswer | undefined> {
    const answer = await this.#ask(topology, route, leadershipMethods.writable, {});
    return writableAnswerSchema.safeParse(answer).data;
  }

  async #ask<M extends PeerMethod>(
    topology: Topology,
    { uuid, peers }: Route,
    method: M,
    body: PeerInput<M>,
  ): Promise<PeerReply<M> | undefined> {
    const address = addressOf(topology, uuid);
    if (address === undefined) return undefined;
    return callPeer(peers, address, method, body, { timeoutMs: STATUS_TIMEOUT_MS }).catch(
      (error: unknown) => {
        if (error instanceof PeerError || error instanceof ClusterError) return undefined;
        throw error;
      },
    );
  }
}

function refuseMode({ failover }: Topology, force: Force | undefined): void {
  const { mode, state_provider: provider } = failover;
  if (mode === 'disabled') {
    throw new ClusterError('STATE_FORBIDS', {
      message:
        'Failover is disabled, so instances cannot be promoted: the leader is the first instance in failover_priority. Change that list, or use mode "stateful".',
    });
  }
  if (mode === 'stateful' && provider === undefined) {
    throw new ClusterError('STATE_FORBIDS', {
      field: 'failover.state_provider',
      message: 'No state provider is configured: name the etcd or stateboard in the topology.',
    });
  }
  if (force !== undefined && mode !== 'stateful') {
    throw new ClusterError('STATE_FORBIDS', {
      field: 'force',
      message: `A promotion can be forced only in failover mode "stateful", not in "${mode}".`,
    });
  }
}

/**
 * Throws if the instance to promote (`to`) is not in the in-sync set, with an error that says how far behind it is.
 * This check runs before the switchover, so that the leader does not freeze writes in vain.
 */
function requireInSync(topology: Topology, leader: InstanceStatus, to: string): void {
  const view = leader.replicaSet;
  if (view === null || view.inSync.includes(to)) return;
  const server = topology.servers[to];
  const name = server === undefined || server === 'expelled' ? to : `${server.alias} (${to})`;
  const follower = view.followers.find(({ uuid }) => uuid === to);
  const how =
    follower === undefined
      ? 'and has not asked its leader for rows'
      : `${follower.rowsBehind} rows behind, and asked for rows ${Math.round(follower.idleMs)} ms ago`;
  throw new ClusterError('NOT_IN_SYNC', {
    field: 'to',
    message: `Instance ${name} is not in sync, ${how}. It rejoins the in-sync set once it is running and has caught up; try again then.`,
    details: { inSync: view.inSync, ...(follower === undefined ? {} : { ...follower }) },
  });
}

/** Adds the promotions that succeeded to the error, because one request can cover several replica sets. */
function describePartly(
  reason: unknown,
  leaders: readonly WantedLeader[],
  outcomes: readonly PromiseSettledResult<Promotion>[],
): unknown {
  if (!(reason instanceof ClusterError) || leaders.length === 1) return reason;
  const promoted = outcomes.flatMap((o) => (o.status === 'fulfilled' ? [o.value] : []));
  return new ClusterError(reason.code, {
    message: `${reason.message} ${promoted.length} of the ${leaders.length} replica sets have their new leader.`,
    ...(reason.field === undefined ? {} : { field: reason.field }),
    details: { ...reason.details, promoted },
    cause: reason,
  });
}
