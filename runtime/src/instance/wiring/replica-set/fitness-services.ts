/** Wires the watch over this instance's disk and over unreachable leaders, which share one timer. */
import { enabledServers } from '../../../config/core/read-sections.ts';
import type { AutomaticChanges } from '../../../failover/automatic-changes.ts';
import type { FailoverService } from '../../../failover/failover-service.ts';
import { GiveWay } from '../../../failover/give-way/give-way.ts';
import { LeaderReach } from '../../../failover/give-way/leader-reach.ts';
import type { StorageService } from '../../../replication/storage-service.ts';
import type { BucketService } from '../../../sharding/buckets/bucket-service.ts';
import { DiskLatency } from '../../../storage/disk-latency.ts';
import type { ReplicaSetContext } from './replica-set-context.ts';

interface Needs {
  readonly storage: StorageService;
  readonly failover: FailoverService;
  readonly changes: AutomaticChanges;
  readonly buckets: BucketService;
  readonly latency: DiskLatency;
  readonly giveWay: GiveWay;
  readonly repair: { readonly damage: string | undefined };
  readonly reach: LeaderReach;
}

const CHECK_MS = 1000;

export function buildDiskLatency(context: ReplicaSetContext, set: Needs): DiskLatency {
  return new DiskLatency({
    ...context,
    logMode: context.settings.logMode,
    waitingRow() {
      const { applied, end } = set.storage.copies.store;
      return applied.sequence > end.sequence ? end.sequence + 1 : undefined;
    },
  });
}

export function buildGiveWay(context: ReplicaSetContext, set: Needs): GiveWay {
  return new GiveWay({
    ...context,
    peers: context.peerServices.connections.control,
    routers: () => routersOf(context),
    latency: set.latency,
    isDamaged: () => set.repair.damage !== undefined,
    failover: set.failover,
    changes: set.changes,
    writers: { drain: () => set.buckets.drain(), letIn: () => set.buckets.letIn() },
    followers: () => set.storage.figures().followers,
  });
}

export function buildLeaderReach(context: ReplicaSetContext): LeaderReach {
  const peers = context.peerServices.connections.control;
  return new LeaderReach({ ...context, peers, routers: () => routersOf(context) });
}

export function watchFitness(
  context: ReplicaSetContext,
  set: Needs,
  storesData: () => boolean,
): void {
  context.tasks.run('watch the disk and silent leaders', async (signal) => {
    while (!signal.aborted) {
      await context.clock.sleep(CHECK_MS, signal);
      if (storesData()) set.latency.sample();
      set.giveWay.check();
      set.reach.check();
    }
  });
}

/** Storages often have the router role as a dependency, so they count only in a cluster that has no other routers. */
function routersOf({ topology, roles, storesBuckets }: ReplicaSetContext): readonly string[] {
  const all = enabledServers(topology())
    .map(([uuid, server]) => ({
      uuid,
      asked: topology().replicasets[server.replicaset_uuid]?.roles ?? [],
    }))
    .filter(({ asked }) => roles().enabled(asked).includes('vshard-router'));
  const plain = all.filter(({ asked }) => !storesBuckets(asked));
  return (plain.length > 0 ? plain : all).map(({ uuid }) => uuid);
}
