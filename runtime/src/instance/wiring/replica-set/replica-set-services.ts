/**
 * Wires the services that an instance runs as a member of a replica set: failover, storage, replication, buckets, the
 * schema and the coordinator.
 */

import { hasOpenWork } from '../../../backup/core/sites.ts';
import type { SetCopier } from '../../../backup/set-copier.ts';
import type { SiteWatcher } from '../../../backup/site-watcher.ts';
import type { StandbyService } from '../../../backup/standby/standby-service.ts';
import type { WalArchiving } from '../../../backup/wal-archive/wal-archiving.ts';
import { topologyOf } from '../../../config/core/read-sections.ts';
import type { ClusterConfig } from '../../../contract/cluster-config.ts';
import type { RaisedIssue } from '../../../contract/issues/issue-codes.ts';
import { standbyOf, whyFrozen } from '../../../contract/recovery/site.ts';
import { answerFastPathSpace } from '../../../crud/fast-path/fast-path-space-answer.ts';
import { crudMethods } from '../../../crud/peer-methods.ts';
import type { AutomaticChanges } from '../../../failover/automatic-changes.ts';
import type { CoordinatorService } from '../../../failover/coordinator/coordinator-service.ts';
import type { FailoverService } from '../../../failover/failover-service.ts';
import type { GiveWay } from '../../../failover/give-way/give-way.ts';
import type { LeaderReach } from '../../../failover/give-way/leader-reach.ts';
import { leadershipMethods } from '../../../failover/peer-methods.ts';
import { WritableSince } from '../../../failover/writable-since.ts';
import { Condition } from '../../../foundation/async/condition.ts';
import { whileAdvancing } from '../../../foundation/async/within.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import { serve } from '../../../net/peer-method.ts';
import { type InternalHandlers, mergeHandlers } from '../../../net/peers.ts';
import type { ReferenceService } from '../../../reference/reference-service.ts';
import type { CompareService } from '../../../repair/compare/compare-service.ts';
import { CopyRepair } from '../../../repair/rebuild/copy-repair.ts';
import { repairHandlers } from '../../../repair/rebuild/repair-handlers.ts';
import type { Scrubber } from '../../../repair/scrub/scrubber.ts';
import type { MergeService } from '../../../replication/merge/merge-service.ts';
import type { PeerAbsence } from '../../../replication/peer-absence.ts';
import { replicationMethods, type TakenSnapshot } from '../../../replication/peer-methods.ts';
import type { ReplicationService } from '../../../replication/replication-service.ts';
import type { StorageService } from '../../../replication/storage-service.ts';
import type { BucketService } from '../../../sharding/buckets/bucket-service.ts';
import { BucketSurvey } from '../../../sharding/buckets/bucket-survey.ts';
import type { ReplicaReads } from '../../../sharding/buckets/replica-reads.ts';
import { bucketMethods } from '../../../sharding/peer-methods.ts';
import type { RebalancerService } from '../../../sharding/rebalancer/rebalancer-service.ts';
import type { StrandedSpaces } from '../../../sharding/spaces/stranded-spaces.ts';
import { isSharded } from '../../../storage/core/buckets/sharding-metadata.ts';
import { isOwnSpace } from '../../../storage/core/spaces/own-spaces.ts';
import type { DiskLatency } from '../../../storage/disk-latency.ts';
import { WRITING_FOLDER } from '../../../storage/snapshot/snapshot-files.ts';
import { whyNotInSync } from '../../core/readiness.ts';
import type { JoinedReplicaSet } from '../../lifecycle/instance-lifecycle.ts';
import { buildComparison } from './build-comparison.ts';
import { buildAbsence, buildMerge, buildReplica } from './build-replication.ts';
import {
  buildBuckets,
  buildRebalancer,
  buildReplicaReads,
  buildStrandedSpaces,
} from './build-sharding.ts';
import {
  buildDiskLatency,
  buildGiveWay,
  buildLeaderReach,
  watchFitness,
} from './fitness-services.ts';
import { buildReferenceService } from './reference-services.ts';
import type { Replica } from './replica.ts';
import type { ReplicaSetContext } from './replica-set-context.ts';
import { SchemaServices } from './schema-services.ts';

/** A requested snapshot is abandoned if its file has not grown for this long. */
const SNAPSHOT_PATIENCE_MS = 600_000;

export class ReplicaSetServices implements JoinedReplicaSet {
  readonly replicaSetUuid: string;
  readonly storage: StorageService;
  readonly scrubber: Scrubber;
  readonly failover: FailoverService;
  readonly buckets: BucketService;
  readonly reference: ReferenceService;
  readonly schema: SchemaServices;
  readonly coordinator: CoordinatorService;
  readonly changes: AutomaticChanges;
  readonly latency: DiskLatency;
  readonly giveWay: GiveWay;
  readonly reach: LeaderReach;
  readonly rebalancer: RebalancerService;
  readonly stranded: StrandedSpaces;
  readonly archiver: WalArchiving;
  readonly standby: StandbyService;
  readonly site: SiteWatcher;
  readonly survey: BucketSurvey;
  readonly replication: ReplicationService;
  readonly repair: CopyRepair;
  readonly comparison: CompareService;
  readonly configChanges: Condition;
  readonly #copier: SetCopier;
  readonly #replica: Replica;
  readonly #merge: MergeService;
  readonly #replicaReads: ReplicaReads;
  readonly #absence: PeerAbsence;
  readonly #writable: WritableSince;
  readonly #context: ReplicaSetContext;
  #wasWritable = false;
  /** When this instance last stopped accepting writes. */
  #ledMs = Number.NEGATIVE_INFINITY;

  constructor(context: ReplicaSetContext) {
    this.#context = context;
    const { uuid, name, replicaSetUuid, clock } = context;
    this.replicaSetUuid = replicaSetUuid;
    this.configChanges = new Condition(clock);
    this.#absence = buildAbsence(context, this);
    const writable = () => ({ writable: this.isWritable, term: this.storage.term.promisedTerm });
    this.#writable = new WritableSince(clock, writable);
    this.latency = buildDiskLatency(context, this);
    this.#replica = buildReplica(context, this);
    this.changes = this.#replica.changes;
    this.failover = this.#replica.failover;
    this.storage = this.#replica.storage;
    this.scrubber = this.#replica.scrubber;
    this.storage.pulls.onPull = ({ seat }) => this.#absence.heard(seat.uuid);
    this.giveWay = buildGiveWay(context, this);
    this.reach = buildLeaderReach(context);
    this.coordinator = this.#replica.coordinator;
    this.replication = this.#replica.replication;
    this.repair = new CopyRepair({
      ...context,
      peers: context.peerServices.http,
      storage: this.storage,
      replication: this.replication,
      leadership: this.failover,
      isDisputed: () => this.comparison.isDisputed,
    });
    this.#merge = buildMerge(context, this);
    this.survey = new BucketSurvey({ ...context, peers: context.peerServices.connections.buckets });
    this.reference = buildReferenceService(context, this);
    this.buckets = buildBuckets(context, this);
    this.#replicaReads = buildReplicaReads(context, this);
    this.comparison = buildComparison(context, this);
    this.stranded = buildStrandedSpaces(context, this);
    this.schema = new SchemaServices({
      ...context,
      storage: this.storage,
      instance: { uuid, name, replicaSetUuid },
      hasFollowed: () => this.hasFollowed,
      isFailoverPaused: () => this.changes.isPaused,
    });
    this.rebalancer = buildRebalancer(context, this);
    const backups = context.backups.forStorage(
      this.storage,
      () => this.whyNotInSync(),
      () => this.comparison.containment.forBackup(),
    );
    this.archiver = backups.archiver;
    this.#copier = backups.copier;
    const sites = context.backups.forSites(this.storage);
    this.standby = sites.standby;
    this.site = sites.site;
  }

  /** Returns why this instance's copy of the data is not current, or undefined if it is. */
  whyNotInSync(): string | undefined {
    const ledAgoMs = this.#context.clock.monotonicMs() - this.#ledMs;
    return whyNotInSync({
      isLeader: this.failover.current().kind === 'leader',
      confirmedAgoMs: Math.min(ledAgoMs, this.replication.inSyncAgoMs),
      isListed: this.storage.term.isInSync,
      hasLiveLeader: this.isLed(this.replicaSetUuid),
    });
  }

  /** A plain router has no writes to lose. Migrations create their sharded spaces there too, but those stay empty. */
  storesData(): boolean {
    const { roles = [] } = this.#context.topology().replicasets[this.replicaSetUuid] ?? {};
    if (this.#context.storesBuckets(roles)) return true;
    const spaces = this.storage.copies.store.engine.catalog.definitions();
    return spaces.some((space) => !isOwnSpace(space.name) && !isSharded(space));
  }

  issues(): readonly RaisedIssue[] {
    return [
      ...this.failover
        .issues()
        .filter(({ code }) => code !== 'in-sync-expelled' || this.storesData()),
      ...this.coordinator.issues(),
      ...this.changes.issues(),
      ...this.repair.issues(),
      ...this.giveWay.issues(),
      ...this.reach.issues(),
      ...this.storage.issues(),
      ...this.#merge.issues(),
      ...this.comparison.issues(),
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

  get isReplacingData(): boolean {
    return !this.isWritable && this.storage.copies.isReplacingData;
  }

  get hasFollowed(): boolean {
    return this.replication.hasCaughtUp;
  }

  /** Tells the peers why this instance is exiting. It returns quickly, whether or not they respond. */
  lastWord(error: unknown): Promise<void> {
    return this.#absence.stopped(error);
  }

  async open(): Promise<void> {
    await this.#context.backups.restore.adopt(this.#context.config()?.sections ?? {});
    await this.site.beforeStart(this.#context.tasks.signal);
    await this.comparison.open();
    await this.repair.open(() => this.#replica.open());
    this.comparison.loaded();
    const config = this.#context.config();
    if (config !== undefined) await this.configure(config);
    this.#context.reporter.report();
    await this.#context.onOpen();
  }

  run(): void {
    const { tasks } = this.#context;
    const changed = (isWritable: boolean): void => {
      this.buckets.leadershipChanged();
      this.#writable.changed();
      if (this.#wasWritable) this.#ledMs = this.#context.clock.monotonicMs();
      this.#wasWritable = isWritable;
      this.#absence.leads(isWritable);
      this.#merge.wake();
      this.#wakeArchives();
      this.rebalancer.leadersChanged();
      this.#context.onWritableChange();
    };
    this.storage.term.onWritableChange(changed);
    this.failover.onLeadersChange(() => {
      this.buckets.leadershipChanged();
      this.rebalancer.leadersChanged();
      this.#context.onLeadersChange();
    });
    tasks.run('follow the leader', (signal) => this.replication.run(signal));
    tasks.run('notify the peers that this instance is running', (signal) =>
      this.#absence.runs(signal),
    );
    tasks.run('merge lost rows', (signal) => this.#merge.run(signal));
    tasks.run('compare copies', (signal) => this.comparison.run(signal));
    tasks.run('move buckets', (signal) => this.buckets.run(signal));
    tasks.run('copy reference spaces', (signal) => this.reference.run(signal));
    tasks.run('balance buckets', (signal) => this.rebalancer.run(signal));
    tasks.run('archive the WAL', (signal) => this.archiver.run(signal));
    tasks.run('follow the source', (signal) => this.standby.run(signal));
    tasks.run('watch other sites', (signal) => this.site.run(signal));
    tasks.run('find stranded spaces', (signal) => this.stranded.run(signal));
    this.schema.run(tasks);
    watchFitness(this.#context, this, () => this.storesData());
    if (this.isWritable) changed(true);
  }

  async configure(config: ClusterConfig): Promise<void> {
    const topology = topologyOf(config);
    this.configChanges.notify();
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

  whyUnchangeable(): string | undefined {
    const sections = this.#context.config()?.sections;
    const why = whyFrozen(sections);
    if (why === undefined || standbyOf(sections) !== undefined) return why;
    return hasOpenWork(this.storage.buckets) ? undefined : why;
  }

  isLed(uuid: string): boolean {
    if (uuid === this.replicaSetUuid && this.isWritable) return true;
    const leader = this.failover.leaderOf(uuid)?.uuid;
    const heard = this.#context.membership
      .entries()
      .find(({ payload }) => payload['uuid'] === leader);
    return leader !== undefined && heard?.status !== 'dead' && heard?.status !== 'left';
  }

  handlers(): InternalHandlers {
    return mergeHandlers(
      this.#replica.handlers(),
      this.#absence.handlers(),
      this.giveWay.fitness.handlers(),
      this.reach.handlers(),
      this.#merge.handlers(),
      this.comparison.handlers(),
      repairHandlers(this.repair, this.#context.uuid),
      this.buckets.handlers(),
      this.reference.handlers(),
      this.schema.handlers(),
      this.stranded.handlers(),
      this.rebalancer.handlers(),
      this.#copier.handlers(),
      this.standby.handlers(),
      [
        serve(bucketMethods.read, (read) =>
          this.buckets.queue.runAsync(read, this.#replicaReads.read),
        ),
        serve(
          crudMethods.space,
          answerFastPathSpace(this.storage, () => this.storage.requests.schemaVersion),
        ),
        serve(leadershipMethods.writable, this.#writable.handle),
        serve(replicationMethods.restart, async () => this.replication.restart()),
        serve(replicationMethods.takeSnapshot, () => this.#snapshot()),
      ],
    );
  }

  async #snapshot(): Promise<TakenSnapshot> {
    const late = new AbortController();
    const taking = this.storage.copies.snapshot(late.signal);
    const { clock, disk } = this.#context;
    const written = async (): Promise<string> => {
      const [name] = await disk.list(WRITING_FOLDER);
      return name === undefined ? '' : `${await disk.size(`${WRITING_FOLDER}/${name}`)}`;
    };
    if (!(await whileAdvancing(clock, SNAPSHOT_PATIENCE_MS, taking, written)))
      late.abort(new DOMException('The snapshot was not taken in time.', 'TimeoutError'));
    const taken = await taking;
    if (taken !== undefined) return { name: taken.name, position: taken.end, bytes: taken.bytes };
    throw new ClusterError('STATE_FORBIDS', {
      message: 'No snapshot was taken: a new leader rolled back rows in the meantime. Try again.',
    });
  }

  async release(): Promise<void> {
    await this.archiver.flush(this.#context.tasks.signal);
    await this.#replica.release();
  }

  async close(): Promise<void> {
    await this.storage.close();
  }
}

/** Returns the replica set, for code that runs only after the instance has joined one. */
export function joined(replicaSet: ReplicaSetServices | undefined): ReplicaSetServices {
  if (replicaSet !== undefined) return replicaSet;
  throw new Error('roles run only in an instance that has joined a replica set');
}
