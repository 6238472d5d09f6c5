/** Suggests repairs for the cluster's current state. */
import { sameVersion } from '../../../config/core/apply-patch.ts';
import { hasTopic } from '../../../contract/issues/issue-codes.ts';
import type { ClusterView, ServerView } from './cluster-view.ts';

export interface MovedInstance {
  readonly server: ServerView;
  readonly uri: string;
}

export interface ForceApply {
  readonly uuid: string;
  readonly isMismatched: boolean;
  readonly isLocked: boolean;
  readonly hasFailed: boolean;
}

export interface Suggestions {
  readonly refineUri: readonly MovedInstance[];
  readonly forceApply: readonly ForceApply[];
  readonly disable: readonly ServerView[];
  readonly restartReplication: readonly ServerView[];
}

/**
 * A follower that has not requested WAL records from its leader for this long counts as stalled. A healthy follower
 * sends a request at least once a second, and each request times out after three seconds.
 */
const IDLE_MS_MAX = 5000;

/** For this long after its start, an instance is expected to catch up with the config and its leader by itself. */
const SETTLING_SECONDS = 15;

/**
 * Under the operator (`isManaged`), an instance that is down is restarted and its address is updated, so neither needs a
 * repair. Disabling such an instance would keep it out of service after its restart.
 */
export function suggestRepairs(view: ClusterView, isManaged: boolean): Suggestions {
  if (isManaged) {
    const hasSettled = ({ uuid }: { readonly uuid: string }): boolean =>
      (view.byUuid.get(uuid)?.report?.details.uptimeSeconds ?? 0) >= SETTLING_SECONDS;
    return {
      refineUri: [],
      forceApply: forceApply(view).filter((one) => one.hasFailed || hasSettled(one)),
      disable: [],
      restartReplication: stalledFollowers(view).filter(hasSettled),
    };
  }
  const refineUri = movedInstances(view);
  return {
    refineUri,
    forceApply: forceApply(view),
    disable: silentInstances(view, refineUri),
    restartReplication: stalledFollowers(view),
  };
}

function enabled({ servers }: ClusterView): readonly ServerView[] {
  return servers.filter(({ config }) => config?.disabled === false);
}

/** Returns the instances that run at a different address than the config says. */
export function movedInstances(view: ClusterView): readonly MovedInstance[] {
  // If several gossip senders have the same UUID, the map keeps the last, which is the most recent.
  const heard = new Map(view.senders.map(({ uri, payload }) => [payload['uuid'], uri]));
  return [...view.byUuid.values()].flatMap((server) => {
    const uri = server.report?.status.uri ?? heard.get(server.uuid);
    return uri === undefined || uri === server.uri ? [] : [{ server, uri }];
  });
}

/**
 * Returns the instances with an outdated config. An instance that has prepared a config change is skipped, because that
 * change is about to be committed or aborted.
 */
export function outdatedInstances(view: ClusterView): readonly ServerView[] {
  const settled = enabled(view).filter(({ report }) => report?.status.preparedChangeId === null);
  const newest = settled
    .flatMap(({ report }) => report?.status.config ?? [])
    .reduce((a, b) => (b.version > a.version ? b : a), view.own.status.config);
  return settled.filter(({ report }) => report && !sameVersion(report.status.config, newest));
}

function forceApply(view: ClusterView): readonly ForceApply[] {
  const outdated = outdatedInstances(view);
  return enabled(view)
    .map((server) => ({
      uuid: server.uuid,
      isMismatched: outdated.includes(server),
      isLocked: (server.report?.status.issues ?? []).some((issue) =>
        hasTopic(issue, 'config_locked'),
      ),
      hasFailed: server.report?.status.state === 'OperationError',
    }))
    .filter(({ isMismatched, isLocked, hasFailed }) => isMismatched || isLocked || hasFailed);
}

/**
 * Returns the unresponsive or failed instances that should be disabled.
 *
 * Disabling an instance is a config change. Without a state provider (such as etcd), every enabled instance must take
 * part in that change, including the dead one, so it could not commit. Such a cluster therefore gets no suggestion.
 */
function silentInstances(
  view: ClusterView,
  moved: readonly MovedInstance[],
): readonly ServerView[] {
  if (view.topology.failover.state_provider === undefined) return [];
  return enabled(view)
    .filter(({ report }) => ['InitError', 'BootError', undefined].includes(report?.status.state))
    .filter((one) => !moved.some(({ server }) => server === one))
    .filter((one) => hasSuccessor(view, one));
}

/** Whether the replica set has another member that can lead. If not, it needs this one back, and enabled. */
function hasSuccessor({ replicaSets }: ClusterView, { config }: ServerView): boolean {
  const members = replicaSets.get(config?.replicaset_uuid ?? '')?.leadership?.members ?? [];
  return members.some(
    (one) => one.state === 'RolesConfigured' && one.isInSync && one.isElectable && !one.isDisabled,
  );
}

function stalledFollowers(view: ClusterView): readonly ServerView[] {
  return [...view.replicaSets.values()]
    .flatMap(({ leader }) => leader?.report?.status.replicaSet?.followers ?? [])
    .filter(({ idleMs }) => idleMs > IDLE_MS_MAX)
    .flatMap(({ uuid }) => view.byUuid.get(uuid) ?? [])
    .filter(({ status, config }) => status === 'healthy' && config?.disabled === false);
}
