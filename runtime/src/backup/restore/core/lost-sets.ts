/**
 * Decides whether replica sets have lost all their data, and replaces the members of such sets in the topology.
 *
 * A replica set counts as lost only if a blank instance (one without a cluster config) responds at the address of each
 * of its members. No response is not enough, because a silent member may still have the rows, or even accept writes.
 * The exception is a member that has joined but never synced. It holds no data, and the restore expels it.
 */
import type { ReplicaSetConfig, Server, Topology } from '../../../contract/cluster-config.ts';
import type { InstanceStatus } from '../../../contract/instance-status.ts';
import { hasNeverSynced } from '../../../contract/recovery/never-synced.ts';
import type { SetRestoreRecord } from '../../../contract/recovery/replica-set-restore.ts';
import { ClusterError } from '../../../foundation/errors.ts';

export interface Member {
  readonly uuid: string;
  readonly server: Server;
  /** The status of whichever instance responds at the member's address, or undefined if none does. */
  readonly status: InstanceStatus | undefined;
}

export interface SurveyedSet extends ReplicaSetConfig {
  readonly uuid: string;
  readonly isStorage: boolean;
  readonly members: readonly Member[];
}

export interface LostSet extends SurveyedSet {
  /** The members that a blank instance replaces. Those that have never synced are left out. */
  readonly members: readonly (Member & { readonly status: InstanceStatus })[];
}

/** Returns the storage replica sets with these names or UUIDs, in the order of `all`. Throws on an unknown name. */
export function findSets(
  all: readonly SurveyedSet[],
  names: readonly string[],
): readonly SurveyedSet[] {
  const storages = all.filter(({ isStorage }) => isStorage);
  const named = names.map((name) => {
    const [only, second] = storages.filter(({ uuid, alias }) => uuid === name || alias === name);
    if (only !== undefined && second === undefined) return only;
    const choices = storages.map(({ uuid, alias }) => (only === undefined ? alias : uuid));
    throw new ClusterError(only === undefined ? 'NOT_FOUND' : 'REQUEST_INVALID', {
      field: 'replicaSets',
      message: `"${name}" does not name one storage replica set of this cluster. Choose from ${choices.join(', ')}.`,
    });
  });
  return storages.filter((set) => named.includes(set));
}

export function isPresent({ uuid, status }: Member): boolean {
  return status?.uuid === uuid;
}

function isBlank(member: Member): member is LostSet['members'][number] {
  return member.status?.state === 'Unconfigured' && member.status.config.version === 0;
}

function isEmpty(member: Member): boolean {
  return isPresent(member) && member.status !== undefined && hasNeverSynced(member.status);
}

export function isLost({ members }: SurveyedSet): boolean {
  return members.some(isBlank) && members.every((member) => isBlank(member) || isEmpty(member));
}

/**
 * Throws unless the replica set has lost all its data, and an empty instance that can replace each member is running at
 * that member's address.
 */
export function requireLost(set: SurveyedSet, clusterUuid: string): LostSet {
  const ordered = set.members.toSorted((a, b) => Number(isPresent(b)) - Number(isPresent(a)));
  const [obstacle] = ordered.flatMap((member) => findObstacle(member, set, clusterUuid) ?? []);
  if (obstacle === undefined && isLost(set))
    return { ...set, members: set.members.filter(isBlank) };
  throw new ClusterError('STATE_FORBIDS', {
    field: 'replicaSets',
    message: `Replica set ${set.alias} was not restored, because ${obstacle ?? 'it is not lost'}.`,
  });
}

function findObstacle(member: Member, set: SurveyedSet, clusterUuid: string): string | undefined {
  const { alias, http_uri: address } = member.server;
  const { status } = member;
  if (status === undefined) {
    return `${alias} does not respond at ${address}, and may still have its data. Start it, with an empty data directory if its own is lost`;
  }
  if (isEmpty(member)) return undefined;
  if (isPresent(member)) return `${alias} still has its data, which a restore never overwrites`;
  const stranger = `the instance at ${address}, the address of ${alias},`;
  if (!isBlank(member)) return `${stranger} is not blank: its state is "${status.state}"`;
  // A replica set that was removed returns under a new UUID, which its pods learn only when they are replaced.
  const isForSet =
    (status.replicaSetUuid ?? set.uuid) === set.uuid || status.replicaSetName === set.alias;
  if (status.clusterUuid === clusterUuid && isForSet) return undefined;
  return `${stranger} was started for another cluster or replica set`;
}

/**
 * Expels the members of the lost replica sets. The empty instance at each member's address takes over its name,
 * settings and failover priority. A member that has never synced gets no successor, and must not stay, because it could
 * become the leader while the others load their data.
 */
export function replaceMembers(topology: Topology, sets: readonly LostSet[]): Topology {
  const servers = { ...topology.servers };
  const replicasets = { ...topology.replicasets };
  for (const { uuid: set, members, isStorage: _isStorage, ...settings } of sets) {
    for (const [uuid, server] of Object.entries(topology.servers)) {
      if (server !== 'expelled' && server.replicaset_uuid === set) servers[uuid] = 'expelled';
    }
    for (const { server, status } of members) {
      servers[status.uuid] = { ...server, uri: status.uri, disabled: false };
    }
    const priority = settings.failover_priority.flatMap(
      (old) => members.find(({ uuid }) => uuid === old)?.status.uuid ?? [],
    );
    replicasets[set] = { ...settings, failover_priority: priority };
  }
  return { ...topology, servers, replicasets };
}

/**
 * Returns the record of the restore that gave the replica set its current members, if any.
 *
 * If a member does not respond, it may have lost its data again, so the record is not returned. The exception is the
 * restore with the ID `followed`, whose progress the caller is polling. Its record is returned despite silent members,
 * and despite members that have joined since.
 */
export function findRestore(
  { uuid, members }: SurveyedSet,
  records: readonly SetRestoreRecord[],
  followed: string | undefined,
): SetRestoreRecord | undefined {
  const record = records.find((one) => one.uuid === uuid);
  const isRestored = (member: Member): boolean =>
    record?.instances.includes(member.uuid) === true &&
    (isPresent(member) || (member.status === undefined && record.id === followed));
  const counted =
    record?.id === followed
      ? members.filter((one) => record?.instances.includes(one.uuid))
      : members;
  return counted.length > 0 && counted.every(isRestored) ? record : undefined;
}

/** Explains why a restored replica set is not ready. Returns undefined once it has a leader and all members in sync. */
export function explainStart({ alias, members }: SurveyedSet): string | undefined {
  for (const { server, status } of members) {
    if (status === undefined) return `${server.alias} does not respond.`;
    if (status.error !== null)
      return `${server.alias} is in state ${status.state}: ${status.error}`;
    if (status.state !== 'RolesConfigured') return `${server.alias} is in state ${status.state}.`;
  }
  const leader = members.find(({ status }) => status?.replicaSet?.writable === true);
  const inSync = leader?.status?.replicaSet?.inSync;
  if (inSync === undefined) return `${alias} has no leader yet.`;
  const behind = members.find(({ uuid, server }) => !server.disabled && !inSync.includes(uuid));
  return behind && `${behind.server.alias} is not in sync yet.`;
}
