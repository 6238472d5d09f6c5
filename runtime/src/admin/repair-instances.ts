/**
 * Lets the cluster continue without instances that an administrator declares stopped, and rebuilds a copy on request.
 *
 * An unresponsive instance may still be running. Unless a state provider such as etcd records the config, that instance
 * may also be the only one that knows whether a config change was committed. The cluster therefore cannot safely give
 * up on it, until an administrator confirms that it has stopped.
 */
import type { ConfigService } from '../config/config-service.ts';
import { topologyOf, toSection } from '../config/core/read-sections.ts';
import { REPAIR_AUTHOR } from '../config/core/two-phase/decide-participants.ts';
import type { RepairedInstances } from '../contract/admin/repair.ts';
import type { ClusterConfig, ConfigVersion, Server, Topology } from '../contract/cluster-config.ts';
import { askStatus } from '../failover/failover-overview.ts';
import { ClusterError } from '../foundation/errors.ts';
import { callPeer, isNotJoined } from '../net/peer-method.ts';
import { PeerError, type Peers } from '../net/peers.ts';
import { replicationMethods } from '../replication/peer-methods.ts';

export interface RepairOptions {
  readonly config: Pick<
    ConfigService,
    'active' | 'lacksProvider' | 'lock' | 'patch' | 'settleWithout'
  >;
  readonly peers: Peers;
}

export interface RebuildRequest {
  readonly instance: string;
  readonly force: boolean;
}

/** This is longer than a follower tries to leave the in-sync set. */
const REBUILD_TIMEOUT_MS = 15_000;

export type NamedServer = Server & { readonly uuid: string };

/**
 * Disables the stopped instances. An unfinished two-phase config change may be waiting for those instances, and
 * blocking all other changes. If so, it is first committed or aborted without them.
 */
export async function disableStopped(
  { config, peers }: RepairOptions,
  names: readonly string[],
): Promise<RepairedInstances> {
  const named = findInstances(config, names);
  await Promise.all(named.map((one) => requireSilent(peers, one)));
  const stopped = [...named, ...(await findSilentSuccessors({ config, peers }, named))];
  const lockedChange = await config.settleWithout(stopped.map(({ uuid }) => uuid));
  try {
    const version = await setDisabled(config, stopped, true);
    return { instances: named.map(({ alias }) => alias), lockedChange, config: version };
  } catch (error) {
    if (lockedChange === null || !(error instanceof ClusterError)) throw error;
    const message = `The locked config change was ${lockedChange}, but no instance was disabled: ${error.message}`;
    throw new ClusterError('PARTLY_DONE', { message, cause: error });
  }
}

export async function enableInstances(
  { config }: RepairOptions,
  names: readonly string[],
): Promise<RepairedInstances> {
  const found = findInstances(config, names);
  const version = await setDisabled(config, found, false);
  return { instances: found.map(({ alias }) => alias), lockedChange: null, config: version };
}

/** Makes an instance set its data aside and copy its leader's. It resolves when that has begun. */
export async function rebuildInstance(
  { config, peers }: RepairOptions,
  { instance, force }: RebuildRequest,
): Promise<{ instance: string; warning?: string }> {
  const { alias, http_uri: address } = findInstance(config, instance);
  try {
    const { warning } = await callPeer(
      peers,
      address,
      replicationMethods.rebuild,
      { force },
      { timeoutMs: REBUILD_TIMEOUT_MS },
    );
    return { instance: alias, ...(warning !== undefined && { warning }) };
  } catch (cause) {
    throw explainRebuild(cause, alias);
  }
}

function explainRebuild(cause: unknown, name: string): unknown {
  if (cause instanceof PeerError && cause.kind === 'not-sent') {
    const message = `${name} is not ready, so this request has changed nothing. It may be restarting for an earlier rebuild, which "tonearm failover status" then shows. Otherwise, try again when it runs.`;
    return new ClusterError('STATE_FORBIDS', { message, cause });
  }
  if (cause instanceof PeerError) {
    const message = `${name} did not respond. If it is running, its status says whether the rebuild has begun.`;
    return new ClusterError('OUTCOME_UNKNOWN', { message, cause });
  }
  if (!(cause instanceof ClusterError) || !isNotJoined(cause)) return cause;
  const message = `This request has changed nothing, because ${cause.message}`;
  return new ClusterError('STATE_FORBIDS', { field: 'instance', message, cause });
}

async function setDisabled(
  config: RepairOptions['config'],
  instances: readonly NamedServer[],
  disabled: boolean,
): Promise<ConfigVersion> {
  const withoutProvider = await config.lacksProvider();
  const topology = topologyOf(config.active);
  const servers: Topology['servers'] = { ...topology.servers };
  for (const { uuid } of instances) {
    const server = servers[uuid];
    // An instance is skipped if the config change that was just completed has expelled it.
    if (typeof server === 'object') servers[uuid] = { ...server, disabled };
  }
  const names = [...new Set(instances.map(({ alias }) => alias))].join(', ');
  const result = await config.patch(
    { topology: toSection({ ...topology, servers }) },
    {
      author: REPAIR_AUTHOR,
      overridesOperator: true,
      withoutProvider,
      message: `${disabled ? 'disabled' : 'enabled'} ${names}`.slice(0, 1000),
      missing: disabled ? instances.map(({ uuid }) => uuid) : [],
    },
  );
  return result.config;
}

/** The prepared change may replace a named instance with one of the same name, which may have stopped as well. */
async function findSilentSuccessors(
  { config, peers }: RepairOptions,
  named: readonly NamedServer[],
): Promise<readonly NamedServer[]> {
  const silent: NamedServer[] = [];
  for (const one of serversOf(config.lock?.next)) {
    const isSuccessor = named.some(({ uuid, alias }) => alias === one.alias && uuid !== one.uuid);
    const isNew = topologyOf(config.active).servers[one.uuid] === undefined;
    if (isSuccessor && isNew && (await askStatus(peers, one.http_uri))?.uuid !== one.uuid)
      silent.push(one);
  }
  return silent;
}

function serversOf(config: ClusterConfig | undefined): readonly NamedServer[] {
  return Object.entries(topologyOf(config).servers).flatMap(([uuid, server]) =>
    server === 'expelled' ? [] : [{ ...server, uuid }],
  );
}

async function requireSilent(peers: Peers, { uuid, alias, http_uri }: NamedServer): Promise<void> {
  if ((await askStatus(peers, http_uri))?.uuid !== uuid) return;
  throw new ClusterError('STATE_FORBIDS', {
    field: 'instances',
    message: `Instance ${alias} is running, so nothing was changed. Stop it first, or disable it in the config.`,
  });
}

export function findInstance(config: RepairOptions['config'], name: string): NamedServer {
  return (findInstances(config, [name], 'instance') as [NamedServer])[0];
}

/** Finds instances by name or UUID, in the active config, or else in the prepared change that holds the config lock. */
function findInstances(
  { active, lock }: RepairOptions['config'],
  names: readonly string[],
  field = 'instances',
): readonly NamedServer[] {
  if (active === undefined && lock === undefined) throw new ClusterError('CONFIG_MISSING');
  const configs = [serversOf(active), serversOf(lock?.next)];
  return [...new Set(names)].map((name) => {
    const found =
      configs
        .map((servers) => servers.filter(({ uuid, alias }) => uuid === name || alias === name))
        .find(({ length }) => length > 0) ?? [];
    const [only] = found;
    if (only !== undefined && found.length === 1) return only;
    const aliases = [...new Set(configs.flat().map(({ alias }) => alias))];
    const choices = (only === undefined ? aliases : found.map(({ uuid }) => uuid)).join(', ');
    throw new ClusterError(only === undefined ? 'NOT_FOUND' : 'REQUEST_INVALID', {
      field,
      message: `"${name}" does not name one instance of this cluster. Choose from ${choices}.`,
    });
  });
}
