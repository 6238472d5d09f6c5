/** Sets up the machines, config and backup destination of the backup scenario. The last replica set joins later. */
import type { BackupService } from '../../../runtime/src/backup/backup-service.ts';
import type { BucketRange, Topology } from '../../../runtime/src/contract/cluster-config.ts';
import type { KnownLeader } from '../../../runtime/src/failover/leadership-engine.ts';
import { assert } from '../../../runtime/src/foundation/assert.ts';
import { Exclusive } from '../../../runtime/src/foundation/async/exclusive.ts';
import { SimulatedNetwork } from '../../../runtime/src/test-doubles/simulated/simulated-peers.ts';
import { SimulatedStore } from '../../../runtime/src/test-doubles/simulated/simulated-store.ts';
import type { BankRouter } from '../../bank/bank-clients.ts';
import { BankProcess } from '../buckets/bank-process.ts';
import { simulatedBankRouter } from '../buckets/simulated-bank-router.ts';
import { type ClusterWorld, Machine, type ProcessParts } from '../cluster/cluster-machine.ts';
import { stream } from '../cluster/cluster-script.ts';
import {
  appointedLeader,
  instanceUuid,
  reachedByUuid,
  setUuid,
  topologyOf,
} from '../cluster/cluster-topology.ts';
import { SimulatedDestination } from '../world/machine/simulated-destination.ts';
import type { BackupBug } from './backup-bugs.ts';
import { BackupProcess } from './backup-process.ts';
import { type BackupScript, backupFocus, FIRST_SETS } from './backup-script.ts';
import type { RunReport } from './run-report.ts';
import { SimulatedConfig } from './simulated-config.ts';

export interface BackupClusterOptions {
  readonly seed: number;
  readonly script: BackupScript;
  readonly bug: BackupBug | undefined;
  readonly copiesWritable: boolean;
  readonly report: RunReport;
}

export const BUCKETS = 12;
const POLL_MS = 50;

const assignment: readonly BucketRange[] = Array.from({ length: FIRST_SETS }, (_, set) => ({
  replicaset_uuid: setUuid(set),
  first: (set * BUCKETS) / FIRST_SETS + 1,
  last: ((set + 1) * BUCKETS) / FIRST_SETS,
}));

export class BackupCluster {
  readonly network: SimulatedNetwork;
  readonly store = new SimulatedStore();
  readonly destination: SimulatedDestination;
  readonly config: SimulatedConfig;
  /** The machines and replica sets in the committed config. Both lists grow at the scale-out. */
  readonly members: Machine[];
  readonly sets: string[] = assignment.map(({ replicaset_uuid: uuid }) => uuid);
  readonly #options: BackupClusterOptions;
  /**
   * The topology that failover and routing use. It includes the last replica set from the start, but that replica set
   * has no leader until the scale-out adds it to the config.
   */
  readonly #topology: Topology;
  readonly #machines: readonly Machine[];
  readonly #processes = new Map<Machine, BackupProcess>();
  readonly #changing = new Exclusive();

  constructor(options: BackupClusterOptions) {
    const { seed, script, report } = options;
    const { clock } = report;
    this.#options = options;
    const topology = reachedByUuid(topologyOf(script.sets, backupFocus));
    this.#topology = topology;
    const comesOnce = new Set(['bucket.call']);
    this.network = new SimulatedNetwork({ clock, comesOnce, random: stream(seed, 'network') });
    this.destination = new SimulatedDestination(clock, report.count);
    this.config = new SimulatedConfig({
      ...{ clock, topology, assignment },
      random: stream(seed, 'config'),
      settings: script.settings,
    });
    const world = this.#world();
    this.#machines = script.sets.flatMap((size, set) =>
      Array.from(
        { length: size },
        (_, at) => new Machine(instanceUuid(set, at), setUuid(set), world),
      ),
    );
    this.members = this.#machines.filter(({ replicaSetUuid }) =>
      this.sets.includes(replicaSetUuid),
    );
  }

  async start(): Promise<void> {
    await this.config.commit(this.members);
    await Promise.all(this.members.map((machine) => machine.start()));
  }

  changeConfig({ addsSet }: { readonly addsSet: boolean }): Promise<void> {
    const { clock, note, count } = this.#options.report;
    return this.#changing.run(async () => {
      while (!this.members.every(({ isRunning }) => isRunning)) await clock.sleep(POLL_MS);
      const added = addsSet ? this.#machines.filter((one) => !this.members.includes(one)) : [];
      await this.config.commit([...this.members, ...added]);
      note(`config version ${this.config.changes.length}${addsSet ? ' adds a replica set' : ''}`);
      count('config changes');
      if (!addsSet) return;
      this.members.push(...added);
      this.sets.push(setUuid(FIRST_SETS));
      for (const machine of added)
        machine.start().catch((error: unknown) => this.#fail(machine, error));
    });
  }

  backupsOf(machine: Machine): BackupService {
    const process = this.#processes.get(machine);
    assert(process !== undefined, 'the machine has started');
    return process.backups;
  }

  leaderOf(replicaSetUuid: string): KnownLeader | undefined {
    return appointedLeader(this.store, replicaSetUuid);
  }

  routerOf(client: string): BankRouter {
    return simulatedBankRouter(client, {
      clock: this.#options.report.clock,
      topology: this.#topology,
      peers: this.network.peersFor(client),
      groups: {
        default: { bucket_count: BUCKETS, bootstrapped: true, assignment: [...assignment] },
      },
      leaderOf: (uuid) => this.leaderOf(uuid),
    });
  }

  #world(): ClusterWorld {
    const { seed, report } = this.#options;
    return {
      ...{ clock: report.clock, network: this.network, store: this.store },
      ...{ topology: this.#topology, bug: undefined, logMode: 'fsync' },
      randomOf: (name) => stream(seed, `machine ${name}`),
      seatsOf: (uuid) =>
        this.#machines.flatMap(({ replicaSetUuid, seat }) => (replicaSetUuid === uuid ? seat : [])),
      onTransaction: () => undefined,
      onWritable: (machine, isWritable) => {
        if (isWritable) report.note(`${machine.name} leads`);
      },
      onFatal: (machine, error) => this.#fail(machine, error),
      moreFor: (machine, parts) => this.#servicesOf(machine, parts),
    };
  }

  #servicesOf(machine: Machine, parts: ProcessParts): BackupProcess {
    const { seed, script, bug, copiesWritable, report } = this.#options;
    const bank = new BankProcess({
      ...{ machine, parts, assignment, replicaSets: this.sets },
      ...{ planting: {}, copiesWritable, count: report.count },
    });
    const stores = this.destination.storesFor(machine.name, parts.clock, machine.random);
    const skewMs = stream(seed, `clock ${machine.name}`).integer(script.skewMs + 1);
    const process = new BackupProcess({
      ...{ machine, parts, bank, config: this.config, note: report.note },
      stores: bug?.stores?.(stores) ?? stores,
      skewMs: skewMs + (bug?.skewMs ?? 0),
    });
    this.#processes.set(machine, process);
    return process;
  }

  #fail({ name }: Machine, error: unknown): void {
    this.#options.report.violate(`a service of ${name} failed: ${String(error)}`);
  }
}
