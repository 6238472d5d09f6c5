/**
 * Simulates one process of an instance. It runs the real services, and all their timers and I/O pass through a `Gate`,
 * which holds them back to simulate a paused or killed process.
 */

import { toSection } from '../../../runtime/src/config/core/read-sections.ts';
import type { Position } from '../../../runtime/src/contract/instance-status.ts';
import { AutomaticChanges } from '../../../runtime/src/failover/automatic-changes.ts';
import type { CoordinatorService } from '../../../runtime/src/failover/coordinator/coordinator-service.ts';
import type { FailoverService } from '../../../runtime/src/failover/failover-service.ts';
import type { LeaseRenewals } from '../../../runtime/src/failover/lease/lease-renewals.ts';
import type { ReplicaSetStorage } from '../../../runtime/src/failover/replica-set-storage.ts';
import type { Clock } from '../../../runtime/src/foundation/clock.ts';
import { silentLogger } from '../../../runtime/src/foundation/logger.ts';
import { Replica } from '../../../runtime/src/instance/wiring/replica-set/replica.ts';
import { type InternalHandlers, mergeHandlers } from '../../../runtime/src/net/peers.ts';
import type { Leadership } from '../../../runtime/src/replication/leadership.ts';
import type { StorageService } from '../../../runtime/src/replication/storage-service.ts';
import type { StateProvider } from '../../../runtime/src/state-provider/state-provider.ts';
import { Gate, gatedClock, gatedDisk, gatedHandlers, gatedPeers } from '../gate.ts';
import {
  type ClusterBug,
  NOTHING_PLANTED,
  type Planting,
  type ServedStorage,
} from './bugs/cluster-bugs.ts';
import type { Machine, MoreServices } from './cluster-machine.ts';
import { threadRenewals } from './faults/cluster-stalls.ts';

export class ClusterProcess {
  readonly gate = new Gate();
  /** Pauses or kills the simulated thread that renews the lease, independently of the event loop's `gate`. */
  readonly #thread = new Gate();
  readonly storage: StorageService;
  /** The storage interface that the clients of the linearizability workload use. */
  readonly served: ServedStorage;
  readonly failover: FailoverService;
  readonly coordinator: CoordinatorService;
  readonly changes: AutomaticChanges;
  /** The leader leases and coordinator lock that the process holds. Its launcher releases them if the process dies. */
  held: { readonly leases: string[]; readonly lock: boolean } = { leases: [], lock: false };
  readonly #machine: Machine;
  readonly #clock: Clock;
  readonly #planting: Planting;
  readonly #replica: Replica;
  readonly #more: MoreServices | undefined;
  readonly #ending = new AbortController();
  #pausedAtMs: number | undefined;

  constructor(machine: Machine) {
    this.#machine = machine;
    const { world, uuid, replicaSetUuid } = machine;
    const ownClock = gatedClock(machine.clock, this.gate);
    const planting = world.bug === undefined ? {} : this.#plant(world.bug, ownClock);
    this.#planting = planting;
    const change = { ...NOTHING_PLANTED, ...planting };
    const clock = change.clock(ownClock);
    this.#clock = clock;
    const plainDisk = gatedDisk(machine.disk.mount(), this.gate);
    const disk = change.disk(world.diskFor?.(plainDisk) ?? plainDisk);
    const identity = {
      v: 1 as const,
      uuid,
      clusterUuid: CLUSTER_UUID,
      bootId: 'boot',
      incarnation: machine.incarnation,
      logIncarnation: machine.logIncarnation,
    };
    const fatal = (error: unknown): void => {
      if (!this.gate.isDead) world.onFatal(machine, error);
    };
    const peers = change.peers(gatedPeers(world.network.peersFor(uuid), this.gate));
    const logger = silentLogger;
    this.#replica = new Replica({
      replicaSetUuid,
      identity,
      clock,
      random: machine.random,
      logger,
      disk,
      peers,
      pullPeers: peers,
      membership: world.membershipFor?.(machine, this.gate),
      topology: () => world.topology,
      isConfigOld: (applied) => applied !== machine.latestKnownTopology,
      configVersion: () => (world.configOf?.(machine) === undefined ? 1 : 0),
      // Every instance prepares a change before any commits it.
      comingConfigs: () => [{ sections: { topology: toSection(world.topology) } }],
      openProvider: (_config, user) => this.#openProvider(user),
      openRenewals: world.hasThreads === true ? () => this.#renewals() : undefined,
      reporter: {
        leases: (leases) => {
          this.held = { ...this.held, leases: leases.map((lease) => lease.replicaSetUuid) };
        },
        lock: (lock) => {
          this.held = { ...this.held, lock };
        },
      },
      writers: () => this.#more,
      fatal,
      logMode: world.logMode,
      defer: (flush) => void clock.sleep(0).then(flush),
      // The limits are small, so that a run spans many WAL segments, and followers get rows from files as well as from
      // the leader's memory.
      limits: { segmentBytes: 2000, recentBytes: 8000, pullBytes: 500 },
      intercept: {
        failover: (options) => ({
          ...options,
          identity: change.identity(identity),
          storage: this.#plantedStorage(options.storage),
        }),
        storage: (options) => ({
          ...options,
          leadership: change.leadership(options.leadership),
          ...(planting.required && { required: planting.required }),
        }),
        coordinator: (options) =>
          planting.hearsOfNoPause === true
            ? { ...options, changes: new AutomaticChanges({ clock, logger }) }
            : options,
      },
    });
    const { storage, failover, coordinator, changes, replication } = this.#replica;
    this.storage = storage;
    this.failover = failover;
    this.coordinator = coordinator;
    this.changes = changes;
    changes.onChange(() => {
      this.#pausedAtMs = changes.isPaused ? world.clock.monotonicMs() : undefined;
    });
    this.served = change.served(storage);
    const parts = { identity, disk, clock, peers, storage, failover, replication };
    this.#more = world.moreFor?.(machine, parts);
  }

  #plantedStorage(storage: ReplicaSetStorage): ReplicaSetStorage {
    const freeze = async (): Promise<Position> => {
      await this.#more?.drain();
      return this.storage.position;
    };
    const planted = this.#planting.neverFreezes === true ? { ...storage, freeze } : storage;
    return this.#machine.world.storageFor?.(planted) ?? planted;
  }

  get pausedMs(): number {
    const nowMs = this.#machine.world.clock.monotonicMs();
    return nowMs - (this.#pausedAtMs ?? nowMs);
  }

  async start(): Promise<void> {
    const { world, uuid } = this.#machine;
    await this.#replica.open();
    const { handlers, topology } = { ...NOTHING_PLANTED, ...this.#planting };
    world.network.listen(uuid, gatedHandlers(handlers(this.#handlers()), this.gate));
    await this.failover.configure(world.configOf?.(this.#machine) ?? world.topology);
    await this.coordinator.configure(topology(world.topology));
    this.storage.term.onWritableChange((isWritable) => {
      this.#more?.leadershipChanged();
      world.onWritable(this.#machine, isWritable);
    });
    this.failover.onLeadersChange(() => this.#more?.leadershipChanged());
    this.#more?.run().catch((error: unknown) => world.onFatal(this.#machine, error));
    this.#replica.replication
      .run(this.#ending.signal)
      .catch((error: unknown) => world.onFatal(this.#machine, error));
    if (this.storage.isWritable) world.onWritable(this.#machine, true);
  }

  /** Pauses the whole process, including the renewal thread. Pausing `gate` alone blocks only the event loop. */
  pause(): void {
    this.gate.pause();
    this.#thread.pause();
  }

  resume(): void {
    this.gate.resume();
    this.#thread.resume();
  }

  kill(): void {
    this.gate.kill();
    this.#thread.kill();
  }

  async close(): Promise<void> {
    if (this.#more?.beforeStop !== undefined) await this.#more.beforeStop();
    await this.#replica.release();
    this.#ending.abort();
    await this.storage.close();
  }

  #plant(bug: Pick<ClusterBug, 'plant'>, clock: Clock): Planting {
    const { world } = this.#machine;
    const ttlMs = world.topology.failover.fencing_ttl * 1000;
    const current = (): Leadership => this.failover.current();
    return bug.plant({ machine: this.#machine, world, clock, ttlMs, current });
  }

  #openProvider(of: 'failover' | 'coordinator'): StateProvider {
    const client = this.#machine.openProvider(this.#clock, () => this.gate.pass());
    return this.#planting.provider?.(client, of) ?? client;
  }

  #renewals(): LeaseRenewals {
    const { renewals, clock } = { ...NOTHING_PLANTED, ...this.#planting };
    const gates = { main: this.gate, thread: this.#thread };
    return renewals(threadRenewals(this.#machine, gates, clock));
  }

  #handlers(): InternalHandlers {
    return mergeHandlers(this.#replica.handlers(), this.#more?.handlers() ?? [], [
      ['status', async () => this.#status()],
    ]);
  }

  /** Builds the part of an instance's status that failover reads. In production, `describe-instance.ts` builds it. */
  #status(): unknown {
    const { position, promisedTerm, acknowledged } = this.storage.term.report();
    const { uuid, state } = this.#machine;
    return {
      uuid,
      state,
      error: state === 'OperationError' ? 'it fails' : null,
      config: { version: 1 },
      replicaSet: { position, promisedTerm, acknowledged },
    };
  }
}

const CLUSTER_UUID = '00000000-0000-4000-8000-00000000000c';
