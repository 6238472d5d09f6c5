/**
 * Simulates a datagram network in one process, with seeded delay, loss, duplication, reordering, and one-way or two-way
 * partitions. Each bind of a name gets a new address, as a replaced pod does, so datagrams sent to the old address are
 * lost.
 */
import type { Clock } from '../../foundation/clock.ts';
import type { Datagrams } from '../../net/datagrams.ts';
import type { SeededRandom } from '../../testing/seeded-random.ts';

export interface DatagramFaults {
  readonly latencyMinMs: number;
  readonly latencyMaxMs: number;
  readonly loss: number;
  readonly duplicate: number;
  /** The probability that a datagram is delayed for long enough that others overtake it. */
  readonly heldBack: number;
}

export const CALM_DATAGRAMS: DatagramFaults = {
  latencyMinMs: 1,
  latencyMaxMs: 3,
  loss: 0,
  duplicate: 0,
  heldBack: 0,
};

/** The longest delay of a held-back datagram, as a multiple of `latencyMaxMs`. */
const HELD_BACK = 50;

/** Draws the delay of each copy of a datagram that arrives. */
export function datagramDelays(random: SeededRandom, faults: DatagramFaults): readonly number[] {
  const { latencyMinMs, latencyMaxMs } = faults;
  const delays: number[] = [];
  for (let copies = random.chance(faults.duplicate) ? 2 : 1; copies > 0; copies--) {
    if (random.chance(faults.loss)) continue;
    const latencyMs = latencyMinMs + random.fraction() * (latencyMaxMs - latencyMinMs);
    const isHeldBack = random.chance(faults.heldBack);
    delays.push(latencyMs + (isHeldBack ? random.fraction() * HELD_BACK * latencyMaxMs : 0));
  }
  return delays;
}

interface Bound {
  readonly name: string;
  readonly address: string;
  deliver(bytes: Uint8Array, from: string): void;
}

export interface DatagramNetworkOptions {
  readonly clock: Clock;
  readonly random: SeededRandom;
  readonly faults?: DatagramFaults;
}

export class SimulatedDatagramNetwork {
  faults: DatagramFaults;
  readonly #clock: Clock;
  readonly #random: SeededRandom;
  readonly #addresses = new Map<string, string>();
  readonly #bound = new Map<string, Bound>();
  readonly #cuts = new Set<string>();
  #bindings = 0;

  constructor(options: DatagramNetworkOptions) {
    this.#clock = options.clock;
    this.#random = options.random;
    this.faults = options.faults ?? CALM_DATAGRAMS;
  }

  /** Assigns a new address to the name, and returns a socket for it. */
  bind(name: string): SimulatedDatagrams {
    this.#bindings += 1;
    const address = `10.0.0.${this.#bindings}:3301`;
    this.#addresses.set(name, address);
    return new SimulatedDatagrams(this, name, address);
  }

  listen(bound: Bound): void {
    this.#bound.set(bound.address, bound);
  }

  unbind(address: string): void {
    this.#bound.delete(address);
  }

  addressOf(name: string): string | undefined {
    return this.#addresses.get(name);
  }

  /** Cuts the link between two names in both directions. */
  cut(a: string, b: string): void {
    this.cutOneWay(a, b);
    this.cutOneWay(b, a);
  }

  cutOneWay(from: string, to: string): void {
    this.#cuts.add(`${from}|${to}`);
  }

  healCuts(): void {
    this.#cuts.clear();
  }

  transmit(from: Pick<Bound, 'name' | 'address'>, to: string, bytes: Uint8Array): void {
    for (const delayMs of datagramDelays(this.#random, this.faults))
      this.#carry(from, to, Uint8Array.from(bytes), delayMs);
  }

  #carry(
    from: Pick<Bound, 'name' | 'address'>,
    to: string,
    bytes: Uint8Array,
    delayMs: number,
  ): void {
    this.#clock.sleep(delayMs).then(
      () => {
        const bound = this.#bound.get(to);
        if (bound === undefined || this.#cuts.has(`${from.name}|${bound.name}`)) return;
        bound.deliver(bytes, from.address);
      },
      () => undefined,
    );
  }
}

export class SimulatedDatagrams implements Datagrams {
  readonly name: string;
  readonly address: string;
  readonly #network: SimulatedDatagramNetwork;
  readonly #kept = new Map<string, string>();

  constructor(network: SimulatedDatagramNetwork, name: string, address: string) {
    this.#network = network;
    this.name = name;
    this.address = address;
  }

  async send(to: string, bytes: Uint8Array): Promise<void> {
    this.#network.transmit(this, this.#resolve(to), bytes);
  }

  onDatagram(listener: (bytes: Uint8Array, from: string) => void): void {
    const { name, address } = this;
    this.#network.listen({ name, address, deliver: listener });
  }

  forget(to: string): void {
    this.#kept.delete(to);
  }

  async close(): Promise<void> {
    this.#network.unbind(this.address);
  }

  #resolve(to: string): string {
    if (/^[\d.]+:\d+$/.test(to)) return to;
    const address = this.#kept.get(to) ?? this.#network.addressOf(to);
    if (address === undefined) throw new Error(`${to} is not a known name`);
    this.#kept.set(to, address);
    return address;
  }
}
