/** Combines the config, gossip and the instances' reports into one view of the cluster. */
import { leaderOrder } from '../../../config/core/topology/leader-order.ts';
import type { LedReplicaSet } from '../../../contract/admin/failover-overview.ts';
import type { ReplicaSetConfig, Server, Topology } from '../../../contract/cluster-config.ts';
import type { GossipView } from '../../../contract/instance-status.ts';
import { describeWork } from '../../../contract/recovery/long-work.ts';
import { describeFailover } from '../../../failover/core/describe-failover.ts';
import type { GossipEntry } from '../../../membership/core/entry.ts';
import type { InstanceReport } from './instance-report.ts';

export interface ClusterFacts {
  readonly topology: Topology;
  /** The report of the instance that collected the other reports. */
  readonly own: InstanceReport;
  /**
   * The reports, keyed by the UUID of the instance whose configured address was asked. Another instance may have taken
   * over that address, so the UUID in a report can differ from its key.
   */
  readonly reports: ReadonlyMap<string, InstanceReport>;
  /** The instances that have sent gossip messages directly to this one, including any that are not in the config. */
  readonly senders: readonly GossipEntry[];
}

export interface ServerView {
  /** The instance's UUID. It is empty if the instance has not joined the cluster. */
  readonly uuid: string;
  readonly uri: string;
  readonly alias: string;
  readonly status: 'healthy' | 'unconfigured' | 'unreachable' | 'not found' | 'error' | 'warning';
  readonly message: string;
  readonly config?: Server;
  readonly report?: InstanceReport | undefined;
  readonly gossip?: GossipView | undefined;
}

export interface ReplicaSetView {
  readonly uuid: string;
  readonly config: ReplicaSetConfig;
  /** The instances, in order of failover priority. */
  readonly servers: readonly ServerView[];
  readonly leader: ServerView | undefined;
  readonly leadership: LedReplicaSet | undefined;
}

export interface ClusterView extends ClusterFacts {
  /** All servers, sorted by URI. */
  readonly servers: readonly ServerView[];
  /** The servers that have joined. */
  readonly byUuid: ReadonlyMap<string, ServerView>;
  readonly replicaSets: ReadonlyMap<string, ReplicaSetView>;
}

export function viewCluster(facts: ClusterFacts): ClusterView {
  const { topology, own, reports } = facts;
  const gossip = new Map(own.status.membership.map((entry) => [entry.uri, entry]));
  const joined = Object.entries(topology.servers).flatMap(([uuid, config]) =>
    config === 'expelled'
      ? []
      : [viewServer(uuid, config, reports.get(uuid), gossip.get(config.uri))],
  );
  const byUuid = new Map(joined.map((server) => [server.uuid, server]));
  const statuses = new Map(
    joined.flatMap(({ uuid, report }) => (report ? [[uuid, report.status] as const] : [])),
  );
  const led = new Map(describeFailover(topology, statuses).replicaSets.map((s) => [s.uuid, s]));
  const replicaSets = Object.entries(topology.replicasets)
    .toSorted(([, a], [, b]) => a.alias.localeCompare(b.alias, 'en', { numeric: true }))
    .map(([uuid, config]): [string, ReplicaSetView] => {
      const servers = leaderOrder(topology, uuid).flatMap((one) => byUuid.get(one.uuid) ?? []);
      const leadership = led.get(uuid);
      const leader = byUuid.get(leadership?.leader?.uuid ?? '');
      return [uuid, { uuid, config, servers, leader, leadership }];
    });
  const servers = [...joined, ...unconfigured(facts)].toSorted((a, b) => (a.uri < b.uri ? -1 : 1));
  return { ...facts, servers, byUuid, replicaSets: new Map(replicaSets) };
}

function viewServer(
  uuid: string,
  config: Server,
  answer: InstanceReport | undefined,
  gossip: GossipView | undefined,
): ServerView {
  const common = { uuid, uri: config.uri, alias: config.alias, config, gossip };
  if (answer === undefined) {
    return { ...common, status: 'unreachable', message: `No response from ${config.http_uri}` };
  }
  const { state, error, uuid: found } = answer.status;
  if (found !== uuid) {
    const message = `Another instance (${found}) responds at ${config.http_uri}`;
    return { ...common, status: 'not found', message };
  }
  const known = { ...common, report: answer };
  const work = describeWork(answer.status.work);
  if (state === 'RolesConfigured') return { ...known, status: 'healthy', message: work ?? '' };
  return error === null
    ? { ...known, status: 'warning', message: work ?? (state || 'Starting') }
    : { ...known, status: 'error', message: `${state}: ${error}` };
}

function unconfigured({ topology, own, senders }: ClusterFacts): readonly ServerView[] {
  const { uuid, uri, name, state } = own.status;
  const self: Pick<GossipEntry, 'uri' | 'payload'> = { uri, payload: { uuid, alias: name, state } };
  return [self, ...senders]
    .filter(({ payload }) => payload['state'] === 'Unconfigured')
    .filter(({ payload }) => topology.servers[payload['uuid'] ?? ''] === undefined)
    .map((entry) => ({
      uuid: '',
      uri: entry.uri,
      alias: entry.payload['alias'] ?? '',
      status: 'unconfigured',
      message: '',
    }));
}

/** Returns the replica set's bucket count as its leader reports it, or undefined if no leader responded. */
export function ownedBuckets({ leader }: ReplicaSetView): number | undefined {
  const counts = leader?.report?.status.replicaSet?.buckets.counts;
  return counts && (counts.active ?? 0) + (counts.pinned ?? 0) + (counts.sending ?? 0);
}
