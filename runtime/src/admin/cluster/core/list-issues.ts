/** Lists the issues of the whole cluster: those that instances report, and those found by comparing their reports. */
import type { VshardGroups } from '../../../contract/cluster-config.ts';
import type { Issue } from '../../../contract/instance-status.ts';
import { hasCode } from '../../../contract/issues/issue-codes.ts';
import {
  type ClusterView,
  ownedBuckets,
  type ReplicaSetView,
  type ServerView,
} from './cluster-view.ts';
import { movedInstances, outdatedInstances } from './suggest-repairs.ts';

export interface ClusterIssue extends Issue {
  readonly instanceUuid?: string;
  readonly replicaSetUuid?: string | undefined;
}

export interface Sharding {
  readonly groups: VshardGroups;
  readonly storesBuckets: (roles: readonly string[]) => boolean;
}

/** Maps the issue topics of `GET /admin/status` to the names that Cartridge uses for them. */
const TOPICS = new Map([
  ['peer-stopped', 'replication'],
  ['peer-silent', 'replication'],
  ['peer-not-in-sync', 'replication'],
  ['join-failed', 'replication'],
  ['config_behind', 'config_mismatch'],
  ['roles', 'state_stuck'],
  ['state-provider', 'failover'],
  ['buckets', 'vshard'],
  ['damaged-file', 'disk_failure'],
  ['snapshot-failed', 'disk_failure'],
]);
/** These issues concern the whole cluster, and every instance reports them, so one report is enough. */
const CLUSTER_CODES = [
  'replica-set-down',
  'clocks-differ',
  'runtime-too-old',
  'instance-disabled',
] as const;
const LAG_MS_MAX = 10_000;

/** Returns the issues of the cluster, with the critical ones first. */
export function listIssues(view: ClusterView, sharding: Sharding): readonly ClusterIssue[] {
  const enabled = view.servers.filter(({ config }) => config?.disabled === false);
  return [
    ...ofWholeCluster(view),
    ...reported(enabled),
    ...enabled.flatMap(unhealthy),
    ...enabled.flatMap((server) => lagging(view, server)),
    ...outdatedInstances(view).map((server) =>
      about(server, 'config_mismatch', 'has a different config from the rest of the cluster.'),
    ),
    ...movedInstances(view).map(({ server, uri }) =>
      about(server, 'configuration', `advertises ${uri}, but the config has ${server.uri}.`),
    ),
    ...aliens(view),
    ...withoutBuckets(view, sharding),
    ...disabledStorages(view, sharding),
  ].toSorted((a, b) => Number(b.level === 'critical') - Number(a.level === 'critical'));
}

function ofWholeCluster({ own, servers }: ClusterView): readonly ClusterIssue[] {
  return own.status.issues
    .filter((issue) => hasCode(issue, ...CLUSTER_CODES))
    .map((issue) => {
      const subject = hasCode(issue, 'instance-disabled')
        ? servers.find(({ alias, config }) => config?.disabled && alias === issue.details?.instance)
        : undefined;
      return subject === undefined ? issue : { ...issue, ...placeOf(subject) };
    });
}

function placeOf(server: ServerView): Pick<ClusterIssue, 'instanceUuid' | 'replicaSetUuid'> {
  return { instanceUuid: server.uuid, replicaSetUuid: server.config?.replicaset_uuid };
}

function about(server: ServerView, topic: string, what: string): ClusterIssue {
  return { level: 'warning', topic, message: `${server.alias} ${what}`, ...placeOf(server) };
}

/**
 * Returns the issues that instances report. If several instances report the same failover or replication issue, it is
 * listed once.
 */
function reported(servers: readonly ServerView[]): readonly ClusterIssue[] {
  const found = new Map<string, ClusterIssue>();
  for (const server of servers) {
    for (const issue of server.report?.status.issues ?? []) {
      if (hasCode(issue, ...CLUSTER_CODES)) continue;
      const topic = TOPICS.get(issue.topic) ?? issue.topic;
      const isShared = topic === 'failover' || issue.topic.startsWith('peer-');
      const key = `${isShared ? '' : server.uuid} ${topic} ${issue.message}`;
      if (!found.has(key)) found.set(key, { ...issue, topic, ...placeOf(server) });
    }
  }
  return [...found.values()];
}

function unhealthy(server: ServerView): readonly ClusterIssue[] {
  if (server.status === 'healthy' || server.status === 'warning') return [];
  return [about(server, 'instance', `is not healthy. ${server.message}`)];
}

function lagging(view: ClusterView, leader: ServerView): readonly ClusterIssue[] {
  return (leader.report?.status.replicaSet?.followers ?? []).flatMap(({ uuid, lagMs }) => {
    const follower = view.byUuid.get(uuid);
    if (follower?.report === undefined || follower.config?.disabled || lagMs <= LAG_MS_MAX)
      return [];
    const what = `is ${Math.round(lagMs / 1000)} s behind its leader ${leader.alias}.`;
    return [about(follower, 'replication', what)];
  });
}

function aliens({ topology, senders, byUuid }: ClusterView): readonly ClusterIssue[] {
  if (byUuid.size === 0) return [];
  return senders.flatMap(({ uri, payload: { uuid = '', state } }) => {
    if (state !== 'RolesConfigured' || byUuid.has(uuid)) return [];
    const isExpelled = topology.servers[uuid] === 'expelled';
    const message = isExpelled
      ? `The instance at ${uri} was expelled, but has sent gossip recently. Stop it if it is still running.`
      : `The instance at ${uri} (${uuid}) has this cluster's cookie and another cluster's config. Give each cluster its own cookie.`;
    return [{ level: 'warning', topic: isExpelled ? 'expelled' : 'aliens', message }];
  });
}

function withoutBuckets({ topology }: ClusterView, sharding: Sharding): readonly ClusterIssue[] {
  const storages = Object.values(topology.replicasets).filter(({ roles }) =>
    sharding.storesBuckets(roles),
  );
  return Object.entries(sharding.groups)
    .filter(([, { bootstrapped }]) => !bootstrapped)
    .filter(([name]) => storages.some(({ vshard_group: group }) => group === name))
    .map(([name]) => ({
      level: 'warning',
      topic: 'vshard',
      message: `Group "${name}" has storages but no buckets. Bootstrap vshard.`,
    }));
}

/**
 * Returns an issue for each disabled storage replica set that holds buckets, whose data is therefore unavailable. A
 * disabled instance is otherwise only a warning.
 */
function disabledStorages(view: ClusterView, sharding: Sharding): readonly ClusterIssue[] {
  const storages = [...view.replicaSets.values()].filter(({ config }) =>
    sharding.storesBuckets(config.roles),
  );
  return Object.entries(sharding.groups)
    .filter(([, { bootstrapped }]) => bootstrapped)
    .flatMap(([name, { bucket_count: total }]) => {
      const sets = storages.filter(({ config }) => config.vshard_group === name);
      const counts = sets.filter((set) => !isDisabled(set)).map(ownedBuckets);
      const unserved = counts.reduce(
        (left, count) => (left === undefined || count === undefined ? undefined : left - count),
        total,
      );
      return sets.filter((set) => isDisabled(set) && holdsBuckets(set, unserved));
    })
    .map(({ uuid, config, servers }) => ({
      level: 'critical',
      topic: 'vshard',
      message: `Every instance of replica set ${config.alias} is disabled, so its buckets are unavailable. Enable ${servers.map(({ alias }) => alias).join(' or ')}.`,
      replicaSetUuid: uuid,
    }));
}

function isDisabled({ servers }: ReplicaSetView): boolean {
  return servers.length > 0 && servers.every(({ config }) => config?.disabled === true);
}

/**
 * Returns whether a disabled replica set holds buckets, or must be assumed to.
 *
 * @param unserved The vshard group's bucket count minus the buckets that its enabled replica sets own. It is undefined
 * if an enabled replica set has no leader to report its count.
 */
function holdsBuckets({ config, servers }: ReplicaSetView, unserved: number | undefined): boolean {
  if (unserved !== undefined && unserved <= 0) return false;
  const counts = servers.flatMap(({ report }) => report?.status.replicaSet?.bucketCount ?? []);
  if (counts.length > 0) return counts.some((count) => count > 0);
  return unserved !== undefined || config.weight > 0;
}
