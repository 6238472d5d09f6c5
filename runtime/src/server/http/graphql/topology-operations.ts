/** Queries and mutations of servers, replica sets, issues and suggestions. */
import type {
  JoinRequest,
  ReplicaSetRequest,
  Touched,
} from '../../../admin/cluster/cluster-admin.ts';
import { listIssues } from '../../../admin/cluster/core/list-issues.ts';
import type { GroupEdit, ServerEdit } from '../../../admin/cluster/core/plan-topology.ts';
import { suggestRepairs } from '../../../admin/cluster/core/suggest-repairs.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import { administer, defined, type Operations, type Request, read, write } from './operation.ts';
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

export const topologyOperations: Operations = {
  Query: {
    servers: read(async ({ uuid }: { uuid?: string }, request) => {
      const scene = await request.scene();
      return scene.view.servers
        .filter((server) => uuid === undefined || server.uuid === uuid)
        .map((server) => serverObject(scene, server));
    }),
    replicasets: read(async ({ uuid }: { uuid?: string }, request) => {
      const scene = await request.scene();
      return [...scene.view.replicaSets.values()]
        .filter((set) => uuid === undefined || set.uuid === uuid)
        .map((set) => replicaSetObject(scene, set));
    }),
  },
  Apicluster: {
    self: read(async (_, { cluster }) => {
      const { status, details } = await cluster.report();
      const { uri, uuid, name, state, error } = status;
      const own = cluster.layout.topology.servers[uuid];
      const joined = typeof own === 'object' && { uuid, alias: own.alias };
      const names = { alias: name, instance_name: name, app_name: details?.appName || null };
      return { uri, state, error, ...names, ...joined };
    }),
    known_roles: read((_, { admin, cluster: { roles } }) =>
      admin.roles().map((role) => ({
        ...role,
        implies_router: roles.enabled([role.name]).includes('vshard-router'),
        implies_storage: roles.storesBuckets([role.name]),
      })),
    ),
    managed_by_operator: read((_, { cluster }) => cluster.isManaged),
    webui_blacklist: read((_, { hiddenPages }) => hiddenPages),
    cluster_compression: read(() => ({ compression_info: [] })),
    issues: read(async (_, { cluster, scene }) => {
      const sharding = { ...cluster.roles, groups: cluster.layout.groups };
      return listIssues((await scene()).view, sharding).map((issue) => ({
        ...issue,
        instance_uuid: issue.instanceUuid,
        replicaset_uuid: issue.replicaSetUuid,
      }));
    }),
    suggestions: read(async (_, { cluster, scene }) => {
      const found = suggestRepairs((await scene()).view);
      // The operator follows a pod's address by itself.
      const moved = cluster.isManaged ? [] : found.refineUri;
      return {
        refine_uri: orNull(
          moved.map(({ server, uri }) => ({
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
    probe_server: administer(({ uri }: { uri: string }, { cluster }) =>
      cluster.probe(uri).then(() => true),
    ),
    join_server: administer((args: JoinServerInput, request) =>
      edit(request, { replicasets: [joinInput(args, request)] }).then(() => true),
    ),
    edit_server: write((server: ServerInput, request) =>
      edit(request, { servers: [server] }).then(() => true),
    ),
    edit_replicaset: write(
      ({ master, ...set }: ReplicaSetInput & { master?: string[] }, request) => {
        const replicasets = [{ ...set, ...defined({ failover_priority: master }) }];
        return edit(request, { replicasets }).then(() => true);
      },
    ),
    expel_server: write(({ uuid }: { uuid: string }, request) =>
      edit(request, { servers: [{ uuid, expelled: true }] }).then(() => true),
    ),
  },
  MutationApicluster: {
    edit_topology: write(async (input: TopologyInput, request) => {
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
    disable_servers: write((args: Uuids, request) => setDisabled(request, args, true)),
    enable_servers: write((args: Uuids, request) => setDisabled(request, args, false)),
    restart_replication: write(({ uuids = [] }: Uuids, { cluster }) =>
      cluster.restartReplication(uuids).then(() => true),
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
  return request.cluster.editTopology(edits, request.commit);
}

function withLabelMap<T extends Labelled>({ labels, rebalancer, ...rest }: T) {
  if (rebalancer === true) throw unsupported('rebalancer', 'set it on the replica set instead');
  const pairs = labels?.map(({ name, value }) => [name, value] as const);
  return { ...rest, ...defined({ labels: pairs && Object.fromEntries(pairs) }) };
}

function unsupported(field: string, why: string): ClusterError {
  return new ClusterError('NOT_SUPPORTED', { field, message: `${field} cannot be true: ${why}.` });
}

function joinInput(args: JoinServerInput, { cluster }: Request): ReplicaSetInput {
  const { uri, zone, labels, roles, vshard_group, replicaset_uuid: uuid } = args;
  const join_servers = [{ uri, ...defined({ uuid: args.instance_uuid, zone, labels }) }];
  if (uuid !== undefined && Object.hasOwn(cluster.layout.topology.replicasets, uuid))
    return { uuid, join_servers };
  const { replicaset_alias: alias, replicaset_weight: weight } = args;
  return { join_servers, ...defined({ uuid, alias, weight, roles, vshard_group }) };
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
