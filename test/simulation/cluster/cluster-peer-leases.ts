/**
 * Checks the rules of peer leases, which followers grant their leader during a state provider outage. Another checker
 * verifies that there are never two leaders.
 */
import { isDeepStrictEqual } from 'node:util';
import { sameInSyncEntry } from '../../../runtime/src/replication/core/in-sync-entries.ts';
import { CALM_NETWORK } from '../../../runtime/src/test-doubles/simulated/simulated-peers.ts';
import type { Machine } from './cluster-machine.ts';
import type { ClusterScript } from './cluster-script.ts';
import type { ClusterChecker, SimulatedSet } from './cluster-set.ts';

interface Seen {
  /** The time since which the machine has run without a pause and without state provider faults. */
  readonly fineSinceMs: number | undefined;
  readonly awaySinceMs: number | undefined;
}

/**
 * A leader that is cut off from the state provider must be replaced if an in-sync member can reach the provider. This
 * is how many lease TTLs the leader may keep leading first. It allows for one last lease, clock drift and slow calls.
 */
const PATIENCE_TTLS = 2.5;

/**
 * Checks that a leader that is cut off from the state provider does not keep leading on peer leases for long, if an
 * in-sync member can reach the provider. Such a leader could never change its in-sync set, so it must be replaced.
 */
export class PeerLeaseChecker implements ClusterChecker {
  readonly #set: SimulatedSet;
  readonly #seen = new Map<Machine, Seen>();
  #led: { readonly by: Machine | undefined; readonly sinceMs: number } = {
    by: undefined,
    sinceMs: 0,
  };

  constructor(set: SimulatedSet) {
    this.#set = set;
  }

  moment(writable: readonly Machine[]): void {
    const { machines, violate } = this.#set;
    for (const machine of machines) this.#look(machine);
    const [first] = writable;
    const nowMs = this.#set.clock.monotonicMs();
    if (this.#led.by !== first) this.#led = { by: first, sinceMs: nowMs };
    // A new leader is not checked yet. After a switchover, it can lead for a while on the lease that it was handed,
    // without using peer leases.
    if (nowMs - this.#led.sinceMs <= this.#patienceMs) return;
    const leader = writable.find((machine) => this.#isLong(machine, 'awaySinceMs'));
    const current = leader?.process?.failover.current();
    if (leader === undefined || current?.kind !== 'leader') return;
    const reader = machines.find(
      (other) =>
        this.#isLong(other, 'fineSinceMs') &&
        current.inSync.some((seat) => sameInSyncEntry(seat, other.seat)),
    );
    if (reader !== undefined) {
      violate(`${leader.name} leads without the provider, ${reader.name} reads it`);
    }
  }

  #look(machine: Machine): void {
    const nowMs = this.#set.clock.monotonicMs();
    const seen = this.#seen.get(machine);
    const isFine = machine.isRunning && machine.hasCalmProvider;
    this.#seen.set(machine, {
      fineSinceMs: isFine ? (seen?.fineSinceMs ?? nowMs) : undefined,
      awaySinceMs: machine.reachesProvider ? undefined : (seen?.awaySinceMs ?? nowMs),
    });
  }

  #isLong(machine: Machine, since: keyof Seen): boolean {
    const sinceMs = this.#seen.get(machine)?.[since] ?? Number.POSITIVE_INFINITY;
    return this.#set.clock.monotonicMs() - sinceMs > this.#patienceMs;
  }

  get #patienceMs(): number {
    const [machine] = this.#set.machines;
    return PATIENCE_TTLS * 1000 * (machine?.world.topology.failover.fencing_ttl ?? 0);
  }
}

/** Returns whether total state provider outages are the only fault, in which case no write to a leader may fail. */
export function isOnlyProviderAway({ events, network }: ClusterScript): boolean {
  return isDeepStrictEqual(network, CALM_NETWORK) && events.every(({ kind }) => kind === AWAY);
}

export const AWAY = 'provider-away';
