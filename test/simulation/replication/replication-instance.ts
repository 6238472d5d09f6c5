/**
 * Simulates one instance of a replica set. It runs the real storage and replication services with a simulated clock,
 * disk and network.
 */
import type { Seat } from '../../../runtime/src/contract/provider-records.ts';
import type { Clock } from '../../../runtime/src/foundation/clock.ts';
import { type Logger, silentLogger } from '../../../runtime/src/foundation/logger.ts';
import { mergeHandlers, type Peers } from '../../../runtime/src/net/peers.ts';
import { attachScrubber } from '../../../runtime/src/repair/scrub/attach-scrubber.ts';
import type { RequiredEntries } from '../../../runtime/src/replication/core/leader-progress.ts';
import { ReplicationService } from '../../../runtime/src/replication/replication-service.ts';
import type { StorageLimits } from '../../../runtime/src/replication/storage-limits.ts';
import { StorageService } from '../../../runtime/src/replication/storage-service.ts';
import type { Disk } from '../../../runtime/src/storage/disk.ts';
import type { LogMode } from '../../../runtime/src/storage/wal/replica-log.ts';
import { SimulatedDisk } from '../../../runtime/src/test-doubles/simulated/simulated-disk.ts';
import type { SimulatedNetwork } from '../../../runtime/src/test-doubles/simulated/simulated-peers.ts';
import { SimulatedRowDatabase } from '../../../runtime/src/test-doubles/simulated/simulated-row-database.ts';
import type { SeededRandom } from '../../../runtime/src/testing/seeded-random.ts';
import { Gate, gatedClock, gatedDisk, gatedHandlers, gatedPeers } from '../gate.ts';
import {
  cutRowsNotKept,
  joinAtTheEnd,
  lateLog,
  latePromise,
  lowerTermRows,
  neverSynced,
  type ReplicationBug,
  reusedSegment,
} from './replication-bugs.ts';
import { type LeadershipStore, ModelLeadership } from './replication-leadership.ts';
import type { StreamWatch } from './replication-stream.ts';

export interface InstanceWorld {
  readonly clock: Clock;
  readonly random: SeededRandom;
  readonly network: SimulatedNetwork;
  readonly stream: StreamWatch;
  readonly store: LeadershipStore;
  readonly replicaSetUuid: string;
  readonly logMode: LogMode;
  readonly limits: Partial<StorageLimits>;
  readonly required: RequiredEntries | undefined;
  readonly bug: ReplicationBug | undefined;
  readonly instances: readonly string[];
  readonly onWritable: (instance: SimulatedInstance, isWritable: boolean) => void;
  /** Called when the process exits by itself, after a disk fault or for a reseed (replacing its data with a copy). */
  readonly onEnd: (instance: SimulatedInstance, error: unknown) => void;
  readonly onLog: (message: string) => void;
  readonly onViolation: (text: string) => void;
}

export class SimulatedInstance {
  readonly uuid: string;
  readonly disk: SimulatedDisk;
  readonly rowDatabase = new SimulatedRowDatabase();
  logIncarnation = 1;
  /** Whether the instance and its disk are permanently lost. */
  isDestroyed = false;
  storage: StorageService | undefined;
  replication: ReplicationService | undefined;
  readonly #world: InstanceWorld;
  #gate = new Gate();
  #processes = 0;
  #stop = new AbortController();

  constructor(uuid: string, world: InstanceWorld) {
    this.uuid = uuid;
    this.#world = world;
    this.disk = new SimulatedDisk({ clock: world.clock, random: world.random });
  }

  get seat(): Seat {
    return { uuid: this.uuid, incarnation: this.logIncarnation };
  }

  get gate(): { pass(): Promise<void> } {
    return this.#gate;
  }

  async start(): Promise<void> {
    const { network, store, required, onViolation } = this.#world;
    const gate = new Gate();
    this.#gate = gate;
    this.#stop = new AbortController();
    this.#processes++;
    // This file means that the instance is about to replace its data with a copy. Its old WAL is then gone, so its WAL
    // incarnation is raised. In production, `plan-identity.ts` does that.
    if (this.disk.peek('reseed.json') !== undefined) this.logIncarnation++;
    const clock = gatedClock(this.#world.clock, gate);
    const leadership = new ModelLeadership(store, this.seat, this.#processName(), clock);
    const disk = this.#planted(gatedDisk(this.disk.mount(), gate), clock);
    const common = { disk, clock, logger: this.#logger() };
    const storage = new StorageService({
      ...common,
      identity: {
        uuid: this.uuid,
        logIncarnation: this.logIncarnation,
        incarnation: this.#processes,
      },
      replicaSetUuid: this.#world.replicaSetUuid,
      leadership,
      logMode: this.#world.logMode,
      rowDatabase: this.rowDatabase,
      defer: (flush) => void clock.sleep(0).then(flush),
      limits: this.#world.limits,
      instances: () => this.#instances(),
      fatal: (error) => {
        if (!gate.isDead) this.#world.onEnd(this, error);
      },
      ...(required === undefined ? {} : { required }),
    });
    attachScrubber(storage.copies, common);
    leadership.seenTerm = () => storage.term.report().seenTerm;
    await storage.open();
    this.storage = storage;
    storage.term.onWritableChange((isWritable) => this.#world.onWritable(this, isWritable));
    this.#world.stream.follow(this.uuid, storage, clock);
    // With `leadership.promise`, the coordinator asks an instance to reject leaders of older terms. In production, the
    // failover service handles it. This scenario has no such service, so the request goes directly to the storage.
    const promise = async (body: unknown) =>
      storage.term.promise((body as { readonly term: number }).term);
    const handlers = mergeHandlers(storage.handlers(), [['leadership.promise', promise]]);
    network.listen(this.uuid, gatedHandlers(handlers, gate));
    const replication = new ReplicationService({
      storage,
      leadership,
      peers: this.#plantedPeers(gatedPeers(network.peersFor(this.uuid), gate)),
      clock,
      logger: silentLogger,
      addressOf: (uuid) => uuid,
    });
    this.replication = replication;
    watch(leadership.run(), onViolation);
    watch(replication.run(this.#stop.signal), (text) => {
      // The replication loop is expected to end when its process has exited.
      if (!gate.isDead) onViolation(text);
    });
  }

  pause(): void {
    this.#gate.pause();
  }

  resume(): void {
    this.#gate.resume();
  }

  /** Simulates `kill -9`, which loses no written data. */
  kill(): void {
    this.disk.unmount();
    this.#end();
  }

  destroy(): void {
    this.isDestroyed = true;
    this.kill();
  }

  /**
   * Reboots the machine. If the WAL is written without fsync, a reboot can lose rows, so the instance then no longer
   * counts as in sync.
   */
  reboot(): void {
    this.disk.crash();
    this.rowDatabase.crash();
    this.#end();
    const { logMode, bug } = this.#world;
    if (logMode === 'write' && bug !== 'term-continued') this.logIncarnation++;
  }

  #end(): void {
    this.#world.network.close(this.uuid);
    this.#gate.kill();
    this.storage = undefined;
    this.replication = undefined;
  }

  #instances(): readonly string[] {
    const { bug, instances } = this.#world;
    return bug === 'acknowledged-by-a-minority' ? [this.uuid] : instances;
  }

  #processName(): string {
    return this.#world.bug === 'term-continued' ? this.uuid : `${this.uuid}#${this.#processes}`;
  }

  #planted(disk: Disk, clock: Clock): Disk {
    switch (this.#world.bug) {
      case 'acknowledged-before-the-log':
        return lateLog(disk, clock);
      case 'cut-rows-not-kept':
        return cutRowsNotKept(disk);
      case 'segment-reused':
        return reusedSegment(disk);
      case 'snapshot-before-its-end':
        return neverSynced(disk);
      case 'position-before-the-promise':
        return latePromise(disk, clock);
      default:
        return disk;
    }
  }

  #plantedPeers(peers: Peers): Peers {
    const { bug, random } = this.#world;
    if (bug === 'lower-term-rows') return lowerTermRows(peers, random);
    return bug === 'join-misses-rows' ? joinAtTheEnd(peers) : peers;
  }

  #logger(): Logger {
    const tell = (_fields: unknown, message: string): void => this.#world.onLog(message);
    return { ...silentLogger, info: tell, warn: tell, child: () => this.#logger() };
  }
}

function watch(running: Promise<void>, onViolation: (text: string) => void): void {
  running.catch((error: unknown) => onViolation(`a loop ended: ${String(error)}`));
}
