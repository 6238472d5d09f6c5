/**
 * Wires the services that an instance runs as a member of a replica set: failover, storage, replication, buckets, the
 * schema and the coordinator.
 */

import { hasOpenTransfers } from '../backup/core/sites.ts';
import type { SetCopier } from '../backup/set-copier.ts';
import type { SiteWatcher } from '../backup/site-watcher.ts';
import type { StandbyService } from '../backup/standby/standby-service.ts';
import type { WalArchiving } from '../backup/wal-archiving.ts';
import { VSHARD_STORAGE } from '../built-in-roles/built-in-roles.ts';
import type { ConfigService } from '../config/config-service.ts';
import { timeoutScaleOf, topologyOf, vshardGroupsOf } from '../config/core/read-sections.ts';
import { nameIn } from '../config/core/topology/names.ts';
import type {
  ClusterConfig,
  ReplicaSetConfig,
  StateProviderConfig,
} from '../contract/cluster-config.ts';
import type { InstanceIdentity } from '../contract/identity.ts';
import type { Issue } from '../contract/instance-status.ts';
import { isReadOnly } from '../contract/recovery/read-only.ts';
import { isFrozen, standbyOf, whyFrozen } from '../contract/recovery/site.ts';
import type { RebalancerView } from '../contract/sharding.ts';
import { answerFastPathSpace } from '../crud/fast-path/fast-path-space-answer.ts';
import { crudMethods } from '../crud/peer-methods.ts';
import { askLeader, type Leaders } from '../failover/ask-leader.ts';
import type { AutomaticChanges } from '../failover/automatic-changes.ts';
import type { CoordinatorService } from '../failover/coordinator/coordinator-service.ts';
import type { FailoverService } from '../failover/failover-service.ts';
import type { HeldLease } from '../failover/lease/held-report.ts';
import type { LeaseRenewals } from '../failover/lease/lease-renewals.ts';
import { leadershipMethods } from '../failover/peer-methods.ts';
import { WritableSince } from '../failover/writable-since.ts';
import { Condition } from '../foundation/async/condition.ts';
import type { TaskRegistry } from '../foundation/async/task-registry.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { Logger } from '../foundation/logger.ts';
import type { Random } from '../foundation/random.ts';
import type { Membership } from '../membership/membership.ts';
import { serve } from '../net/peer-method.ts';
import { type InternalHandlers, mergeHandlers, type Peers } from '../net/peers.ts';
import type { ReferenceService } from '../reference/reference-service.ts';
import { MergeService } from '../replication/merge/merge-service.ts';
import { PeerAbsence } from '../replication/peer-absence.ts';
import { replicationMethods, type TakenSnapshot } from '../replication/peer-methods.ts';
import type { ReplicationService } from '../replication/replication-service.ts';
import { walBufferLimits } from '../replication/storage-limits.ts';
import type { StorageService } from '../replication/storage-service.ts';
import type { Migration } from '../roles/api/define-migration.ts';
import type { RoleHost } from '../roles/role-host.ts';
import { BucketService } from '../sharding/buckets/bucket-service.ts';
import { BucketSurvey } from '../sharding/buckets/bucket-survey.ts';
import { OwnIntake } from '../sharding/buckets/own-intake.ts';
import { ReplicaReads } from '../sharding/buckets/replica-reads.ts';
import { bucketMethods } from '../sharding/peer-methods.ts';
import { RebalancerService } from '../sharding/rebalancer/rebalancer-service.ts';
import { openSpace } from '../sharding/spaces/space-access.ts';
import { StrandedSpaces } from '../sharding/spaces/stranded-spaces.ts';
import { UniqueIndexWarnings } from '../sharding/spaces/unique-index-warnings.ts';
import type { StateProvider } from '../state-provider/state-provider.ts';
import { measureBuckets, shardedShare } from '../storage/core/memory/bucket-sizes.ts';
import type { Disk } from '../storage/disk.ts';
import type { RowDatabase } from '../storage/row-database.ts';
import type { BackupServices } from './backup-services.ts';
import { whyNotInSync } from './core/readiness.ts';
import type { JoinedReplicaSet } from './instance-lifecycle.ts';
import type { InstanceOptions } from './options/core/instance-options.ts';
import { buildReferenceService } from './reference-services.ts';
import { Replica } from './replica.ts';
import { SchemaServices } from './schema-services.ts';

export interface ReplicaSetServicesOptions {
  readonly replicaSetUuid: string;
  /** The name of the instance. */
  readonly name: string;
  readonly identity: InstanceIdentity;
  readonly clock: Clock;
  readonly random: Random;
  readonly cpuMs: () => number;
  readonly defer: (work: () => void) => void;
  readonly logger: Logger;
  readonly disk: Disk;
  readonly isDiskFull: (when?: 'now') => boolean;
  readonly peers: Peers;
  /** The connections over which a follower pulls rows, so that replication and other calls do not block each other. */
  readonly pullPeers: Peers;
  /** The connections for calls about buckets to other replica sets. */
  readonly bucketPeers: Peers;
  readonly httpPeers: Peers;
  readonly leaders: Leaders;
  readonly membership: Membership;
  /**
   * Returns the SHA-256 hash, in hex, of the current cluster cookie, followed by the hashes of all other cookies that
   * this process has accepted.
   */
  readonly cookieHashes: () => readonly string[];
  readonly tasks: TaskRegistry;
  readonly roles: () => RoleHost;
  readonly migrations: readonly Migration[];
  readonly logMode: 'write' | 'fsync';
  readonly memoryBytes: number;
  readonly memoryLimitBytes: number;
  readonly rowDatabase: RowDatabase;
  readonly separatesUuids: () => boolean;
  readonly supportsPaths: () => boolean;
  readonly lacksPaths: () => boolean;
  readonly hasWritableTransfers: () => boolean;
  readonly hasMissingValues: () => boolean;
  readonly lacksMissingValues: () => boolean;
  readonly hasReferenceSpaces: () => boolean;
  readonly lacksReferenceSpaces: () => boolean;
  readonly canMerge: () => boolean;
  readonly backups: BackupServices;
  readonly snapshots: InstanceOptions['snapshots'];
  readonly config: () => ClusterConfig | undefined;
  readonly configAge: Pick<ConfigService, 'mayBeOld' | 'isNewest' | 'lock'>;
  readonly openProvider: (config: StateProviderConfig) => StateProvider;
  readonly openRenewals: (config: StateProviderConfig) => LeaseRenewals;
  readonly reporter: LeadershipReporter;
  /** Called when the storage is open and rows can be read. */
  readonly onOpen: () => Promise<void>;
  readonly onWritableChange: () => void;
  readonly onSchemaRefusal: () => void;
  /** Called when the leader of any replica set may have changed. */
  readonly onLeadersChange: () => void;
  readonly onRebalancerRound: (view: RebalancerView) => void;
  /** Whether the instance could serve at once if it became leader. */
  readonly isReady: () => boolean;
  readonly fatal: (error: unknown) => void;
}

/** Tells the launcher (the parent process) which leases and locks it must release if this process dies. */
export interface LeadershipReporter {
  /** Reports what this process currently holds, and in which state provider. */
  report(): void;
  leases(held: readonly HeldLease[]): void;
  lock(isHeld: boolean): void;
}

const SNAPSHOT_PATIENCE_MS = 600_000;

export class ReplicaSetServices implements JoinedReplicaSet {
  readonly replicaSetUuid: string;
  readonly storage: StorageService;
  readonly failover: FailoverService;
  readonly buckets: BucketService;
  readonly reference: ReferenceService;
  readonly schema: SchemaServices;
  readonly coordinator: CoordinatorService;
  readonly changes: AutomaticChanges;
  readonly rebalancer: RebalancerService;
  readonly uniqueIndexes: UniqueIndexWarnings;
  readonly stranded: StrandedSpaces;
  readonly archiver: WalArchiving;
  readonly standby: StandbyService;
  readonly site: SiteWatcher;
  readonly #copier: SetCopier;
  readonly #replica: Replica;
  readonly #merge: MergeService;
  readonly #survey: BucketSurvey;
  readonly #replication: ReplicationService;
  readonly #replicaReads: ReplicaReads;
  readonly #absence: PeerAbsence;
  readonly #writable: WritableSince;
  readonly #options: ReplicaSetServicesOptions;
  readonly #configChanges: Condition;
  #wasWritable = false;
  /** When this instance last stopped accepting writes. */
  #ledMs = Number.NEGATIVE_INFINITY;

  constructor(options: ReplicaSetServicesOptions) {
    this.#options = options;
    this.replicaSetUuid = options.replicaSetUuid;
    const { clock, config, snapshots } = options;
    this.#configChanges = new Condition(clock);
    this.#absence = this.#buildAbsence();
    const writable = () => ({ writable: this.isWritable, term: this.storage.promisedTerm });
    this.#writable = new WritableSince(clock, writable);
    this.#replica = new Replica({
      ...options,
      topology: () => topologyOf(config()),
      isConfigOld: (applied) => options.configAge.mayBeOld || applied !== topologyOf(config()),
      configVersion: () => config()?.meta.version ?? 0,
      isClusterReadOnly: () => isReadOnly(config()?.sections) || this.site.isReplaced,
      whyUnchangeable: () => this.#whyUnchangeable(),
      comingConfigs: () => [config(), options.configAge.lock?.next],
      limits: {
        ...walBufferLimits(options.memoryLimitBytes, snapshots.segmentBytes),
        snapshotIntervalMs: snapshots.intervalMs,
        snapshotCount: snapshots.count,
        snapshotLogBytes: snapshots.logBytes,
      },
      writers: () => this.buckets,
    });
    this.changes = this.#replica.changes;
    this.failover = this.#replica.failover;
    this.storage = this.#replica.storage;
    this.coordinator = this.#replica.coordinator;
    this.#replication = this.#replica.replication;
    this.#merge = this.#buildMerge();
    this.#survey = this.#buildSurvey();
    this.reference = this.#buildReference();
    this.buckets = this.#buildBuckets();
    this.#replicaReads = new ReplicaReads({
      nameOf: (uuid) => this.#nameOf(uuid),
      replicaSetUuid: options.replicaSetUuid,
      roles: options.roles,
      storage: this.storage,
      inSyncAgoMs: () => this.#replication.inSyncAgoMs,
      awaitsSchema: () => this.schema.declared.whyNotReady() !== undefined,
      watchedSpace: (name, call) =>
        openSpace(this.buckets.storage, name, this.buckets.warnings.forCall(call)),
    });
    this.uniqueIndexes = this.#buildUniqueIndexWarnings();
    this.stranded = this.#buildStrandedSpaces();
    this.schema = this.#buildSchema();
    this.rebalancer = this.#buildRebalancer();
    const backups = options.backups.forStorage(this.storage, () => this.whyNotInSync());
    this.archiver = backups.archiver;
    this.#copier = backups.copier;
    const sites = options.backups.forSites(this.storage);
    this.standby = sites.standby;
    this.site = sites.site;
  }

  /** Returns why this instance's copy of the data is not current, or undefined if it is. */
  whyNotInSync(): string | undefined {
    const ledAgoMs = this.#options.clock.monotonicMs() - this.#ledMs;
    return whyNotInSync({
      isLeader: this.failover.current().kind === 'leader',
      confirmedAgoMs: Math.min(ledAgoMs, this.#replication.inSyncAgoMs),
      isListed: this.storage.figures().isInSync,
      hasLiveLeader: this.#isLed(this.replicaSetUuid),
    });
  }

  issues(): readonly Issue[] {
    return [
      ...this.failover.issues(),
      ...this.coordinator.issues(),
      ...this.changes.issues(),
      ...this.storage.issues(),
      ...this.#merge.issues(),
      ...this.schema.issues(),
      ...this.#absence.issues(),
      ...this.buckets.issues(),
      ...this.reference.issues(),
      ...this.rebalancer.issues(),
      ...this.stranded.issues(),
      ...this.archiver.issues(),
      ...this.standby.issues(),
      ...this.site.issues(),
    ];
  }

  get isWritable(): boolean {
    return this.storage.isWritable;
  }

  get hasFollowed(): boolean {
    return Number.isFinite(this.#replication.inSyncAgoMs);
  }

  /** Tells the peers why this instance is exiting. It returns quickly, whether or not they respond. */
  lastWord(error: unknown): Promise<void> {
    return this.#absence.stopped(error);
  }

  async open(): Promise<void> {
    await this.#options.backups.restore.adopt(this.#options.config()?.sections ?? {});
    await this.site.beforeStart(this.#options.tasks.signal);
    await this.#replica.open();
    const config = this.#options.config();
    if (config !== undefined) await this.configure(config);
    this.#options.reporter.report();
    await this.#options.onOpen();
  }

  run(): void {
    const changed = (isWritable: boolean): void => {
      this.buckets.leadershipChanged();
      this.#writable.changed();
      if (this.#wasWritable) this.#ledMs = this.#options.clock.monotonicMs();
      this.#wasWritable = isWritable;
      this.#absence.leads(isWritable);
      this.#merge.wake();
      this.#wakeArchives();
      this.rebalancer.leadersChanged();
      this.#options.onWritableChange();
    };
    this.storage.onWritableChange(changed);
    this.failover.onLeadersChange(() => {
      this.buckets.leadershipChanged();
      this.rebalancer.leadersChanged();
      this.#options.onLeadersChange();
    });
    this.#options.tasks.run('follow the leader', (signal) => this.#replication.run(signal));
    this.#options.tasks.run('notify the peers that this instance is running', (signal) =>
      this.#absence.runs(signal),
    );
    this.#options.tasks.run('merge lost rows', (signal) => this.#merge.run(signal));
    this.#options.tasks.run('move buckets', (signal) => this.buckets.run(signal));
    this.#options.tasks.run('copy reference spaces', (signal) => this.reference.run(signal));
    this.#options.tasks.run('balance buckets', (signal) => this.rebalancer.run(signal));
    this.#options.tasks.run('archive the WAL', (signal) => this.archiver.run(signal));
    this.#options.tasks.run('follow the source', (signal) => this.standby.run(signal));
    this.#options.tasks.run('watch other sites', (signal) => this.site.run(signal));
    this.#options.tasks.run('check unique indexes', (signal) => this.uniqueIndexes.run(signal));
    this.#options.tasks.run('find stranded spaces', (signal) => this.stranded.run(signal));
    this.schema.run(this.#options.tasks);
    if (this.isWritable) changed(true);
  }

  async configure(config: ClusterConfig): Promise<void> {
    const topology = topologyOf(config);
    this.#configChanges.notify();
    this.storage.changes.notify();
    await this.failover.configure(topology);
    await this.coordinator.configure(topology, config.meta.version);
    this.rebalancer.wake();
    this.#merge.wake();
    this.#wakeArchives();
  }

  #wakeArchives(): void {
    for (const service of [this.archiver, this.standby, this.site]) service.wake();
  }

  #whyUnchangeable(): string | undefined {
    const sections = this.#options.config()?.sections;
    const why = whyFrozen(sections);
    if (why === undefined || standbyOf(sections) !== undefined) return why;
    return hasOpenTransfers(this.storage.buckets) ? undefined : why;
  }

  #nameOf(uuid: string): string {
    return nameIn(topologyOf(this.#options.config()))(uuid);
  }

  #buildMerge(): MergeService {
    const { clock, logger, httpPeers: peers, config, roles, canMerge } = this.#options;
    return new MergeService({
      storage: this.storage,
      clock,
      logger,
      peers,
      topology: () => topologyOf(config()),
      isSupported: canMerge,
      hasRoles: () => roles().appliedAsLeader,
      hook: (conflict) => {
        for (const { role } of roles().activeRoles) {
          const resolution = role.resolveConflict?.(conflict);
          if (resolution !== undefined) return resolution;
        }
        return undefined;
      },
    });
  }

  #buildSurvey(): BucketSurvey {
    const { bucketPeers: peers, config, roles } = this.#options;
    return new BucketSurvey({
      peers,
      topology: () => topologyOf(config()),
      leaderOf: (uuid) => this.failover.leaderOf(uuid),
      storesBuckets: (asked) => roles().enabled(asked).includes(VSHARD_STORAGE),
    });
  }

  #buildReference(): ReferenceService {
    return buildReferenceService({
      ...this.#options,
      storage: this.storage,
      storagesOf: (group) => this.#survey.storagesOf(group),
      lossyTerm: () => this.failover.lossyTerm(),
    });
  }

  #buildBuckets(): BucketService {
    const { replicaSetUuid, clock, random, logger, config, configAge, roles } = this.#options;
    const own = (): ReplicaSetConfig | undefined =>
      topologyOf(config()).replicasets[replicaSetUuid];
    const intake = new OwnIntake({
      ...this.#options,
      topology: () => topologyOf(config()),
      figures: () => this.storage.figures(),
      shardedShare: () => shardedShare(this.storage.copies.store.engine),
    });
    return new BucketService({
      cpuMs: this.#options.cpuMs,
      intake: () => intake.observe(),
      nameOf: (uuid) => this.#nameOf(uuid),
      replicaSetUuid,
      clock,
      random,
      logger,
      roles,
      storage: this.storage,
      hasWritableTransfers: this.#options.hasWritableTransfers,
      referenceCopies: this.reference,
      isConfigNewest: () => configAge.isNewest(),
      timeoutScale: () => timeoutScaleOf(config()),
      awaitCopies: () => this.storage.copies.awaitAll(),
      leaderOf: (uuid) => this.failover.leaderOf(uuid),
      callLeader: (to, method, body, signal) => this.#survey.call(to, method, body, signal),
      otherReplicaSets: () =>
        this.#survey
          .storagesOf(own()?.vshard_group ?? '')
          .filter((uuid) => uuid !== replicaSetUuid),
      isLocked: () => own()?.locked === true || isFrozen(config()?.sections),
      isFrozen: () => isFrozen(config()?.sections),
      isUnchangeable: () => this.#whyUnchangeable() !== undefined,
      hasWeight: () => (own()?.weight ?? 0) > 0,
      bucketCount: () => vshardGroupsOf(config())[own()?.vshard_group ?? '']?.bucket_count ?? 0,
    });
  }

  #buildUniqueIndexWarnings(): UniqueIndexWarnings {
    const { clock, logger, roles } = this.#options;
    return new UniqueIndexWarnings({
      clock,
      logger,
      storage: this.storage,
      changes: this.storage.changes,
      leadsBuckets: () => this.isWritable && this.buckets.count > 0,
      schemaVersion: () => this.storage.copies.store.engine.schemaVersion,
      declaredSpaces: () => roles().declaredSpaces(roles().knownRoles),
    });
  }

  #buildStrandedSpaces(): StrandedSpaces {
    const { replicaSetUuid, clock, logger, config, leaders } = this.#options;
    const setOf = (uuid: string): ReplicaSetConfig | undefined =>
      topologyOf(config()).replicasets[uuid];
    const group = (): string => setOf(replicaSetUuid)?.vshard_group ?? '';
    const isWeightless = (): boolean =>
      setOf(replicaSetUuid)?.weight === 0 &&
      this.#survey.storagesOf(group()).includes(replicaSetUuid);
    return new StrandedSpaces({
      isWeightless,
      configChanges: this.#configChanges,
      clock,
      logger,
      storage: this.storage,
      isDrained: () =>
        this.isWritable &&
        isWeightless() &&
        this.buckets.count === 0 &&
        vshardGroupsOf(config())[group()]?.bootstrapped === true,
      staying: () => this.#survey.storagesOf(group()).filter((uuid) => setOf(uuid)?.weight !== 0),
      callLeader: (to, method, body) => askLeader(leaders, to, method, body),
    });
  }

  #buildSchema(): SchemaServices {
    const { name, identity, replicaSetUuid } = this.#options;
    return new SchemaServices({
      ...this.#options,
      storage: this.storage,
      instance: { uuid: identity.uuid, name, replicaSetUuid },
      hasFollowed: () => this.hasFollowed,
      isFailoverPaused: () => this.changes.isPaused,
    });
  }

  #buildRebalancer(): RebalancerService {
    const { replicaSetUuid, clock, logger, config } = this.#options;
    return new RebalancerService({
      replicaSetUuid,
      clock,
      logger,
      survey: this.#survey,
      topology: () => topologyOf(config()),
      groups: () => vshardGroupsOf(config()),
      configVersion: () => config()?.meta.version ?? 0,
      usedBytes: () => this.storage.figures().memoryUsedBytes,
      measure: (from, lastId) =>
        this.storage.read(() => measureBuckets(this.storage.copies.store.engine, from, lastId), {
          consistency: 'local',
        }),
      isLeader: () => this.isWritable && !isFrozen(config()?.sections),
      isLed: (uuid) => this.#isLed(uuid),
      onRound: this.#options.onRebalancerRound,
    });
  }

  #isLed(uuid: string): boolean {
    if (uuid === this.replicaSetUuid && this.isWritable) return true;
    const leader = this.failover.leaderOf(uuid)?.uuid;
    const heard = this.#options.membership
      .entries()
      .find(({ payload }) => payload['uuid'] === leader);
    return leader !== undefined && heard?.status !== 'dead' && heard?.status !== 'left';
  }

  #buildAbsence(): PeerAbsence {
    const { identity, replicaSetUuid, peers, clock } = this.#options;
    return new PeerAbsence({
      replicaSetUuid,
      peers,
      clock,
      selfUuid: identity.uuid,
      topology: () => topologyOf(this.#options.config()),
      inSync: () => {
        // A leader knows the current in-sync set. A follower knows only the last one that it received.
        const current = this.failover.current();
        return current.kind === 'leader' ? current.inSync : this.storage.report().inSync.seats;
      },
    });
  }

  handlers(): InternalHandlers {
    return mergeHandlers(
      this.#replica.handlers({ onPull: ({ seat }) => this.#absence.heard(seat.uuid) }),
      this.#absence.handlers(),
      this.#merge.handlers(),
      this.buckets.handlers(),
      this.reference.handlers(),
      this.schema.handlers(),
      this.stranded.handlers(),
      this.rebalancer.handlers(),
      this.#copier.handlers(),
      this.standby.handlers(),
      [
        serve(bucketMethods.read, (read) => this.buckets.queue.run(read, this.#replicaReads.read)),
        serve(
          crudMethods.space,
          answerFastPathSpace(this.storage, () => this.storage.requests.schemaVersion),
        ),
        serve(leadershipMethods.writable, this.#writable.handle),
        serve(replicationMethods.restart, async () => this.#replication.restart()),
        serve(replicationMethods.takeSnapshot, () => this.#snapshot()),
        serve(replicationMethods.reseed, async (request) => {
          await this.#replication.reseed(request);
          return {};
        }),
      ],
    );
  }

  async #snapshot(): Promise<TakenSnapshot> {
    const taken = await this.storage.copies.snapshot(AbortSignal.timeout(SNAPSHOT_PATIENCE_MS));
    if (taken !== undefined) return { name: taken.name, position: taken.end, bytes: taken.bytes };
    throw new ClusterError('STATE_FORBIDS', {
      message: 'No snapshot was taken: a new leader rolled back rows in the meantime. Try again.',
    });
  }

  async release(): Promise<void> {
    await this.archiver.flush(this.#options.tasks.signal);
    await this.#replica.release();
  }

  async close(): Promise<void> {
    await this.storage.close();
  }
}
