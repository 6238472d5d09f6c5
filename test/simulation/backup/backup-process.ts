/**
 * Simulates a storage process that runs the bank workload (`test/bank`) and takes backups. Its backup services are
 * wired by `BackupServices`, as in production.
 */
import type { BackupService } from '../../../runtime/src/backup/backup-service.ts';
import type { Stores } from '../../../runtime/src/backup/object-store.ts';
import { TaskRegistry } from '../../../runtime/src/foundation/async/task-registry.ts';
import type { Clock } from '../../../runtime/src/foundation/clock.ts';
import { silentLogger } from '../../../runtime/src/foundation/logger.ts';
import type { Random } from '../../../runtime/src/foundation/random.ts';
import { whyNotInSync } from '../../../runtime/src/instance/core/readiness.ts';
import { BackupServices } from '../../../runtime/src/instance/wiring/backup-services.ts';
import { type InternalHandlers, mergeHandlers } from '../../../runtime/src/net/peers.ts';
import type { Machine, MoreServices, ProcessParts } from '../cluster/cluster-machine.ts';
import { PORT, type SimulatedConfig } from './simulated-config.ts';

export interface BackupProcessOptions {
  readonly machine: Machine;
  readonly parts: ProcessParts;
  readonly bank: MoreServices;
  readonly config: SimulatedConfig;
  readonly stores: Stores;
  /** How far this machine's wall clock is ahead. */
  readonly skewMs: number;
  readonly note: (message: string) => void;
}

export class BackupProcess implements MoreServices {
  readonly backups: BackupService;
  readonly #bank: MoreServices;
  readonly #tasks: TaskRegistry;
  readonly #own: ReturnType<BackupServices['forStorage']>;

  constructor({ machine, parts, bank, config, stores, skewMs, note }: BackupProcessOptions) {
    const { world, name } = machine;
    const { identity, disk, peers, storage, failover, replication } = parts;
    // The simulated machine's own wall clock drifts by seconds. That is unrealistic for backups, because NTP prevents
    // such drift in production. The backup services therefore get the true time plus a fixed skew.
    const clock: Clock = { ...parts.clock, wallMs: () => world.clock.wallMs() + skewMs };
    // `SeededRandom` also randomizes a UUID's version and variant digits. The backup code rejects such UUIDs, so those
    // two digits are replaced with valid ones.
    const random: Random = {
      fraction: () => machine.random.fraction(),
      uuid: () => machine.random.uuid().replace(/-.(...)-.(...)-(.{12})$/, '-4$1-8$2-$3'),
    };
    const log = (fields: unknown, message = ''): void => {
      const { error, reason } = fields as { readonly error?: Error; readonly reason?: string };
      note(`${name} logs: ${message}: ${error?.message ?? reason ?? ''}`);
    };
    this.#bank = bank;
    this.#tasks = new TaskRegistry(silentLogger, (_task, error) => world.onFatal(machine, error));
    const services = new BackupServices({
      ...{ identity, disk, logger: { ...silentLogger, warn: log, error: log }, tasks: this.#tasks },
      settings: { clusterName: 'bank', instanceName: name },
      staging: disk,
      events: {
        record: ({ message }) => log({}, message),
        list: () => ({ events: [], next: null }),
      },
      ...{ clock, random, stores },
      peers: { call: (address, ...rest) => peers.call(address.replace(PORT, ''), ...rest) },
      activeConfig: () => config.historyOf(machine).at(-1),
      configHistory: async () => config.historyOf(machine).toReversed(),
      patchConfig: () => Promise.reject(new Error('only the script changes the simulated config')),
      isConfigLocked: () => false,
      leaderOf: (uuid) => failover.leaderOf(uuid)?.uuid,
      storesBuckets: () => true,
    });
    this.backups = services.backups;
    let ledMs = Number.NEGATIVE_INFINITY;
    storage.term.onWritableChange((isWritable) => {
      if (!isWritable) ledMs = clock.monotonicMs();
    });
    this.#own = services.forStorage(storage, () =>
      whyNotInSync({
        isLeader: failover.current().kind === 'leader',
        confirmedAgoMs: Math.min(clock.monotonicMs() - ledMs, replication.inSyncAgoMs),
        isListed: storage.term.isInSync,
        hasLiveLeader: failover.leaderOf(machine.replicaSetUuid) !== undefined,
      }),
    );
    config.onChange(machine, () => void clock.sleep(0).then(() => this.#own.archiver.wake()));
  }

  handlers(): InternalHandlers {
    return mergeHandlers(
      this.#bank.handlers(),
      this.backups.handlers(),
      this.#own.copier.handlers(),
    );
  }

  run(): Promise<void> {
    this.#tasks.run('archive the WAL', (signal) => this.#own.archiver.run(signal));
    return this.#bank.run();
  }

  leadershipChanged(): void {
    this.#bank.leadershipChanged();
    this.#own.archiver.wake();
  }

  drain(): Promise<void> {
    return this.#bank.drain();
  }

  letIn(): void {
    this.#bank.letIn();
  }

  beforeStop(): Promise<void> {
    return this.#own.archiver.flush(this.#tasks.signal);
  }
}
