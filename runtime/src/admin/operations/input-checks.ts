/**
 * Checks of an operation's input that need more than its schema. They run before the implementation, so their errors
 * have the effect `none`.
 */
import { type Callables, correctionOf } from '../../auth/core/grant-spelling.ts';
import type { AdminOperations, CallableName } from '../../contract/operations/table.ts';
import type { GrantLists } from '../../contract/security/database-users.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { AdminServices, Call } from './implementation.ts';

type InputChecks = {
  readonly [N in CallableName]?: (
    call: Call<AdminOperations[N]>,
    services: AdminServices,
  ) => Promise<void>;
};

type Grants = Pick<GrantLists, 'execute'> | null | undefined;

export const inputChecks: InputChecks = {
  addUser: ({ input }, { callables }) => checkGrants(callables(), 'grants', input.grants),
  editUser: ({ caller, params, input }, { callables, auth }) => {
    const held = async (): Promise<Grants> => (await auth.getUser(caller, params.name)).grants;
    return checkGrants(callables(), 'grants', input.grants, held);
  },
  createToken: ({ input }, { callables }) => checkGrants(callables(), 'grants', input.grants),
  addDatabaseUser: ({ input }, { callables }) => checkGrants(callables(), 'grants', input.grants),
  editDatabaseUser: async ({ caller, params, input }, { callables, databaseUsers }) => {
    const held = (): Grants => databaseUsers.get(caller, params.name).grants;
    for (const field of ['grants', 'grant'] as const)
      await checkGrants(callables(), field, input[field], held);
  },
  setSsoSettings: async ({ input }, { callables, sso }) => {
    const stored = sso.show().sso?.settings.groups;
    for (const [at, { name, grants }] of input.groups.entries()) {
      const held = (): Grants => stored?.find((group) => group.name === name)?.grants;
      await checkGrants(callables(), `groups.${at}.grants`, grants, held);
    }
  },
};

/**
 * Rejects a grant that can never match. `name` is the input field that has the grants. Those that the login has already
 * are `held`, and pass, so that a stored mistake blocks no other change.
 */
async function checkGrants(
  callables: Callables,
  name: string,
  given: Grants,
  held?: () => Grants | Promise<Grants>,
): Promise<void> {
  for (const grant of given?.execute ?? []) {
    const correction = correctionOf(grant, callables);
    if (correction === undefined || (await held?.())?.execute.includes(grant) === true) continue;
    const field = `${name}.execute`;
    const message = `${field}: "${grant}" matches no function: ${correction}`;
    throw new ClusterError('REQUEST_INVALID', { field, message });
  }
}
