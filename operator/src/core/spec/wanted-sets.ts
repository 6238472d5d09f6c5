/** Determines which ReplicaSets a cluster should have, and which of the existing ones should be removed. */

import { restoredSetName } from '@tonearm/runtime/internal/contract';
import type { KubeObject, OwnerReference, StatefulSet } from '../../api/kube-object.ts';
import { LABELS } from '../../api/names.ts';
import type { Cluster, ReplicaSetTemplate } from '../../api/v1alpha1/cluster.ts';
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import { findNamed, once } from '../lookup.ts';
import { ordinalOf, templatedReplicaSetName } from '../resources/names.ts';
import { isOurs } from '../resources/owner.ts';
import { type FollowedFacts, followedCount } from '../site/followed-sets.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { readTopology } from '../topology.ts';

export interface WantedTemplated {
  readonly name: string;
  readonly template: ReplicaSetTemplate;
}

/** The input of `countOf`. If `replicaSets` and `config` are omitted, the count excludes sets added by autoscaling. */
type CountFacts = FollowedFacts & Partial<Pick<ClusterSnapshot, 'replicaSets'>>;

/**
 * Returns how many replica sets a template should have. No counter records the sets that autoscaling added. They are
 * inferred from the ReplicaSet objects and the cluster config, so the count survives when a Cluster is deleted and
 * recreated on its old volumes. A restore takes them from its plan.
 */
export function countOf(facts: CountFacts, template: ReplicaSetTemplate): number {
  const { cluster, replicaSets = [], config, restore } = facts;
  const { count, autoscaling } = template;
  const numberOf = (name: string): number =>
    isNamedBy(cluster, template.name, name) ? (ordinalOf(name) ?? 0) : 0;
  const existing = (): string[] =>
    replicaSets.filter((one) => isTemplated(facts, one)).map(({ metadata }) => metadata.name);
  const followed = followedCount(facts, { count, existing }, numberOf);
  if (followed !== undefined || autoscaling === undefined) return followed ?? count;
  const joined = Object.values(readTopology(config).replicasets).map(({ alias }) => alias);
  const plan = restore?.kind === 'planned' ? restore.plan : undefined;
  const restored = plan?.sets.map(({ name }) =>
    restoredSetName(name, plan.cluster, cluster.metadata.name),
  );
  const numbers = [...existing(), ...joined, ...(restored ?? [])].map(numberOf);
  return Math.min(Math.max(count, ...numbers), autoscaling.maxCount);
}

export function wantedTemplated(snapshot: CountFacts): readonly WantedTemplated[] {
  const { metadata, spec } = snapshot.cluster;
  return spec.replicaSets.flatMap((template) =>
    Array.from({ length: countOf(snapshot, template) }, (_, index) => ({
      name: templatedReplicaSetName(metadata.name, template.name, index + 1),
      template,
    })),
  );
}

/**
 * Returns the replica sets that the Cluster's templates call for, but that have no ReplicaSet object yet. This
 * reconcile creates those objects. Sets that will have no instances are left out.
 */
export function comingTemplated(snapshot: ClusterSnapshot): readonly WantedTemplated[] {
  const known = snapshot.replicaSets.map(({ metadata }) => metadata.name);
  return wantedTemplated(snapshot)
    .filter(({ name }) => !known.includes(name))
    .filter(({ template: { replicas, initialReplicas } }) => (replicas ?? initialReplicas) !== 0);
}

/**
 * A replica set that is in the cluster config but has no ReplicaSet object. Nothing creates its pods, although its
 * volumes may hold the only copy of its rows.
 */
export interface LostSet {
  readonly name: string;
  /** The template that the set came from. Undefined if a user created the ReplicaSet, or the template is gone too. */
  readonly template?: ReplicaSetTemplate;
}

export function lostSets(snapshot: ClusterSnapshot): readonly LostSet[] {
  const { cluster, config, replicaSets } = snapshot;
  const known = [
    ...replicaSets.map(({ metadata }) => metadata.name),
    ...wantedTemplated(snapshot).map(({ name }) => name),
  ];
  return Object.values(readTopology(config).replicasets)
    .map(({ alias }) => alias)
    .filter((alias) => !known.includes(alias))
    .toSorted()
    .map((name) => {
      const template = cluster.spec.replicaSets.find((one) => isNamedBy(cluster, one.name, name));
      return template === undefined ? { name } : { name, template };
    });
}

export function tellLostSet(name: string): string {
  return (
    `Replica set ${name} is part of the cluster, but its ReplicaSet object is gone, so it has ` +
    'no pods. Apply the object again, or restore the template that created it. To remove ' +
    'the replica set, do so with replicas: 0 in the object or count: 0 in the template.'
  );
}

/** Who owns the existing object, if any, that has a name which the operator wants to use. */
export type Ownership =
  | 'absent'
  | 'ours'
  /**
   * The object is being deleted, or soon will be. The second case arises when its owner was deleted and recreated under
   * the same name, and the object still belongs to the old owner.
   */
  | 'leaving'
  | 'foreign';

/** Determines who owns `found`, an object with a name that the operator needs. `owner` is the expected owner's UID. */
export function ownershipOf(
  found: KubeObject | undefined,
  cluster: string,
  owner: string | undefined,
): Ownership {
  if (found === undefined) return 'absent';
  // Labels can be lost or overwritten, but an owner reference does not change by accident.
  const isOwned = owner !== undefined && controllerOf(found)?.uid === owner;
  if (!isOwned && !isOurs(found, cluster)) return 'foreign';
  if (found.metadata.deletionTimestamp !== undefined) return 'leaving';
  const controller = controllerOf(found);
  if (controller === undefined || owner === undefined) return 'ours';
  return controller.uid === owner ? 'ours' : 'leaving';
}

export function controllerOf(object: KubeObject): OwnerReference | undefined {
  return object.metadata.ownerReferences?.find((owner) => owner.controller === true);
}

/** Returns the cluster's ReplicaSets, both templated and user-created, sorted by name. */
export const memberSets = once((snapshot: ClusterSnapshot): readonly ReplicaSet[] =>
  snapshot.replicaSets
    .filter((replicaSet) => replicaSet.spec.clusterName === snapshot.cluster.metadata.name)
    .filter((replicaSet) => !belongsToAnother(snapshot, replicaSet))
    .toSorted((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1)),
);

/** Whether the ReplicaSet should be removed, because a user deleted it or it is beyond its template's count. */
export function isLeaving(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): boolean {
  if (replicaSet.metadata.deletionTimestamp !== undefined) return true;
  if (!isTemplated(snapshot, replicaSet)) return false;
  return !isCounted(snapshot, replicaSet) && !standsIn(snapshot, replicaSet);
}

const countedNames = once(
  (snapshot: ClusterSnapshot) => new Set(wantedTemplated(snapshot).map(({ name }) => name)),
);

function isCounted(snapshot: ClusterSnapshot, { metadata }: ReplicaSet): boolean {
  return countedNames(snapshot).has(metadata.name);
}

/**
 * Whether a ReplicaSet beyond its template's count is kept for now, because a user has deleted one within the count.
 * Removing both would leave too few replica sets, and perhaps none to receive the deleted one's buckets.
 */
function standsIn(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): boolean {
  const template = replicaSet.metadata.labels?.[LABELS.template];
  const alike = snapshot.replicaSets
    .filter((other) => other.metadata.labels?.[LABELS.template] === template)
    .filter((other) => isTemplated(snapshot, other));
  const isDeleted = ({ metadata }: ReplicaSet): boolean => metadata.deletionTimestamp !== undefined;
  const missing = alike.filter((other) => isDeleted(other) && isCounted(snapshot, other));
  const spare = alike
    .filter((other) => !isDeleted(other) && !isCounted(snapshot, other))
    .map(({ metadata }) => metadata.name)
    .toSorted((a, b) => a.length - b.length || (a < b ? -1 : 1));
  return spare.slice(0, missing.length).includes(replicaSet.metadata.name);
}

export function isTemplated(
  { cluster }: Pick<ClusterSnapshot, 'cluster'>,
  replicaSet: ReplicaSet,
): boolean {
  const template = replicaSet.metadata.labels?.[LABELS.template];
  if (template === undefined || !isOurs(replicaSet, cluster.metadata.name)) return false;
  // A user's copy of a templated ReplicaSet has the same labels, but a different name.
  return isNamedBy(cluster, template, replicaSet.metadata.name);
}

function isNamedBy({ metadata }: Cluster, template: string, replicaSet: string): boolean {
  const prefix = templatedReplicaSetName(metadata.name, template, '');
  return replicaSet.startsWith(prefix) && /^\d+$/.test(replicaSet.slice(prefix.length));
}

/** Whether the ReplicaSet was created for an earlier Cluster of the same name, and will be deleted with it. */
export function belongsToAnother(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): boolean {
  const controller = controllerOf(replicaSet);
  if (controller === undefined || controller.kind !== 'Cluster') return false;
  return controller.uid !== snapshot.cluster.metadata.uid;
}

/**
 * Returns the replica set's StatefulSet, or undefined if it has none. A StatefulSet that someone else created under the
 * same name is ignored, because it does not run this set's pods.
 */
export function statefulSetOf(
  { cluster, statefulSets }: ClusterSnapshot,
  { metadata }: ReplicaSet,
): StatefulSet | undefined {
  const found = findNamed(statefulSets, metadata.name);
  const ownership = ownershipOf(found, cluster.metadata.name, metadata.uid);
  return ownership === 'foreign' ? undefined : found;
}
