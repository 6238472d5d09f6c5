import type { AuthApi } from '../../auth/auth-api.ts';
import { executeGrantsOf } from '../../auth/core/grant-spelling.ts';
import type { Identity } from '../../auth/core/identity.ts';
import type { authOperations } from '../../contract/operations/auth.ts';
import type { OperationOutput } from '../../contract/operations/table.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Implementations } from './implementation.ts';

export const authImplementations: Implementations<typeof authOperations> = {
  getSession: ({ caller }, { auth }) => describeSession(auth, caller),
  createLoginCode: (_, { issueLoginCode }) => issueLoginCode(),
  getOwnUser: ({ caller }, { auth }) => {
    if (isUser(caller)) return auth.getUser(caller, caller.name);
    throw new ClusterError('NOT_FOUND', { message: `The caller "${caller.name}" is not a user.` });
  },
  getAuthSettings: (_, { auth }) => auth.settings(),
  editAuthSettings: ({ caller, input }, { auth }) => auth.editSettings(caller, input),

  listUsers: async ({ caller }, { auth }) => ({ users: await auth.listUsers(caller) }),
  addUser: ({ caller, input }, { auth }) => auth.addUser(caller, input),
  getUser: ({ caller, params }, { auth }) => auth.getUser(caller, params.name),
  editUser: async ({ caller, params, input, refreshSession }, { auth }) => {
    const user = await auth.editUser(caller, params.name, input);
    if (user.username === caller.name && typeof input.password === 'string')
      await refreshSession?.();
    return user;
  },
  removeUser: ({ caller, params }, { auth }) => auth.removeUser(caller, params.name),

  listTokens: ({ caller }, { auth }) => ({ tokens: auth.listTokens(caller) }),
  createToken: ({ caller, input }, { auth }) => auth.createToken(caller, input),
  revokeToken: ({ caller, params }, { auth }) => auth.revokeToken(caller, params.name),

  listExecuteGrants: (_, { callables }) => ({ names: executeGrantsOf(callables()) }),

  listDatabaseUsers: ({ caller }, { databaseUsers }) => ({ users: databaseUsers.list(caller) }),
  addDatabaseUser: ({ caller, input }, { databaseUsers }) => databaseUsers.add(caller, input),
  getDatabaseUser: ({ caller, params }, { databaseUsers }) =>
    databaseUsers.get(caller, params.name),
  editDatabaseUser: ({ caller, params, input }, { databaseUsers }) =>
    databaseUsers.edit(caller, params.name, input),
  removeDatabaseUser: ({ caller, params }, { databaseUsers }) =>
    databaseUsers.remove(caller, params.name),
};

export function describeSession(auth: AuthApi, caller: Identity): OperationOutput<'getSession'> {
  const { grants, ...rest } = caller;
  return {
    ...rest,
    ...(grants && { grants: grants.lists }),
    authEnabled: auth.settings().enabled,
    backend: auth.features(),
  };
}

/** Returns whether the caller is a user, rather than an API token, a role, the operator or an anonymous caller. */
export function isUser({ via }: Identity): boolean {
  return via === 'session' || via === 'password' || via === 'cluster-cookie';
}
