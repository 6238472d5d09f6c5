/** What roles bring with them, as the application's instances tell it. */
import { resolveRole } from '@tonearm/runtime/contract';
import type { KnownRole } from './snapshot.ts';

/** The role with which a replica set owns buckets. */
const STORAGE_ROLE = 'vshard-storage';

const ROUTER_ROLE = 'vshard-router';

/** The role of instances that appoint leaders. */
const COORDINATOR_ROLE = 'failover-coordinator';

/** Built-in roles that run on every instance. Cartridge users list them, although instances do not offer them. */
const ALWAYS_RUNNING: ReadonlySet<string> = new Set(['ddl-manager', 'metrics']);

/** Without aliases, which instances of version 0.1.0 reject, duplicates and the roles that always run. */
export function resolveRoles(roles: readonly string[], known: readonly KnownRole[] = []): string[] {
  const isOffered = (role: string): boolean => known.some(({ name }) => name === role);
  const resolved = new Set(roles.map((role) => resolveRole(role, known)));
  return [...resolved].filter((role) => !ALWAYS_RUNNING.has(role) || isOffered(role));
}

/** Does any of the roles, or what it depends on, own buckets? */
export function storesBuckets(roles: readonly string[], known: readonly KnownRole[]): boolean {
  return withDependencies(roles, known).has(STORAGE_ROLE);
}

export function routesRequests(roles: readonly string[], known: readonly KnownRole[]): boolean {
  return withDependencies(roles, known).has(ROUTER_ROLE);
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

/** Nothing while the application's roles are not known. */
export function unknownRoles(
  roles: readonly string[],
  known: readonly KnownRole[] | undefined,
): readonly string[] {
  if (known === undefined) return [];
  return resolveRoles(roles, known).filter((role) => !known.some(({ name }) => name === role));
}
