/** Wires the Web UI, and the admin operations behind its Data, Functions and Activity pages. */
import type { FastifyPluginAsync } from 'fastify';
import { ClusterActivity } from '../../admin/cluster/cluster-activity.ts';
import { ClusterRuns } from '../../admin/cluster/cluster-runs.ts';
import { DataAdmin } from '../../admin/data/data-admin.ts';
import { localDataHandlers } from '../../admin/data/local-data.ts';
import { CpuProfiles } from '../../admin/support/cpu-profiles.ts';
import { LargestKeysFinder } from '../../admin/support/largest-keys.ts';
import { ManualCalls } from '../../admin/support/manual-calls.ts';
import { vshardGroupsOf } from '../../config/core/read-sections.ts';
import { CRUD_SECTION, checksBucketId } from '../../crud/core/stats-config.ts';
import { CRUD_STORAGE } from '../../crud/router/storage-calls.ts';
import { overHttp } from '../../failover/ask-leader.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { MetricsService } from '../../metrics/metrics-service.ts';
import { type InternalHandlers, mergeHandlers } from '../../net/peers.ts';
import type { StorageService } from '../../replication/storage-service.ts';
import type { RoleHost } from '../../roles/role-host.ts';
import { findSpace } from '../../roles/role-spaces.ts';
import { checkPages } from '../../server/http/web-ui/application-pages.ts';
import { webUiRoutes } from '../../server/http/web-ui/web-ui-routes.ts';
import type { FunctionServices } from './application/function-services.ts';
import type { JobServices } from './application/job-services.ts';
import type { Routers } from './application/routers.ts';
import type { InstanceContext } from './context.ts';
import type { PeerServices } from './peer-services.ts';

interface Needs {
  readonly peers: PeerServices;
  readonly metrics: MetricsService;
  readonly routers: Routers;
  readonly functions: FunctionServices;
  readonly work: JobServices;
  readonly roles: RoleHost;
}

export class WebUiServices {
  readonly pageRoutes: FastifyPluginAsync;
  readonly activity: ClusterActivity;
  readonly runs: ClusterRuns;
  readonly calls: ManualCalls;
  readonly largestKeys: LargestKeysFinder;
  readonly profiles: CpuProfiles;
  readonly data: DataAdmin;
  readonly #clock: Clock;

  constructor(context: InstanceContext, instance: Needs) {
    const { platform, uuid, clock, settings } = context;
    const { metrics, functions, work, roles: host } = instance;
    const { leaders, crud } = instance.routers;
    const peers = instance.peers.http;
    const { webUiPages: pages = [] } = context.started;
    checkPages(pages, platform.files);
    this.#clock = clock;
    this.activity = new ClusterActivity({
      uuid,
      clock,
      peers,
      topology: leaders.topology,
      own: (sinceMs) => metrics.history.since(sinceMs),
    });
    this.runs = new ClusterRuns({
      uuid,
      peers,
      topology: leaders.topology,
      functions: () => functions.stats.report(),
      busyKeys: () => functions.busyKeys.report(),
      jobs: () => work.jobs.runs(),
    });
    this.calls = new ManualCalls(functions.router, host);
    this.largestKeys = new LargestKeysFinder({ ...context, leaders: overHttp(leaders, peers) });
    this.profiles = new CpuProfiles({ ...context, peers, profileCpu: platform.threads.profileCpu });
    const hasCrud = (roles: readonly string[]): boolean =>
      host.enabled(roles).includes(CRUD_STORAGE);
    this.data = new DataAdmin({
      leaders,
      crud,
      clock,
      hasCrud,
      storesBuckets: context.storesBuckets,
      bucketCount: (name) => {
        const group = vshardGroupsOf(context.config())[name];
        return group?.bootstrapped === true ? group.bucket_count : undefined;
      },
      checksBucket: () => checksBucketId(context.config()?.sections[CRUD_SECTION]),
      declared: (name) => findSpace(host.definitions.values(), name),
    });
    this.pageRoutes = webUiRoutes({
      platform,
      name: settings.clusterName || settings.appName,
      instance: settings.instanceName,
      hiddenPages: [...settings.webUi.hiddenPages],
      prefix: settings.webUi.prefix,
      pages,
    });
  }

  handlers(storage: StorageService | undefined): InternalHandlers {
    const local = storage === undefined ? [] : localDataHandlers(storage, this.#clock);
    return mergeHandlers(
      this.activity.handlers(),
      this.runs.handlers(),
      this.profiles.handlers(),
      storage === undefined ? [] : this.largestKeys.handlers(storage),
      local,
    );
  }
}
