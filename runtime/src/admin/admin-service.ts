/** An instance's admin API. It delegates to the instance's services, and the admin operations are built on it. */

import { keepingUsers } from '../auth/core/hide-users.ts';
import { COOKIE_HOLDER, hasRight, type Identity } from '../auth/core/identity.ts';
import type { ConfigService, PatchResult } from '../config/config-service.ts';
import { topologyOf } from '../config/core/read-sections.ts';
import { maskSections } from '../config/core/secret-sections.ts';
import { withoutSecrets, withStoredSecrets } from '../config/core/secrets.ts';
import { editFailover, type FailoverPatch } from '../config/core/topology/edit-topology.ts';
import { configMethods } from '../config/peer-methods.ts';
import { planReplacement, renderUserSections } from '../config/user-sections.ts';
import type { FailoverOverview } from '../contract/admin/failover-overview.ts';
import type { RepairedInstances } from '../contract/admin/repair.ts';
import type {
  ClusterConfig,
  ConfigVersion,
  FailoverConfig,
  Topology,
} from '../contract/cluster-config.ts';
import type { InstanceStatus } from '../contract/instance-status.ts';
import type {
  ChangeState,
  ConfigPatch,
  FinishRequest,
  PrepareAnswer,
  PrepareRequest,
} from '../contract/two-phase.ts';
import type { Events } from '../events/events.ts';
import type { Leaders } from '../failover/ask-leader.ts';
import { failoverOverview } from '../failover/failover-overview.ts';
import { type PauseAnswer, pauseFailover } from '../failover/failover-pause.ts';
import { type Dismissal, dismissLoss } from '../failover/losses/dismiss-loss.ts';
import {
  type PromoteRequest,
  type Promotion,
  PromotionService,
} from '../failover/promotion-service.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import { callOwn, type PeerMethod, type PeerReply } from '../net/peer-method.ts';
import type { InternalHandlers, Peers } from '../net/peers.ts';
import { replicationMethods } from '../replication/peer-methods.ts';
import { appliedHere } from '../roles/applied-here.ts';
import type { RoleHost } from '../roles/role-host.ts';
import { type RebalancerApi, rebalancerApi } from '../sharding/rebalancer/rebalancer-api.ts';
import type { RebalancerService } from '../sharding/rebalancer/rebalancer-service.ts';
import { type VshardGroupsApi, vshardGroupsApi } from '../sharding/vshard-groups.ts';
import { type AsideApi, asideApi } from './aside-api.ts';
import type { ConfigApi } from './config/config-api.ts';
import { configFor } from './config/config-for.ts';
import { changeBy } from './config/config-guard.ts';
import { type MergeApi, mergeApi } from './merge-api.ts';
import { relayedStatus } from './relayed-status.ts';
import {
  disableStopped,
  enableInstances,
  type RebuildRequest,
  rebuildInstance,
} from './repair-instances.ts';
import { type VerifyApi, verifyApi } from './verify-api.ts';

export interface AdminApi {
  /**
   * Returns this API acting as `caller`. Config changes are checked against the caller's rights, and record the caller
   * as their author.
   */
  as(caller: Identity): AdminApi;
  readonly config: ConfigApi;
  readonly events: Events;
  readonly vshardGroups: VshardGroupsApi;
  readonly rebalancer: RebalancerApi;
  readonly merges: MergeApi;
  /** Returns the status of this instance, or of the one with the UUID `of`. */
  status(of?: string): Promise<InstanceStatus>;
  readonly verify: VerifyApi;
  /** Returns the roles that a user may enable, with their direct dependencies. */
  roles(): RoleHost['listedRoles'];
  prepare(request: PrepareRequest): Promise<PrepareAnswer>;
  commit(request: FinishRequest): Promise<ChangeState>;
  abort(request: FinishRequest): Promise<ChangeState>;
  changeState(changeId: string): Promise<ChangeState>;
  clusterConfig(): ClusterConfig | undefined;
  /** Returns the current failover parameters, with passwords masked. */
  failover(): FailoverConfig;
  /** Changes the given parameters, and keeps the others. */
  editFailover(patch: FailoverPatch): Promise<FailoverConfig>;
  /** Returns the leader of each replica set, as its instances report it. */
  failoverStatus(): Promise<FailoverOverview>;
  /**
   * Returns the config sections that users may edit, as one YAML map. Values that come from Kubernetes Secrets are
   * masked unless the caller is an admin.
   */
  renderUserSections(): string;
  /**
   * Replaces all user-editable config sections with those in `yaml`, and returns the names of the sections it removed.
   */
  replaceUserSections(yaml: string): Promise<{ readonly removed: readonly string[] }>;
  /**
   * Commits a change to the cluster config. If `base` is given, the change is rejected unless that version is still
   * active. See `PatchOptions` for `acceptsDataLoss`.
   */
  patch(
    sections: ConfigPatch,
    message: string,
    base?: ConfigVersion,
    acceptsDataLoss?: boolean,
  ): Promise<ConfigVersion>;
  promote(request: PromoteRequest): Promise<readonly Promotion[]>;
  /** Pauses or resumes failover on every reachable instance. */
  pauseFailover(isPaused: boolean): Promise<PauseAnswer>;
  dismissLoss(replicaSetUuid: string): Promise<Dismissal>;
  expelled(config: ClusterConfig): Promise<void>;
  /**
   * Disables stopped instances, given by name or UUID. If an unfinished two-phase config change is waiting for their
   * answers, that change is first committed or aborted without them.
   */
  disableStopped(instances: readonly string[]): Promise<RepairedInstances>;
  enableInstances(instances: readonly string[]): Promise<RepairedInstances>;
  rebuildInstance(request: RebuildRequest): Promise<{ instance: string; warning?: string }>;
  readonly aside: AsideApi;
  /** Takes a snapshot of this instance's data now. */
  snapshot(): Promise<unknown>;
  /** Moves this instance's data files to `aside/`, and makes the instance copy its data from the leader again. */
  reseed(request: { readonly force: boolean }): Promise<unknown>;
}

export interface AdminServiceOptions {
  readonly name: string;
  readonly uuid: string;
  readonly config: ConfigService;
  readonly configApi: ConfigApi;
  readonly events: Events;
  readonly roles: RoleHost;
  readonly peers: Peers;
  readonly clock: Clock;
  /** Reaches the leaders over the binary protocol, whereas `peers` uses HTTP. */
  readonly leaders: Leaders;
  readonly leaderOf: (replicaSetUuid: string) => { readonly uuid: string } | undefined;
  /** Returns the rebalancer service, or undefined if this instance has not joined a replica set yet. */
  readonly rebalancer: () => RebalancerService | undefined;
  readonly status: () => Promise<InstanceStatus>;
  readonly handlers: () => InternalHandlers;
  readonly onExpelled: (config: ClusterConfig) => void;
}

export function buildAdminApi(options: AdminServiceOptions): AdminApi {
  const topology = (): Topology => topologyOf(options.config.active);
  return apiFor(COOKIE_HOLDER, options, new PromotionService({ ...options, topology }));
}

function apiFor(
  caller: Identity,
  options: AdminServiceOptions,
  promotions: PromotionService,
): AdminApi {
  const { config, roles } = options;
  const topology = (): Topology => topologyOf(config.active);
  const commit = (
    patch: ConfigPatch,
    message: string,
    base?: ConfigVersion,
    acceptsDataLoss?: boolean,
  ): Promise<PatchResult> =>
    config.patch(patch, { ...changeBy(caller), message, acceptsDataLoss, ...(base && { base }) });
  const ofReplicaSet = async <M extends PeerMethod>(
    method: M,
    body: unknown,
  ): Promise<PeerReply<M>> => {
    if (!options.handlers().has(method.name)) throw new ClusterError('CONFIG_MISSING');
    return callOwn(options.handlers(), method, body);
  };
  const change: AdminApi['patch'] = async (patch, message, base, acceptsDataLoss) => {
    const sections = config.active?.sections ?? {};
    const wanted = withStoredSecrets(keepingUsers(patch, sections), sections);
    const { config: version } = await commit(wanted, message, base, acceptsDataLoss);
    await appliedHere(options);
    return version;
  };
  const vshardGroups = vshardGroupsApi({ config, change });
  return {
    as: (other) => apiFor(other, options, promotions),
    config: configFor(caller, options.configApi),
    events: options.events,
    vshardGroups,
    rebalancer: rebalancerApi({ ...options, groups: vshardGroups }),
    merges: mergeApi(options.leaders),
    status: (of) =>
      of === undefined ? options.status() : relayedStatus(options.peers, topology(), of),
    verify: verifyApi(options.leaders),
    aside: asideApi(options),
    roles: () => roles.listedRoles,
    prepare: (request) => callOwn(options.handlers(), configMethods.prepare, request),
    commit: (request) => callOwn(options.handlers(), configMethods.commit, request),
    abort: (request) => callOwn(options.handlers(), configMethods.abort, request),
    changeState: (changeId) => callOwn(options.handlers(), configMethods.state, { changeId }),
    clusterConfig: () => config.active,
    failover: () => {
      if (config.active === undefined) throw new ClusterError('CONFIG_MISSING');
      return topologyOf(withoutSecrets(config.active)).failover;
    },
    editFailover: async (patch) => {
      if (config.active === undefined) throw new ClusterError('CONFIG_MISSING');
      const edited = editFailover(config.active.sections['topology'] ?? {}, patch);
      await change({ topology: edited }, 'the parameters of failover were changed');
      return topologyOf(withoutSecrets(config.active)).failover;
    },
    failoverStatus: async () => {
      if (config.active === undefined) throw new ClusterError('CONFIG_MISSING');
      return failoverOverview(options.peers, topology());
    },
    renderUserSections: () => {
      const sections = config.active?.sections ?? {};
      return renderUserSections(hasRight(caller, 'admin') ? sections : maskSections(sections));
    },
    replaceUserSections: async (yaml) => {
      const before = config.active?.sections ?? {};
      const patch = withStoredSecrets(planReplacement(before, yaml), before);
      await commit(patch, `sections replaced through ${options.name}`);
      const after = config.active?.sections ?? {};
      const removed = Object.keys(before).filter(
        (name) => patch[name] === null && !Object.hasOwn(after, name),
      );
      await appliedHere(options);
      return { removed: removed.toSorted() };
    },
    patch: change,
    promote: async (request) => {
      if (config.active === undefined) throw new ClusterError('CONFIG_MISSING');
      return promotions.promote(request);
    },
    pauseFailover: async (isPaused) => {
      if (config.active === undefined) throw new ClusterError('CONFIG_MISSING');
      return pauseFailover(options.peers, topology(), isPaused);
    },
    dismissLoss: async (replicaSetUuid) => {
      if (config.active === undefined) throw new ClusterError('CONFIG_MISSING');
      return dismissLoss(options.peers, topology(), replicaSetUuid);
    },
    expelled: async (wanted) => acceptExpulsion(options, wanted),
    disableStopped: (instances) => disableStopped(options, instances),
    enableInstances: (instances) => enableInstances(options, instances),
    rebuildInstance: (request) => rebuildInstance(options, request),
    snapshot: () => ofReplicaSet(replicationMethods.takeSnapshot, {}),
    reseed: (request) => ofReplicaSet(replicationMethods.reseed, request),
  };
}

/**
 * Handles a peer's message that this instance has been expelled from the cluster. The message is accepted only if its
 * config belongs to this cluster, is at least as new as the active one, and marks this instance as expelled.
 */
function acceptExpulsion(options: AdminServiceOptions, wanted: ClusterConfig): void {
  const own = options.config.active;
  const isExpelled = topologyOf(wanted).servers[options.uuid] === 'expelled';
  const isNewer = own === undefined || wanted.meta.version >= own.meta.version;
  if (
    !isExpelled ||
    !isNewer ||
    (own !== undefined && own.meta.clusterUuid !== wanted.meta.clusterUuid)
  ) {
    throw new ClusterError('CONFIG_INVALID', {
      field: 'config',
      message: `The config that was sent does not expel instance ${options.uuid} from its cluster, or is an old one.`,
    });
  }
  options.onExpelled(wanted);
}
