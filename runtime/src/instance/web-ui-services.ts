/** Wires the Web UI, and the admin operations behind its Data, Functions and Activity pages. */
import type { FastifyPluginAsync } from 'fastify';
import { ClusterActivity } from '../admin/cluster/cluster-activity.ts';
import { ClusterRuns } from '../admin/cluster/cluster-runs.ts';
import { DataAdmin } from '../admin/data/data-admin.ts';
import { localDataHandlers } from '../admin/data/local-data.ts';
import { CRUD_STORAGE } from '../crud/router/storage-calls.ts';
import type { MetricsService } from '../metrics/metrics-service.ts';
import { type InternalHandlers, mergeHandlers, type Peers } from '../net/peers.ts';
import type { StorageService } from '../replication/storage-service.ts';
import { checkPages, type WebUiPage } from '../server/http/web-ui/application-pages.ts';
import { webUiRoutes } from '../server/http/web-ui/web-ui-routes.ts';
import type { InstanceOptions } from './options/core/instance-options.ts';
import type { Platform } from './platform.ts';
import type { RoleServices } from './role-services.ts';

interface Options {
  readonly platform: Platform;
  readonly uuid: string;
  readonly settings: InstanceOptions;
  readonly pages: readonly WebUiPage[] | undefined;
  readonly peers: Peers;
  readonly services: RoleServices;
  readonly metrics: MetricsService;
}

export class WebUiServices {
  readonly pageRoutes: FastifyPluginAsync;
  readonly activity: ClusterActivity;
  readonly runs: ClusterRuns;
  readonly data: DataAdmin;
  readonly #platform: Platform;

  constructor({ platform, uuid, settings, pages = [], peers, services, metrics }: Options) {
    this.#platform = platform;
    checkPages(pages);
    const { leaders, crud, host } = services;
    this.activity = new ClusterActivity({
      uuid,
      clock: this.#platform.clock,
      peers,
      topology: leaders.topology,
      own: (sinceMs) => metrics.history.since(sinceMs),
    });
    this.runs = new ClusterRuns({
      uuid,
      peers,
      topology: leaders.topology,
      functions: () => services.stats.report(),
      jobs: () => services.work.jobs.runs(),
    });
    const hasCrud = (roles: readonly string[]): boolean =>
      host.enabled(roles).includes(CRUD_STORAGE);
    this.data = new DataAdmin({ leaders, crud, hasCrud });
    this.pageRoutes = webUiRoutes({
      name: settings.clusterName || settings.appName,
      instance: settings.instanceName,
      hiddenPages: [...settings.webUi.hiddenPages],
      prefix: settings.webUi.prefix,
      pages,
    });
  }

  handlers(storage: StorageService | undefined): InternalHandlers {
    const local = storage === undefined ? [] : localDataHandlers(storage, this.#platform.clock);
    return mergeHandlers(this.activity.handlers(), this.runs.handlers(), local);
  }
}
