/** Rejects edits that the operator would undo, and names the manifest field to change instead. */
import { aclOf } from '../../../auth/core/auth-sections.ts';
import { ssoOf } from '../../../auth/sso/core/sso-section.ts';
import { sameJson } from '../../../config/core/canonical-json.ts';
import { membersOf, originsOf } from '../../../config/core/secret-sections.ts';
import { REPLICAS_LABEL } from '../../../contract/capacity/bucket-intake.ts';
import {
  DECLARED_LABEL,
  declaredSettings,
  type FailoverConfig,
  ORIGINS_SECTION,
  READ_ONLY_SECTION,
  type Sections,
  type Server,
  SITE_SECTION,
  STANDBY_SECTION,
  type Topology,
  topologySchema,
  vshardGroupsSchema,
} from '../../../contract/cluster-config.ts';
import type { Json } from '../../../contract/json.ts';
import { BACKUP_CREDENTIALS_SECTION, BACKUP_SECTION } from '../../../contract/recovery/backup.ts';
import { ClusterError } from '../../../foundation/errors.ts';

const FAILOVER_FIELDS: Readonly<Record<keyof FailoverConfig, string>> = {
  mode: 'mode',
  state_provider: 'stateProvider',
  failover_timeout: 'failoverTimeoutSeconds',
  fencing_enabled: 'fencing.mode',
  fencing_timeout: 'fencing.timeoutSeconds',
  fencing_pause: 'fencing.pauseSeconds',
  fencing_ttl: 'fencing.ttlSeconds',
  leader_autoreturn: 'leaderAutoreturn.enabled',
  autoreturn_delay: 'leaderAutoreturn.delaySeconds',
  check_cookie_hash: 'checkCookieHash',
  enable_failover_suppressing: 'suppressing.enabled',
  failover_suppress_threshold: 'suppressing.threshold',
  failover_suppress_timeout: 'suppressing.windowSeconds',
  immunity_timeout: 'immunityTimeoutSeconds',
  preferred_zone: 'preferredZone',
  spread_leaders: 'spreadLeaders',
  disable_raft_on_small_clusters: 'disableRaftOnSmallClusters',
};

const REPLICA_SET_FIELDS = [
  ['alias', 'metadata.name'],
  ['roles', 'spec.roles'],
  ['weight', 'spec.weight'],
  ['vshard_group', 'spec.vshardGroup'],
  ['locked', 'spec.locked'],
  ['all_rw', 'spec.allRw'],
  ['auto_merge', 'spec.autoMerge'],
] as const;

/**
 * Builds the error for an edit that has to be made in the manifest's `field` instead. `replicaSet` is the name of the
 * replica set whose manifest has the field, and is omitted for a field of the Cluster.
 */
function operatorOwned(field: string, replicaSet?: string): ClusterError {
  const where =
    replicaSet === undefined
      ? 'the Cluster'
      : `replica set ${replicaSet} (its ReplicaSet, or its entry in the Cluster's spec.replicaSets)`;
  const message = `The operator manages this setting. Change ${field} in the manifest of ${where}.`;
  return new ClusterError('OPERATOR_OWNED', { field, message });
}

/**
 * Throws if the change edits something that the operator manages. An invalid topology or vshard group is not rejected
 * here, because config validation rejects it with a better message.
 */
export function rejectOwnedChange(before: Sections, after: Sections): void {
  rejectOwnedSections(before, after);
  if (!sameJson(before[READ_ONLY_SECTION], after[READ_ONLY_SECTION]))
    throw operatorOwned('spec.readOnly');
  if ([STANDBY_SECTION, SITE_SECTION].some((name) => !sameJson(before[name], after[name])))
    throw operatorOwned('spec.standby');
  rejectOwnedUsers(before, after);
  rejectOwnedSso(before, after);
  const [present, wanted] = [before, after].map(
    (sections) => topologySchema.safeParse(sections['topology']).data,
  );
  if (present !== undefined && wanted !== undefined) {
    rejectOwnedTopology(present, wanted);
    rejectOwnedFailover(present.failover, wanted.failover);
  }
  rejectOwnedGroups(before, after);
}

/**
 * Builds the error for a request to join an instance to a cluster that the operator manages. `alias` is the name of the
 * replica set to join, or undefined if the request would create a new one.
 */
export function ownedJoin(alias: string | undefined): ClusterError {
  return operatorOwned(alias === undefined ? 'spec.replicaSets' : 'spec.replicas', alias);
}

function rejectOwnedSections(before: Sections, after: Sections): void {
  const [section, origin] =
    [...originsOf(before)].find(([name]) => !sameJson(before[name], after[name])) ?? [];
  if (section !== undefined) {
    const isInline = origin === 'spec.config';
    const isBackup = section === BACKUP_SECTION || section === BACKUP_CREDENTIALS_SECTION;
    const source = isBackup ? 'spec.backup' : 'spec.configFrom';
    throw new ClusterError('OPERATOR_OWNED', {
      field: isInline ? `spec.config.${section}` : source,
      message: `Section "${section}" is managed by the operator: change it in ${isInline ? 'spec.config of the Cluster' : origin}.`,
    });
  }
  if (!sameJson(before[ORIGINS_SECTION], after[ORIGINS_SECTION]))
    throw operatorOwned('spec.config');
}

function rejectOwnedUsers(before: Sections, after: Sections): void {
  const declaredIn = (sections: Sections): ReadonlyMap<string, Json> =>
    new Map(
      (aclOf(sections).database_users ?? [])
        .filter(({ source }) => source === 'manifest')
        .map((user) => [user.name, user as Json]),
    );
  const [present, wanted] = [declaredIn(before), declaredIn(after)];
  const changed = [...present.keys(), ...wanted.keys()].find(
    (name) => !sameJson(present.get(name), wanted.get(name)),
  );
  if (changed === undefined) return;
  const message = `The database user "${changed}" is declared in the Cluster: edit spec.users or the user's Secret.`;
  throw new ClusterError('OPERATOR_OWNED', { field: 'spec.users', message });
}

function rejectOwnedSso(before: Sections, after: Sections): void {
  const [present, wanted] = [before, after].map((sections) => ssoOf(aclOf(sections)));
  const isDeclared = present?.source === 'manifest' || wanted?.source === 'manifest';
  if (isDeclared && !sameJson(present as Json | undefined, wanted as Json | undefined))
    throw operatorOwned('spec.sso');
}

function rejectOwnedGroups(before: Sections, after: Sections): void {
  const [present, wanted] = [before, after].map(
    (sections) => vshardGroupsSchema.safeParse(sections['vshard_groups'] ?? {}).data,
  );
  if (present === undefined || wanted === undefined) return;
  const changed = Object.keys({ ...present, ...wanted }).find(
    (name) => present[name]?.bucket_count !== wanted[name]?.bucket_count,
  );
  if (changed !== undefined)
    throw operatorOwned(changed === 'default' ? 'spec.bucketCount' : 'spec.vshardGroups');
}

function rejectOwnedFailover(present: FailoverConfig, wanted: FailoverConfig): void {
  const [before, after] = [membersOf(present as Json), membersOf(wanted as Json)];
  for (const [name, field] of Object.entries(FAILOVER_FIELDS)) {
    if (!sameJson(before.get(name), after.get(name))) throw operatorOwned(`spec.failover.${field}`);
  }
}

function rejectOwnedTopology(present: Topology, wanted: Topology): void {
  for (const [uuid, server] of Object.entries(wanted.servers)) {
    if (server !== 'expelled' && present.servers[uuid] === undefined)
      throw ownedJoin(present.replicasets[server.replicaset_uuid]?.alias);
  }
  for (const [uuid, before] of Object.entries(present.servers)) {
    if (before === 'expelled') continue;
    const field = ownedServerField(before, wanted.servers[uuid]);
    if (field !== undefined)
      throw operatorOwned(field, present.replicasets[before.replicaset_uuid]?.alias);
  }
  for (const [uuid, before] of Object.entries(present.replicasets)) {
    const after = wanted.replicasets[uuid];
    const changed = REPLICA_SET_FIELDS.find(
      ([name]) => !sameJson(before[name] ?? false, after?.[name] ?? false),
    );
    if (changed !== undefined) throw operatorOwned(changed[1], before.alias);
  }
}

function ownedServerField(before: Server, after: Topology['servers'][string] | undefined) {
  if (typeof after !== 'object') return 'spec.replicas';
  const declared = declaredSettings(before);
  const flag = (['disabled', 'electable'] as const).find(
    (name) => declared.includes(name) && before[name] !== after[name],
  );
  if (flag !== undefined) return `spec.instances[].${flag}`;
  if (before.zone !== after.zone) return 'spec.instances[].zone';
  if (before.labels[DECLARED_LABEL] !== after.labels[DECLARED_LABEL]) return 'spec.instances';
  if (before.labels[REPLICAS_LABEL] !== after.labels[REPLICAS_LABEL]) return 'spec.replicas';
  // An instance's name, addresses and node come from its pod, so the error points to the pod template.
  const isMoved =
    (['alias', 'uri', 'http_uri'] as const).some((name) => before[name] !== after[name]) ||
    before.labels['node'] !== after.labels['node'];
  return isMoved ? 'spec.podTemplate' : undefined;
}

/** Returns the labels in `wanted`, plus the labels in `present` that the operator sets, so that an edit keeps them. */
export function withOperatorLabels(
  present: Server['labels'],
  wanted: Server['labels'],
): Server['labels'] {
  const kept = Object.entries(present).filter(([name]) =>
    ['node', DECLARED_LABEL, REPLICAS_LABEL].includes(name),
  );
  return { ...Object.fromEntries(kept), ...wanted };
}
