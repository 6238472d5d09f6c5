/**
 * Runs a replica set whose leader is chosen by gossip or by the config alone, with the real failover, storage and
 * replication services on a simulated network.
 *
 * In the first phase, instances stop cleanly and restart one at a time, and the failover priority changes. No
 * acknowledged row may be lost. In the second phase, processes are killed and paused and links are cut, so two
 * instances may lead at once. Even then no term may have two leaders, and every missing row must be saved in `lost/`.
 * After recovery, the instance with the highest priority must lead and all WALs must be equal.
 *
 * The failover mode `disabled` gets three more faults. The priority changes during the second phase too. A leader is
 * disabled in the config, and learns of that after the other instances. One leader dies during a switchover. In this
 * mode, no acknowledged row may be lost in either phase.
 */
import {
  type Server,
  type Topology,
  topologySchema,
} from '../../../runtime/src/contract/cluster-config.ts';
import { SimulatedNetwork } from '../../../runtime/src/test-doubles/simulated/simulated-peers.ts';
import { SimulatedStore } from '../../../runtime/src/test-doubles/simulated/simulated-store.ts';
import { SeededRandom } from '../../../runtime/src/testing/seeded-random.ts';
import { SimulatedClock } from '../../../runtime/src/testing/simulated-clock.ts';
import { type ClusterWorld, Machine, type MoreServices } from '../cluster/cluster-machine.ts';
import { RunRecord } from '../run-record.ts';
import type { Scenario, ScenarioRun } from '../scenario.ts';
import { type EventualBug, plant } from './eventual-bugs.ts';
import { EventualChecker } from './eventual-checker.ts';
import { Gossip } from './eventual-gossip.ts';
import { writeRows } from './eventual-writers.ts';

export const SET = '00000000-0000-4000-8000-000000000a00';
export const FAILOVER_TIMEOUT_MS = 1000;
const GENTLE_STEPS = 3;
const ROUGH_STEPS = 6;
const RECOVERY_MS = 20_000;
const POLL_MS = 50;

type Mode = 'eventual' | 'disabled';

export function eventualScenario(bug?: EventualBug, mode: Mode = 'eventual'): Scenario {
  return { name: mode, run: (seed) => new EventualRun(seed, mode, bug).run() };
}

class EventualRun {
  readonly #clock = new SimulatedClock({ isAlone: true });
  readonly #random: SeededRandom;
  readonly #network: SimulatedNetwork;
  readonly #machines: readonly Machine[];
  readonly #checker: EventualChecker;
  readonly #gossip: Gossip;
  readonly #cuts = new Set<string>();
  /** The instances that are preparing for a switchover, and therefore accept no new calls from routers. */
  readonly #draining = new Set<string>();
  readonly #record = new RunRecord(this.#clock);
  readonly #mode: Mode;
  #topology: Topology;
  /** The old topology of each instance that has missed a change. */
  readonly #outdated = new Map<string, Topology>();

  constructor(seed: number, mode: Mode, bug: EventualBug | undefined) {
    this.#mode = mode;
    const random = new SeededRandom(seed);
    this.#random = random;
    this.#network = new SimulatedNetwork({ clock: this.#clock, random });
    const uuids = (bug === 'one-slot' ? SAME_SLOT : UUIDS).slice(0, random.pick([2, 3, 3, 4]));
    this.#topology = topologyOf(uuids, { mode, fences: random.chance(0.5) });
    const gossip = new Gossip({
      clock: this.#clock,
      random,
      uris: uuids.map(uriOf),
      suspectMs: FAILOVER_TIMEOUT_MS,
      reaches: (a, b) => !this.#cuts.has([a, b].sort().join()),
    });
    const topology = (): Topology => this.#topology;
    const world: ClusterWorld = {
      clock: this.#clock,
      network: this.#network,
      store: new SimulatedStore(),
      bug: undefined,
      logMode: 'fsync',
      seatsOf: () => this.#machines.map(({ seat }) => seat),
      randomOf: () => random,
      onTransaction: () => undefined,
      get topology() {
        return topology();
      },
      configOf: (machine) => this.#outdated.get(machine.uuid),
      membershipFor: (machine, gate) => gossip.join(uriOf(machine.uuid), machine.uuid, gate),
      moreFor: (machine) => this.#callsOf(machine.uuid),
      ...plant(bug),
      onWritable: (machine, isWritable) => this.#checker.writable(machine, isWritable),
      onFatal: (machine, error) =>
        this.#record.violate(`a service of ${nameOf(machine.uuid)} failed: ${String(error)}`),
    };
    this.#machines = uuids.map((uuid) => new Machine(uuid, SET, world));
    this.#checker = new EventualChecker(this.#machines, this.#record);
    this.#gossip = gossip;
  }

  run(): Promise<ScenarioRun> {
    return this.#record.play(this.#story());
  }

  async #story(): Promise<void> {
    await Promise.all(this.#machines.map((machine) => this.#start(machine)));
    const [clock, record, random] = [this.#clock, this.#record, this.#random];
    writeRows({ clock, record, random, machines: this.#machines, checker: this.#checker });
    await this.#converge('at the start');
    for (let step = 0; step < GENTLE_STEPS; step++) {
      await this.#gentle();
      await this.#converge('after a planned step');
    }
    this.#checker.nothingIsMissing();
    this.#record.note('faults begin');
    for (let step = 0; step < ROUGH_STEPS; step++) await this.#rough();
    await this.#heal();
    this.#record.note('all faults have ended');
    await this.#converge('after all faults');
    this.#checker.everythingIsAccountedFor();
    if (this.#mode !== 'disabled') return;
    await this.#dieInHandover();
    // In mode `disabled`, even the faults must lose no acknowledged row. A row is acknowledged only once all in-sync
    // members have it, and an instance that may lack rows never leads.
    this.#checker.nothingIsMissing('acknowledged');
  }

  /**
   * Kills the leader during a switchover, before it learns that its successor has taken over. The old leader then
   * restarts cut off from its peers, and gets the highest failover priority again.
   */
  async #dieInHandover(): Promise<void> {
    const leader = this.#machines.find(({ isWritable }) => isWritable) as Machine;
    const next = this.#machines.find((machine) => machine !== leader) as Machine;
    await this.#prefer(next);
    while (next.process?.failover.current().kind !== 'leader') await this.#clock.sleep(1);
    leader.kill(false);
    for (const one of this.#machines) this.#cut(leader, one);
    await this.#start(leader);
    await this.#prefer(leader);
    await this.#clock.sleep(3 * FAILOVER_TIMEOUT_MS);
    this.#healCuts();
    await this.#converge('after a death in a handover');
  }

  async #start(machine: Machine): Promise<void> {
    await machine.start();
    const member = this.#gossip.members.get(uriOf(machine.uuid));
    if (machine.process !== undefined) member?.setPayload('state', 'RolesConfigured');
  }

  async #gentle(): Promise<void> {
    const machine = this.#random.pick(this.#machines);
    if (this.#random.chance(0.5)) {
      this.#record.count('planned stops');
      this.#record.note(`${nameOf(machine.uuid)} stops`);
      await machine.stop();
      await this.#clock.sleep(this.#random.fraction() * 3000);
      await this.#start(machine);
      this.#record.note(`${nameOf(machine.uuid)} has started again`);
      return;
    }
    await this.#prefer(machine);
  }

  async #prefer(machine: Machine): Promise<void> {
    this.#record.count('changes of the priority');
    this.#record.note(`${nameOf(machine.uuid)} shall lead`);
    const set = this.#topology.replicasets[SET];
    const priority = [machine.uuid, ...this.#machines.map(({ uuid }) => uuid)];
    const changed = { ...set!, failover_priority: [...new Set(priority)] };
    this.#topology = { ...this.#topology, replicasets: { [SET]: changed } };
    for (const one of this.#machines) await one.process?.failover.configure(this.#topology);
  }

  async #rough(): Promise<void> {
    const machine = this.#random.pick(this.#machines);
    const other = this.#random.pick(this.#machines);
    if (this.#mode === 'disabled') {
      await this.#preferAmongFaults(other);
      await this.#replaceLeader();
    }
    const name = nameOf(machine.uuid);
    const kind = this.#random.pick(['kill', 'pause', 'isolate', 'cut', 'wait']);
    this.#record.count(kind);
    this.#record.note(`${kind} ${name}`);
    if (kind === 'kill') {
      machine.kill(false);
      await this.#clock.sleep(this.#random.fraction() * 2500);
      await this.#start(machine);
    } else if (kind === 'pause') {
      const gate = machine.process?.gate;
      gate?.pause();
      await this.#clock.sleep(this.#random.fraction() * 4000);
      gate?.resume();
    } else if (kind === 'isolate') {
      for (const one of this.#machines) this.#cut(machine, one);
    } else if (kind === 'cut') {
      this.#cut(machine, other);
    }
    await this.#clock.sleep(this.#random.fraction() * 3000);
    if (this.#random.chance(0.4)) this.#healCuts();
  }

  /**
   * Gives `machine` the highest failover priority in half of the calls. It does nothing unless all instances are
   * reachable, because a config change requires that.
   */
  async #preferAmongFaults(machine: Machine): Promise<void> {
    const isWhole = this.#cuts.size === 0 && this.#machines.every(({ isRunning }) => isRunning);
    if (isWhole && this.#random.chance(0.5)) await this.#prefer(machine);
  }

  /**
   * Disables the leader in the config, and sometimes kills it too. The old leader learns of the change late, at a time
   * when its successor may be down.
   */
  async #replaceLeader(): Promise<void> {
    const leader = this.#machines.find(({ isWritable }) => isWritable);
    // The step is skipped during a partition, because disabling a cut-off leader may lose rows that only it has.
    if (leader === undefined || this.#cuts.size > 0) return;
    if (this.#checker.whatIsMissing(SET, leader.uuid) !== undefined) return;
    const others = this.#machines.filter((machine) => machine !== leader);
    const isLost = this.#random.chance(0.5);
    this.#record.count('leaders disabled');
    this.#record.note(`${nameOf(leader.uuid)} is disabled, and is ${isLost ? 'lost' : 'well'}`);
    if (isLost) leader.kill(false);
    this.#outdated.set(leader.uuid, this.#topology);
    await this.#disable(leader, true);
    await this.#clock.sleep(this.#random.fraction() * 4000);
    const away = isLost ? others.filter(() => this.#random.chance(0.7)) : [];
    for (const machine of away) machine.kill(false);
    await this.#start(leader);
    await this.#clock.sleep(this.#random.fraction() * 4000);
    for (const machine of away) await this.#start(machine);
    await this.#clock.sleep(this.#random.fraction() * 1000);
    this.#outdated.delete(leader.uuid);
    await leader.process?.failover.configure(this.#topology);
    await this.#enableAgain(leader, others);
  }

  async #enableAgain(leader: Machine, others: readonly Machine[]): Promise<void> {
    // The disabled instance is sometimes cut off before it learns who replaced it. The cut is skipped while that
    // instance is still the leader, because it and its successor would then both lead.
    const leads = leader.process?.failover.current().kind === 'leader';
    const isCutOff = !leads && this.#random.chance(0.3);
    if (isCutOff) for (const one of others) this.#cut(leader, one);
    await this.#clock.sleep(this.#random.fraction() * 3000);
    this.#record.note(`${nameOf(leader.uuid)} is enabled${isCutOff ? ', and is cut off' : ''}`);
    await this.#disable(leader, false);
  }

  async #disable({ uuid }: Machine, disabled: boolean): Promise<void> {
    const server = this.#topology.servers[uuid] as Server;
    const servers = { ...this.#topology.servers, [uuid]: { ...server, disabled } };
    this.#topology = { ...this.#topology, servers };
    for (const machine of this.#machines) {
      if (!this.#outdated.has(machine.uuid))
        await machine.process?.failover.configure(this.#topology);
    }
  }

  #cut(a: Machine, b: Machine): void {
    if (a === b) return;
    this.#network.cut(a.uuid, b.uuid);
    this.#cuts.add([uriOf(a.uuid), uriOf(b.uuid)].sort().join());
  }

  #healCuts(): void {
    this.#network.healCuts();
    this.#cuts.clear();
  }

  async #heal(): Promise<void> {
    this.#healCuts();
    for (const machine of this.#machines) {
      machine.process?.resume();
      await this.#start(machine);
    }
  }

  /** Waits until all instances agree that the one with the highest priority leads, and all have its rows. */
  async #converge(when: string): Promise<void> {
    const endMs = this.#clock.monotonicMs() + RECOVERY_MS;
    const first = this.#topology.replicasets[SET]?.failover_priority[0] ?? '';
    let missing: string | undefined;
    while (this.#clock.monotonicMs() < endMs) {
      await this.#clock.sleep(POLL_MS);
      missing = this.#checker.whatIsMissing(SET, first);
      if (this.#draining.has(first)) missing ??= 'its leader lets no call in';
      if (missing === undefined) return;
    }
    this.#record.violate(`${when}, ${RECOVERY_MS} ms later: ${missing}`);
  }

  #callsOf(uuid: string): MoreServices {
    this.#draining.delete(uuid);
    return {
      handlers: () => new Map(),
      run: async () => undefined,
      leadershipChanged: () => undefined,
      drain: async () => void this.#draining.add(uuid),
      letIn: () => void this.#draining.delete(uuid),
    };
  }
}

export const UUIDS = [1, 2, 3, 4].map((index) => `00000000-0000-4000-8000-0000000000a${index}`);
/**
 * In mode `eventual`, each instance derives its term numbers from its UUID, so that no two instances use the same term.
 * The first two UUIDs here yield the same numbers, which plants the bug `one-slot`. Config validation would reject
 * them in one replica set.
 */
const SAME_SLOT = [
  '00000000-0000-4000-8000-00000000027f',
  '00000000-0000-4000-8000-000000000443',
  '00000000-0000-4000-8000-0000000000a3',
  '00000000-0000-4000-8000-0000000000a4',
];

export function uriOf(uuid: string): string {
  return `i${uuid.slice(-4)}:1`;
}

function nameOf(uuid: string): string {
  return uuid.slice(-2);
}

export function topologyOf(
  uuids: readonly string[],
  { mode, fences }: { readonly mode: Mode; readonly fences: boolean },
): Topology {
  const servers = uuids.map((uuid) => {
    const uri = uriOf(uuid);
    return [uuid, { uri, http_uri: uri, alias: nameOf(uuid), replicaset_uuid: SET }] as const;
  });
  const topology = topologySchema.parse({
    servers: Object.fromEntries(servers) as unknown,
    replicasets: { [SET]: { alias: 'set', failover_priority: [...uuids] } },
    failover: {
      mode,
      failover_timeout: FAILOVER_TIMEOUT_MS / 1000,
      fencing_enabled: fences,
      fencing_timeout: 0.7,
      fencing_pause: 0.2,
    },
  });
  // In the simulated network, an instance's address is its UUID.
  const reachable = Object.entries(topology.servers).map(([uuid, server]) => [
    uuid,
    server === 'expelled' ? server : { ...server, http_uri: uuid },
  ]);
  return { ...topology, servers: Object.fromEntries(reachable) as Topology['servers'] };
}
