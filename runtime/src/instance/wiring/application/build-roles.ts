/** Wires the role host: the built-in roles, the application's, and what each of them may use. */

import type { Operations } from '../../../admin/operations/operations.ts';
import { builtInRoles, VSHARD_STORAGE } from '../../../built-in-roles/built-in-roles.ts';
import { crudRouter } from '../../../built-in-roles/crud-router.ts';
import { ddlManager } from '../../../built-in-roles/ddl-manager.ts';
import { expirationRole } from '../../../built-in-roles/expiration/expiration.ts';
import { shardedQueueRoles } from '../../../built-in-roles/sharded-queue.ts';
import type { ConfigService } from '../../../config/config-service.ts';
import { vshardGroupsOf } from '../../../config/core/read-sections.ts';
import { isReadOnly } from '../../../contract/recovery/read-only.ts';
import { isFrozen } from '../../../contract/recovery/site.ts';
import type { CrudSpace } from '../../../crud/core/crud-space.ts';
import { CRUD_SECTION, checksBucketId } from '../../../crud/core/stats-config.ts';
import { CRUD_STORAGE } from '../../../crud/router/storage-calls.ts';
import type { MetricsService } from '../../../metrics/metrics-service.ts';
import type { AnyRole } from '../../../roles/api/define-role.ts';
import { RoleHost, type RoleScope } from '../../../roles/role-host.ts';
import { crudRoutes } from '../../../server/http/crud-routes.ts';
import type { InstanceContext } from '../context.ts';
import { joined, type ReplicaSetServices } from '../replica-set/replica-set-services.ts';
import { expiryTime } from './expiry-pause.ts';
import type { FunctionServices } from './function-services.ts';
import { JobServices } from './job-services.ts';
import { makeRoleContext } from './role-contexts.ts';
import type { Routers } from './routers.ts';

interface Needs {
  readonly metrics: MetricsService;
  readonly routers: Routers;
  readonly functions: FunctionServices;
  readonly work: JobServices;
  readonly roles: RoleHost;
  readonly config: ConfigService;
  readonly operations: Operations;
  readonly replicaSet: ReplicaSetServices | undefined;
}

export function buildRoles(context: InstanceContext, instance: Needs): RoleHost {
  const { name, clock, logger, config } = context;
  const { functions, work } = instance;
  const host: RoleHost = new RoleHost({
    name,
    clock,
    logger,
    roles: allRoles(context, instance),
    // Roles run their tasks only while this is true, so a read-only cluster runs none.
    isWritable: () => instance.replicaSet?.isWritable === true && !isReadOnly(config()?.sections),
    isFrozen,
    failures: functions.failures,
    countersOf: (role, fn) =>
      builtIn.has(role) ? undefined : functions.stats.of('rpc', `${role}.${fn}`),
    entryOf: (role, fn) =>
      functions.storage.entryOf(role, fn) ??
      work.entryOf(role, fn) ??
      functions.storage.absentEntryOf(role, fn),
    checkRoles: (all) => JobServices.check(all),
    applySpaces: async (isLeader) => instance.replicaSet?.schema.declared.apply(isLeader),
    onApplied: () => {
      instance.replicaSet?.buckets.leadershipChanged();
      work.wake();
      functions.steps.settlement.wake();
      functions.changeSource.invalidate();
      functions.watches.rolesApplied();
    },
    makeContext: (scope) => contextOfRole(context, instance, scope),
  });
  const builtIn = new Set(builtInNames(context, host));
  return host;
}

/** Returns the names of the built-in roles. Call it at the start, because a reload can add roles of the application. */
export function builtInNames({ started }: InstanceContext, host: RoleHost): string[] {
  return [...host.definitions.keys()].filter(
    (own) => !started.roles.some(({ name }) => name === own),
  );
}

function allRoles(context: InstanceContext, instance: Needs): readonly AnyRole[] {
  const { clock, config, started } = context;
  const schema = () => instance.replicaSet?.schema;
  const crud = () => instance.routers.crud;
  return [
    // The DDL manager role comes first, so that the spaces in the schema exist before the other roles start.
    ddlManager({
      schema: () => schema()?.section,
      migrations: () => schema()?.migrations,
      peers: () => schema()?.peers,
      declared: () => schema()?.declared,
      refusal: () => schema()?.guard.refusal,
      markDeclared: async () => schema()?.markDeclared(),
      clusterSchema: instance.routers.schema,
      shardedSpaces: (group, cached) => remoteSpaces(instance, group, cached),
      config,
    }),
    ...builtInRoles({
      groups: () => vshardGroupsOf(config()),
      buckets: () => instance.replicaSet?.buckets,
      storage: () => joined(instance.replicaSet).buckets.storage,
      checksBucket: () => checksBucketId(config()?.sections[CRUD_SECTION]),
      crudKeys: instance.functions.crudKeys,
      declaredSpaces: () => instance.roles.declaredSpaces(),
      functions: instance.functions.storage,
      work: instance.work,
      earlySecret: instance.functions.earlySecret,
      prepareErasures: () => instance.functions.eraser.keepSpace(),
      prepareReferences: async () => instance.replicaSet?.reference.prepare(),
      clock,
    }),
    crudRouter({ crud, routes: crudRoutes({ crud }) }),
    ...instance.metrics.roles,
    ...started.roles,
    // An application role with the same name replaces the built-in one.
    ...[expirationRole(() => expiryTime(context)), ...shardedQueueRoles()].filter(
      (own) => !started.roles.some(({ name }) => name === own.name),
    ),
  ];
}

/**
 * Asks the storages of a sharding group for their sharded spaces. Only the `crud-storage` role can answer, so the
 * list is empty if no replica set of the group has that role. It is also empty if this instance is itself a storage,
 * because it then has the spaces locally.
 */
async function remoteSpaces(
  { routers, roles: host }: Needs,
  group: string,
  cached: boolean,
): Promise<readonly CrudSpace[]> {
  const isServed = Object.values(routers.leaders.topology().replicasets).some(
    ({ vshard_group: of, roles }) => of === group && host.enabled(roles).includes(CRUD_STORAGE),
  );
  if (!isServed || host.isRunning(VSHARD_STORAGE)) return [];
  return routers.crud.info.spaces({ group, cached });
}

function contextOfRole(
  context: InstanceContext,
  instance: Needs,
  scope: RoleScope,
): ReturnType<typeof makeRoleContext> {
  const { uuid, name, clock, random, config, started } = context;
  const { routers } = instance;
  const { router: functions, watches, failures } = instance.functions;
  const { replicaSetUuid, buckets, storage, schema } = joined(instance.replicaSet);
  const { signal } = scope;
  const user = `role:${scope.role}`;
  return makeRoleContext(
    {
      instance: { uuid, name, replicaSetUuid, options: started.application ?? new Map() },
      metrics: instance.metrics.application.forRole(scope),
      admin: instance.operations.client({
        caller: { name: user, role: 'admin', via: 'role' },
        via: 'role',
        signal,
      }),
      storage: buckets.storage,
      completeSpace: (definition) => schema.completeSpace(definition),
      forwarder: routers.forwarder,
      isWritable: () => storage.isWritable,
      router: routers.buckets,
      crud: routers.crud,
      functions,
      watches,
      expose: (api) => async (app) => {
        const browser = await import('../../../server/http/browser/browser-routes.ts');
        browser.addBrowserRoutes(app, {
          api,
          functions,
          watches,
          failures,
          clock,
          random,
          signal,
          role: scope.role,
          routers: instance.functions.browserRouters,
        });
      },
      jobs: instance.work.jobRouter.forUser(user),
      schema: routers.schema,
      config,
      patchConfig: (patch, message) =>
        instance.config.patch(patch, { author: scope.role, message }),
      rpcCall: (role, fn, args, call) => routers.rpc.call(role, fn, args, call),
    },
    scope,
  );
}
