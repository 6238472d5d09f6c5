/** Queries and mutations of failover and vshard. */
import { rejectOwnedFailover } from '../../../admin/cluster/core/operator-owned.ts';
import { planBootstrap } from '../../../config/core/topology/edit-groups.ts';
import type { FailoverConfig, VshardGroup } from '../../../contract/cluster-config.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import { findGroup } from '../../../sharding/vshard-groups.ts';
import { type FailoverInput, failoverObject, failoverPatch } from './failover-params.ts';
import { type Operations, type Request, read, write } from './operation.ts';

interface PromoteInput {
  readonly replicaset_uuid: string;
  readonly instance_uuid: string;
  readonly force_inconsistency?: boolean;
}

/** The last four have no effect here, and show Cartridge's defaults. */
const GROUP_DEFAULTS = {
  rebalancer_mode: 'auto',
  rebalancer_paused: false,
  rebalancer_disbalance_threshold: 1,
  rebalancer_max_sending: 15,
  sync_timeout: 1,
  sched_ref_quota: 300,
  sched_move_quota: 1,
  connection_fetch_schema: true,
};

export const failoverOperations: Operations = {
  Apicluster: {
    failover: read((_, request) => present(request).mode !== 'disabled'),
    failover_params: read((_, request) => failoverObject(present(request))),
    failover_state_provider_status: read((_, { cluster }) => cluster.providerStatus()),
    failover_paused: read(async (_, { scene }) =>
      (await scene()).view.servers.some(({ report }) => report?.status.isFailoverPaused),
    ),
    vshard_groups: read((_, request) =>
      Object.entries(request.cluster.layout.groups).map(([name, group]) =>
        groupObject(request, name, group),
      ),
    ),
    vshard_known_groups: read((_, { cluster }) => Object.keys(cluster.layout.groups)),
    vshard_bucket_count: read((_, { cluster }) =>
      Object.values(cluster.layout.groups).reduce((sum, group) => sum + group.bucket_count, 0),
    ),
    can_bootstrap_vshard: read(
      (_, { cluster: { layout } }) =>
        planBootstrap(layout.groups, layout.topology).bootstrapped.length > 0,
    ),
  },
  Mutation: {
    bootstrap_vshard: write(async (_, { admin }) => {
      const { bootstrapped, empty } = await admin.vshardGroups.bootstrap();
      if (bootstrapped.length > 0) return true;
      const message = `No storage with a weight belongs to group ${empty.join(', ')}. Join one first.`;
      throw new ClusterError('STATE_FORBIDS', { message });
    }),
  },
  MutationApicluster: {
    failover: write(async ({ enabled }: { enabled: boolean }, request) => {
      if (enabled !== (present(request).mode !== 'disabled'))
        await editFailover(request, { mode: enabled ? 'eventual' : 'disabled' });
      return enabled;
    }),
    failover_params: write(async (input: FailoverInput, request) =>
      failoverObject(await editFailover(request, input)),
    ),
    failover_promote: write(async (input: PromoteInput, { admin }) => {
      const leaders = [{ replicaSetUuid: input.replicaset_uuid, to: input.instance_uuid }];
      const command = `mutation failover_promote ${JSON.stringify(input)}`.slice(0, 1000);
      const force = input.force_inconsistency === true ? { command, stopped: [] } : undefined;
      await admin.promote({ leaders, force });
      return true;
    }),
    failover_pause: write((_, { admin }) => admin.pauseFailover(true).then(() => true)),
    failover_resume: write((_, { admin }) => admin.pauseFailover(false).then(() => true)),
    edit_vshard_options: write(async (input: { name: string; bucket_count?: number }, request) => {
      const { name, bucket_count: count, ...options } = input;
      const { admin, cluster, commit } = request;
      if (count !== undefined) await cluster.setBucketCount(name, count, commit);
      if (Object.keys(options).length > 0) await admin.vshardGroups.edit(name, options);
      return groupObject(request, name, findGroup(cluster.layout.groups, name));
    }),
  },
};

/** With passwords masked; the defaults on an unconfigured instance. */
function present({ admin, cluster }: Request): FailoverConfig {
  return admin.clusterConfig() === undefined ? cluster.layout.topology.failover : admin.failover();
}

async function editFailover(request: Request, input: FailoverInput): Promise<FailoverConfig> {
  const { admin, cluster } = request;
  const before = admin.failover();
  const clusterUuid = admin.clusterConfig()?.meta.clusterUuid ?? '';
  const patch = failoverPatch(input, before.state_provider, clusterUuid);
  if (cluster.isManaged) rejectOwnedFailover(before, patch);
  return admin.editFailover(patch);
}

function groupObject({ scene }: Request, name: string, group: VshardGroup): object {
  return {
    ...GROUP_DEFAULTS,
    rebalancer_max_receiving: group.bucket_count,
    ...group,
    name,
    rebalancing: async () => {
      const found = (await scene()).view.servers
        .flatMap(({ report }) => report?.status.rebalancers ?? [])
        .find((one) => one.group === name);
      return found && { ...found, seconds_left: found.secondsLeft };
    },
  };
}
