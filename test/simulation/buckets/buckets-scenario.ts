/**
 * Moves buckets continuously between replica sets while instances, links and leaders fail. Each bucket must have at
 * most one owner at any moment, and exactly one at the end. No client may see a bucket partially, twice, or in a stale
 * state.
 *
 * In the variant `buckets-copy`, most buckets are copied while they are writable, and more clients write to them.
 */
import type { Topology } from '../../../runtime/src/contract/cluster-config.ts';
import { SimulatedNetwork } from '../../../runtime/src/test-doubles/simulated/simulated-peers.ts';
import { SimulatedStore } from '../../../runtime/src/test-doubles/simulated/simulated-store.ts';
import type { SeededRandom } from '../../../runtime/src/testing/seeded-random.ts';
import { SimulatedClock } from '../../../runtime/src/testing/simulated-clock.ts';
import { BankClients, type BankRouter } from '../../bank/bank-clients.ts';
import type { ClusterFocus } from '../cluster/cluster-focuses.ts';
import { type ClusterWorld, Machine } from '../cluster/cluster-machine.ts';
import { type ClusterScript, readScript, stream, writeScript } from '../cluster/cluster-script.ts';
import { smallerClusters } from '../cluster/cluster-smaller.ts';
import {
  appointedLeader,
  instanceUuid,
  reachedByUuid,
  setUuid,
  topologyOf,
} from '../cluster/cluster-topology.ts';
import { ClusterFaults, planFaults, planNetwork } from '../cluster/faults/cluster-faults.ts';
import type { Scenario, ScenarioRun } from '../scenario.ts';
import { BankProcess } from './bank-process.ts';
import type { BucketBug } from './bucket-bugs.ts';
import { orderMove } from './order-move.ts';
import { OwnerChecker } from './owner-checker.ts';
import { SHELVES, ShelfClients } from './shelves.ts';
import { simulatedBankRouter } from './simulated-bank-router.ts';

const BUCKETS = 12;
const FAULTS_MS = 6000;
const RECOVERY_MS = 20_000;
const POLL_MS = 100;
const CLIENTS = { payers: 2, writers: 2, auditors: 2, surveyors: 1, movers: 1 };
const COPY_CLIENTS = { ...CLIENTS, shelvers: 6 };
const ORDER_MS = 150;

/** The faults of this scenario. None of them can lose an acknowledged write. */
const focus: ClusterFocus = {
  name: 'buckets',
  faults: [
    ...['kill', 'pod-lost', 'stop', 'reboot', 'pause', 'suspend', 'handover', 'isolate'],
    ...['cut-one-link', 'cut-from-peers', 'cut-from-provider', 'replies-lost', 'lease-lost'],
  ],
};

export function bucketsScenario(bug?: BucketBug, copiesWritable = false): Scenario {
  const clients = copiesWritable ? COPY_CLIENTS : CLIENTS;
  return {
    name: copiesWritable ? 'buckets-copy' : 'buckets',
    run: (seed, given) => {
      const script = given === undefined ? { ...plan(seed), clients } : readScript(given);
      return new BucketsRun(seed, script, bug, copiesWritable).run();
    },
    smaller: smallerClusters,
  };
}

function plan(seed: number): ClusterScript {
  const random = stream(seed, 'set-up');
  const sets = random.pick([
    [2, 2],
    [2, 2],
    [3, 2],
    [1, 2],
    [2, 1, 2],
  ]);
  const machines = sets.flatMap((size, set) =>
    Array.from({ length: size }, (_, index) => instanceUuid(set, index).slice(-2)),
  );
  return {
    sets,
    clients: CLIENTS,
    faultsMs: FAULTS_MS,
    spaces: 'plain',
    // With fsync, acknowledged writes survive a reboot.
    log: 'fsync',
    network: planNetwork(stream(seed, 'network faults')),
    events: planFaults(stream(seed, 'faults'), machines, { forMs: FAULTS_MS, focus }),
  };
}

class BucketsRun {
  readonly #seed: number;
  readonly #script: ClusterScript;
  readonly #clock = new SimulatedClock({ isAlone: true });
  readonly #network: SimulatedNetwork;
  readonly #store = new SimulatedStore();
  readonly #topology: Topology;
  readonly #sets: readonly (readonly Machine[])[];
  readonly #faults: ClusterFaults;
  readonly #clients: BankClients;
  readonly #shelves: ShelfClients | undefined;
  readonly #checker: OwnerChecker;
  readonly #violations: string[] = [];
  readonly #trace: string[] = [];
  readonly #counts: Record<string, number> = {};
  readonly #ended = new AbortController();

  constructor(
    seed: number,
    script: ClusterScript,
    bug: BucketBug | undefined,
    copiesWritable: boolean,
  ) {
    this.#seed = seed;
    this.#script = script;
    const clock = this.#clock;
    this.#topology = reachedByUuid(topologyOf(script.sets, focus));
    // A client's request travels over a connection, so it is never duplicated.
    this.#network = new SimulatedNetwork({
      clock,
      random: stream(seed, 'network'),
      comesOnce: new Set(['bucket.call']),
    });
    const world = this.#world(bug, copiesWritable);
    this.#sets = script.sets.map((size, set) =>
      Array.from({ length: size }, (_, index) => {
        return new Machine(instanceUuid(set, index), setUuid(set), world);
      }),
    );
    const telling = {
      violate: (message: string) => this.#violate(message),
      count: (what: string) => this.#count(what),
    };
    this.#faults = new ClusterFaults({
      clock,
      network: this.#network,
      store: this.#store,
      machines: this.#sets.flat(),
      ...telling,
      note: (message) => this.#note(message),
    });
    this.#clients = new BankClients({
      clock,
      bucketCount: BUCKETS,
      ...telling,
      routerOf: (client) => this.#routerOf(client),
    });
    this.#shelves = copiesWritable
      ? new ShelfClients({ clock, bucketCount: BUCKETS, ...telling })
      : undefined;
    this.#checker = new OwnerChecker({ sets: this.#sets, bucketCount: BUCKETS, ...telling });
  }

  async run(): Promise<ScenarioRun> {
    this.#story().then(
      () => this.#ended.abort(),
      (error: unknown) => this.#violate(`the run threw: ${String(error)}`),
    );
    while (!this.#ended.signal.aborted) {
      if (!(await this.#clock.next())) this.#violate('everything stands still');
      this.#checker.moment();
    }
    return {
      violations: [...this.#violations],
      trace: [...this.#trace],
      counts: { ...this.#counts },
      script: writeScript({ ...this.#script, events: [...this.#faults.played] }),
    };
  }

  #routerOf(client: string, role?: string): BankRouter {
    const group = { bucket_count: BUCKETS, bootstrapped: true, assignment: this.#ranges };
    const options = {
      clock: this.#clock,
      topology: this.#topology,
      peers: this.#network.peersFor(client),
      groups: { default: group },
      leaderOf: (uuid: string) => appointedLeader(this.#store, uuid),
    };
    return simulatedBankRouter(client, options, role);
  }

  get #ranges(): { replicaset_uuid: string; first: number; last: number }[] {
    const { sets } = this.#script;
    const share = BUCKETS / sets.length;
    return sets.map((_, set) => {
      return { replicaset_uuid: setUuid(set), first: set * share + 1, last: (set + 1) * share };
    });
  }

  #world(bug: BucketBug | undefined, copiesWritable: boolean): ClusterWorld {
    const { log, sets } = this.#script;
    return {
      clock: this.#clock,
      network: this.#network,
      store: this.#store,
      randomOf: (name) => this.#stream(`machine ${name}`),
      topology: this.#topology,
      bug: undefined,
      logMode: log,
      seatsOf: (uuid) =>
        this.#sets
          .flat()
          .flatMap(({ replicaSetUuid, seat }) => (replicaSetUuid === uuid ? seat : [])),
      onTransaction: () => undefined,
      onWritable: (machine, isWritable) => {
        if (isWritable) this.#note(`${machine.name} leads`);
      },
      onFatal: (machine, error) =>
        this.#violate(`a service of ${machine.name} failed: ${String(error)}`),
      moreFor: (machine, parts) =>
        new BankProcess({
          machine,
          parts,
          assignment: this.#ranges,
          replicaSets: sets.map((_, set) => setUuid(set)),
          copiesWritable,
          planting: bug?.plant(parts) ?? {},
          count: (reason) => this.#count(reason),
        }),
    };
  }

  async #story(): Promise<void> {
    await Promise.all(this.#sets.flat().map((machine) => machine.start()));
    await this.#clients.open();
    this.#startClients();
    const { events, network, faultsMs } = this.#script;
    await this.#faults.play(events, network, faultsMs);
    await this.#faults.heal();
    this.#note('all faults have ended');
    await this.#becomeWhole();
    await this.#shelves?.checkAll(this.#routerOf('checker of shelves', SHELVES));
    await this.#checker.end(this.#clients.notes);
  }

  #startClients(): void {
    for (const [kind, count] of Object.entries(this.#script.clients)) {
      for (let index = 1; index <= count; index++) {
        const name = `${kind}-${index}`;
        this.#runClient(kind, name).catch((error: unknown) =>
          this.#violate(`${name} broke: ${String(error)}`),
        );
      }
    }
  }

  #runClient(kind: string, name: string): Promise<void> {
    const random = this.#stream(name);
    const { signal } = this.#ended;
    if (kind === 'movers') return this.#move(random);
    if (kind === 'shelvers' && this.#shelves !== undefined)
      return this.#shelves.run(this.#routerOf(name, SHELVES), random, signal);
    return this.#clients.run({ kind, name, signal }, random);
  }

  async #move(random: SeededRandom): Promise<void> {
    const peers = this.#network.peersFor('mover');
    const sets = this.#script.sets.map((_, set) => setUuid(set));
    const mover = { peers, sets, leaderOf: (uuid: string) => appointedLeader(this.#store, uuid) };
    while (!this.#isQuiet) {
      await this.#clock.sleep(random.fraction() * 2 * ORDER_MS);
      if (await orderMove(mover, random)) this.#count('orders');
    }
  }

  #isQuiet = false;

  /** Waits until clients get responses again, all transfers have ended, and every bucket has one owner. */
  async #becomeWhole(): Promise<void> {
    const endMs = this.#clock.monotonicMs() + RECOVERY_MS;
    const before = this.#clients.answers;
    this.#isQuiet = true;
    let missing: string | undefined = 'nothing was answered';
    while (this.#clock.monotonicMs() < endMs) {
      await this.#clock.sleep(POLL_MS);
      if (this.#clients.answers < before + 50) continue;
      missing = this.#checker.whatIsMissing();
      if (missing === undefined) return;
    }
    this.#violate(`after ${RECOVERY_MS} ms without faults: ${missing}`);
  }

  #stream(purpose: string): SeededRandom {
    return stream(this.#seed, purpose);
  }

  #violate(message: string): void {
    this.#note(`VIOLATION ${message}`);
    this.#violations.push(`${this.#clock.monotonicMs().toFixed(0)} ms: ${message}`);
    this.#ended.abort();
  }

  #note(message: string): void {
    this.#trace.push(`${this.#clock.monotonicMs().toFixed(0).padStart(6)} ${message}`);
  }

  #count(what: string): void {
    this.#counts[what] = (this.#counts[what] ?? 0) + 1;
  }
}
