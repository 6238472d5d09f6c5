/**
 * Resolves the role names of a replica set, and determines whether they make it a storage, a router or a failover
 * coordinator. A role also enables the roles that it depends on. Running instances report those dependencies, which the
 * functions here receive as `known`.
 */
import { resolveRole } from '@tonearm/runtime/internal/contract';
import type { KnownRole } from '../snapshot.ts';

/** A replica set with this role owns buckets. */
const STORAGE_ROLE = 'vshard-storage';

const ROUTER_ROLE = 'vshard-router';

/** Instances with this role appoint leaders. */
const COORDINATOR_ROLE = 'failover-coordinator';

/**
 * Built-in roles that run on every instance, so instances do not list them among the roles that can be enabled. A spec
 * may still name them, because specs migrated from Cartridge often do.
 */
const ALWAYS_RUNNING: ReadonlySet<string> = new Set(['ddl-manager', 'metrics']);

/**
 * Returns the role names to put in the cluster config. Aliases are replaced with real names.
 * Duplicates and the roles that always run are dropped.
 */
export function resolveRoles(roles: readonly string[], known: readonly KnownRole[] = []): string[] {
  const isOffered = (role: string): boolean => known.some(({ name }) => name === role);
  const resolved = new Set(roles.map((role) => resolveRole(role, known)));
  return [...resolved].filter((role) => !ALWAYS_RUNNING.has(role) || isOffered(role));
}

/** Whether any of the roles, or any of their dependencies, owns buckets. */
export function storesBuckets(roles: readonly string[], known: readonly KnownRole[]): boolean {
  return withDependencies(roles, known).has(STORAGE_ROLE);
}

/** Returns the unsharded spaces that a replica set with these roles declares. */
export function unshardedSpacesOf(
  roles: readonly string[],
  known: readonly KnownRole[] = [],
): readonly string[] {
  const names = resolveRoles(roles, known);
  const enabled = known.filter(({ name }) => names.includes(name));
  return [...new Set(enabled.flatMap((role) => role.unshardedSpaces ?? []))];
}

export function routesRequests(roles: readonly string[], known: readonly KnownRole[]): boolean {
  return withDependencies(roles, known).has(ROUTER_ROLE);
}

/** Whether one of the roles routes requests and stores no buckets. A crud storage can route too, but has no such role. */
export function hasRouterRole(roles: readonly string[], known: readonly KnownRole[]): boolean {
  return roles.some((role) => routesRequests([role], known) && !storesBuckets([role], known));
}

/** Whether clients have a reason to call instances with these roles. */
export function servesClients(roles: readonly string[], known: readonly KnownRole[]): boolean {
  return resolveRoles(roles, known).some((role) => role !== COORDINATOR_ROLE);
}

export function appointsLeaders(roles: readonly string[], known: readonly KnownRole[]): boolean {
  return withDependencies(roles, known).has(COORDINATOR_ROLE);
}

function withDependencies(
  roles: readonly string[],
  known: readonly KnownRole[],
): ReadonlySet<string> {
  const seen = new Set<string>();
  const open = resolveRoles(roles, known);
  for (let name = open.pop(); name !== undefined; name = open.pop()) {
    if (seen.has(name)) continue;
    seen.add(name);
    open.push(...(known.find((role) => role.name === name)?.dependencies ?? []));
  }
  return seen;
}

/** Returns the given roles that the application does not define. The list is empty until its roles are known. */
export function unknownRoles(
  roles: readonly string[],
  known: readonly KnownRole[] | undefined,
): readonly string[] {
  if (known === undefined) return [];
  return resolveRoles(roles, known).filter((role) => !known.some(({ name }) => name === role));
}
