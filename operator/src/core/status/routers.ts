/**
 * Finds out whether a cluster lacks its routers. Every crud storage can route too, but clients use the routers' Service.
 * So only a role that routes and stores nothing makes a router, and a cluster that never had one needs none.
 */

import type { ClusterStatus } from '../../api/v1alpha1/cluster.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { hasRouterRole, unknownRoles } from '../spec/roles.ts';
import { comingTemplated, isLeaving, memberSets, wantedTemplated } from '../spec/wanted-sets.ts';
import { readTopology } from '../topology.ts';
import type { Reason, Verdict } from '../verdict.ts';

/** The status remembers the routers, because nothing else is left of a template that was removed by mistake. */
export function routersStatus(snapshot: ClusterSnapshot): Pick<ClusterStatus, 'needsRouters'> {
  const isNeeded = snapshot.cluster.status?.needsRouters === true || hasJoinedRouter(snapshot);
  return isNeeded ? { needsRouters: true } : {};
}

/** Returns undefined if a router has joined, or if the cluster needs none. */
export function explainNoRouter(snapshot: ClusterSnapshot): Reason | undefined {
  const { cluster, config, roles } = snapshot;
  if (config === undefined || roles === undefined || hasJoinedRouter(snapshot)) return undefined;
  // A role that the running image lacks may be the routers' own, as during a rollout that renames it.
  const joined = Object.values(readTopology(config).replicasets);
  if (joined.some((set) => unknownRoles(set.roles, roles).length > 0)) return undefined;
  const declared = [...cluster.spec.replicaSets, ...memberSets(snapshot).map(({ spec }) => spec)];
  const isDeclared = declared.some((one) => hasRouterRole(one.roles, roles));
  if (!isDeclared && cluster.status?.needsRouters !== true) return undefined;
  const advice = isDeclared
    ? 'give their template a count and replicas above 0, or scale their ReplicaSet up'
    : 'restore their template in spec.replicaSets. If clients are meant to connect to the storages, add vshard-router to the roles of those';
  const next = isRouterWanted(snapshot) ? 'none has joined yet' : advice;
  return { reason: 'NoRouter', message: `The cluster has no routers to serve clients: ${next}.` };
}

export function reportNoRouter(snapshot: ClusterSnapshot): readonly Verdict[] {
  const problem = explainNoRouter(snapshot);
  return problem === undefined || isRouterWanted(snapshot)
    ? []
    : [{ kind: 'complain', ...problem }];
}

function hasJoinedRouter({ config, roles = [] }: ClusterSnapshot): boolean {
  return Object.values(readTopology(config).replicasets).some((set) =>
    hasRouterRole(set.roles, roles),
  );
}

function isRouterWanted(snapshot: ClusterSnapshot): boolean {
  // A template recreates its deleted ReplicaSet.
  const counted = wantedTemplated(snapshot).map(({ name }) => name);
  const present = memberSets(snapshot)
    .filter((one) => !isLeaving(snapshot, one) || counted.includes(one.metadata.name))
    .map(({ spec }) => spec)
    .filter(({ replicas }) => replicas > 0);
  return [...present, ...comingTemplated(snapshot).map(({ template }) => template)].some(
    ({ roles }) => hasRouterRole(roles, snapshot.roles ?? []),
  );
}
