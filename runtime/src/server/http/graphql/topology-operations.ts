/** Queries and mutations of servers, replica sets, issues and suggestions. */
import type {
  JoinRequest,
  ReplicaSetRequest,
  Touched,
} from '../../../admin/cluster/cluster-admin.ts';
import { listIssues } from '../../../admin/cluster/core/list-issues.ts';
import type { GroupEdit, ServerEdit } from '../../../admin/cluster/core/plan-topology.ts';
import { suggestRepairs } from '../../../admin/cluster/core/suggest-repairs.ts';
import type { OperationArguments } from '../../../contract/operations/table.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import { type Bindings, defined, field, type Request } from './operation.ts';
import { replicaSetObject, serverObject } from './topology-objects.ts';

interface Labelled {
  readonly labels?: readonly { readonly name: string; readonly value: string }[];
  readonly rebalancer?: boolean;
}
type ServerInput = Omit<ServerEdit, 'labels'> & Labelled;
type JoinInput = Omit<JoinRequest, 'labels'> & Labelled;
interface ReplicaSetInput extends Omit<ReplicaSetRequest, 'joins'> {
  readonly join_servers?: readonly JoinInput[];
}
interface TopologyInput {
  readonly servers?: readonly ServerInput[];
  readonly replicasets?: readonly ReplicaSetInput[];
  readonly vshard_groups?: readonly GroupEdit[];
}
interface JoinServerInput extends JoinInput, Pick<ReplicaSetInput, 'roles' | 'vshard_group'> {
  readonly instance_uuid?: string;
  readonly replicaset_uuid?: string;
  readonly replicaset_alias?: string;
  readonly replicaset_weight?: number;
}
interface Uuids {
  readonly uuids?: readonly string[];
}

export const topologyOperations: Bindings = {
  Query: {
    servers: field('getTopology', async ({ uuid }: { uuid?: string }, request) => {
      const scene = await request.scene();
      return scene.view.servers
        .filter((server) => uuid === undefined || server.uuid === uuid)
        .map((server) => serverObject(scene, server));
    }),
    replicasets: field('getTopology', async ({ uuid }: { uuid?: string }, request) => {
      const scene = await request.scene();
      return [...scene.view.replicaSets.values()]
        .filter((set) => uuid === undefined || set.uuid === uuid)
        .map((set) => replicaSetObject(scene, set));
    }),
  },
  Apicluster: {
    self: field('getStatus', async (_, { cluster, report }) => {
      const { status, details } = await report();
      const { uri, uuid, name, state, error } = status;
      const own = cluster.layout.topology.servers[uuid];
      const joined = typeof own === 'object' && { uuid, alias: own.alias };
      const names = { alias: name, instance_name: name, app_name: details.appName || null };
      return { uri, state, error, ...names, ...joined };
    }),
    known_roles: field('listRoles', async (_, { api, cluster: { roles } }) =>
      (await api.listRoles()).roles.map((role) => ({
        ...role,
        implies_router: roles.enabled([role.name]).includes('vshard-router'),
        implies_storage: roles.storesBuckets([role.name]),
      })),
    ),
    managed_by_operator: field('getTopology', (_, { cluster }) => cluster.isManaged),
    webui_blacklist: field('getStatus', (_, { hiddenPages }) => hiddenPages),
    cluster_compression: field('getTopology', () => ({ compression_info: [] })),
    issues: field('getTopology', async (_, { cluster, scene }) => {
      const sharding = { ...cluster.roles, groups: cluster.layout.groups };
      return listIssues((await scene()).view, sharding).map((issue) => ({
        ...issue,
        instance_uuid: issue.instanceUuid,
        replicaset_uuid: issue.replicaSetUuid,
      }));
    }),
    suggestions: field('getTopology', async (_, { cluster, scene }) => {
      const found = suggestRepairs((await scene()).view, cluster.isManaged);
      return {
        refine_uri: orNull(
          found.refineUri.map(({ server, uri }) => ({
            uuid: server.uuid,
            uri_old: server.uri,
            uri_new: uri,
          })),
        ),
        force_apply: orNull(
          found.forceApply.map(({ uuid, isMismatched, isLocked, hasFailed }) => ({
            uuid,
            config_mismatch: isMismatched,
            config_locked: isLocked,
            operation_error: hasFailed,
          })),
        ),
        disable_servers: orNull(found.disable),
        restart_replication: orNull(found.restartReplication),
      };
    }),
  },
  Mutation: {
    probe_server: field('probeInstance', ({ uri }: { uri: string }, { api }) =>
      api.probeInstance({ uri }).then(() => true),
    ),
    join_server: field('joinInstance', (args: JoinServerInput, request) =>
      request.api.joinInstance(joinInput(args, request)).then(() => true),
    ),
    edit_server: field('editInstance', ({ uuid, ...changes }: ServerInput, { api }) =>
      api.editInstance(uuid, withLabelMap(changes)).then(() => true),
    ),
    edit_replicaset: field(
      'editReplicaSet',
      ({ uuid, master, ...set }: ReplicaSetInput & { uuid: string; master?: string[] }, { api }) =>
        api
          .editReplicaSet(uuid, { ...set, ...defined({ failover_priority: master }) })
          .then(() => true),
    ),
    expel_server: field('expelInstance', ({ uuid }: { uuid: string }, { api }) =>
      api.expelInstance(uuid).then(() => true),
    ),
  },
  MutationApicluster: {
    edit_topology: field('editTopology', async (input: TopologyInput, request) => {
      const touched = await edit(request, input);
      return {
        servers: () => serversOf(request, touched.servers),
        replicasets: async () => {
          const scene = await request.scene();
          return touched.replicaSets
            .flatMap((uuid) => scene.view.replicaSets.get(uuid) ?? [])
            .map((set) => replicaSetObject(scene, set));
        },
      };
    }),
    disable_servers: field('editTopology', (args: Uuids, request) =>
      setDisabled(request, args, true),
    ),
    enable_servers: field('editTopology', (args: Uuids, request) =>
      setDisabled(request, args, false),
    ),
    restart_replication: field('restartReplication', ({ uuids = [] }: Uuids, { api }) =>
      api.restartReplication({ uuids }).then(() => true),
    ),
  },
};

function orNull<T>(list: readonly T[]): readonly T[] | null {
  return list.length === 0 ? null : list;
}

async function edit(request: Request, input: TopologyInput): Promise<Touched> {
  const { servers = [], replicasets = [], vshard_groups: groups = [] } = input;
  const replicaSets = replicasets.map(({ join_servers: joins = [], ...rest }) => ({
    ...rest,
    joins: joins.map(withLabelMap),
  }));
  const edits = { servers: servers.map(withLabelMap), replicaSets, groups };
  return request.api.editTopology(edits);
}

function withLabelMap<T extends Labelled>({ labels, rebalancer, ...rest }: T) {
  if (rebalancer === true) {
    const message = 'rebalancer cannot be true: set it on the replica set instead.';
    throw new ClusterError('NOT_SUPPORTED', { field: 'rebalancer', message });
  }
  const pairs = labels?.map(({ name, value }) => [name, value] as const);
  return { ...rest, ...defined({ labels: pairs && Object.fromEntries(pairs) }) };
}

function joinInput(
  args: JoinServerInput,
  { cluster }: Request,
): OperationArguments<'joinInstance'>[0] {
  const { uri, zone, labels, roles, vshard_group, replicaset_uuid: uuid } = args;
  const join = withLabelMap({ uri, ...defined({ uuid: args.instance_uuid, zone, labels }) });
  if (uuid !== undefined && Object.hasOwn(cluster.layout.topology.replicasets, uuid))
    return { ...join, replicaSet: { uuid } };
  const { replicaset_alias: alias, replicaset_weight: weight } = args;
  return { ...join, replicaSet: defined({ uuid, alias, weight, roles, vshard_group }) };
}

async function setDisabled(request: Request, { uuids = [] }: Uuids, disabled: boolean) {
  await edit(request, { servers: uuids.map((uuid) => ({ uuid, disabled })) });
  return serversOf(request, uuids);
}

async function serversOf(request: Request, uuids: readonly string[]): Promise<readonly object[]> {
  const scene = await request.scene();
  return uuids
    .flatMap((uuid) => scene.view.byUuid.get(uuid) ?? [])
    .map((server) => serverObject(scene, server));
}
