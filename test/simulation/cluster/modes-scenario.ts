/**
 * Changes the failover mode of a replica set again and again under writes. Each instance applies a change at its own
 * time, so the set runs two modes for a while. Some instances are briefly paused, and so lag behind. Nothing fails,
 * so no acknowledged row may be lost, and every change must end with one leader that all instances follow.
 */
import type { FailoverMode } from '../../../runtime/src/config/core/topology/effective-mode.ts';
import type { Topology } from '../../../runtime/src/contract/cluster-config.ts';
import {
  CALM_NETWORK,
  SimulatedNetwork,
} from '../../../runtime/src/test-doubles/simulated/simulated-peers.ts';
import { SimulatedStore } from '../../../runtime/src/test-doubles/simulated/simulated-store.ts';
import { SeededRandom } from '../../../runtime/src/testing/seeded-random.ts';
import { SimulatedClock } from '../../../runtime/src/testing/simulated-clock.ts';
import { EventualChecker } from '../eventual/eventual-checker.ts';
import { Gossip } from '../eventual/eventual-gossip.ts';
import { writeRows } from '../eventual/eventual-writers.ts';
import { RunRecord } from '../run-record.ts';
import type { Scenario, ScenarioRun } from '../scenario.ts';
import { type ClusterWorld, Machine } from './cluster-machine.ts';
import { reachedByUuid, setUuid, topologyOf } from './cluster-topology.ts';

const SET = setUuid(0);
const MODES: readonly FailoverMode[] = ['stateful', 'raft', 'eventual', 'disabled'];
/** The names under which a run counts its changes. */
export const MODE_CHANGES = MODES.flatMap((from) =>
  MODES.filter((to) => to !== from).map((to) => `${from} to ${to}`),
);
const CHANGES = 6;
const FAILOVER_TIMEOUT_MS = 2000;
const RECOVERY_MS = 20_000;
const POLL_MS = 50;

/** Plants the bug that an instance does not learn which mode the other members run. */
export const MODE_NOT_REPORTED: ClusterWorld['bug'] = {
  plant: () => ({
    peers: (peers) => ({
      call: async (to, method, body, options) => {
        const answer = await peers.call(to, method, body, options);
        return method === 'leadership.report' ? { ...(answer as object), mode: undefined } : answer;
      },
    }),
  }),
};

export function modesScenario(bug?: ClusterWorld['bug']): Scenario {
  return { name: 'modes', run: (seed) => new ModesRun(seed, bug).run() };
}

class ModesRun {
  readonly #clock = new SimulatedClock({ isAlone: true });
  readonly #record = new RunRecord(this.#clock);
  readonly #random: SeededRandom;
  readonly #machines: readonly Machine[];
  readonly #checker: EventualChecker;
  readonly #gossip: Gossip;
  /** The old topology of each instance that has not committed the latest change yet. */
  readonly #outdated = new Map<string, Topology>();
  #topology: Topology;

  constructor(seed: number, bug: ClusterWorld['bug']) {
    const [clock, record, random] = [this.#clock, this.#record, new SeededRandom(seed)];
    this.#random = random;
    this.#topology = inMode(reachedByUuid(topologyOf([random.pick([2, 3, 3, 4])])), 'stateful');
    const uuids = Object.keys(this.#topology.servers);
    this.#gossip = new Gossip({
      clock,
      random,
      uris: uuids,
      suspectMs: 5 * FAILOVER_TIMEOUT_MS,
      periodMs: random.pick([20, 150, 1000]),
      reaches: () => true,
    });
    const faults = { ...CALM_NETWORK, latencyMaxMs: random.pick([3, 40]) };
    const topology = (): Topology => this.#topology;
    const world: ClusterWorld = {
      clock,
      network: new SimulatedNetwork({ clock, random, faults }),
      store: new SimulatedStore(),
      bug,
      logMode: 'fsync',
      seatsOf: () => this.#machines.map(({ seat }) => seat),
      randomOf: () => random,
      onTransaction: () => undefined,
      get topology() {
        return topology();
      },
      configOf: ({ uuid }) => this.#outdated.get(uuid),
      believesOldConfig: true,
      membershipFor: ({ uuid }, gate) => this.#gossip.join(uuid, uuid, gate),
      onWritable: (machine, isWritable) => this.#checker.writable(machine, isWritable),
      onFatal: ({ name }, error) => record.violate(`a service of ${name} failed: ${String(error)}`),
    };
    this.#machines = uuids.map((uuid) => new Machine(uuid, SET, world));
    this.#checker = new EventualChecker(this.#machines, record);
  }

  run(): Promise<ScenarioRun> {
    return this.#record.play(this.#story());
  }

  async #story(): Promise<void> {
    const [clock, record, random] = [this.#clock, this.#record, this.#random];
    await Promise.all(this.#machines.map((machine) => this.#start(machine)));
    writeRows({ clock, record, random, machines: this.#machines, checker: this.#checker });
    await this.#converge('at the start');
    for (let change = 0; change < CHANGES; change++) {
      const from = this.#topology.failover.mode;
      const to = random.pick(MODES.filter((mode) => mode !== from));
      const name = `${from} to ${to}`;
      record.note(name);
      record.count(name);
      for (const { uuid } of this.#machines) this.#outdated.set(uuid, this.#topology);
      this.#topology = inMode(this.#topology, to);
      await Promise.all([this.#lag(), ...this.#machines.map((machine) => this.#apply(machine))]);
      await this.#converge(`after the change from ${name}`);
      this.#checker.nothingIsMissing(`in the change from ${name},`);
      await clock.sleep(random.pick([0, 0, 1500]));
    }
  }

  async #start(machine: Machine): Promise<void> {
    await machine.start();
    this.#gossip.members.get(machine.uuid)?.setPayload('state', 'RolesConfigured');
  }

  /** Pauses one instance for too short a time to cause a failover. */
  async #lag(): Promise<void> {
    const { process } = this.#random.pick(this.#machines);
    process?.pause();
    await this.#clock.sleep(this.#random.pick([0, 100, 300]));
    process?.resume();
  }

  async #apply(machine: Machine): Promise<void> {
    const { process } = machine;
    await this.#clock.sleep(this.#random.fraction() * this.#random.pick([10, 300, 3000]));
    await process?.gate.pass();
    this.#outdated.delete(machine.uuid);
    // An instance reports the new config version as soon as it has committed, but applies it a little later.
    await this.#clock.sleep(this.#random.fraction() * 100);
    await process?.gate.pass();
    this.#record.note(`${machine.name} applies the change`);
    await process?.failover.configure(this.#topology);
    await process?.coordinator.configure(this.#topology);
  }

  async #converge(when: string): Promise<void> {
    const endMs = this.#clock.monotonicMs() + RECOVERY_MS;
    let missing: string | undefined;
    while (this.#clock.monotonicMs() < endMs) {
      await this.#clock.sleep(POLL_MS);
      const leader = this.#machines.find(({ isWritable }) => isWritable);
      missing = this.#checker.whatIsMissing(SET, leader?.uuid ?? '');
      if (missing === undefined) return;
    }
    this.#record.violate(`${when}, ${RECOVERY_MS} ms later: ${missing}`);
  }
}

function inMode(topology: Topology, mode: FailoverMode): Topology {
  const failover = { ...topology.failover, mode, failover_timeout: FAILOVER_TIMEOUT_MS / 1000 };
  return { ...topology, failover };
}
