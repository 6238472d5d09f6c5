/** Lists and runs the admin functions of the roles that run on this instance. */
import type { AdminFunctionInfo } from '../contract/admin/admin-functions.ts';
import { ClusterError } from '../foundation/errors.ts';
import { didYouMean } from '../foundation/suggest.ts';
import { PeerError } from '../net/peers.ts';
import type { AdminCall, AdminFunction } from '../roles/api/admin-function.ts';
import type { RoleContext } from '../roles/api/role-context.ts';
import { describeAdminFunction } from '../roles/check-definitions.ts';
import { readArguments } from '../roles/core/admin-arguments.ts';
import type { RoleHost } from '../roles/role-host.ts';

interface Found {
  readonly info: AdminFunctionInfo;
  readonly fn: AdminFunction;
  readonly context: RoleContext;
}

export class AdminFunctions {
  readonly #roles: Pick<RoleHost, 'activeRoles'>;

  constructor(roles: Pick<RoleHost, 'activeRoles'>) {
    this.#roles = roles;
  }

  list(): readonly AdminFunctionInfo[] {
    return this.#all()
      .map(({ info }) => info)
      .toSorted((a, b) => (a.name < b.name ? -1 : 1));
  }

  describe(name: string): AdminFunctionInfo {
    return this.#find(name).info;
  }

  /**
   * Validates a call of the admin function `name`, and returns a closure that runs it with the `given` arguments.
   * Throws if there is no such function or the arguments are invalid.
   */
  prepare(
    name: string,
    given: Readonly<Record<string, unknown>>,
  ): (call: AdminCall) => Promise<unknown> {
    const { info, fn, context } = this.#find(name);
    const args = readArguments(info, given);
    return async ({ print, signal, caller }) => {
      try {
        return await fn.call(context, args, {
          caller,
          print: (line: unknown) => print(String(line)),
          signal: AbortSignal.any([signal, context.signal]),
        });
      } catch (error) {
        if (error instanceof ClusterError || error instanceof PeerError) throw error;
        context.logger.warn({ fn: name, error }, 'an admin function failed');
        const message = error instanceof Error ? error.message : String(error);
        throw new ClusterError('ROLE_FAILED', { message, cause: error });
      }
    };
  }

  #all(): readonly Found[] {
    return this.#roles.activeRoles.flatMap(({ role, context }) =>
      Object.entries(role.admin ?? {}).map(([name, fn]) => ({
        info: describeAdminFunction(role.name, name, fn),
        fn,
        context,
      })),
    );
  }

  #find(name: string): Found {
    const all = this.#all();
    const found = all.find(({ info }) => info.name === name);
    if (found !== undefined) return found;
    const hint = didYouMean(
      name,
      all.map(({ info }) => info.name),
    );
    throw new ClusterError('ROLE_FUNCTION_UNKNOWN', {
      message: `No role on this instance has the admin function "${name}"${hint || '.'}`,
    });
  }
}
