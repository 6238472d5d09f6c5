/**
 * Simulates a machine that runs one instance, and whose disk outlives the instance's processes. Each process runs the
 * real replica set services, wired by the production class `Replica`, with a simulated clock, disk and network.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Topology } from '../../../runtime/src/contract/cluster-config.ts';
import type { InstanceIdentity } from '../../../runtime/src/contract/identity.ts';
import type { InstanceStateName } from '../../../runtime/src/contract/instance-status.ts';
import type { Seat } from '../../../runtime/src/contract/provider-records.ts';
import type { FailoverService } from '../../../runtime/src/failover/failover-service.ts';
import type { ReplicaSetStorage } from '../../../runtime/src/failover/replica-set-storage.ts';
import type { Clock } from '../../../runtime/src/foundation/clock.ts';
import { releaseHeld } from '../../../runtime/src/launcher/release.ts';
import type { Membership } from '../../../runtime/src/membership/membership.ts';
import type { InternalHandlers, Peers } from '../../../runtime/src/net/peers.ts';
import type { ReplicationService } from '../../../runtime/src/replication/replication-service.ts';
import type { StorageService } from '../../../runtime/src/replication/storage-service.ts';
import type {
  ProviderOutcome,
  ProviderTransaction,
} from '../../../runtime/src/state-provider/state-provider.ts';
import type { Disk } from '../../../runtime/src/storage/disk.ts';
import type { LogMode } from '../../../runtime/src/storage/wal/replica-log.ts';
import { SimulatedDisk } from '../../../runtime/src/test-doubles/simulated/simulated-disk.ts';
import type { SimulatedNetwork } from '../../../runtime/src/test-doubles/simulated/simulated-peers.ts';
import {
  type ProviderFaults,
  SimulatedStateProvider,
} from '../../../runtime/src/test-doubles/simulated/simulated-state-provider.ts';
import type { SimulatedStore } from '../../../runtime/src/test-doubles/simulated/simulated-store.ts';
import type { SeededRandom } from '../../../runtime/src/testing/seeded-random.ts';
import { recordsOf } from '../../support/records-of-provider.ts';
import type { Gate } from '../gate.ts';
import type { ClusterBug } from './bugs/cluster-bugs.ts';
import { MachineClock } from './cluster-clock.ts';
import { ClusterProcess } from './cluster-process.ts';
import type { ProviderClient } from './cluster-set.ts';

export interface ClusterWorld {
  readonly clock: Clock;
  /** Returns the random stream of the machine with this name. */
  readonly randomOf: (name: string) => SeededRandom;
  readonly network: SimulatedNetwork;
  readonly store: SimulatedStore;
  readonly topology: Topology;
  readonly logMode: LogMode;
  readonly bug: Pick<ClusterBug, 'plant' | 'tampered'> | undefined;
  readonly seatsOf: (replicaSetUuid: string) => readonly Seat[];
  readonly onTransaction: (
    by: ProviderClient,
    transaction: ProviderTransaction,
    outcome: ProviderOutcome,
  ) => void;
  readonly onWritable: (machine: Machine, isWritable: boolean) => void;
  readonly onFatal: (machine: Machine, error: unknown) => void;
  /** Returns the outdated topology that a machine still uses, or undefined if it has the current `topology`. */
  readonly configOf?: (machine: Machine) => Topology | undefined;
  /** Whether a machine with an outdated topology takes it for the latest one. */
  readonly believesOldConfig?: boolean;
  /** Creates the gossip membership of a new process. Only mode `eventual` uses it. */
  readonly membershipFor?: (machine: Machine, gate: Gate) => Membership;
  /** Plants a bug between the failover service and the storage. */
  readonly storageFor?: (storage: ReplicaSetStorage) => ReplicaSetStorage;
  /** Whether leases are renewed by threads, which keep running while the event loop is blocked. */
  readonly hasThreads?: boolean;
  readonly diskFor?: (disk: Disk) => Disk;
  /** Creates the services that a process runs in addition to the standard ones. */
  readonly moreFor?: (machine: Machine, parts: ProcessParts) => MoreServices;
}

export interface ProcessParts {
  readonly identity: InstanceIdentity;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly peers: Peers;
  readonly storage: StorageService;
  readonly failover: FailoverService;
  readonly replication: ReplicationService;
}

export interface MoreServices {
  handlers(): InternalHandlers;
  /** Runs until the process dies. */
  run(): Promise<void>;
  /** Called when the leader, or this instance's writability, may have changed. */
  leadershipChanged(): void;
  /**
   * `drain` waits for requests in progress before a switchover. `letIn` admits requests again if the switchover did not
   * happen.
   */
  drain(): Promise<void>;
  letIn(): void;
  /** Called on SIGTERM, while the process still leads. */
  beforeStop?(): Promise<void>;
}

export const CALM_PROVIDER: ProviderFaults = {
  reach: 'ok',
  delayMs: 5,
  loseRequest: 0,
  loseReply: 0,
};

const RELEASE_LIMIT_MS = 10_000;

export class Machine {
  readonly uuid: string;
  readonly replicaSetUuid: string;
  readonly disk: SimulatedDisk;
  readonly world: ClusterWorld;
  readonly random: SeededRandom;
  clock: MachineClock;
  process: ClusterProcess | undefined;
  /** The state that the instance reports in its status. */
  state: InstanceStateName = 'RolesConfigured';
  incarnation = 0;
  logIncarnation = 1;
  #clients: SimulatedStateProvider[] = [];
  #providerFaults: ProviderFaults = CALM_PROVIDER;
  #hasCalmProvider = true;
  #providerChangedMs = Number.NEGATIVE_INFINITY;

  constructor(uuid: string, replicaSetUuid: string, world: ClusterWorld) {
    this.uuid = uuid;
    this.replicaSetUuid = replicaSetUuid;
    this.world = world;
    this.random = world.randomOf(this.name);
    this.disk = new SimulatedDisk({ clock: world.clock, random: this.random });
    this.clock = this.#boot();
  }

  /** A short name such as `a1`, the first machine of the first replica set. */
  get name(): string {
    return this.uuid.slice(-2);
  }

  get seat(): Seat {
    return { uuid: this.uuid, incarnation: this.logIncarnation };
  }

  /** Whether the machine has a process that is neither paused nor dead. */
  get isRunning(): boolean {
    return this.process?.gate.isOpen === true;
  }

  get latestKnownTopology(): Topology {
    const { believesOldConfig = false, configOf, topology } = this.world;
    return (believesOldConfig ? configOf?.(this) : undefined) ?? topology;
  }

  get reachesProvider(): boolean {
    return this.#providerFaults.reach === 'ok';
  }

  get hasCalmProvider(): boolean {
    return this.#hasCalmProvider;
  }

  /** How long the connection to the state provider has been free of faults. */
  get providerCalmMs(): number {
    return this.hasCalmProvider ? this.world.clock.monotonicMs() - this.#providerChangedMs : 0;
  }

  get isWritable(): boolean {
    return this.isRunning && this.process?.served.isWritable === true;
  }

  async start(): Promise<void> {
    if (this.process !== undefined) return;
    this.incarnation++;
    const process = new ClusterProcess(this);
    this.process = process;
    await process.start();
  }

  /** Opens a state provider client that is subject to this machine's provider faults. */
  openProvider(clock: Clock, deliver: () => Promise<void>): SimulatedStateProvider {
    const { store, clock: network, onTransaction, bug } = this.world;
    const by = { uuid: this.uuid, incarnation: this.incarnation };
    const client = new SimulatedStateProvider({
      store,
      clock,
      random: this.random,
      network,
      deliver,
      onTransaction: (transaction, outcome) => {
        const pausedMs = this.incarnation === by.incarnation ? (this.process?.pausedMs ?? 0) : 0;
        onTransaction({ ...by, pausedMs }, transaction, outcome);
      },
      ...(bug?.tampered && { tampered: bug.tampered }),
    });
    Object.assign(client.faults, this.#providerFaults);
    this.#clients.push(client);
    return client;
  }

  setProviderFaults(faults: Partial<ProviderFaults>): void {
    this.#providerFaults = { ...CALM_PROVIDER, ...faults };
    this.#hasCalmProvider = isDeepStrictEqual(this.#providerFaults, CALM_PROVIDER);
    this.#providerChangedMs = this.world.clock.monotonicMs();
    for (const client of this.#clients) Object.assign(client.faults, this.#providerFaults);
  }

  breakWatches(): void {
    for (const client of this.#clients) client.breakWatches();
  }

  /**
   * Simulates `kill -9` of the instance's process, which loses no written data. If the launcher (its parent process)
   * survives, it releases the dead process's leader leases and coordinator lock.
   */
  kill(launcherLives: boolean): void {
    const process = this.#end();
    this.disk.unmount();
    if (process !== undefined && launcherLives) this.#release(process);
  }

  /**
   * Reboots the machine. If the WAL is written without fsync, a reboot can lose rows, so the instance then no longer
   * counts as in sync.
   */
  reboot(): void {
    this.#end();
    this.disk.crash();
    if (this.world.logMode === 'write') this.logIncarnation++;
    this.clock = this.#boot();
  }

  /** Simulates SIGTERM. The process gives up leadership while followers can still replicate from it, then exits. */
  async stop(): Promise<void> {
    const { process } = this;
    if (process === undefined) return;
    await process.close();
    if (this.process === process) this.kill(true);
  }

  #end(): ClusterProcess | undefined {
    const { process } = this;
    this.process = undefined;
    this.#clients = [];
    this.world.network.close(this.uuid);
    process?.kill();
    return process;
  }

  #release({ held }: ClusterProcess): void {
    const { clock } = this.world;
    const provider = this.openProvider(clock, () => Promise.resolve());
    const holder = { provider: null, holder: this.uuid, incarnation: this.incarnation, ...held };
    releaseHeld(holder, { records: recordsOf(provider), clock, limitMs: RELEASE_LIMIT_MS }).then(
      () => provider.close(),
      (error: unknown) => this.world.onFatal(this, error),
    );
  }

  #boot(): MachineClock {
    const { clock } = this.world;
    const { random } = this;
    // An instance waits for the TTL plus 10% before it treats another instance's lease as expired. That is safe only if
    // the clock rates of any two machines differ by less than 10%, so the rates are kept within that range.
    const rate = 0.955 + random.fraction() * 0.09;
    return new MachineClock(clock, rate, random.fraction() * 1e6);
  }
}
