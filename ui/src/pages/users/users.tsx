import type { Token, User } from '@tonearm/runtime/internal/contract';
import type { ReactNode } from 'react';
import { hasCode, request } from '../../api/client.ts';
import { type Session, useGet } from '../../api/queries.ts';
import { ActionMenu } from '../../components/action-menu.tsx';
import { ask } from '../../components/ask.tsx';
import { Choice, Field, type FormValues } from '../../components/fields.tsx';
import { Badge, Card, Table } from '../../components/layout.tsx';
import { Empty, Loaded } from '../../components/states.tsx';
import { NONE, plural } from '../../format.ts';
import { perform } from '../../shell/toasts.tsx';
import { editGrants } from './edit-grants.ts';
import { describeGrants, grantsOf, OptionalGrants } from './grants.tsx';
import { RoleSelect } from './role-select.tsx';
import { isExpired, revokeToken } from './tokens.tsx';

const pathOf = ({ username }: User): string => `auth/users/${encodeURIComponent(username)}`;

const FIELDS = ['password', 'role', 'fullname', 'email'];

function addUser(values: FormValues): Promise<unknown> {
  const fields = ['username', ...FIELDS].map((name) => [name, values.text(name)]);
  const grants = values.has('hasGrants') ? grantsOf(values) : undefined;
  return request('POST', 'auth/users', { ...Object.fromEntries(fields), grants });
}

async function editUser(user: User, values: FormValues): Promise<unknown> {
  const fields = FIELDS.filter(values.isChanged).map((name) => [name, values.text(name)]);
  const grants = await changeOfGrants(user, values);
  return request('PATCH', pathOf(user), { ...Object.fromEntries(fields), ...grants });
}

async function changeOfGrants(user: User, values: FormValues): Promise<object> {
  const edited = values.has('hasGrants') ? grantsOf(values) : undefined;
  if (JSON.stringify(edited) === JSON.stringify(user.grants)) return {};
  if (edited === undefined) return { removeGrants: true };
  const present = await request<User>('GET', pathOf(user));
  return { grants: editGrants(user.grants, edited, present.grants) };
}

function askToSave(user?: User): void {
  ask({
    title: user ? `Edit ${user.username}` : 'Add a user',
    action: user ? 'Save' : 'Add user',
    done: 'The user was saved',
    onSubmit: (values) => (user ? editUser(user, values) : addUser(values)),
    children: <UserFields user={user} />,
  });
}

function UserFields({ user }: { user: User | undefined }): ReactNode {
  return (
    <>
      {!user && <Field label="Username" name="username" required />}
      <Field
        label="Password"
        name="password"
        type="password"
        autoComplete="new-password"
        required={!user}
        hint={user && 'Leave it empty to keep the present one.'}
      />
      <RoleSelect initial={user?.role} />
      <OptionalGrants initial={user?.grants} />
      <div className="two-columns">
        <Field label="Full name" name="fullname" defaultValue={user?.fullname ?? ''} />
        <Field label="Email" name="email" type="email" defaultValue={user?.email ?? ''} />
      </div>
    </>
  );
}

async function askToRemove(user: User): Promise<void> {
  const { tokens } = await request<{ tokens: Token[] }>('GET', 'auth/tokens');
  const names = tokens
    .filter((token) => token.createdBy === user.username && !isExpired(token))
    .map(({ name }) => name);
  const remove = async ({ has }: FormValues): Promise<void> => {
    for (const name of has('revoke') ? names : [])
      await revokeToken(name).catch((error: unknown) => {
        if (!hasCode(error, 'NOT_FOUND')) throw error;
      });
    await request('DELETE', pathOf(user));
  };
  ask({
    title: `Remove ${user.username}?`,
    action: 'Remove',
    isDangerous: true,
    done: `${user.username} was removed`,
    onSubmit: remove,
    children: (
      <>
        <p>The user is logged out, and cannot log in again.</p>
        {names.length > 0 && (
          <Choice
            name="revoke"
            label={`Also revoke ${plural(names.length, 'API token')}`}
            hint={`Otherwise, the tokens that ${user.username} created keep working: ${names.join(', ')}.`}
          />
        )}
      </>
    ),
  });
}

export function Users({ session: { backend, name } }: { session: Session }): ReactNode {
  const query = useGet<{ users: User[] }>('auth/users', false, backend.listUsers);
  if (!backend.listUsers)
    return <Empty icon="users" title="The application’s auth backend does not list its users" />;
  const add = backend.addUser && (
    <button type="button" className="button primary" onClick={() => askToSave()}>
      Add user
    </button>
  );
  return (
    <Card title="Users" subtitle="They log in to this UI and the admin API." actions={add}>
      <Loaded query={query}>
        {({ users }) => (
          <Table
            label="Users"
            columns={['Username', 'Role', 'Grants', 'Full name', 'Email', '_Actions']}
          >
            {users.map((user) => (
              <tr key={user.username}>
                <th scope="row">
                  {user.username} {user.builtIn && <Badge>built in</Badge>}{' '}
                  {user.username === name && <Badge tone="info">you</Badge>}
                </th>
                <td title={user.refusal}>{user.refusal === undefined ? user.role : 'none'}</td>
                <td className="wraps">{describeGrants(user.grants)}</td>
                <td>{user.fullname ?? NONE}</td>
                <td>{user.email ?? NONE}</td>
                <td className="number">
                  {!user.builtIn && (
                    <ActionMenu
                      label={`Actions for ${user.username}`}
                      actions={[
                        backend.editUser && { label: 'Edit…', run: () => askToSave(user) },
                        backend.removeUser &&
                          user.username !== name && {
                            label: 'Remove…',
                            isDangerous: true,
                            run: () => perform(() => askToRemove(user)),
                          },
                      ]}
                    />
                  )}
                </td>
              </tr>
            ))}
          </Table>
        )}
      </Loaded>
    </Card>
  );
}
