/** Wires the admin operations, which REST, GraphQL, the console and roles share. */

import { AdminFunctions } from '../../admin/admin-functions.ts';
import { buildAdminApi } from '../../admin/admin-service.ts';
import { ClusterAdmin } from '../../admin/cluster/cluster-admin.ts';
import type { ConfigAdmin } from '../../admin/config/config-admin.ts';
import { IntentAdmin } from '../../admin/intents/intent-admin.ts';
import { KeyAdmin } from '../../admin/keys/key-admin.ts';
import { Operations } from '../../admin/operations/operations.ts';
import { membersOfCluster } from '../../backup/core/members.ts';
import { lineageOf } from '../../backup/core/saved-config.ts';
import type { ConfigService } from '../../config/config-service.ts';
import type { InstanceStatus } from '../../contract/instance-status.ts';
import type { EventService } from '../../events/event-service.ts';
import { collectDeployments } from '../../evolution/deployments.ts';
import { overHttp } from '../../failover/ask-leader.ts';
import { hasSteps } from '../../functions/steps/step-catalog.ts';
import type { RoleHost } from '../../roles/role-host.ts';
import { migrationsOverview } from '../../schema/migrations/migrations-overview.ts';
import type { InstanceEnd } from '../lifecycle/instance-end.ts';
import type { InstanceLifecycle } from '../lifecycle/instance-lifecycle.ts';
import { RoleReload } from '../reload/role-reload.ts';
import { reportInstance } from '../status/report-instance.ts';
import { builtInNames } from './application/build-roles.ts';
import type { FunctionServices } from './application/function-services.ts';
import type { JobServices } from './application/job-services.ts';
import { listCallables } from './application/list-callables.ts';
import type { Routers } from './application/routers.ts';
import type { BackupServices } from './backup-services.ts';
import type { AuthServices } from './build-auth.ts';
import type { InstanceContext } from './context.ts';
import type { IncomingCalls } from './incoming-calls.ts';
import type { InstanceMembership } from './instance-membership.ts';
import type { PeerServices } from './peer-services.ts';
import type { ReplicaSetServices } from './replica-set/replica-set-services.ts';
import type { WebUiServices } from './web-ui-services.ts';

interface Needs {
  readonly membership: InstanceMembership;
  readonly peers: PeerServices;
  readonly routers: Routers;
  readonly functions: FunctionServices;
  readonly work: JobServices;
  readonly roles: RoleHost;
  readonly events: EventService;
  readonly webUi: WebUiServices;
  readonly lifecycle: InstanceLifecycle;
  readonly config: ConfigService;
  readonly configAdmin: ConfigAdmin;
  readonly backups: BackupServices;
  readonly auth: AuthServices;
  readonly replicaSet: ReplicaSetServices | undefined;
  readonly incoming: IncomingCalls;
  status(): Promise<InstanceStatus>;
  readonly end: InstanceEnd;
}

export function buildOperations(context: InstanceContext, instance: Needs): Operations {
  const { membership, roles, events, webUi, config, auth } = instance;
  const { leaders, schema } = instance.routers;
  const { backups, restore, lostSets } = instance.backups;
  const peers = instance.peers.http;
  const admin = buildAdminApi({
    ...{ ...context, config, events, roles, peers, leaders },
    configApi: instance.configAdmin,
    rebalancer: () => instance.replicaSet?.rebalancer,
    status: () => instance.status(),
    handlers: () => instance.incoming.handlers(),
    onExpelled: (last) => instance.end.expelled(last),
  });
  const cluster = new ClusterAdmin({
    ...{ ...context, config, peers },
    membership: membership.service,
    roles: { enabled: (asked) => roles.enabled(asked), storesBuckets: context.storesBuckets },
    report: () => reportInstance(context, instance),
  });
  const builtIn = builtInNames(context, roles);
  const services = {
    ...{ admin, cluster, schema, backups, restore, lostSets },
    topology: context.topology,
    auth: auth.api,
    callables: () => listCallables(roles, builtIn),
    audit: auth.audit,
    databaseUsers: auth.databaseUsers,
    sso: auth.sso,
    issueLoginCode: () => auth.http.issueCode(),
    migrations: () => migrationsOverview(leaders, membership.inState('OperationError')),
    application: (signal: AbortSignal | undefined) =>
      collectDeployments({ ...overHttp(leaders, instance.peers.http), signal }),
    data: webUi.data,
    jobs: instance.work.admin,
    keys: new KeyAdmin({
      ...context,
      router: instance.routers.buckets,
      eraser: instance.functions.eraser,
      openArchive: (signal) => backups.openArchive(signal),
      lineage: () => ({
        clusterUuid: context.identity.clusterUuid,
        members: membersOfCluster(context.config()),
        ...lineageOf(context.config()?.sections ?? {}),
      }),
    }),
    intents: new IntentAdmin({
      ...context,
      router: instance.routers.buckets,
      hasSteps: () => hasSteps(roles.definitions.values()),
    }),
    activity: webUi.activity,
    runs: webUi.runs,
    calls: webUi.calls,
    largestKeys: webUi.largestKeys,
    profiles: webUi.profiles,
    functions: new AdminFunctions(roles),
    reload: new RoleReload(context.started, roles, instance.lifecycle),
    operator: { status: null },
    pods: context.pods,
    adoptEvents: events.adopt.bind(events),
  };
  return new Operations(services);
}
