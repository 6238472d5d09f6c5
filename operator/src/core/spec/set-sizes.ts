/**
 * Decides how many members a replica set has when the manifest does not enforce a number.
 *
 * After `kubectl scale`, only the ReplicaSet object states that number, and it is deleted with its Cluster or template.
 * So a new object never starts smaller than the replica set that it continues or replaces.
 */

import { ANNOTATIONS, LABELS } from '../../api/names.ts';
import type { Cluster, ReplicaSetTemplate } from '../../api/v1alpha1/cluster.ts';
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import { inheritedSets } from '../identity.ts';
import { ofReplicaSet } from '../lookup.ts';
import { isBootstrapped } from '../progress.ts';
import { MEMORY, ordinalOf } from '../resources/names.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { readTopology, serversIn } from '../topology.ts';
import { resolveRoles, storesBuckets } from './roles.ts';
import { isLeaving, isTemplated, memberSets } from './wanted-sets.ts';

const DEFAULT_COPIES = 2;

export interface Size {
  readonly replicas: number;
  /** Whether a cluster config that no instance has reported yet may list more members. */
  readonly isProvisional: boolean;
}

type Instances = Pick<ReplicaSetTemplate, 'roles' | 'volume' | 'ephemeral' | 'vshardGroup'>;

/** Returns the size of a ReplicaSet object that a template creates, or that a user has created without `replicas`. */
export function firstSize(
  snapshot: ClusterSnapshot,
  name: string,
  wanted: Instances & Partial<ReplicaSetTemplate>,
): Size {
  const { cluster, config } = snapshot;
  const stated = wanted.replicas ?? wanted.initialReplicas;
  if (wanted.replicas !== undefined && !hasDefaultReplicas(cluster, wanted.name))
    return { replicas: wanted.replicas, isProvisional: false };
  const earlier = config ? sizeInConfig(snapshot, name) : sizeOnVolumes(snapshot, name);
  const byDefault = earlier === 0 && wanted.volume !== undefined ? DEFAULT_COPIES : 1;
  const replaced = earlier === 0 && stated !== 0 ? replacedSizes(snapshot, wanted) : [];
  return {
    replicas: Math.max(stated ?? byDefault, earlier, ...replaced),
    isProvisional: !config && (isBootstrapped(snapshot) || inheritedSets(snapshot).length > 0),
  };
}

/**
 * Returns the number of members that the template enforces on this ReplicaSet, or undefined if it enforces none. A
 * `replicas` that is only a chart's default does not take over a set that somebody has made larger.
 */
export function enforcedSize(
  cluster: Cluster,
  { name, replicas }: ReplicaSetTemplate,
  present: { readonly replicas: number; readonly found: ReplicaSet | undefined },
): number | undefined {
  if (replicas === undefined || !hasDefaultReplicas(cluster, name)) return replicas;
  const wasEnforced = present.found?.metadata.annotations?.[MEMORY.enforcedReplicas] !== undefined;
  return wasEnforced || present.replicas <= replicas ? replicas : undefined;
}

function hasDefaultReplicas({ metadata }: Cluster, template: string | undefined): boolean {
  return template !== undefined && metadata.annotations?.[ANNOTATIONS.defaultReplicas] === template;
}

/** Returns the `replicas` that keep every member that the cluster config lists for the set, or 0 if it lists none. */
export function sizeInConfig({ config }: ClusterSnapshot, name: string): number {
  const topology = readTopology(config);
  const members = Object.entries(topology.replicasets)
    .filter(([, { alias }]) => alias === name)
    .flatMap(([uuid]) => serversIn(topology, uuid));
  return sizeFor(members.map(({ alias }) => alias));
}

function sizeOnVolumes({ claims }: ClusterSnapshot, name: string): number {
  const used = ofReplicaSet(claims, name).filter(
    ({ metadata, status }) =>
      metadata.labels?.[LABELS.unused] === undefined && status?.phase !== 'Pending',
  );
  return sizeFor(used.map(({ metadata }) => metadata.name));
}

function sizeFor(names: readonly string[]): number {
  return Math.max(0, ...names.map((name) => (ordinalOf(name) ?? 0) + 1));
}

/** Returns the sizes of the leaving sets of other templates whose work a new set takes over, as after a rename. */
function replacedSizes(
  snapshot: ClusterSnapshot,
  heir: Instances & { readonly name?: string },
): readonly number[] {
  const known = snapshot.roles ?? [];
  const stores = ({ roles }: Instances): boolean => storesBuckets(roles, known);
  const hasRows = (one: Instances): boolean => one.volume !== undefined || one.ephemeral;
  const roles = resolveRoles(heir.roles, known);
  const isAlike = (old: Instances): boolean =>
    stores(old) || stores(heir)
      ? stores(old) === stores(heir) && old.vshardGroup === heir.vshardGroup
      : (hasRows(old) || !hasRows(heir)) &&
        resolveRoles(old.roles, known).some((role) => roles.includes(role));
  return memberSets(snapshot)
    .filter((one) => isTemplated(snapshot, one) && isLeaving(snapshot, one))
    .filter(
      ({ metadata, spec }) => metadata.labels?.[LABELS.template] !== heir.name && isAlike(spec),
    )
    .map(({ spec }) => spec.replicas);
}

/** Says how to give a ReplicaSet this many members. For a set with rows, the advice puts the number into the manifest. */
export function tellScaling(
  { cluster }: ClusterSnapshot,
  { metadata, spec }: ReplicaSet,
  replicas: number,
): string {
  const templates = cluster.spec.replicaSets;
  const index = templates.findIndex(({ name }) => name === metadata.labels?.[LABELS.template]);
  const template = templates[index];
  if (template === undefined || (template.replicas === undefined && spec.volume === undefined))
    return `scale trs/${metadata.name} to ${replicas}`;
  const instead = template.initialReplicas === undefined ? '' : ' in place of initialReplicas';
  return `set spec.replicaSets[${index}].replicas to ${replicas}${instead}`;
}
