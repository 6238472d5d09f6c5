/** Wires this instance's copy of the replica set's data, and what it does about lost rows and absent peers. */

import type { SiteWatcher } from '../../../backup/site-watcher.ts';
import { addressOf, leaderOrder } from '../../../config/core/topology/leader-order.ts';
import { nameIn } from '../../../config/core/topology/names.ts';
import type { InstanceStatus } from '../../../contract/instance-status.ts';
import { isReadOnly } from '../../../contract/recovery/read-only.ts';
import type { FailoverService } from '../../../failover/failover-service.ts';
import type { GiveWay } from '../../../failover/give-way/give-way.ts';
import { borrowWal } from '../../../repair/scrub/borrow-wal.ts';
import { MergeService } from '../../../replication/merge/merge-service.ts';
import { knownInSync, PeerAbsence } from '../../../replication/peer-absence.ts';
import { walBufferLimits } from '../../../replication/storage-limits.ts';
import type { StorageService } from '../../../replication/storage-service.ts';
import type { BucketService } from '../../../sharding/buckets/bucket-service.ts';
import type { DiskLatency } from '../../../storage/disk-latency.ts';
import { Replica } from './replica.ts';
import type { ReplicaSetContext } from './replica-set-context.ts';

interface Needs {
  readonly storage: StorageService;
  readonly failover: FailoverService;
  readonly buckets: BucketService;
  readonly site: SiteWatcher;
  readonly latency: DiskLatency;
  readonly giveWay: GiveWay;
  readonly repair: { readonly mustNotLead: boolean; view(): InstanceStatus['repair'] };
  whyUnchangeable(): string | undefined;
  storesData(): boolean;
}

export function buildReplica(context: ReplicaSetContext, set: Needs): Replica {
  const { platform, settings, config, topology } = context;
  const { connections, http, rotation } = context.peerServices;
  const { snapshots } = settings;
  return new Replica({
    ...context,
    // Leases detect a suspension by the jump of the machine's clock.
    clock: platform.clock,
    wallMs: () => context.clock.wallMs(),
    peers: connections.control,
    disk: set.latency.disk,
    isDiskHung: () => set.latency.isHung,
    isCopyPartial: () => set.repair.mustNotLead,
    keptFolder: () => set.repair.view()?.keptCopy?.folder,
    isSlow: (uuid) => set.giveWay.isSlow(uuid),
    checkSuccessor: (to, reason) => set.giveWay.checkSuccessor(to, reason),
    mayPropose: (entries) => set.giveWay.lone.mayPropose(entries),
    isSuspended: () => set.giveWay.lone.isSuspended,
    pullPeers: connections.pulls,
    httpPeers: http,
    cookieHashes: () => rotation.digests(),
    logMode: settings.logMode,
    memoryBytes: settings.memoryBytes,
    rowDatabase: context.directory.openRowDatabase(),
    borrowWal: (term, after) => {
      const { replicaSetUuid } = context;
      const others = leaderOrder(topology(), replicaSetUuid)
        .filter(({ uuid, disabled }) => uuid !== context.uuid && !disabled)
        .flatMap(({ uuid }) => addressOf(topology(), uuid) ?? []);
      return borrowWal(http, others, { replicaSetUuid, term, after });
    },
    onFileReplaced: ({ file, reason }) =>
      context.events.record({
        kind: 'repair.file',
        level: 'warning',
        message: `The file ${file} was damaged: ${reason}. A new snapshot has replaced it.`,
      }),
    onHarmlessRows: (message) =>
      context.events.record({
        kind: 'leader.rows-dropped',
        level: 'info',
        message: `${message} That file is on ${nameIn(topology())(context.uuid)}.`,
      }),
    defer: platform.defer,
    poller: settings.ackPolling ? platform.createPoller?.() : undefined,
    openRenewals: (provider) =>
      platform.threads.openRenewals(provider, settings.tls?.dir, context.providerAddresses.known),
    isConfigOld: (applied) => context.configAge.mayBeOld || applied !== topology(),
    configVersion: () => config()?.meta.version ?? 0,
    isClusterReadOnly: () => isReadOnly(config()?.sections) || set.site.isReplaced,
    whyUnchangeable: () => set.whyUnchangeable(),
    comingConfigs: () => [config(), context.configAge.lock?.next],
    limits: {
      ...walBufferLimits(settings.memoryLimitBytes, snapshots.segmentBytes),
      snapshotIntervalMs: snapshots.intervalMs,
      snapshotCount: snapshots.count,
      snapshotLogBytes: snapshots.logBytes,
      scalesSnapshotLog: snapshots.scalesLogBytes,
    },
    storesData: () => set.storesData(),
    writers: () => set.buckets,
  });
}

export function buildMerge(context: ReplicaSetContext, set: Needs): MergeService {
  const { roles } = context;
  return new MergeService({
    ...context,
    peers: context.peerServices.http,
    storage: set.storage,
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

export function buildAbsence(context: ReplicaSetContext, set: Needs): PeerAbsence {
  return new PeerAbsence({
    ...context,
    peers: context.peerServices.connections.control,
    selfUuid: context.uuid,
    inSync: () => knownInSync(set.failover.current(), set.storage.term.report().inSync),
  });
}
