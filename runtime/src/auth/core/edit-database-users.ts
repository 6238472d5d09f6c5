/** Edits of the list of database users. Each returns a new value or throws. */
import type { StoredDatabaseUser } from '../../config/core/database-users.ts';
import { GRANTS_MAX, type GrantLists } from '../../contract/security/database-users.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Acl } from './auth-sections.ts';
import { append, duplicate } from './edit-acl.ts';

export function requireDatabaseUser(acl: Acl, name: string): StoredDatabaseUser {
  const user = acl.database_users?.find((one) => one.name === name);
  if (user !== undefined) return user;
  const message = `There is no database user "${name}".`;
  throw new ClusterError('NOT_FOUND', { field: 'name', message });
}

export function withNewDatabaseUser(acl: Acl, user: StoredDatabaseUser): Acl {
  const users = acl.database_users ?? [];
  if (users.some(({ name }) => name === user.name))
    throw duplicate('name', `The database user "${user.name}" already exists.`);
  return { ...acl, database_users: append(users, user, 'database users') };
}

/** Returns the list with `user` in place of the database user `name`. If `user` is undefined, that user is removed. */
export function withDatabaseUser(
  acl: Acl,
  name: string,
  user: StoredDatabaseUser | undefined,
): Acl {
  const users = (acl.database_users ?? []).flatMap((one) =>
    one.name === name ? (user ?? []) : one,
  );
  return { ...acl, database_users: users };
}

type GrantChanges = Partial<Record<'grants' | 'grant' | 'revoke', GrantLists | undefined>>;

export function editGrants(now: GrantLists, { grants, grant, revoke }: GrantChanges): GrantLists {
  const edit = (kind: keyof GrantLists): string[] => {
    const names = new Set([...(grants ?? now)[kind], ...(grant?.[kind] ?? [])]);
    for (const name of new Set(revoke?.[kind])) {
      // Revoking a grant that the user does not have is an error, because success would wrongly suggest that the access
      // is gone. For example, a user with the grant `*` could still read `orders` after `orders` was revoked.
      if (names.delete(name)) continue;
      const has = [...names].join(', ') || 'none';
      throw invalid(`revoke.${kind}`, `"${name}" is not among the user's ${kind} grants: ${has}.`);
    }
    if (names.size <= GRANTS_MAX) return [...names];
    throw invalid(`grant.${kind}`, `a user has at most ${GRANTS_MAX} ${kind} grants.`);
  };
  return { read: edit('read'), write: edit('write'), execute: edit('execute') };
}

function invalid(field: string, problem: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', { field, message: `${field}: ${problem}` });
}
