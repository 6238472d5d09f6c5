/**
 * Finds the leaders of other replica sets for an instance that has started during an outage of the state provider.
 *
 * Those leaders keep writing during the outage, but a router that has never read their appointments from the state
 * provider could not find them. So the router asks the members of each replica set who leads. The answers are used only
 * to route calls, never affect who leads, and are replaced by the appointments once those can be read.
 */
import { addressOf, leaderOrder } from '../../config/core/topology/leader-order.ts';
import type { Topology } from '../../contract/cluster-config.ts';
import type { Clock } from '../../foundation/clock.ts';
import { callPeer } from '../../net/peer-method.ts';
import type { Peers } from '../../net/peers.ts';
import type { KnownLeader } from '../leadership-engine.ts';
import { leadershipMethods } from '../peer-methods.ts';

export interface AskedLeadersOptions {
  readonly clock: Clock;
  readonly peers: Peers;
  readonly ttlMs: number;
  /** The UUID of this instance's own replica set. Only the members of other replica sets are asked for their leader. */
  readonly replicaSetUuid: string;
  readonly topology: () => Topology | undefined;
  readonly hasReadAppointments: () => boolean;
  readonly onLeadersChange: () => void;
}

/**
 * The delay before each round of asking. After a normal start, the appointments have been read from the state provider
 * within this time, so no peer is asked.
 */
const ROUND_MS = 2000;
/**
 * With more unknown leaders than this, only those are asked for that this instance has looked up. A slow state provider
 * would otherwise make every instance of a large cluster call every other, just when the cluster is short of CPU.
 */
const FEW_SETS = 8;
/** The pause after a round is at least this long for each call that it made. */
const PAUSE_PER_CALL_MS = 100;

export class AskedLeaders {
  readonly #options: AskedLeadersOptions;
  readonly #leaders = new Map<string, KnownLeader>();
  /** The replica sets whose leaders were looked up since the last round. */
  readonly #wanted = new Set<string>();

  constructor(options: AskedLeadersOptions) {
    this.#options = options;
  }

  get(replicaSetUuid: string): KnownLeader | undefined {
    if (this.#options.hasReadAppointments()) return undefined;
    this.#wanted.add(replicaSetUuid);
    return this.#leaders.get(replicaSetUuid);
  }

  /** Asks the peers for their leaders periodically, until the appointments have been read from the state provider. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, ttlMs, hasReadAppointments } = this.#options;
    // The first read of the appointments may take a third of the lease TTL.
    let pauseMs = ttlMs / 3;
    for (;;) {
      await clock.sleep(Math.max(ROUND_MS, pauseMs), signal).catch(() => undefined);
      if (signal.aborted || hasReadAppointments()) return;
      const topology = this.#options.topology();
      const calls = topology === undefined ? 0 : await this.#askRound(topology, signal);
      pauseMs = calls * PAUSE_PER_CALL_MS;
    }
  }

  /** Returns the number of calls that it made. */
  async #askRound(topology: Topology, signal: AbortSignal): Promise<number> {
    const { peers, replicaSetUuid: own, onLeadersChange } = this.#options;
    const ask = async (replicaSetUuid: string, uuid: string): Promise<void> => {
      const { leads: term } = await callPeer(
        peers,
        addressOf(topology, uuid) ?? '',
        leadershipMethods.report,
        { replicaSetUuid, probe: false },
        { timeoutMs: ROUND_MS, signal },
      );
      if (term === undefined || term <= (this.#leaders.get(replicaSetUuid)?.term ?? 0)) return;
      this.#leaders.set(replicaSetUuid, { uuid, term });
      onLeadersChange();
    };
    const unknown = Object.keys(topology.replicasets).filter(
      (set) => set !== own && !this.#leaders.has(set),
    );
    const sets =
      unknown.length > FEW_SETS ? unknown.filter((set) => this.#wanted.has(set)) : unknown;
    this.#wanted.clear();
    const calls = sets.flatMap((set) =>
      leaderOrder(topology, set).map(({ uuid }) => ask(set, uuid)),
    );
    // A member that does not respond is asked again in the next round.
    await Promise.allSettled(calls);
    return calls.length;
  }
}
