/** Wires a replica set's share of the sharded data: its buckets, the rebalancer, and the checks of sharded spaces. */

import { timeoutScaleOf, vshardGroupsOf } from '../../../config/core/read-sections.ts';
import { nameIn } from '../../../config/core/topology/names.ts';
import type { ReplicaSetConfig } from '../../../contract/cluster-config.ts';
import { isFrozen, standbyOf } from '../../../contract/recovery/site.ts';
import { CRUD_SECTION, checksBucketId } from '../../../crud/core/stats-config.ts';
import { CRUD_STORAGE } from '../../../crud/router/storage-calls.ts';
import { askLeader } from '../../../failover/ask-leader.ts';
import type { Condition } from '../../../foundation/async/condition.ts';
import type { ReferenceService } from '../../../reference/reference-service.ts';
import type { CompareService } from '../../../repair/compare/compare-service.ts';
import type { ReplicationService } from '../../../replication/replication-service.ts';
import type { StorageService } from '../../../replication/storage-service.ts';
import { volumeNeed, volumeUsage } from '../../../replication/store/volume-use.ts';
import { BucketService } from '../../../sharding/buckets/bucket-service.ts';
import type { BucketSurvey } from '../../../sharding/buckets/bucket-survey.ts';
import { OwnIntake } from '../../../sharding/buckets/own-intake.ts';
import { ReplicaReads } from '../../../sharding/buckets/replica-reads.ts';
import { RebalancerService } from '../../../sharding/rebalancer/rebalancer-service.ts';
import { StrandedSpaces } from '../../../sharding/spaces/stranded-spaces.ts';
import {
  measureBuckets,
  shardedShare,
  totalStoredBytes,
  weighBuckets,
} from '../../../storage/core/memory/buckets/bucket-sizes.ts';
import type { ReplicaSetContext } from './replica-set-context.ts';
import type { SchemaServices } from './schema-services.ts';

interface Needs {
  readonly storage: StorageService;
  readonly replication: ReplicationService;
  readonly survey: BucketSurvey;
  readonly reference: ReferenceService;
  readonly buckets: BucketService;
  readonly comparison: CompareService;
  readonly schema: SchemaServices;
  readonly configChanges: Condition;
  readonly isWritable: boolean;
  isLed(replicaSetUuid: string): boolean;
  whyUnchangeable(): string | undefined;
}

export function buildBuckets(context: ReplicaSetContext, set: Needs): BucketService {
  const { replicaSetUuid, config, configAge } = context;
  const own = (): ReplicaSetConfig | undefined => context.topology().replicasets[replicaSetUuid];
  const intake = new OwnIntake({
    ...context,
    memoryBytes: context.settings.memoryBytes,
    figures: () => set.storage.figures(),
    shardedShare: () => shardedShare(set.storage.copies.store.engine),
    volume() {
      const { store } = set.storage.copies;
      const space = context.disk.space();
      const usage = volumeUsage(store, space);
      return (
        usage && {
          ...space,
          ...usage,
          ...volumeNeed(store.engine, context.settings.snapshots.count),
        }
      );
    },
  });
  return new BucketService({
    ...context,
    cpuMs: () => context.platform.machine.cpuMs(),
    load: {
      statements: () =>
        Object.values(set.storage.copies.store.engine.operations).reduce((a, b) => a + b),
      coreWaitMs: () => context.platform.machine.coreWaitMs(),
    },
    sizes: {
      total: () => totalStoredBytes(set.storage.copies.store.engine),
      measure: (ids, within) =>
        set.storage.read(() => weighBuckets(set.storage.copies.store.engine, ids, within), {
          consistency: 'local',
        }),
    },
    intake: () => intake.observe(),
    nameOf: (uuid) => nameIn(context.topology())(uuid),
    storage: set.storage,
    referenceCopies: set.reference,
    disputed: {
      ids: () => set.comparison.containment.disputedBuckets(),
      handOver: (to, ids) => set.comparison.containment.handOver(to, ids),
    },
    isConfigNewest: () => configAge.isNewest(),
    timeoutScale: () => timeoutScaleOf(config()),
    awaitCopies: () => set.storage.copies.awaitAll(),
    callLeader: (to, method, body, signal) => set.survey.call(to, method, body, signal),
    otherReplicaSets: () =>
      set.survey.storagesOf(own()?.vshard_group ?? '').filter((uuid) => uuid !== replicaSetUuid),
    isLocked: () => own()?.locked === true || isFrozen(config()?.sections),
    isFrozen: () => isFrozen(config()?.sections),
    isStandby: () => standbyOf(config()?.sections) !== undefined,
    isUnchangeable: () => set.whyUnchangeable() !== undefined,
    hasWeight: () => (own()?.weight ?? 0) > 0,
    bucketCount: () => vshardGroupsOf(config())[own()?.vshard_group ?? '']?.bucket_count ?? 0,
    checksBucket: () => checksBucketId(config()?.sections[CRUD_SECTION]),
    servesCrud: () => context.roles().isRunning(CRUD_STORAGE),
  });
}

export function buildReplicaReads(context: ReplicaSetContext, set: Needs): ReplicaReads {
  return new ReplicaReads({
    nameOf: (uuid) => nameIn(context.topology())(uuid),
    replicaSetUuid: context.replicaSetUuid,
    roles: context.roles,
    storage: set.storage,
    inSyncAgoMs: () => set.replication.inSyncAgoMs,
    awaitsSchema: () => set.schema.declared.whyNotReady() !== undefined,
    storageFor: (call) => ({ ...set.buckets.storage, guard: set.buckets.guards.forCall(call) }),
  });
}

export function buildStrandedSpaces(context: ReplicaSetContext, set: Needs): StrandedSpaces {
  const { replicaSetUuid, config, leaders } = context;
  const setOf = (uuid: string): ReplicaSetConfig | undefined =>
    context.topology().replicasets[uuid];
  const group = (): string => setOf(replicaSetUuid)?.vshard_group ?? '';
  const isWeightless = (): boolean =>
    setOf(replicaSetUuid)?.weight === 0 && set.survey.storagesOf(group()).includes(replicaSetUuid);
  return new StrandedSpaces({
    ...context,
    isWeightless,
    configChanges: set.configChanges,
    storage: set.storage,
    isDrained: () =>
      set.isWritable &&
      isWeightless() &&
      set.buckets.count === 0 &&
      vshardGroupsOf(config())[group()]?.bootstrapped === true,
    staying: () => set.survey.storagesOf(group()).filter((uuid) => setOf(uuid)?.weight !== 0),
    callLeader: (to, method, body) => askLeader(leaders, to, method, body),
  });
}

export function buildRebalancer(context: ReplicaSetContext, set: Needs): RebalancerService {
  const { config } = context;
  return new RebalancerService({
    ...context,
    survey: set.survey,
    groups: () => vshardGroupsOf(config()),
    configVersion: () => config()?.meta.version ?? 0,
    usedBytes: () => set.storage.figures().memoryUsedBytes,
    measure: (from, lastId) =>
      set.storage.read(() => measureBuckets(set.storage.copies.store.engine, from, lastId), {
        consistency: 'local',
      }),
    isLeader: () => set.isWritable && !isFrozen(config()?.sections),
    isLed: (uuid) => set.isLed(uuid),
    onRound: context.onRebalancerRound,
  });
}
