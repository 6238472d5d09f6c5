/**
 * The composition root of an instance. It builds all services from the settings and the adapters, and starts and stops
 * them in the right order.
 *
 * The HTTP server starts before the database and the roles, and stops after the roles, so an instance that cannot work
 * can still report why.
 */

import type { FastifyPluginAsync } from 'fastify';
import { z } from 'zod';
import { AdminFunctions } from '../admin/admin-functions.ts';
import { buildAdminApi } from '../admin/admin-service.ts';
import { ClusterAdmin } from '../admin/cluster/cluster-admin.ts';
import { type InstanceReport } from '../admin/cluster/core/instance-report.ts';
import { ConfigAdmin } from '../admin/config/config-admin.ts';
import { reviewChange } from '../admin/config/config-guard.ts';
import { Operations } from '../admin/operations/operations.ts';
import { adminMethods } from '../admin/peer-methods.ts';
import type { AuthBackend } from '../auth/auth-backend.ts';
import { CookieRotation } from '../auth/cookie-rotation.ts';
import { Credentials, cookieHash, cookieHeader } from '../auth/credentials.ts';
import { FailedLogins } from '../auth/failed-logins.ts';
import { RESTORE_FOLDER } from '../backup/restore/restore-service.ts';
import { VSHARD_STORAGE } from '../built-in-roles/built-in-roles.ts';
import { ConfigService } from '../config/config-service.ts';
import {
  enabledParticipants,
  rolesAskedOf,
  stateProviderOf,
  topologyOf,
} from '../config/core/read-sections.ts';
import { validateSections } from '../config/core/validate-sections.ts';
import { namingLogger } from '../config/naming-logger.ts';
import type { ClusterConfig, StateProviderConfig } from '../contract/cluster-config.ts';
import type { InstanceIdentity } from '../contract/identity.ts';
import { statusFor } from '../contract/instance-status.ts';
import { leaderEvent } from '../events/core/leader-event.ts';
import { EventService } from '../events/event-service.ts';
import { watchMembers, watchState } from '../events/failure-watch.ts';
import { watchRebalancer } from '../events/rebalancer-watch.ts';
import { RunRecord } from '../events/run-record.ts';
import { collectDeployments, evolutionMethods } from '../evolution/deployments.ts';
import { TaskRegistry } from '../foundation/async/task-registry.ts';
import { within } from '../foundation/async/within.ts';
import type { Clock } from '../foundation/clock.ts';
import type { ClusterKeyring } from '../foundation/keyring.ts';
import type { Logger } from '../foundation/logger.ts';
import { compactCalls } from '../functions/core/compact-calls.ts';
import { stallLimitMs } from '../functions/core/default-limits.ts';
import { FunctionBudgets } from '../functions/function-budgets.ts';
import { HeldLeadership } from '../launcher/held-leadership.ts';
import { instanceMethods } from '../membership/peer-methods.ts';
import { describeStall } from '../membership/stall-notices.ts';
import { metricsRoutes } from '../metrics/metrics-routes.ts';
import { MetricsService } from '../metrics/metrics-service.ts';
import { Tracing } from '../metrics/tracing.ts';
import { BinaryPeers } from '../net/connections/binary-peers.ts';
import { InstanceConnections } from '../net/connections/instance-connections.ts';
import type { HttpPeerClient } from '../net/http-peer-client.ts';
import { InternalCalls } from '../net/internal-calls.ts';
import { serve } from '../net/peer-method.ts';
import { type InternalHandlers, mergeHandlers } from '../net/peers.ts';
import type { Tls } from '../net/tls.ts';
import type { Migration } from '../roles/api/define-migration.ts';
import type { AnyRole } from '../roles/api/define-role.ts';
import { rpcMethods } from '../roles/peer-methods.ts';
import type { RoleHost } from '../roles/role-host.ts';
import { orderMigrations } from '../schema/migrations/core/order-migrations.ts';
import { migrationsOverview } from '../schema/migrations/migrations-overview.ts';
import { type Auth, cartridgeSessionRoutes } from '../server/http/auth/session-handlers.ts';
import { buildHttpApp } from '../server/http/http-app.ts';
import { internalRoutes } from '../server/http/internal-routes.ts';
import { httpHandlers } from '../server/http/operations/http-handlers.ts';
import { operationRoutes } from '../server/http/operations/operation-routes.ts';
import { type RoleRoutes, sameRoutes } from '../server/http/role-routes.ts';
import type { WebUiPage } from '../server/http/web-ui/application-pages.ts';
import type { IprotoServer } from '../server/iproto/iproto-server.ts';
import type { HttpPort } from '../server/listeners.ts';
import { spaceMethods } from '../sharding/peer-methods.ts';
import type { StateProvider } from '../state-provider/state-provider.ts';
import type { DataDirectory } from '../storage/data-directory.ts';
import { DiskWatch } from '../storage/disk-watch.ts';
import { archiveData } from './archive-data.ts';
import { BackupServices } from './backup-services.ts';
import { binaryPort } from './binary-port.ts';
import { buildAuth } from './build-auth.ts';
import { builtInSections } from './built-in-sections.ts';
import { describeInstance } from './describe-instance.ts';
import { describeHealth, type Health, healthRoutes } from './health-routes.ts';
import { InstanceConsole } from './instance-console.ts';
import { InstanceLifecycle } from './instance-lifecycle.ts';
import type { InstanceMembership } from './instance-membership.ts';
import type { JobServices } from './job-services.ts';
import { measureCapacity } from './measure-capacity.ts';
import { type OpenedInstance, openInstance } from './open-instance.ts';
import { readCookies } from './options/cookie-file.ts';
import type { InstanceOptions } from './options/core/instance-options.ts';
import type { OptionValue } from './options/core/parse-options.ts';
import type { Platform } from './platform.ts';
import { type ApplicationSource, RoleReload } from './reload/role-reload.ts';
import { ReplicaSetServices } from './replica-set-services.ts';
import { reportInstance, withoutMembership } from './report-instance.ts';
import { RoleServices } from './role-services.ts';
import { RUNTIME_VERSION } from './runtime-version.ts';
import { InstanceStalls } from './watchdog/instance-stalls.ts';
import { WebUiServices } from './web-ui-services.ts';

export interface InstanceStartOptions {
  readonly platform: Platform;
  readonly settings: InstanceOptions;
  /** The application's own options, which roles read from `context.instance.options`. */
  readonly application?: ReadonlyMap<string, OptionValue>;
  readonly roles: readonly AnyRole[];
  readonly migrations?: readonly Migration[];
  readonly authBackend?: AuthBackend | undefined;
  /** Loads the application's code again, for a hot reload. Absent unless the option `roles_reload_allowed` is on. */
  readonly source?: ApplicationSource | undefined;
  readonly webUiPages?: readonly WebUiPage[] | undefined;
  /** The clock of functions, jobs and streams, which the test helpers move forward. Default: the system's. */
  readonly applicationClock?: Clock;
  readonly logger: Logger;
  /** Called with an exit code when the instance ends on its own: 0 after it was expelled, and 1 after a failure. */
  readonly onEnd: (code: number) => void;
  /** Called once, when the roles have been applied and the instance is about to report that it is ready. */
  readonly beforeReady?: () => void;
}

const extendedSchema = z.object({ extended: z.literal(true) });
const briefSchema = z.object({ membership: z.literal(false) });

/**
 * The time limit for each of three waits during shutdown: for open requests, background tasks and connected clients.
 */
const GRACE_MS = 2000;
/** HTTP clients get this long to finish and disconnect before the roles stop. */
const DRAIN_MS = 5000;
/**
 * An expelled router keeps serving for this long, so that its Kubernetes Service can stop sending it traffic. Normally
 * the pod's preStop hook provides that delay. But the hook runs only when the pod is deleted, and an expelled instance
 * exits on its own before that.
 */
const LINGER_MS = 5000;
/**
 * The time limit for writing a fatal error to disk. It is short because the disk may hang, and failover to the next
 * leader is delayed until this process exits.
 */
const LAST_WRITE_MS = 100;

export class Instance {
  readonly #options: InstanceStartOptions;
  readonly #platform: Platform;
  readonly #settings: InstanceOptions;
  readonly #migrations: readonly Migration[];
  readonly #logger: Logger;
  readonly identity: InstanceIdentity;
  readonly #keyring: ClusterKeyring;
  readonly #rotation: CookieRotation;
  readonly #tls: Tls | undefined;
  readonly #credentials: Credentials;
  readonly #auth: Auth;
  readonly #failedLogins: FailedLogins;
  readonly #peers: HttpPeerClient;
  readonly #peerConnections: InstanceConnections;
  readonly #internalCalls: InternalCalls;
  readonly #disk: DataDirectory['disk'];
  readonly #diskWatch: DiskWatch;
  readonly #directory: DataDirectory;
  readonly #membership: InstanceMembership;
  readonly #held: HeldLeadership;
  readonly #listener: HttpPort;
  readonly #tasks: TaskRegistry;
  readonly config: ConfigService;
  readonly #configAdmin: ConfigAdmin;
  readonly #events: EventService;
  readonly #run: RunRecord;
  readonly #backups: BackupServices;
  readonly #metrics: MetricsService;
  readonly #tracing: Tracing | undefined;
  readonly #stalls: InstanceStalls;
  readonly #budgets: FunctionBudgets;
  readonly #services: RoleServices;
  readonly #webUi: WebUiServices;
  readonly #roles: RoleHost;
  readonly #lifecycle: InstanceLifecycle;
  readonly #reload: RoleReload;
  readonly #operations: Operations;
  readonly #console: InstanceConsole;
  #replicaSet: ReplicaSetServices | undefined;
  #binaryPort: IprotoServer | undefined;
  #methods: InternalHandlers | undefined;
  #ending: Promise<void> | undefined;
  #routes: readonly RoleRoutes[] | undefined;
  #functionRoutes: FastifyPluginAsync | undefined;
  readonly #openProvider = (config: StateProviderConfig): StateProvider =>
    this.#platform.openStateProvider(config, this.#settings.tls?.dir);
  readonly #name = (): string => {
    const own = topologyOf(this.config.active).servers[this.identity.uuid];
    return typeof own === 'object' ? own.alias : this.#settings.instanceName;
  };

  /** Resolves when the instance responds on its HTTP port, whatever its state is. */
  static async start(options: InstanceStartOptions): Promise<Instance> {
    const opened = await openInstance(options.platform, options.settings, options.logger);
    const instance = new Instance(options, opened);
    await instance.#open();
    return instance;
  }

  private constructor(options: InstanceStartOptions, opened: OpenedInstance) {
    this.#options = options;
    this.#platform = options.platform;
    this.#settings = options.settings;
    this.#migrations = orderMigrations(options.migrations ?? []);
    this.#directory = opened.directory;
    this.#disk = opened.disk;
    this.#diskWatch = new DiskWatch({
      disk: opened.disk,
      clock: this.#platform.clock,
      logger: opened.logger,
      isLeader: () => this.#replicaSet?.failover.current().kind === 'leader',
    });
    this.identity = opened.identity;
    this.#keyring = opened.keyring;
    this.#tls = opened.tls;
    // The logger looks up the config service on each use, because lines may be logged before that service is created
    // below.
    const config = (): ConfigService | undefined => this.config;
    this.#logger = namingLogger(opened.logger, () => topologyOf(config()?.active));
    this.#membership = opened.membership;
    this.#listener = this.#platform.network.httpPort(this.#logger, this.#tls);
    this.#tasks = new TaskRegistry(this.#logger, (_name, error) => this.#fatal(error));
    this.#credentials = new Credentials({
      clock: this.#platform.clock,
      files: this.#platform.files,
      cookie: this.#keyring,
      operatorKeysFile: this.#settings.operatorKeysFile,
      cluster: {
        uuid: this.identity.clusterUuid,
        name: this.#settings.clusterName,
        uri: this.#settings.uri,
      },
    });
    const tls = () => this.#tls?.dialOptions;
    const { pods } = opened;
    this.#peers = this.#platform.network.httpPeers({
      authorization: () => this.#credentials.ownHeader,
      tls,
      pods,
    });
    this.#membership.askWith(this.#peers);
    this.#rotation = this.#buildRotation();
    this.#peerConnections = new InstanceConnections({
      dialer: this.#platform.network.dialer(tls, pods),
      clock: this.#platform.clock,
      http: this.#peers,
      cookie: this.#keyring,
      topology: () => topologyOf(this.config.active),
    });
    const keepsEncodings = (): boolean => this.#membership.capabilities.has('exact-values');
    this.#internalCalls = new InternalCalls({
      keepsEncodings,
      compact: compactCalls,
      handlers: () => this.#handlers(),
      logger: this.#logger,
    });
    const launcher = this.#platform.connectToLauncher();
    launcher?.onGone(() => options.onEnd(1));
    this.#held = new HeldLeadership({
      launcher,
      identity: this.identity,
      provider: () => stateProviderOf(this.config.active),
      tlsDir: this.#settings.tls?.dir,
    });
    this.#metrics = this.#buildMetrics();
    this.#tracing = this.#settings.otelTracing
      ? new Tracing({
          name: this.#settings.instanceName,
          mayPropagate: () => this.#membership.capabilities.has('tolerant-readers'),
        })
      : undefined;
    const lastStall = this.#platform.threads.takeLastStall(this.#settings.workdir);
    this.#stalls = new InstanceStalls({
      platform: this.#platform,
      uuid: this.identity.uuid,
      keyring: this.#keyring,
      membership: this.#membership,
      topology: () => topologyOf(this.config.active),
      leaderOf: (of) => this.#replicaSet?.failover.leaderOf(of)?.uuid,
      last: lastStall,
    });
    this.#budgets = new FunctionBudgets({
      usage: this.#platform.machine,
      victimOf: (fn, fingerprint) => this.#stalls.victimOf(fn, fingerprint),
      clock: this.#platform.clock,
      logger: this.#logger,
      budget: this.#settings.functionBudget,
      memoryLimitBytes: this.#settings.memoryLimitBytes,
      stallMs: () => this.#stallMs(),
    });
    this.#services = new RoleServices({
      platform: this.#platform,
      budgets: this.#budgets,
      uuid: this.identity.uuid,
      name: this.#settings.instanceName,
      options: options.application ?? new Map(),
      roles: options.roles,
      receipts: this.#settings.receipts,
      watchLimits: this.#settings.watchLimits,
      applicationClock: options.applicationClock ?? this.#platform.clock,
      releasesReceipts: () => this.#membership.capabilities.has('receipt-release'),
      checksFunctionVersions: () => this.#membership.capabilities.has('function-versions'),
      supportsJobs: () => this.#membership.capabilities.has('jobs-and-streams'),
      hasRuntimeWithoutJobs: () => this.#membership.capabilities.isKnownToLack('jobs-and-streams'),
      dropsJobMarks: () => this.#membership.capabilities.isKnownToLack('job-marks'),
      lacksAwaitedJobs: () => this.#membership.capabilities.isKnownToLack('awaited-jobs'),
      exposesErrors: this.#settings.exposesErrors,
      allowsCallroWrites: this.#settings.callroWrites,
      lacksListConditions: () => this.#membership.capabilities.isKnownToLack('list-conditions'),
      hasCoveredRanges: () => this.#membership.capabilities.has('covered-ranges'),
      logger: this.#logger,
      peers: new BinaryPeers(this.#peerConnections.calls, keepsEncodings, () =>
        this.#membership.capabilities.has('compact-calls') ? compactCalls : undefined,
      ),
      links: this.#peerConnections.calls,
      metrics: this.#metrics,
      tracing: this.#tracing,
      config: () => this.config,
      operations: () => this.#operations,
      replicaSet: () => this.#replicaSet,
    });
    this.#roles = this.#services.host;
    this.#events = this.#buildEvents();
    const { incarnation } = this.identity;
    this.#run = new RunRecord({
      ...opened,
      lastRunning: lastStall && describeStall(lastStall),
      incarnation,
      name: this.#name,
      events: this.#events,
    });
    this.#webUi = new WebUiServices({
      platform: this.#platform,
      uuid: this.identity.uuid,
      settings: this.#settings,
      pages: options.webUiPages,
      peers: this.#peers,
      services: this.#services,
      metrics: this.#metrics,
    });
    this.#lifecycle = this.#buildLifecycle();
    this.#reload = new RoleReload(options, this.#roles, this.#lifecycle);
    this.config = this.#buildConfig();
    this.#configAdmin = new ConfigAdmin({
      uuid: this.identity.uuid,
      config: this.config,
      roles: this.#roles,
      peers: this.#peers,
      clock: this.#platform.clock,
      error: () => this.#lifecycle.state.error,
    });
    this.#backups = this.#buildBackups();
    const record: EventService['record'] = (event) => this.#events.record(event);
    this.#failedLogins = new FailedLogins({
      clock: this.#platform.clock,
      logger: this.#logger,
      record,
    });
    this.#auth = buildAuth({
      platform: this.#platform,
      clusterCookie: this.#keyring,
      credentials: this.#credentials,
      config: this.config,
      backend: options.authBackend,
      allInstancesKnowUsers: () => this.#membership.capabilities.has('users'),
      allInstancesKnowDatabaseUsers: () => this.#membership.capabilities.has('database-users'),
      failedLogins: this.#failedLogins,
      record,
    });
    this.#operations = this.#buildOperations(opened);
    this.#console = new InstanceConsole({
      platform: this.#platform,
      settings: this.#settings,
      logger: this.#logger,
      roles: this.#roles,
      events: this.#events,
      operations: this.#operations,
      status: () => this.status(),
    });
  }

  get replicaSet(): ReplicaSetServices | undefined {
    return this.#replicaSet;
  }

  get work(): JobServices {
    return this.#services.work;
  }

  /** Drains clients, hands leadership over, stops the roles and closes the data files. */
  stop(): Promise<void> {
    this.#ending ??= this.#close();
    return this.#ending;
  }

  /** Shuts everything down. `last` runs when nothing else writes to the data directory, before its lock is released. */
  async #close(last?: () => Promise<void>): Promise<void> {
    await Promise.all([this.#listener.drain(DRAIN_MS), this.work.drain()]);
    const clientsGone = this.#binaryPort?.closeClients(GRACE_MS);
    // A router waits for its clients to disconnect, because their calls need its roles to keep running. A storage does
    // not wait, because that would delay the switchover to a new leader.
    if (!this.#isStorage) await clientsGone;
    await this.#lifecycle.stop();
    await this.#replicaSet?.release();
    await this.#membership.leave();
    await this.#roles.stopAll();
    this.#failedLogins.endWindow();
    await this.#events.leave();
    await clientsGone;
    this.#console.close();
    this.work.close();
    await Promise.all([this.#binaryPort?.close(GRACE_MS), this.#listener.close(GRACE_MS)]);
    // The wait for background tasks is limited. One of them may be waiting for a role's hook that never returns.
    await within(this.#platform.clock, GRACE_MS, this.#tasks.close());
    await this.#replicaSet?.close();
    await this.#membership.close();
    await this.config.close();
    this.#peerConnections.close();
    this.#metrics.close();
    await this.#peers.close();
    await this.#events.close();
    await this.#run.stopped();
    await last?.();
    await this.#directory.release();
  }

  async #open(): Promise<void> {
    await this.#rebuildHttp();
    this.#tasks.run('gossip', (signal) => this.#membership.service.run(signal));
    if (this.#settings.clusterCookieFile !== '') {
      this.#tasks.run('follow the cookie file', (signal) => this.#rotation.run(signal));
    }
    this.#tasks.run('follow the TLS files', async (signal) => {
      await this.#tls?.follow(this.#logger, () => this.#peerConnections.renew(), signal);
    });
    this.#tasks.run('activity', (signal) => this.#metrics.history.run(signal));
    this.#tasks.run('copy activity', (signal) => this.#webUi.activity.run(signal));
    this.#tasks.run('count failed logins', (signal) => this.#failedLogins.run(signal));
    await this.#events.open();
    let fault: string | undefined;
    try {
      await this.config.open();
      this.#membership.configure(this.config.active);
    } catch (error) {
      fault = error instanceof Error ? error.message : String(error);
    }
    await this.#watchFailures();
    await this.#listener.listen(this.#settings.httpHost, this.#settings.httpPort);
    await this.#console.listen(this.#listener.handler);
    const { httpUri, workdir } = this.#settings;
    const { incarnation } = this.identity;
    this.#logger.info(
      { version: RUNTIME_VERSION, httpUri, workdir, incarnation },
      'the instance answers',
    );
    if (fault !== undefined) this.#lifecycle.fail(fault);
    else this.#tasks.run('start', () => this.#lifecycle.start());
  }

  /** Starts the watchdog thread. It takes over SIGINT, so only an instance that owns its process may have one. */
  startWatchdog(): void {
    const { workdir, memoryLimitBytes, logLevel, instanceName } = this.#settings;
    const logFields = { instance: instanceName, uuid: this.identity.uuid };
    this.#platform.threads.startWatchdog({
      workdir,
      memoryLimitBytes,
      logger: this.#logger,
      logFields: logLevel === 'silent' ? undefined : logFields,
      limits: () => this.#budgets.handlerLimits(),
      handlerEndMs: () => this.#budgets.handlerEndMs(),
      stopWindow: () =>
        Number.isFinite(this.#stallMs()) ? this.#replicaSet?.failover.stopWindow() : undefined,
      audience: () => this.#stalls.audience(),
    });
  }

  #stallMs(): number {
    return stallLimitMs(topologyOf(this.config.active), this.identity.uuid);
  }

  async #watchFailures(): Promise<void> {
    const { service } = this.#membership;
    const changed = watchMembers(this.#events, this.identity.uuid);
    service.onChange(() => changed(topologyOf(this.config.active), service.entries()));
    await this.#run.started();
  }

  #buildRotation(): CookieRotation {
    return new CookieRotation({
      keyring: this.#keyring,
      read: () => readCookies(this.#platform.files, this.#settings.clusterCookieFile),
      peersWith: (cookie) => this.#peers.as(cookieHeader(cookie)),
      addresses: () => this.#peerAddresses(),
      digest: cookieHash,
      clock: this.#platform.clock,
      logger: this.#logger,
    });
  }

  #peerAddresses(): readonly string[] {
    const all = enabledParticipants(topologyOf(this.config.active));
    return all.filter(({ uuid }) => uuid !== this.identity.uuid).map(({ httpUri }) => httpUri);
  }

  #buildMetrics(): MetricsService {
    return new MetricsService({
      machine: this.#platform.machine,
      name: this.#settings.instanceName,
      clock: this.#platform.clock,
      logger: this.#logger,
      roles: this.#options.roles,
      disk: this.#disk,
      status: () => this.status(),
      isReady: () => this.readiness().isReady,
      topology: () => topologyOf(this.config.active),
      replicaSet: () => this.#replicaSet,
      binaryPort: () => this.#binaryPort,
      crud: () => this.#services.crud.stats.published(),
      functions: () => this.#services.stats.all,
      failedLogins: () => this.#failedLogins.totals,
      work: () => this.work.figures(),
      capacities: () => this.#capacities(),
    });
  }

  #buildBackups(): BackupServices {
    return new BackupServices({
      ports: {
        clock: this.#platform.clock,
        random: this.#platform.random,
        stores: this.#platform.openStores((warning) => this.#logger.warn({}, warning)),
      },
      staging: this.#directory.folder(RESTORE_FOLDER),
      settings: this.#settings,
      identity: this.identity,
      disk: this.#disk,
      logger: this.#logger,
      tasks: this.#tasks,
      peers: this.#peers,
      activeConfig: () => this.config.active,
      configHistory: () => this.config.history(),
      patchConfig: (patch, options) => this.config.patch(patch, options),
      isConfigLocked: () => this.config.lock !== undefined,
      leaderOf: (uuid) => this.#replicaSet?.failover.leaderOf(uuid)?.uuid,
      storesBuckets: (roles) => this.#roles.enabled(roles).includes(VSHARD_STORAGE),
      hasMutationJobs: () =>
        [...this.#roles.definitions.values()].some(({ jobs = [] }) =>
          jobs.some(({ kind }) => kind === 'mutation'),
        ),
      allInstancesCanBackUp: () => this.#membership.capabilities.has('backup'),
    });
  }

  #buildLifecycle(): InstanceLifecycle {
    const recordState = watchState(this.#events, this.#platform.clock, this.#name);
    return new InstanceLifecycle({
      uuid: this.identity.uuid,
      clock: this.#platform.clock,
      logger: this.#logger,
      tasks: this.#tasks,
      roles: this.#roles,
      activeConfig: () => this.config.active,
      onState: (state, error) => {
        this.#membership.stateChanged(state);
        recordState(state, error);
      },
      join: (replicaSetUuid) => this.#join(replicaSetUuid),
      checkSpaces: async (spaces) => this.#replicaSet?.schema.declared.check(spaces),
      onRolesApplied: () => this.#rebuildHttp(),
      beforeReady: this.#options.beforeReady,
      onExpelled: (config) => this.#expelled(config),
    });
  }

  #buildEvents(): EventService {
    return new EventService({
      name: this.#name,
      disk: this.#disk,
      peers: this.#peers,
      clock: this.#platform.clock,
      random: this.#platform.random,
      logger: this.#logger,
      tasks: this.#tasks,
      addresses: () =>
        this.#membership.capabilities.has('config-files') ? this.#peerAddresses() : [],
    });
  }

  #buildConfig(): ConfigService {
    const { uuid, clusterUuid } = this.identity;
    return new ConfigService({
      uuid,
      clusterUuid,
      disk: this.#disk,
      peers: this.#peers,
      clock: this.#platform.clock,
      random: this.#platform.random,
      logger: this.#logger,
      tasks: this.#tasks,
      hooks: {
        mayPrepare: () => this.#lifecycle.mayPrepare(),
        validate: (next, previous) => this.#validate(next, previous),
        onCommitted: (next, previous) => {
          this.#events.configCommitted(next, previous);
          this.#membership.configure(next);
          this.#held.report();
          return this.#lifecycle.committed(next);
        },
        openProvider: this.#openProvider,
        canChangeProvider: () => this.#membership.capabilities.has('provider-change'),
        canMerge: () => !this.#membership.capabilities.isKnownToLack('wal-merge'),
        canNestSections: () => this.#membership.capabilities.has('config-files'),
        amend: (patch, active) => this.#roles.amend(patch, active.sections),
        review: (change) =>
          reviewChange(change, {
            isManaged: this.#settings.operatorKeysFile !== '',
            peers: this.#peers,
            status: () => this.status(),
            storesBuckets: (roles) => this.#roles.enabled(roles).includes(VSHARD_STORAGE),
          }),
        downInstances: () => this.#membership.down(topologyOf(this.config.active)),
        knownRoles: () => this.#roles.knownRoles,
        storesBuckets: (roles) => this.#roles.enabled(roles).includes(VSHARD_STORAGE),
      },
    });
  }

  async #validate(
    next: ClusterConfig,
    previous: ClusterConfig | undefined,
  ): ReturnType<RoleHost['validate']> {
    const asked = rolesAskedOf(topologyOf(next), this.identity.uuid);
    const refusal =
      validateSections(builtInSections(this.#metrics.roles.length > 0), next, previous) ??
      (previous === undefined ? await this.#backups.restore.validate(next.sections) : undefined);
    return refusal ?? this.#roles.validate({ sections: next.sections, asked }, previous?.sections);
  }

  #join(replicaSetUuid: string): ReplicaSetServices {
    const replicaSet: ReplicaSetServices = new ReplicaSetServices({
      separatesUuids: () => this.#membership.capabilities.has('scalar-uuids'),
      supportsPaths: () => this.#membership.capabilities.has('index-paths'),
      lacksPaths: () => this.#membership.capabilities.isKnownToLack('index-paths'),
      hasMissingValues: () => this.#membership.capabilities.has('missing-values'),
      lacksMissingValues: () => this.#membership.capabilities.isKnownToLack('missing-values'),
      canMerge: () => !this.#membership.capabilities.isKnownToLack('wal-merge'),
      hasReferenceSpaces: () => this.#membership.capabilities.has('reference-spaces'),
      lacksReferenceSpaces: () => this.#membership.capabilities.isKnownToLack('reference-spaces'),
      hasWritableTransfers: () => this.#membership.capabilities.has('writable-transfers'),
      replicaSetUuid,
      clock: this.#platform.clock,
      random: this.#platform.random,
      logger: this.#logger,
      identity: this.identity,
      disk: this.#disk,
      isDiskFull: (when) => this.#diskWatch.isFull(when),
      peers: this.#peerConnections.control,
      pullPeers: this.#peerConnections.pulls,
      bucketPeers: this.#peerConnections.buckets,
      httpPeers: this.#peers,
      leaders: this.#services.leaders,
      membership: this.#membership.service,
      cookieHashes: () => this.#rotation.digests(),
      tasks: this.#tasks,
      roles: () => this.#roles,
      migrations: this.#migrations,
      name: this.#settings.instanceName,
      logMode: this.#settings.logMode,
      memoryBytes: this.#settings.memoryBytes,
      memoryLimitBytes: this.#settings.memoryLimitBytes,
      rowDatabase: this.#directory.openRowDatabase(),
      defer: this.#platform.defer,
      cpuMs: () => this.#platform.machine.cpuMs(),
      snapshots: this.#settings.snapshots,
      backups: this.#backups,
      config: () => this.config.active,
      configAge: this.config,
      openProvider: this.#openProvider,
      openRenewals: (provider) =>
        this.#platform.threads.openRenewals(provider, this.#settings.tls?.dir),
      reporter: this.#held,
      onOpen: () => this.#openBinaryPort(replicaSet),
      onWritableChange: () => {
        this.#roles.leadershipChanged();
        this.#lifecycle.leadershipChanged();
        this.work.wake();
        const start = replicaSet.isWritable ? replicaSet.failover.termStart() : undefined;
        if (start === undefined) return;
        const topology = topologyOf(this.config.active);
        this.#events.record(leaderEvent(topology, this.identity.uuid, start));
      },
      onSchemaRefusal: () => this.#lifecycle.applyAgain(),
      onRebalancerRound: watchRebalancer(this.#events),
      onLeadersChange: () => {
        this.#services.leadersChanged();
        this.#metrics.leadersChanged();
      },
      isReady: () => this.#health().isReady,
      fatal: (error) => this.#fatal(error),
    });
    this.#replicaSet = replicaSet;
    this.#methods = undefined;
    this.#tasks.run('find buckets', (signal) => this.#services.router.routes.run(signal));
    this.#tasks.run('follow watched buckets', (signal) => this.#services.watches.feeds.run(signal));
    return replicaSet;
  }

  async #openBinaryPort(replicaSet: ReplicaSetServices): Promise<void> {
    this.#binaryPort = binaryPort({
      platform: this.#platform,
      settings: this.#settings,
      keyring: this.#keyring,
      tls: this.#tls,
      uuid: this.identity.uuid,
      replicaSet,
      roles: this.#roles,
      internalCalls: this.#internalCalls,
      failures: this.#services.failures,
      fastPath: this.#services.fastPath,
      spaces: this.#services.crud.spaces,
      functions: this.#services.functions,
      watches: this.#services.watches,
      streams: this.work.streamRouter,
      forwarder: this.#services.forwarder,
      links: this.#peerConnections.calls,
      queues: this.work,
      databaseUsers: this.#auth.databaseLogins,
      failedLogins: this.#failedLogins,
      tracing: this.#tracing,
      clock: this.#platform.clock,
      logger: this.#logger,
    });
    await this.#binaryPort.listen();
  }

  #handlers(): InternalHandlers {
    // The table is cached because every internal call needs it. It changes only when the instance joins a replica set.
    if (this.#methods !== undefined) return this.#methods;
    const methods = mergeHandlers(this.config.handlers(), this.#replicaSet?.handlers() ?? [], [
      serve(instanceMethods.status, async (body) => {
        const status = statusFor(await this.status(), extendedSchema.safeParse(body).success);
        return briefSchema.safeParse(body).success ? { ...status, membership: [] } : status;
      }),
      serve(adminMethods.report, async () => withoutMembership(await this.#report())),
      serve(rpcMethods.call, this.#services.rpc.handle),
      serve(evolutionMethods.describe, () => this.#services.describeDeployment()),
      serve(spaceMethods.write, this.#services.forwarder.handle),
      ...this.#webUi.handlers(this.#replicaSet?.storage),
      ...this.#services.functionStorage.handlers(),
      ...this.#services.changeSource.handlers(),
      ...this.work.handlers(),
      ...this.#configAdmin.handlers(),
      ...this.#events.handlers(),
      ...this.#backups.backups.handlers(),
      ...this.#backups.restore.handlers(),
      ...this.#rotation.handlers(),
      ...this.#membership.handlers(),
    ]);
    this.#methods = this.#tracing?.handlers(methods) ?? methods;
    return this.#methods;
  }

  #capacities(): ReturnType<typeof measureCapacity> {
    return measureCapacity({
      store: this.#replicaSet?.storage.copies.store,
      disk: this.#diskWatch,
      receipts: this.#settings.receipts,
      connections: this.#binaryPort?.connections ?? 0,
      connectionsLimit: this.#settings.connectionsLimit,
    }).concat(this.#services.watches.capacities());
  }

  status(): ReturnType<typeof describeInstance> {
    this.#replicaSet?.storage.copies.store.lost.refresh();
    return describeInstance({
      capacities: this.#capacities(),
      options: this.#settings,
      identity: this.identity,
      runtimeVersion: RUNTIME_VERSION,
      lifecycle: this.#lifecycle,
      config: this.config,
      roles: this.#roles,
      replicaSet: this.#replicaSet,
      membership: this.#membership,
      rotation: this.#rotation,
      keyring: this.#keyring,
      tls: this.#tls,
      moreIssues: [...this.#budgets.issues(), ...this.#stalls.issues()],
    });
  }

  async #report(): Promise<InstanceReport> {
    const storage = this.#replicaSet?.storage.figures();
    return reportInstance(await this.status(), this.#options, storage, this.#services.router);
  }

  #buildClusterAdmin(): ClusterAdmin {
    const enabled = (asked: readonly string[]): readonly string[] => this.#roles.enabled(asked);
    return new ClusterAdmin({
      uuid: this.identity.uuid,
      config: this.config,
      peers: this.#peers,
      clock: this.#platform.clock,
      random: this.#platform.random,
      membership: this.#membership.service,
      roles: { enabled, storesBuckets: (asked) => enabled(asked).includes(VSHARD_STORAGE) },
      isManaged: this.#settings.operatorKeysFile !== '',
      openProvider: this.#openProvider,
      report: () => this.#report(),
    });
  }

  #buildOperations({ pods }: OpenedInstance): Operations {
    const admin = buildAdminApi({
      name: this.#settings.instanceName,
      uuid: this.identity.uuid,
      config: this.config,
      configApi: this.#configAdmin,
      events: this.#events,
      roles: this.#roles,
      peers: this.#peers,
      clock: this.#platform.clock,
      leaders: this.#services.leaders,
      leaderOf: (uuid) => this.#replicaSet?.failover.leaderOf(uuid),
      rebalancer: () => this.#replicaSet?.rebalancer,
      canMerge: () => !this.#membership.capabilities.isKnownToLack('wal-merge'),
      status: () => this.status(),
      handlers: () => this.#handlers(),
      onExpelled: (config) => this.#expelled(config),
    });
    const { backups, restore, lostSets } = this.#backups;
    const services = {
      admin,
      cluster: this.#buildClusterAdmin(),
      auth: this.#auth.api,
      databaseUsers: this.#auth.databaseUsers,
      issueLoginCode: () => this.#auth.http.issueCode(),
      schema: this.#services.schema,
      migrations: () =>
        migrationsOverview(this.#services.leaders, this.#membership.inState('OperationError')),
      application: () => collectDeployments(this.#services.leaders),
      data: this.#webUi.data,
      jobs: this.work.admin,
      activity: this.#webUi.activity,
      runs: this.#webUi.runs,
      backups,
      restore,
      lostSets,
      functions: new AdminFunctions(this.#roles),
      reload: this.#reload,
      operator: { status: null },
      pods,
      adoptEvents: this.#events.adopt.bind(this.#events),
    };
    return new Operations(services, this.#events);
  }

  async #rebuildHttp(): Promise<void> {
    const routes = this.#roles.httpPlugins();
    const { functionRoutes, failures } = this.#services;
    if (sameRoutes(this.#routes, routes) && functionRoutes === this.#functionRoutes) return;
    // A request stays with the application that it arrived at, even if roles start before it is handled.
    const isCurrent = (): boolean =>
      sameRoutes(routes, this.#roles.httpPlugins()) &&
      functionRoutes === this.#services.functionRoutes;
    const operations = this.#operations;
    const handlers = httpHandlers({
      operations,
      auth: this.#auth,
      crud: () => this.#services.crud,
      openConsole: this.#console.open,
      roles: this.#roles,
      hiddenPages: this.#settings.webUi.hiddenPages,
      logger: this.#logger,
      failures,
      version: RUNTIME_VERSION,
      currentApp: () => this.#listener.app,
    });
    const guarded: FastifyPluginAsync[] = [
      operationRoutes({
        operations,
        handlers,
        failures,
        refreshSession: (request, reply) => this.#auth.http.refreshSession(request, reply),
      }),
      internalRoutes(this.#internalCalls, ({ socket }) => this.#tls?.mayBePeer(socket) !== false),
    ];
    this.#listener.swap(
      await buildHttpApp({
        logger: this.#logger,
        failures,
        identify: this.#console.identifyOwner(this.#auth.http.identify),
        guarded,
        lender: this.#listener.lender,
        open: [
          healthRoutes(() => this.readiness(), failures),
          metricsRoutes(this.#metrics, this.#tracing),
        ],
        application: routes,
        fallbacks: [cartridgeSessionRoutes(this.#auth), this.#webUi.pageRoutes].concat(
          functionRoutes ?? [],
        ),
        adminPrefix: this.#settings.webUi.prefix,
        isRunning: (role) => this.#roles.isRunning(role),
        missing: () => this.#health().reason || (isCurrent() ? '' : 'the roles are changing'),
      }),
      { lends: routes.length === 0 },
    );
    this.#routes = routes;
    this.#functionRoutes = functionRoutes;
  }

  #health(): Health {
    const { state, serves } = this.#lifecycle;
    return describeHealth(state, { serves, isEnding: this.#ending !== undefined });
  }

  /**
   * Computes the readiness probe. A storage is ready only with a current copy of the data. A router needs no data, and
   * serves even while its replica set has no leader.
   */
  readiness(): Health {
    const health = this.#health();
    const storage = health.isReady && this.#isStorage ? this.#replicaSet : undefined;
    const reason = storage?.whyNotInSync() ?? storage?.schema.whyNotReady();
    return reason === undefined ? health : { ...health, isReady: false, reason };
  }

  get #isStorage(): boolean {
    return this.#roles.isRunning(VSHARD_STORAGE);
  }

  /**
   * Shuts down an expelled instance and moves its data aside, without deleting anything. If the process is started
   * again, it runs as a new, empty instance.
   */
  #expelled(config: ClusterConfig): void {
    if (this.#ending !== undefined) return;
    this.#logger.warn(
      { version: config.meta.version },
      'this instance was expelled; its data is kept in expelled/',
    );
    const isBehindService = this.#settings.operatorKeysFile !== '';
    const lingers = isBehindService && !this.#isStorage && this.#health().isReady;
    const close = (): Promise<void> =>
      this.#close(() => archiveData(this.#disk, this.identity.uuid));
    this.#ending = lingers ? this.#platform.clock.sleep(LINGER_MS).then(close) : close();
    this.#ending.then(
      () => this.#options.onEnd(0),
      (error: unknown) => this.#fatal(error),
    );
  }

  #fatal(error: unknown): void {
    this.#logger.error({ error }, 'the instance cannot go on');
    const noted = within(this.#platform.clock, LAST_WRITE_MS, this.#run.failed(error));
    void Promise.all([this.#replicaSet?.lastWord(error), noted]).then(() => this.#options.onEnd(1));
  }
}
