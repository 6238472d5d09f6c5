/** Builds the instance's status from its services. */

import type { CookieRotation } from '../../auth/cookie-rotation.ts';
import type { InstanceKeys } from '../../backup/encryption/instance-keys.ts';
import type { ConfigService } from '../../config/config-service.ts';
import { versionOf } from '../../config/core/apply-patch.ts';
import { topologyOf } from '../../config/core/read-sections.ts';
import { capabilities } from '../../contract/capabilities.ts';
import type { Capacity } from '../../contract/capacity/capacity.ts';
import type { InstanceIdentity } from '../../contract/identity.ts';
import type {
  ArchiveView,
  GossipView,
  InstanceStatus,
  ReplicaSetView,
  SealBreakView,
  StandbyView,
} from '../../contract/instance-status.ts';
import type { RaisedIssue } from '../../contract/issues/issue-codes.ts';
import type { Seat } from '../../contract/provider-records.ts';
import type { LongWork } from '../../contract/recovery/long-work.ts';
import type { RebalancerView } from '../../contract/sharding.ts';
import type { FailoverService } from '../../failover/failover-service.ts';
import { reportsLostWrites, withLostHalves } from '../../functions/steps/core/step-issues.ts';
import { hasSteps } from '../../functions/steps/step-catalog.ts';
import type { ClusterCapabilities } from '../../membership/cluster-capabilities.ts';
import type { Tls } from '../../net/tls.ts';
import type { StorageService } from '../../replication/storage-service.ts';
import type { RoleHost } from '../../roles/role-host.ts';
import type { BucketService } from '../../sharding/buckets/bucket-service.ts';
import { listSpacesWithRows } from '../../sharding/core/unsharded-rows.ts';
import type { DiskSpace } from '../../storage/disk.ts';
import type { InstanceLifecycle } from '../lifecycle/instance-lifecycle.ts';
import type { InstanceOptions } from '../options/core/instance-options.ts';
import { capacityIssues, isAboutSpace } from './core/capacity-issues.ts';
import { clusterIssues } from './core/cluster-issues.ts';

export interface DescribedReplicaSet {
  readonly replicaSetUuid: string;
  readonly storage: StorageService;
  readonly failover: FailoverService;
  readonly buckets: Pick<BucketService, 'count' | 'view'>;
  readonly changes: { readonly isPaused: boolean; readonly suppressed: readonly string[] };
  readonly giveWay: { readonly fitness: { readonly unfit: string | undefined } };
  readonly latency: { readonly isWalStuck: boolean };
  readonly reach: { unreachable(): string[] };
  readonly coordinator: { readonly active: boolean };
  readonly rebalancer: { views(): RebalancerView[] };
  readonly archiver: { view(): ArchiveView | null };
  readonly standby: { view(): StandbyView | undefined };
  readonly site: { sealBreak(): SealBreakView | undefined };
  readonly stranded: { view(): string[] | null | undefined };
  readonly schema: { readonly guard: { view(): InstanceStatus['migration'] } };
  readonly repair: { view(): InstanceStatus['repair']; readonly aside: { advise(): string } };
  issues(): readonly RaisedIssue[];
}

export interface DescribedInstance {
  readonly options: InstanceOptions;
  readonly identity: InstanceIdentity;
  readonly runtimeVersion: string;
  readonly lifecycle: InstanceLifecycle;
  readonly config: ConfigService;
  readonly roles: RoleHost;
  /** The issues of the identity, and of the application's code: exceeded budgets and stalls. */
  readonly moreIssues: readonly RaisedIssue[];
  readonly providerAddresses: Record<string, string>;
  readonly capacities: readonly Capacity[];
  readonly disk: DiskSpace & { readonly neededBytes?: number; readonly asideBytes?: number };
  readonly work: LongWork[];
  readonly tls: Pick<Tls, 'describe' | 'issues'> | undefined;
  readonly rotation: Pick<CookieRotation, 'isUnderWay' | 'issues'>;
  readonly encryption: Pick<InstanceKeys, 'ids' | 'issues'> | undefined;
  readonly replicaSet: DescribedReplicaSet | undefined;
  readonly membership: {
    view(): GossipView[];
    readonly time: { issues(): readonly RaisedIssue[] };
    readonly capabilities: Pick<ClusterCapabilities, 'shared'>;
  };
}

export async function describeInstance(instance: DescribedInstance): Promise<InstanceStatus> {
  const { options, identity, lifecycle, config, roles, replicaSet } = instance;
  const rows = await describeRows(replicaSet);
  const own = replicaSet?.replicaSetUuid ?? options.replicaSetUuid;
  const membership = instance.membership.view();
  return {
    name: options.instanceName,
    uuid: identity.uuid,
    incarnation: identity.incarnation,
    clusterUuid: identity.clusterUuid,
    replicaSetUuid: own === '' ? null : own,
    replicaSetName: options.replicaSetName === '' ? null : options.replicaSetName,
    uri: options.uri,
    httpUri: options.httpUri,
    runtimeVersion: instance.runtimeVersion,
    state: lifecycle.state.name,
    error: lifecycle.state.error,
    config: versionOf(config.active),
    preparedChangeId: config.lock?.change.changeId ?? null,
    replicaSet: replicaSet === undefined ? null : describeReplicaSet(replicaSet),
    ...describeFailover(replicaSet),
    ...describeIncarnations(replicaSet),
    ...describeFitness(replicaSet),
    roles: [...roles.runningRoles],
    issues: [
      ...issuesOf(instance, membership).map((issue) => withAside(issue, instance)),
      ...instance.membership.time.issues(),
      ...keyIssues(instance),
      ...instance.moreIssues,
    ],
    ...describeMemory(replicaSet),
    ...describeDisk(instance.disk),
    ...describeStranded(replicaSet),
    ...rows,
    ...describeMigration(replicaSet),
    ...describeRepair(replicaSet),
    ...listWork(instance.work),
    rebalancers: replicaSet?.rebalancer.views() ?? [],
    membership,
    ...(instance.tls && { tls: instance.tls.describe() }),
    isRotatingCookie: instance.rotation.isUnderWay,
    archive: replicaSet === undefined ? null : replicaSet.archiver.view(),
    ...describeSite(replicaSet),
    ...listBackupKeys(instance),
    providerAddresses: instance.providerAddresses,
    capabilities: [...capabilities],
    clusterCapabilities: [...instance.membership.capabilities.shared],
  };
}

function describeMemory(
  replicaSet: DescribedReplicaSet | undefined,
): Pick<InstanceStatus, 'memory'> {
  const figures = replicaSet?.storage.figures();
  if (figures === undefined || !Number.isFinite(figures.memoryLimitBytes)) return {};
  return {
    memory: {
      liveBytes: figures.memoryLiveBytes,
      usedBytes: figures.memoryUsedBytes,
      recoveryBytes: figures.recoveryBytes,
      isCompacting: figures.isCompacting,
      limitBytes: figures.memoryLimitBytes,
    },
  };
}

function describeFitness(
  replicaSet: DescribedReplicaSet | undefined,
): Pick<InstanceStatus, 'unfitToLead' | 'isWalStuck' | 'unreachableLeaders'> {
  const unfitToLead = replicaSet?.giveWay.fitness.unfit;
  const unreachableLeaders = replicaSet?.reach.unreachable() ?? [];
  return {
    ...(unfitToLead && { unfitToLead }),
    ...(replicaSet?.latency.isWalStuck && { isWalStuck: true }),
    ...(unreachableLeaders.length > 0 && { unreachableLeaders }),
  };
}

function listBackupKeys({ encryption }: DescribedInstance): Pick<InstanceStatus, 'backupKeys'> {
  const backupKeys = encryption?.ids();
  return backupKeys === undefined ? {} : { backupKeys };
}

function keyIssues({ encryption }: DescribedInstance): readonly RaisedIssue[] {
  return encryption?.issues() ?? [];
}

function listWork(work: LongWork[]): Pick<InstanceStatus, 'work'> {
  return work.length > 0 ? { work } : {};
}

function describeDisk(disk: DiskSpace): Pick<InstanceStatus, 'disk'> {
  return Number.isFinite(disk.totalBytes) ? { disk } : {};
}

function describeSite(
  replicaSet: DescribedReplicaSet | undefined,
): Pick<InstanceStatus, 'standby' | 'sealBreak'> {
  const [standby, sealBreak] = [replicaSet?.standby.view(), replicaSet?.site.sealBreak()];
  return { ...(standby && { standby }), ...(sealBreak && { sealBreak }) };
}

function describeStranded(
  replicaSet: DescribedReplicaSet | undefined,
): Pick<InstanceStatus, 'strandedSpaces'> {
  const strandedSpaces = replicaSet?.stranded.view();
  return strandedSpaces === undefined ? {} : { strandedSpaces };
}

async function describeRows(
  replicaSet: DescribedReplicaSet | undefined,
): Promise<Pick<InstanceStatus, 'spacesWithRows'>> {
  if (replicaSet === undefined || replicaSet.buckets.count > 0) return {};
  // An instance whose data is unreadable must still report its status.
  return replicaSet.storage.read(listSpacesWithRows, { consistency: 'local' }).then(
    (spacesWithRows) => ({ spacesWithRows }),
    () => ({}),
  );
}

function describeMigration(
  replicaSet: DescribedReplicaSet | undefined,
): Pick<InstanceStatus, 'migration'> {
  const migration = replicaSet?.schema.guard.view();
  return migration === undefined ? {} : { migration };
}

function describeRepair(
  replicaSet: DescribedReplicaSet | undefined,
): Pick<InstanceStatus, 'repair'> {
  const repair = replicaSet?.repair.view();
  return repair === undefined ? {} : { repair };
}

function withAside(issue: RaisedIssue, { replicaSet }: DescribedInstance): RaisedIssue {
  if (replicaSet === undefined || !isAboutSpace(issue)) return issue;
  return { ...issue, message: `${issue.message}${replicaSet.repair.aside.advise()}` };
}

function issuesOf(
  { config, roles, replicaSet, tls, rotation, capacities }: DescribedInstance,
  membership: readonly GossipView[],
): RaisedIssue[] {
  const storage = replicaSet?.storage.figures();
  return [
    ...capacityIssues(capacities),
    ...config.issues(),
    ...roles.issues(),
    ...rotation.issues(),
    ...(tls?.issues() ?? []),
    ...(replicaSet?.issues() ?? []).map((issue) =>
      reportsLostWrites(issue) && hasSteps(roles.definitions.values())
        ? withLostHalves(issue)
        : issue,
    ),
    ...clusterIssues({ topology: topologyOf(config.active), membership, storage }),
  ];
}

function describeFailover(
  replicaSet: DescribedReplicaSet | undefined,
): Pick<InstanceStatus, 'isFailoverPaused' | 'isActiveCoordinator' | 'suppressedReplicaSets'> {
  return {
    isFailoverPaused: replicaSet?.changes.isPaused ?? false,
    isActiveCoordinator: replicaSet?.coordinator.active ?? false,
    suppressedReplicaSets: [...(replicaSet?.changes.suppressed ?? [])],
  };
}

/**
 * A leader reports the in-sync set that the state provider has stored, if there is one, because only the members of that
 * set can become the next leader. A follower reports the last set that it received from the leader.
 */
function inSyncEntriesOf({ failover, storage }: DescribedReplicaSet): readonly Seat[] {
  const current = failover.current();
  if (current.kind === 'leader') return current.storedInSync ?? current.inSync;
  return storage.term.report().inSync.seats;
}

function describeIncarnations(
  replicaSet: DescribedReplicaSet | undefined,
): Pick<InstanceStatus, 'walIncarnations'> {
  if (replicaSet === undefined) return {};
  const inSync = Object.fromEntries(
    inSyncEntriesOf(replicaSet).map(({ uuid, incarnation }) => [uuid, incarnation]),
  );
  return { walIncarnations: { own: replicaSet.storage.seat.incarnation, inSync } };
}

function describeReplicaSet(replicaSet: DescribedReplicaSet): ReplicaSetView {
  const { replicaSetUuid, storage, failover, buckets } = replicaSet;
  const report = storage.term.report();
  const leader = failover.leaderOf(replicaSetUuid);
  const current = failover.current();
  return {
    uuid: replicaSetUuid,
    leader: leader?.uuid ?? null,
    term: leader?.term ?? 0,
    writable: storage.isWritable,
    peerLeases: current.kind === 'leader' && current.byPeerLeases === true,
    position: report.position,
    acknowledged: report.acknowledged,
    promisedTerm: report.promisedTerm,
    inSync: inSyncEntriesOf(replicaSet).map((entry) => entry.uuid),
    bucketCount: buckets.count,
    buckets: buckets.view(),
    followers: [...storage.figures().followers],
  };
}
