import type { Callables } from '../../../auth/core/grant-spelling.ts';
import type { RoleHost } from '../../../roles/role-host.ts';

/** Lists what the running code lets programs call. Built-in roles have no entries, because their grants have other names. */
export function listCallables(host: RoleHost, builtIn: readonly string[]): Callables {
  const own = [...host.definitions.values()].filter(({ name }) => !builtIn.includes(name));
  const functions = own.map(
    (role) => [role.name, Object.keys({ ...role.functions, ...role.rpc })] as const,
  );
  return {
    roles: new Map<string, readonly string[]>([
      ...builtIn.map((name) => [name, []] as const),
      ...functions,
    ]),
    jobs: own.flatMap(({ jobs = [] }) => jobs.map(({ name }) => name)),
    streams: own.flatMap(({ streams = [] }) => streams.map(({ name }) => name)),
  };
}
