import { type Identity, requireRight } from '../../auth/core/identity.ts';
import type { topologyOperations } from '../../contract/operations/topology.ts';
import type { TopologyRequest, Touched } from '../cluster/cluster-admin.ts';
import type { AdminServices, Implementations } from './implementation.ts';

export const topologyImplementations: Implementations<typeof topologyOperations> = {
  getTopology: async (_, { cluster }) => {
    const view = await cluster.survey();
    return {
      servers: view.servers.map(({ uuid, alias, uri, status, message, config }) => ({
        uuid: uuid === '' ? null : uuid,
        alias,
        uri,
        status,
        message,
        replicaset_uuid: config?.replicaset_uuid ?? null,
        disabled: config?.disabled ?? false,
      })),
      replicaSets: [...view.replicaSets.values()].map(({ uuid, config, leader }) => {
        const { alias, roles, weight, vshard_group, failover_priority } = config;
        const settings = { alias, roles, weight, vshard_group, failover_priority };
        return { uuid, ...settings, leader: leader?.uuid ?? null };
      }),
    };
  },
  editTopology: ({ caller, input }, services) => edit(caller, input, services),
  probeInstance: ({ input }, { cluster }) => cluster.probe(input.uri),
  joinInstance: ({ caller, input: { replicaSet, ...join } }, services) =>
    edit(caller, { replicaSets: [{ ...replicaSet, joins: [join] }] }, services),
  editInstance: ({ caller, params, input }, services) =>
    edit(caller, { servers: [{ ...input, ...params }] }, services),
  expelInstance: ({ caller, params }, services) =>
    edit(caller, { servers: [{ ...params, expelled: true }] }, services),
  editReplicaSet: ({ caller, params, input }, services) =>
    edit(caller, { replicaSets: [{ ...input, ...params }] }, services),
  restartReplication: async ({ input }, { cluster }) => {
    await cluster.restartReplication(input.uuids);
    return {};
  },
  disableStoppedInstances: ({ input }, { admin }) => admin.disableStopped(input.instances),
  rebuildInstance: ({ input }, { admin }) => admin.rebuildInstance(input),
  enableInstances: ({ input }, { admin }) => admin.enableInstances(input.instances),
};

function edit(
  caller: Identity,
  request: TopologyRequest,
  { admin, cluster }: AdminServices,
): Promise<Touched> {
  // Adding an instance needs the admin right. The config commit checks that too, but too late: by then this instance
  // has probed the given address, and only an admin may make it contact arbitrary addresses.
  if (request.replicaSets?.some(({ joins = [] }) => joins.length > 0))
    requireRight(caller, 'admin', 'Adding an instance');
  return cluster.editTopology(request, (...change) => admin.patch(...change));
}
