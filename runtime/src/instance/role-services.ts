/** Wires the services that roles rely on: the role host, and the routers for buckets, crud, functions and RPC. */

import type { FastifyPluginAsync } from 'fastify';
import type { Operations } from '../admin/operations/operations.ts';
import { builtInRoles, VSHARD_STORAGE } from '../built-in-roles/built-in-roles.ts';
import { CRUD_ROUTER, crudRouter } from '../built-in-roles/crud-router.ts';
import { ddlManager } from '../built-in-roles/ddl-manager.ts';
import { expirationRole } from '../built-in-roles/expiration/expiration.ts';
import { shardedQueueRoles } from '../built-in-roles/sharded-queue.ts';
import type { ConfigService } from '../config/config-service.ts';
import { topologyOf, vshardGroupsOf } from '../config/core/read-sections.ts';
import { isReadOnly } from '../contract/recovery/read-only.ts';
import { isFrozen } from '../contract/recovery/site.ts';
import type { CrudSpace } from '../crud/core/crud-space.ts';
import { CRUD_SECTION, checksBucketId, rollbackRowsMax } from '../crud/core/stats-config.ts';
import { CrudFastPath } from '../crud/fast-path/crud-fast-path.ts';
import { FastPathTargets } from '../crud/fast-path/fast-path-targets.ts';
import { CrudRouter } from '../crud/router/crud-router.ts';
import { CRUD_STORAGE } from '../crud/router/storage-calls.ts';
import type { Deployment } from '../evolution/core/deployment.ts';
import { describeDeployment } from '../evolution/deployments.ts';
import type { Leaders } from '../failover/ask-leader.ts';
import type { Clock } from '../foundation/clock.ts';
import type { Logger } from '../foundation/logger.ts';
import type { FunctionBudgets } from '../functions/function-budgets.ts';
import { FunctionRouter } from '../functions/function-router.ts';
import { FunctionStorage } from '../functions/function-storage.ts';
import { ReceiptReleases } from '../functions/receipt-releases.ts';
import type { ReceiptLimits } from '../functions/receipts.ts';
import { StorageVersions } from '../functions/storage-versions.ts';
import { ChangeSource } from '../live/change-source.ts';
import type { WatchLimits } from '../live/core/watch-rules.ts';
import { WatchService } from '../live/watch-service.ts';
import type { MetricsService } from '../metrics/metrics-service.ts';
import type { Tracing } from '../metrics/tracing.ts';
import type { PeerConnectionPool } from '../net/connections/peer-connection-pool.ts';
import type { Peers } from '../net/peers.ts';
import { CopyWaits } from '../reference/copy-waits.ts';
import type { AnyRole, RoleDefinition } from '../roles/api/define-role.ts';
import { appliedHere } from '../roles/applied-here.ts';
import { FailureLog } from '../roles/failure-log.ts';
import { FunctionStats } from '../roles/function-stats.ts';
import { RoleHost, type RoleScope } from '../roles/role-host.ts';
import { findSpace } from '../roles/role-spaces.ts';
import { RpcService } from '../roles/rpc-service.ts';
import { ClusterSchema } from '../schema/ddl/cluster-schema.ts';
import { crudRoutes } from '../server/http/crud-routes.ts';
import { functionRoutes } from '../server/http/function-routes.ts';
import { streamRoutes } from '../server/http/stream-routes.ts';
import type { BucketCall } from '../sharding/buckets/bucket-call.ts';
import { RouterService } from '../sharding/router/router-service.ts';
import { WriteForwarder } from '../sharding/spaces/write-forwarder.ts';
import { JobServices } from './job-services.ts';
import type { OptionValue } from './options/core/parse-options.ts';
import type { Platform } from './platform.ts';
import type { ReplicaSetServices } from './replica-set-services.ts';
import { makeRoleContext } from './role-contexts.ts';
import { RUNTIME_VERSION } from './runtime-version.ts';

export interface RoleServicesOptions {
  readonly platform: Platform;
  readonly uuid: string;
  readonly name: string;
  readonly options: ReadonlyMap<string, OptionValue>;
  readonly roles: readonly AnyRole[];
  readonly exposesErrors: boolean;
  readonly allowsCallroWrites: boolean;
  readonly receipts: ReceiptLimits;
  readonly watchLimits: WatchLimits;
  readonly budgets: FunctionBudgets;
  /** The clock of functions, jobs and streams. */
  readonly applicationClock: Clock;
  /** Whether every instance has a runtime with jobs and streams. */
  readonly supportsJobs: () => boolean;
  /** Whether some instance is known to have a runtime without them. */
  readonly hasRuntimeWithoutJobs: () => boolean;
  /** Whether some instance is known to lack the capability `job-marks`. */
  readonly dropsJobMarks: () => boolean;
  /** Whether some instance is known to lack the capability `awaited-jobs`. */
  readonly lacksAwaitedJobs: () => boolean;
  /** Whether every instance accepts the early release of receipts. */
  readonly releasesReceipts: () => boolean;
  readonly checksFunctionVersions: () => boolean;
  readonly logger: Logger;
  readonly peers: Peers;
  readonly links: PeerConnectionPool;
  /** Returns whether every instance supports range reads whose reply says which buckets were read. */
  readonly hasCoveredRanges: () => boolean;
  readonly lacksListConditions: () => boolean;
  readonly metrics: MetricsService;
  /** Undefined unless tracing is enabled. */
  readonly tracing: Tracing | undefined;
  readonly config: () => ConfigService;
  readonly operations: () => Operations;
  /** Returns undefined until the instance has joined a replica set. */
  readonly replicaSet: () => ReplicaSetServices | undefined;
}

export class RoleServices {
  readonly host: RoleHost;
  readonly router: RouterService;
  readonly rpc: RpcService;
  readonly forwarder: WriteForwarder;
  readonly crud: CrudRouter;
  readonly functions: FunctionRouter;
  readonly functionStorage: FunctionStorage;
  readonly watches: WatchService;
  readonly changeSource: ChangeSource;
  readonly work: JobServices;
  readonly fastPath: CrudFastPath;
  readonly schema: ClusterSchema;
  readonly leaders: Leaders;
  readonly failures: FailureLog;
  readonly stats: FunctionStats;
  readonly #fastPathTargets: FastPathTargets;
  readonly #builtIn = new Set<string>();
  readonly #options: RoleServicesOptions;
  /**
   * Caches the HTTP routes of the roles' functions. The key is the map of role definitions, which a hot reload
   * replaces.
   */
  readonly #functionRoutes = new WeakMap<object, FastifyPluginAsync | undefined>();

  constructor(options: RoleServicesOptions) {
    this.#options = options;
    const { uuid, roles, logger, replicaSet, tracing } = options;
    const peers = tracing?.peers(options.peers) ?? options.peers;
    const config = () => options.config().active;
    const common = {
      peers,
      topology: () => topologyOf(config()),
      leaderOf: (of: string) => replicaSet()?.failover.leaderOf(of),
    };
    this.leaders = common;
    const { exposesErrors } = options;
    this.failures = new FailureLog({
      clock: options.platform.clock,
      random: options.platform.random,
      logger,
      exposesErrors,
      sections: () => config()?.sections,
    });
    this.stats = new FunctionStats({
      clock: this.#options.platform.clock,
      failures: this.failures,
    });
    const groups = () => vshardGroupsOf(config());
    this.router = new RouterService({
      ...common,
      clock: this.#options.platform.clock,
      groups,
      ownUuid: uuid,
      storesBuckets: (asked) => this.host.enabled(asked).includes(VSHARD_STORAGE),
      lacksRole: (of, role) => {
        const asked = common.topology().replicasets[of]?.roles;
        return asked !== undefined && !this.host.enabled(asked).includes(role);
      },
    });
    const targets = new FastPathTargets({
      ...common,
      links: options.links,
      inFlight: this.router.inFlight,
      gateOf: (of) => this.router.gateOf(of),
    });
    this.#fastPathTargets = targets;
    const checksBucket = (): boolean => checksBucketId(config()?.sections[CRUD_SECTION]);
    this.crud = new CrudRouter({
      ...common,
      clock: this.#options.platform.clock,
      router: this.router,
      targets,
      hasCoveredRanges: options.hasCoveredRanges,
      lacksListConditions: options.lacksListConditions,
      checksBucket,
      rollbackRowsMax: () => rollbackRowsMax(config()?.sections[CRUD_SECTION]),
      isTraced: tracing?.isSampled,
      notNullFields: () => this.schema.notNullFields,
      declarationOf: (space) => findSpace(this.host.definitions.values(), space),
    });
    this.fastPath = new CrudFastPath({
      routes: this.router.routes,
      spaces: this.crud.spaces,
      notNullFields: this.crud.notNullFields,
      targets,
      // The fast path is off while tracing or crud statistics are on, because it neither traces nor measures calls.
      isServed: () =>
        tracing === undefined && this.host.isRunning(CRUD_ROUTER) && !this.crud.stats.config.stats,
    });
    this.rpc = new RpcService({
      ...common,
      clock: this.#options.platform.clock,
      random: this.#options.platform.random,
      ownUuid: uuid,
      roles: () => this.host,
    });
    this.schema = new ClusterSchema({
      ...common,
      sections: () => config()?.sections,
      patch: (patch, message, author) => options.config().patch(patch, { author, message }),
      applied: () =>
        appliedHere({
          clock: this.#options.platform.clock,
          config: options.config(),
          roles: this.host,
        }),
    });
    const buckets = () => replicaSet()?.buckets;
    const crud = () => this.crud;
    const storage = () => this.#requireReplicaSet().buckets.storage;
    const replicaSetUuid = () => replicaSet()?.replicaSetUuid;
    this.forwarder = new WriteForwarder({ ...common, ownUuid: uuid, replicaSetUuid, storage });
    this.functions = new FunctionRouter({
      budgets: options.budgets,
      router: this.router,
      callHere: (call) => this.#callHere(call),
      jobWaits: () => this.work.waiter,
      copyWaits: new CopyWaits({
        clock: this.#options.platform.clock,
        router: this.router,
        storagesOf: (group) =>
          Object.entries(common.topology().replicasets).flatMap(([of, set]) =>
            set.vshard_group === group && this.host.enabled(set.roles).includes(VSHARD_STORAGE)
              ? of
              : [],
          ),
      }),
      versions: new StorageVersions({
        router: this.router,
        clock: this.#options.platform.clock,
        isSupported: options.checksFunctionVersions,
      }),
      releases: new ReceiptReleases({
        ownerOf: (group, bucketId) => this.router.routes.of(group)?.ownerOf(bucketId),
        router: this.router,
        isSupported: options.releasesReceipts,
      }),
      roles: () => this.host,
      topology: common.topology,
      clock: options.applicationClock,
      random: this.#options.platform.random,
    });
    this.watches = new WatchService({
      functions: this.functions,
      router: this.router,
      clock: this.#options.platform.clock,
      limits: options.watchLimits,
      code: () => this.host.definitions,
    });
    this.changeSource = new ChangeSource({
      storage: () => replicaSet()?.storage,
      random: this.#options.platform.random,
    });
    const functions = new FunctionStorage({
      failures: this.failures,
      stats: this.stats,
      storage: () => this.#requireReplicaSet().storage,
      roles: () => this.host.definitions.values(),
      clock: options.applicationClock,
      limits: options.receipts,
      budgets: options.budgets,
      isTraced: options.tracing !== undefined,
      jobs: () => this.work.jobs.storage,
      leftMs: () => this.#requireReplicaSet().buckets.queue.leftMs(),
    });
    this.functionStorage = functions;
    const work = new JobServices({
      clock: options.applicationClock,
      logger,
      config,
      roles: () => this.host,
      replicaSet: () => this.#requireReplicaSet(),
      router: this.router,
      callHere: (call) => this.#callHere(call),
      functionRouter: this.functions,
      functionStorage: functions,
      handlerLimits: (timeoutMs) => options.budgets.handlerLimits(timeoutMs),
      isSupported: options.supportsJobs,
      patchConfig: (patch, by) => options.config().patch(patch, by),
      hasOlderRuntime: options.hasRuntimeWithoutJobs,
      dropsJobMarks: options.dropsJobMarks,
      lacksAwaitedJobs: options.lacksAwaitedJobs,
    });
    this.work = work;
    this.host = new RoleHost({
      roles: [
        // The DDL manager role comes first, so that the spaces in the schema exist before the other roles start.
        ddlManager({
          schema: () => replicaSet()?.schema.section,
          migrations: () => replicaSet()?.schema.migrations,
          peers: () => replicaSet()?.schema.peers,
          declared: () => replicaSet()?.schema.declared,
          refusal: () => replicaSet()?.schema.guard.refusal,
          markDeclared: async () => replicaSet()?.schema.markDeclared(),
          clusterSchema: this.schema,
          shardedSpaces: (group, cached) => this.#remoteSpaces(group, cached),
          config,
        }),
        ...builtInRoles({
          groups,
          buckets,
          storage,
          checksBucket,
          functions,
          work,
          prepareReferences: async () => replicaSet()?.reference.prepare(),
          clock: this.#options.platform.clock,
        }),
        crudRouter({ crud, routes: crudRoutes({ crud }) }),
        ...options.metrics.roles,
        ...roles,
        // An application role with the same name replaces the built-in one.
        ...[
          expirationRole(() => this.#options.platform.clock.wallMs()),
          ...shardedQueueRoles(),
        ].filter((own) => !roles.some(({ name }) => name === own.name)),
      ],
      name: options.name,
      allowsCallroWrites: options.allowsCallroWrites,
      // Roles run their tasks only while this is true, so a read-only cluster runs none.
      isWritable: () =>
        replicaSet()?.isWritable === true && !isReadOnly(options.config().active?.sections),
      isFrozen,
      clock: this.#options.platform.clock,
      logger,
      failures: this.failures,
      countersOf: (role, fn) =>
        this.#builtIn.has(role) ? undefined : this.stats.of('rpc', `${role}.${fn}`),
      entryOf: (role, name) =>
        functions.entryOf(role, name) ??
        work.entryOf(role, name) ??
        functions.absentEntryOf(role, name),
      checkRoles: (all) => JobServices.check(all),
      applySpaces: async (isLeader) => replicaSet()?.schema.declared.apply(isLeader),
      onApplied: () => {
        buckets()?.leadershipChanged();
        work.wake();
        this.changeSource.invalidate();
        this.watches.rolesApplied();
        void replicaSet()?.uniqueIndexes.check();
      },
      makeContext: (scope) => this.#makeContext(scope),
    });
    for (const name of this.host.definitions.keys()) this.#builtIn.add(name);
    for (const { name } of roles) this.#builtIn.delete(name);
  }

  /**
   * Asks the storages of a sharding group for their sharded spaces. Only the `crud-storage` role can answer, so the
   * list is empty if no replica set of the group has that role. It is also empty if this instance is itself a storage,
   * because it then has the spaces locally.
   */
  async #remoteSpaces(group: string, cached: boolean): Promise<readonly CrudSpace[]> {
    const isServed = Object.values(this.leaders.topology().replicasets).some(
      ({ vshard_group: of, roles }) =>
        of === group && this.host.enabled(roles).includes(CRUD_STORAGE),
    );
    if (!isServed || this.host.isRunning(VSHARD_STORAGE)) return [];
    return this.crud.info.spaces({ group, cached });
  }

  #callHere(call: BucketCall): Promise<unknown> | undefined {
    const { group, bucketId, mode, role, fn, args, timeoutMs } = call;
    const own = this.#options.replicaSet();
    if (own === undefined) return undefined;
    const { replicaSetUuid, buckets } = own;
    if (this.router.ownerOf(bucketId, group) !== replicaSetUuid || !own.isWritable)
      return undefined;
    // A call that is started inside a transaction's callback must not run until that transaction has ended.
    if (own.storage.isInTransaction) return undefined;
    const { sent, queued } = this.router.inFlight;
    if (sent.has(bucketId)) return undefined;
    const sender = this.router.sender();
    const reply = buckets.call({
      replicaSetUuid,
      bucketId,
      mode,
      role,
      fn,
      args,
      timeoutMs,
      sender,
    });
    if (buckets.queue.length === 0) return reply;
    queued.add(bucketId, 1);
    return reply.finally(() => queued.add(bucketId, -1));
  }

  /**
   * The HTTP routes of the roles' functions and streams, or undefined if there are none. The same plugin is returned until a
   * reload.
   */
  get functionRoutes(): FastifyPluginAsync | undefined {
    const { definitions } = this.host;
    if (!this.#functionRoutes.has(definitions))
      this.#functionRoutes.set(definitions, this.#routesOf([...definitions.values()]));
    return this.#functionRoutes.get(definitions);
  }

  #routesOf(roles: readonly RoleDefinition[]): FastifyPluginAsync | undefined {
    const ofFunctions = functionRoutes(roles, this.functions);
    if (roles.every(({ streams = [] }) => streams.length === 0)) return ofFunctions;
    const router = this.work.streamRouter;
    return async (app) => {
      if (ofFunctions !== undefined) await app.register(ofFunctions);
      await app.register(
        streamRoutes({ router, clock: this.#options.platform.clock, version: RUNTIME_VERSION }),
      );
    };
  }

  describeDeployment(): Promise<Deployment> {
    const { replicaSetUuid, storage } = this.#requireReplicaSet();
    return describeDeployment({
      roles: this.host.definitions.values(),
      builtIn: [...this.#builtIn],
      asked: this.leaders.topology().replicasets[replicaSetUuid]?.roles ?? [],
      hasOlderRuntime: this.#options.lacksListConditions(),
      storage,
      countJobs: async () => (this.work.hasJobs ? this.work.jobs.survey.countStored() : []),
    });
  }

  /** Called when the leader of any replica set may have changed. */
  leadersChanged(): void {
    this.router.leadersChanged();
    this.#fastPathTargets.leadersChanged();
    this.watches.feeds.wake();
  }

  #makeContext(scope: RoleScope): ReturnType<typeof makeRoleContext> {
    const { uuid, name, options, config } = this.#options;
    const { replicaSetUuid, buckets, storage, schema } = this.#requireReplicaSet();
    return makeRoleContext(
      {
        instance: { uuid, name, replicaSetUuid, options },
        metrics: this.#options.metrics.application.forRole(scope),
        admin: this.#options.operations().client({
          caller: { name: `role:${scope.role}`, role: 'admin', via: 'role' },
          via: 'role',
          signal: scope.signal,
        }),
        storage: buckets.storage,
        completeSpace: (definition) => schema.completeSpace(definition),
        forwarder: this.forwarder,
        isWritable: () => storage.isWritable,
        router: this.router,
        crud: this.crud,
        functions: this.functions,
        watches: this.watches,
        expose: (api) => async (app) => {
          const { addBrowserRoutes } = await import('../server/http/browser/browser-routes.ts');
          const { functions, watches, failures } = this;
          addBrowserRoutes(app, { api, functions, watches, failures, signal: scope.signal });
        },
        jobs: this.work.jobRouter.forUser(`role:${scope.role}`),
        schema: this.schema,
        config: () => config().active,
        patchConfig: (patch, message) => config().patch(patch, { author: scope.role, message }),
        rpcCall: (role, fn, args, call) => this.rpc.call(role, fn, args, call),
      },
      scope,
    );
  }

  #requireReplicaSet(): ReplicaSetServices {
    const replicaSet = this.#options.replicaSet();
    if (replicaSet !== undefined) return replicaSet;
    throw new Error('roles run only in an instance that has joined a replica set');
  }
}
