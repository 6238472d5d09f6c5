/** Queries and mutations of users, API tokens and authentication settings. */
import type {
  AuthSettingsChanges,
  NewToken,
  NewUser,
  Token,
  User,
  UserChanges,
} from '../../../contract/users.ts';
import { administer, type Operations, type Request, read } from './operation.ts';

interface Named {
  readonly username: string;
}

export const userOperations: Operations = {
  Apicluster: {
    auth_params: read((_, request) => settingsObject(request)),
    users: read(async ({ username }: Partial<Named>, { auth, identity }) =>
      username === undefined
        ? (await auth.listUsers(identity)).map(userObject)
        : [userObject(await auth.getUser(identity, username))],
    ),
    tokens: administer((_, { auth, identity }) => auth.listTokens(identity).map(tokenObject)),
  },
  MutationApicluster: {
    auth_params: administer(async (changes: AuthSettingsChanges, request) => {
      await request.auth.editSettings(request.identity, changes);
      return settingsObject(request);
    }),
    add_user: administer((user: NewUser, { auth, identity }) =>
      auth.addUser(identity, { role: 'admin', ...user }).then(userObject),
    ),
    edit_user: administer(async ({ username, ...changes }: Named & UserChanges, request) => {
      const user = await request.auth.editUser(request.identity, username, changes);
      if (user.username === request.identity.name && changes.password !== undefined)
        await request.refreshSession();
      return userObject(user);
    }),
    remove_user: administer(({ username }: Named, { auth, identity }) =>
      auth.removeUser(identity, username).then(userObject),
    ),
    create_token: administer(
      async ({ expires_in, ...rest }: NewToken & { expires_in?: number }, { auth, identity }) => {
        const created = await auth.createToken(identity, { ...rest, expiresIn: expires_in });
        return { secret: created.token, token: tokenObject(created) };
      },
    ),
    revoke_token: administer(({ name }: { name: string }, { auth, identity }) =>
      auth.revokeToken(identity, name).then(tokenObject),
    ),
  },
};

function settingsObject({ auth, identity }: Request): object {
  const features = auth.features();
  return {
    ...auth.settings(),
    username: identity.via === 'anonymous' ? null : identity.name,
    role: identity.role,
    implements_check_password: features.checkPassword,
    implements_get_user: features.getUser,
    implements_list_users: features.listUsers,
    implements_add_user: features.addUser,
    implements_edit_user: features.editUser,
    implements_remove_user: features.removeUser,
  };
}

function userObject(user: User): object {
  return { ...user, built_in: user.builtIn };
}

function tokenObject({ name, role, createdBy, createdAt, expiresAt }: Token): object {
  return { name, role, created_by: createdBy, created_at: createdAt, expires_at: expiresAt };
}
